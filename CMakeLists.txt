include(packaging/tools.cmake)
drax_tool_check(CMake ${CMAKE_VERSION} ${CMAKE_COMMAND}) # says more than the next line would
cmake_minimum_required(VERSION 4.4)
set(DRAX_HOST_VERSION "${CMAKE_PROJECT_VERSION}") # for packaging/subproject.cmake
project(drax VERSION 0.11.0 LANGUAGES C CXX DESCRIPTION "Small replicated key/value store")
drax_compiler_check(C)
drax_compiler_check(CXX)

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS OFF)
set(CMAKE_CXX_STANDARD 23) # store/kv/*.cc alone
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF) # Drax has none, and the scan would preprocess every file again
set(CMAKE_C_VISIBILITY_PRESET hidden)
set(CMAKE_CXX_VISIBILITY_PRESET hidden)
set(CMAKE_VISIBILITY_INLINES_HIDDEN ON)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_UNITY_BUILD OFF) # static functions of different files have the same names
if(PROJECT_IS_TOP_LEVEL)
  set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
  if(NOT CMAKE_BUILD_TYPE)
    set(CMAKE_BUILD_TYPE RelWithDebInfo CACHE STRING "" FORCE)
  endif()
else()
  include(packaging/subproject.cmake)
endif()
# Assertions guard invariants in every build: no NDEBUG.
foreach(language C CXX)
  set(CMAKE_${language}_FLAGS_RELEASE "-O2")
  set(CMAKE_${language}_FLAGS_RELWITHDEBINFO "-O2 -g")
endforeach()

option(DRAX_LIBRARIES_ONLY "Build libdrax and libdrax_node, but no programs" ${DRAX_IS_SUBPROJECT})
option(DRAX_INSTALL_RULES "Let cmake --install install Drax" ${PROJECT_IS_TOP_LEVEL})
set(DRAX_SANITIZE OFF CACHE STRING "ON: build with the address and undefined-behaviour sanitizers; thread: with the thread sanitizer")
option(DRAX_COVERAGE "Build for the measurement of branch coverage (gcc)" OFF)
option(DRAX_TESTS "Build the tests" OFF)
option(DRAX_QUICK "Build sooner: no link-time optimization, and less debug information" OFF)
option(DRAX_FUZZ "Build the fuzzing programs (clang only)" OFF)
if(DRAX_TESTS AND (DRAX_LIBRARIES_ONLY OR DRAX_IS_SUBPROJECT))
  message(FATAL_ERROR "DRAX_TESTS needs a top-level build without DRAX_LIBRARIES_ONLY")
endif()
if(DRAX_IS_SUBPROJECT AND DRAX_LIBRARIES_ONLY AND NOT DRAX_INSTALL_RULES)
  set_property(DIRECTORY PROPERTY EXCLUDE_FROM_ALL ON) # build only what the host links
endif()

if(DRAX_QUICK)
  set(CMAKE_INTERPROCEDURAL_OPTIMIZATION OFF)
  add_compile_options(-g1)
endif()

# Small functions of other files are inlined too. Not with the tests, which link a hundred programs.
if(PROJECT_IS_TOP_LEVEL AND NOT DRAX_TESTS AND NOT DEFINED CMAKE_INTERPROCEDURAL_OPTIMIZATION)
  include(CheckIPOSupported)
  check_ipo_supported(RESULT DRAX_IPO)
  set(CMAKE_INTERPROCEDURAL_OPTIMIZATION_RELEASE ${DRAX_IPO})
  set(CMAKE_INTERPROCEDURAL_OPTIMIZATION_RELWITHDEBINFO ${DRAX_IPO})
  set(CMAKE_INTERPROCEDURAL_OPTIMIZATION_NONE ${DRAX_IPO}) # Debian's packages
endif()

find_package(Threads REQUIRED)

include(packaging/dependencies.cmake)
include(packaging/libraries.cmake)

# The library may choose its code by the processor (store/hash.h).
include(CheckCSourceCompiles)
set(CMAKE_REQUIRED_LIBRARIES PkgConfig::DRAX_XXHASH)
check_c_source_compiles("#include <xxhash.h>
#include <xxh_x86dispatch.h>
int main(void) { return XXH3_64bits_withSeed(\"\", 0, 1) == 0; }" DRAX_XXH_DISPATCH)
unset(CMAKE_REQUIRED_LIBRARIES)

add_library(drax_options INTERFACE)
target_include_directories(drax_options INTERFACE
  ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/include)
target_compile_definitions(drax_options INTERFACE _GNU_SOURCE DRAX_VERSION="${PROJECT_VERSION}")
target_compile_options(drax_options INTERFACE -UNDEBUG -Wall -Wextra -Wconversion -Wshadow
  $<$<COMPILE_LANGUAGE:C>:-Wstrict-prototypes>)
if(NOT DRAX_LIBC_ARC4RANDOM) # before glibc 2.36
  target_compile_options(drax_options INTERFACE "$<$<COMPILE_LANGUAGE:C>:SHELL:-include bsd/stdlib.h>")
  target_link_libraries(drax_options INTERFACE PkgConfig::DRAX_BSD)
endif()
if(DRAX_FUZZ)
  target_compile_options(drax_options INTERFACE -fsanitize=fuzzer-no-link
    -fsanitize-coverage-ignorelist=${PROJECT_SOURCE_DIR}/tests/fuzz/uncounted.txt)
  target_compile_definitions(drax_options INTERFACE FUZZING_BUILD_MODE_UNSAFE_FOR_PRODUCTION)
endif()
if(DRAX_SANITIZE STREQUAL "thread")
  target_compile_options(drax_options INTERFACE -fsanitize=thread -fno-omit-frame-pointer)
  target_link_options(drax_options INTERFACE -fsanitize=thread)
  foreach(function zmq_send zmq_msg_send zmq_recv zmq_msg_recv) # tests/tsan/zmq_handover.c
    target_link_options(drax_options INTERFACE -Wl,--wrap=${function} -Wl,--undefined=__wrap_${function})
  endforeach()
elseif(DRAX_SANITIZE)
  target_compile_options(drax_options INTERFACE -fsanitize=address,undefined -fno-sanitize-recover=all -fno-omit-frame-pointer)
  target_link_options(drax_options INTERFACE -fsanitize=address,undefined)
endif()
if(DRAX_COVERAGE)
  # Optimization would merge and duplicate branches. Without it the compiler guesses sizes less well
  # and warns of what is fine: the other builds judge warnings.
  target_compile_options(drax_options INTERFACE --coverage -fprofile-update=atomic -O0)
  target_link_options(drax_options INTERFACE --coverage)
endif()

add_subdirectory(broker)
add_subdirectory(store)
add_subdirectory(actors)
add_subdirectory(cli)
if(DRAX_INSTALL_RULES)
  add_subdirectory(packaging)
endif()
if(DRAX_TESTS)
  enable_testing()
  add_subdirectory(tests)
endif()
