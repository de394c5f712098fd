# Builds what the tests run of release 0.1.0, once:
#
#   cmake -DARCHIVE=FILE -DTOP=FOLDER -DDRAXD=FILE -DGENERATOR=NAME -P build.cmake
#
# Its sources come to TOP/drax-0.1.0, its programs to TOP/build, and TOP/bin has its drax-cli beside
# DRAXD, the present build's.
file(ARCHIVE_EXTRACT INPUT ${ARCHIVE} DESTINATION ${TOP})
set(sources ${TOP}/drax-0.1.0)
configure_file(${CMAKE_CURRENT_LIST_DIR}/CMakeLists.txt ${sources}/tests/CMakeLists.txt COPYONLY)

# That release's drax-cli bench refuses more than 10,000 watchers, and the present one more than
# 65,536. The test of bad arguments runs with both, so it gets a number that both refuse.
set(test ${sources}/tests/cluster/test_cli_bench.py)
file(READ ${test} text)
string(REPLACE [["--watchers", "10001"]] [["--watchers", "65537"]] text "${text}")
file(WRITE ${test} "${text}")

# Warnings were errors then; compilers learn new ones. No optimization, to build quickly.
execute_process(COMMAND_ERROR_IS_FATAL ANY
  COMMAND ${CMAKE_COMMAND} -G ${GENERATOR} -S ${sources} -B ${TOP}/build
  -DCMAKE_BUILD_TYPE=None -DCMAKE_C_FLAGS=-w -DDRAX_BESIDE=${DRAXD})
cmake_host_system_information(RESULT cores QUERY NUMBER_OF_LOGICAL_CORES)
execute_process(COMMAND_ERROR_IS_FATAL ANY COMMAND ${CMAKE_COMMAND} --build ${TOP}/build
  --parallel ${cores} --target draxd drax_cli test_libkv)

file(MAKE_DIRECTORY ${TOP}/bin)
file(CREATE_LINK ${DRAXD} ${TOP}/bin/draxd SYMBOLIC)
file(CREATE_LINK ${TOP}/build/bin/drax-cli ${TOP}/bin/drax-cli SYMBOLIC)
