# libkv's own promises over drax.h, through every way there is to a store: see place.h.
add_executable(test_libkv test_libkv.c draxd.c election_calls.c place.c store_calls.c atomic_calls.c watch_calls.c lock_calls.c)
target_link_libraries(test_libkv PRIVATE node_helper)
target_compile_definitions(test_libkv PRIVATE DRAXD_PATH="$<TARGET_FILE:draxd>")
add_dependencies(test_libkv draxd)
foreach(place embedded remote node1 node2 node3)
  drax_command_test(test_libkv_${place} test_libkv ${place})
endforeach()
drax_tests_set(".*" COST 60)
drax_tests_set(test_libkv_node1 TIER check)
drax_tests_set("test_libkv_node[23]" TIER release)

add_custom_target(test_libkv_embedded) # THREADS builds the target that has the test's name
add_dependencies(test_libkv_embedded test_libkv)
drax_tests_set(test_libkv_embedded THREADS)
