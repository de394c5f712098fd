# The part of ../build.cmake that prepares the own tests of release 0.1.0. TOP/bin gets that
# release's drax-cli beside DRAXD, the present build's.
list(APPEND targets test_libkv)
set(options -DDRAX_BESIDE=${DRAXD})
configure_file(${CMAKE_CURRENT_LIST_DIR}/CMakeLists.txt ${sources}/tests/CMakeLists.txt COPYONLY)

function(text_replace file old new)
  file(READ ${sources}/${file} text)
  string(REPLACE "${old}" "${new}" text "${text}")
  file(WRITE ${sources}/${file} "${text}")
endfunction()

# That release's drax-cli bench refuses more than 10,000 watchers, and the present one more than
# 65,536. The test of bad arguments runs with both, so it gets a number that both refuse.
text_replace(tests/cluster/test_cli_bench.py [["--watchers", "10001"]] [["--watchers", "65537"]])

# In these places, the tests expect what release 0.4.0 does: a txn may contain a complete txn, large
# values are in the value log, and two messages have other words.
text_replace(tests/cluster/test_txn.py [=[["txn", [[], [], []]]]=] [=[["txn", [[], []]]]=])
text_replace(tests/cluster/test_node.py "large/*.val" "values/*.vlog")
text_replace(tests/cluster/test_node.py "checksum of the value" "checksum of a value")
text_replace(README.md "the key's index is another one"
             "the key has a different index, or does not exist; see get KEY --index")

# Since release 0.9.0, a gateway without a supervisor logs that its node is ready.
text_replace(tests/cluster/test_node.py [=[(said, [], "only the supervisor says so")]=]
             [=[(len(said), process is started[order.index("gateway")])]=])

file(MAKE_DIRECTORY ${TOP}/bin)
file(CREATE_LINK ${DRAXD} ${TOP}/bin/draxd SYMBOLIC)
file(CREATE_LINK ${TOP}/build/bin/drax-cli ${TOP}/bin/drax-cli SYMBOLIC)
