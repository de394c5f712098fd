# What MONITORING.md promises, with real nodes, Prometheus and Chromium. One module, one ctest.
add_library(drax_wrong_clock SHARED wrong_clock.c)
target_link_libraries(drax_wrong_clock PRIVATE drax_options)

set(environment
  DRAX_BIN=${CMAKE_BINARY_DIR}/bin
  DRAX_RELEASED=${CMAKE_BINARY_DIR}/tests/compat/released/build/bin
  DRAX_SLOW_DISK_SHIM=$<TARGET_FILE:drax_slow_disk>
  DRAX_WRONG_CLOCK_SHIM=$<TARGET_FILE:drax_wrong_clock>
  PYTHONPATH=${CMAKE_SOURCE_DIR}/tests/cluster
)
drax_tests_find(modules test_*.py)
foreach(module ${modules})
  add_test(NAME monitor_${module} COMMAND ${DRAX_PYTHON} -B -m unittest -v ${module}
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(monitor_${module} PROPERTIES COST 60 TIMEOUT 900 ENVIRONMENT "${environment}"
                       SKIP_REGULAR_EXPRESSION "as DRAX_TEST_WITHOUT says")
endforeach()
set_tests_properties(monitor_test_doctor PROPERTIES FIXTURES_REQUIRED released)
set_tests_properties(monitor_test_page PROPERTIES RUN_SERIAL ON) # its bounds are times
