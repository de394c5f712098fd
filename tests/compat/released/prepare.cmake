# The part of ../build.cmake that prepares the own tests of release 0.1.0. TOP/bin gets that
# release's drax-cli beside DRAXD, the present build's.
list(APPEND targets test_libkv)
set(options -DDRAX_BESIDE=${DRAXD})
configure_file(${CMAKE_CURRENT_LIST_DIR}/CMakeLists.txt ${sources}/tests/CMakeLists.txt COPYONLY)

# That release's drax-cli bench refuses more than 10,000 watchers, and the present one more than
# 65,536. The test of bad arguments runs with both, so it gets a number that both refuse.
set(test ${sources}/tests/cluster/test_cli_bench.py)
file(READ ${test} text)
string(REPLACE [["--watchers", "10001"]] [["--watchers", "65537"]] text "${text}")
file(WRITE ${test} "${text}")

file(MAKE_DIRECTORY ${TOP}/bin)
file(CREATE_LINK ${DRAXD} ${TOP}/bin/draxd SYMBOLIC)
file(CREATE_LINK ${TOP}/build/bin/drax-cli ${TOP}/bin/drax-cli SYMBOLIC)
