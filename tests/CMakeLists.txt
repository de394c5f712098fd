pkg_check_modules(CMOCKA REQUIRED IMPORTED_TARGET cmocka)

find_program(DRAX_PYTHON python3 PATHS /usr/bin NO_DEFAULT_PATH REQUIRED)

# gold links the two hundred test programs in half the time.
include(CheckLinkerFlag)
check_linker_flag(C -fuse-ld=gold DRAX_HAVE_GOLD)
if(DRAX_HAVE_GOLD AND NOT DRAX_FUZZ AND NOT DRAX_SANITIZE STREQUAL "thread")
  string(APPEND CMAKE_EXE_LINKER_FLAGS " -fuse-ld=gold")
endif()

# The tests compile in half the time, and run hardly slower.
if(DRAX_QUICK)
  add_compile_options(-O1)
endif()

# For programs that the tests build or start outside this build, and that load its libraries.
if(DRAX_SANITIZE)
  set(DRAX_TEST_CFLAGS -fsanitize=address,undefined)
  execute_process(COMMAND ${CMAKE_C_COMPILER} -print-file-name=libasan.so
                  OUTPUT_VARIABLE DRAX_TEST_ASAN OUTPUT_STRIP_TRAILING_WHITESPACE)
endif()
# A test is skipped only if the user has said that this machine lacks something (cluster/kernel.py).
set(DRAX_MAY_SKIP SKIP_REGULAR_EXPRESSION "as DRAX_TEST_WITHOUT says")

include(functions.cmake)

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
add_subdirectory(start)
add_subdirectory(interop)
add_subdirectory(mutants)
add_subdirectory(chaos)
add_subdirectory(compat)
add_subdirectory(monitor)
add_subdirectory(bench)
add_subdirectory(docs)
add_subdirectory(install)
add_subdirectory(lint)

# These run none of Drax's code, so ./run check does not repeat them with sanitizers.
drax_python_test(includes includes.py ${CMAKE_SOURCE_DIR})
drax_python_test(circles lint/circles.py ${CMAKE_BINARY_DIR} IMPORTS .)
drax_python_test(parts lint/parts.py)
drax_python_test(method_table lint/method_table.py ${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR})
drax_python_test(registered lint/registered.py ${CMAKE_BINARY_DIR})
drax_python_test(counts -m unittest -v test_counts)
drax_tests_set(".*" TIER test)
drax_tests_set("includes|parts|registered" PRECHECK)

drax_python_test(reconfigure lint/reconfigure.py ${CMAKE_SOURCE_DIR})
drax_tests_set(reconfigure TIER check)
