# Keeps Drax and a host project apart, if the host uses FetchContent or add_subdirectory. Drax
# follows the host's compiler, build type and sanitizers.
set(DRAX_IS_SUBPROJECT ON)

# Without a build type nothing would be optimized. An -O flag of the host comes later, and wins.
if(NOT CMAKE_BUILD_TYPE AND NOT CMAKE_CONFIGURATION_TYPES)
  string(PREPEND CMAKE_C_FLAGS "-O2 ")
  string(PREPEND CMAKE_CXX_FLAGS "-O2 ")
endif()

# The host's warnings, linters, headers and libraries are meant for its own code.
string(APPEND CMAKE_C_FLAGS " -w")
string(APPEND CMAKE_CXX_FLAGS " -w")
foreach(linter CLANG_TIDY CPPCHECK CPPLINT INCLUDE_WHAT_YOU_USE)
  set(CMAKE_C_${linter} "")
  set(CMAKE_CXX_${linter} "")
endforeach()
set_property(DIRECTORY PROPERTY LINK_LIBRARIES "")
set_property(DIRECTORY PROPERTY INCLUDE_DIRECTORIES "")
set(CMAKE_INCLUDE_CURRENT_DIR OFF) # broker/limits.h would hide <limits.h>

# project() gives our version to a host that has none, and CPack would put it on its packages.
if(DRAX_HOST_VERSION STREQUAL "")
  foreach(part "" _MAJOR _MINOR _PATCH _TWEAK)
    unset(CMAKE_PROJECT_VERSION${part} CACHE)
  endforeach()
endif()
