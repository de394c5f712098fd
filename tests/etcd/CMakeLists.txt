# Tests of the etcd API on real nodes. Each module is one ctest: test_*.py belongs to ./run test,
# and check_*.py to ./run check.
set(environment
  DRAX_BIN=${CMAKE_BINARY_DIR}/bin
  DRAX_MEMORY_LIMIT_SHIM=$<TARGET_FILE:drax_memory_limit>
  PYTHONPATH=${CMAKE_SOURCE_DIR}/tests/cluster:${CMAKE_SOURCE_DIR}/tests/monitor
)
file(GLOB files CONFIGURE_DEPENDS test_*.py check_*.py)
foreach(file ${files})
  get_filename_component(module ${file} NAME_WE)
  add_test(NAME etcd_${module} COMMAND ${DRAX_PYTHON} -B -m unittest -v ${module}
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(etcd_${module} PROPERTIES COST 20 TIMEOUT 600 ENVIRONMENT "${environment}")
endforeach()
set_tests_properties(etcd_test_large etcd_test_monitoring etcd_test_snapshot_files
                     etcd_test_token_use PROPERTIES COST 50) # the longest begin first
