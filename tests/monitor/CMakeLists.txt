# What MONITORING.md promises, with real nodes, Prometheus and Chromium. One module, one ctest.
add_library(drax_wrong_clock SHARED wrong_clock.c)
target_link_libraries(drax_wrong_clock PRIVATE drax_options)

drax_python_tests(monitor test_*.py ENVIRONMENT
  DRAX_RELEASED=${CMAKE_BINARY_DIR}/tests/compat/released/0.10.0/build/bin
  DRAX_SLOW_DISK_SHIM=$<TARGET_FILE:drax_slow_disk>
  DRAX_WRONG_CLOCK_SHIM=$<TARGET_FILE:drax_wrong_clock>)
drax_tests_set(".*" COST 60 TIMEOUT 900 ${DRAX_MAY_SKIP})
drax_tests_set("monitor_test_(backup|default_node|fleet|members|prometheus)" TIER check)
drax_tests_set(monitor_test_doctor TIER check FIXTURES_REQUIRED released_0.10.0)
drax_tests_set(monitor_test_page TIER check RUN_SERIAL ON) # its bounds are times
