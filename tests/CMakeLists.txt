pkg_check_modules(CMOCKA REQUIRED IMPORTED_TARGET cmocka)

find_program(DRAX_PYTHON python3 PATHS /usr/bin NO_DEFAULT_PATH REQUIRED)

# gold links the two hundred test programs in half the time.
include(CheckLinkerFlag)
check_linker_flag(C -fuse-ld=gold DRAX_HAVE_GOLD)
if(DRAX_HAVE_GOLD AND NOT DRAX_FUZZ AND NOT DRAX_SANITIZE STREQUAL "thread")
  string(APPEND CMAKE_EXE_LINKER_FLAGS " -fuse-ld=gold")
endif()

# drax_test(NAME SOURCE… LIBS target…): one cmocka program, one ctest.
function(drax_test name)
  cmake_parse_arguments(ARG "" "" "LIBS" ${ARGN})
  add_executable(${name} ${ARG_UNPARSED_ARGUMENTS})
  target_link_libraries(${name} PRIVATE ${ARG_LIBS} PkgConfig::CMOCKA)
  add_test(NAME ${name} COMMAND ${name})
  set_tests_properties(${name} PROPERTIES TIMEOUT 600)
endfunction()

# drax_tests_find(OUT PATTERN…): the names of the matching files, without folder and extension.
function(drax_tests_find out)
  file(GLOB files CONFIGURE_DEPENDS ${ARGN})
  list(TRANSFORM files REPLACE "^.*/([^/.]+)[^/]*$" "\\1")
  set(${out} ${files} PARENT_SCOPE)
endfunction()

add_subdirectory(support)
add_subdirectory(unit)
add_subdirectory(raft)
add_subdirectory(sim)
add_subdirectory(embed)
add_subdirectory(libkv)
add_subdirectory(bindings)
add_subdirectory(fuzz)
add_subdirectory(sweep)
add_subdirectory(cluster)
add_subdirectory(etcd)
add_subdirectory(programs)
add_subdirectory(mutants)
add_subdirectory(chaos)
add_subdirectory(compat)
add_subdirectory(monitor)
add_subdirectory(bench)
add_subdirectory(docs)
add_subdirectory(install)
add_subdirectory(lint)
add_test(NAME includes COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/includes.py ${CMAKE_SOURCE_DIR})
add_test(NAME circles COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/circles.py ${CMAKE_BINARY_DIR})
add_test(NAME parts COMMAND ${DRAX_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/parts.py)
add_test(NAME method_table COMMAND ${DRAX_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/method_table.py
  ${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR})
add_test(NAME reconfigure
  COMMAND ${DRAX_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/reconfigure.py ${CMAKE_SOURCE_DIR})
add_test(NAME registered
  COMMAND ${DRAX_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/registered.py ${CMAKE_BINARY_DIR})
add_test(NAME counts COMMAND ${DRAX_PYTHON} -B -m unittest -v test_counts
  WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})

include(tiers.cmake)
