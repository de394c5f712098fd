# The n-th call fails: a shim for LD_PRELOAD, and what runs under it. DRAX_SWEEP_RUNS=0: every call.
set(DRAX_SWEEP_RUNS 40 CACHE STRING "Runs for each part and fault of the sweeps; 0: every call")

if(DRAX_FUZZ)
  return() # another tree does that
endif()

add_library(drax_faults SHARED faults.c)
target_link_libraries(drax_faults PRIVATE drax_options ${CMAKE_DL_LIBS})
set(SHIM LD_PRELOAD=$<TARGET_FILE:drax_faults>
  ASAN_OPTIONS=verify_asan_link_order=0:detect_leaks=0:allocator_may_return_null=1)

add_executable(sweep_storage sweep_storage.c sweep_node.c)
target_link_libraries(sweep_storage PRIVATE drax_actors drax_support)
drax_command_test(sweep_storage sweep_storage ${DRAX_SWEEP_RUNS})
drax_command_test(sweep_storage_all sweep_storage 0)
set_tests_properties(sweep_storage sweep_storage_all PROPERTIES ENVIRONMENT "${SHIM}")
drax_tests_set(sweep_storage TIER check COST 70)
drax_tests_set(sweep_storage_all TIER release TIMEOUT 86400)

# libdrax: its own allocations, and those that msgpack-c makes for it.
add_executable(sweep_client sweep_client.c)
target_link_libraries(sweep_client PRIVATE drax_client drax_support_broker ${CMAKE_DL_LIBS})
foreach(object libdrax.so.0 libmsgpackc.so.2)
  drax_command_test(sweep_client_${object} sweep_client)
  set_tests_properties(sweep_client_${object} PROPERTIES ENVIRONMENT "${SHIM};DRAX_FAULT_OBJECT=${object}")
endforeach()
drax_tests_set("sweep_client_.*" TIER check)

# The real processes: one actor of a node is refused its n-th allocation.
drax_python_test(sweep_node -m unittest -v test_node_faults
  ENVIRONMENT DRAX_SHIM=$<TARGET_FILE:drax_faults>)
drax_tests_set(sweep_node TIER check LONGER COST 60)
