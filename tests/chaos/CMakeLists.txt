# Real nodes in real trouble: processes, networks, power, disks. They need root, network namespaces,
# loop devices and ext4; one that is missing fails by its name, or is skipped by name where the user
# said that it is missing, and never passes (kernel.py). One module, one ctest. Their bounds are times: one of them at a
# time, beside others that wait, or that are nice.
foreach(shim names slow_disk)
  add_library(drax_${shim} SHARED ${shim}.c)
  target_link_libraries(drax_${shim} PRIVATE drax_options ${CMAKE_DL_LIBS})
endforeach()

# Two modules need the optimized build and the whole machine: see `./run expensive`.
drax_python_tests(chaos test_*.py EXCEPT test_expensive.py test_etcd_expensive.py
  APART test_etcd_full_disk.OneOnExt4
  ENVIRONMENT DRAX_MEMORY_LIMIT_SHIM=$<TARGET_FILE:drax_memory_limit>
              DRAX_NAMES_SHIM=$<TARGET_FILE:drax_names>
              DRAX_SLOW_DISK_SHIM=$<TARGET_FILE:drax_slow_disk>
              DRAX_SANITIZED=$<BOOL:${DRAX_SANITIZE}>)

# Together they take longer than anything else in their tier, so the next one must start first.
# Their COST is therefore 500 more than their seconds.
drax_tests_set(".*" TIER check COST 520 TIMEOUT 900 RESOURCE_LOCK chaos ${DRAX_MAY_SKIP})
drax_tests_set(chaos_test_kills LONGER COST 600)
drax_tests_set(chaos_test_partition LONGER COST 590)
drax_tests_set(chaos_test_full_disk COST 590)
drax_tests_set(chaos_test_power LONGER COST 560)
drax_tests_set("chaos_test_(memory|slow_disk)" COST 560)
drax_tests_set(chaos_test_hang COST 540)
drax_tests_set(chaos_test_etcd_faults COST 535)
drax_tests_set(chaos_test_sizing LONGER)
drax_tests_set(chaos_test_fleet LONGER COST 620)
drax_tests_set(chaos_test_large_fleet COST 550)
drax_tests_set("chaos_test_(etcd_)?mixed" TIER release LONGER COST 540)
drax_tests_set("chaos_test_etcd_(full_disk|soak)" TIER release LONGER)

# These check no time limits, so they need not wait for the others.
set_property(TEST chaos_test_embedded chaos_test_first_start chaos_test_names chaos_test_revisions
  chaos_test_slow_flush chaos_test_takeover chaos_test_etcd_full_disk_OneOnExt4
  chaos_test_supervisord chaos_test_access chaos_test_growth chaos_test_networks
  chaos_test_client_instances PROPERTY RESOURCE_LOCK)
