# Tests of the etcd API on real nodes. Each module is one ctest: test_*.py belongs to ./run test,
# and check_*.py to ./run check.
drax_python_tests(etcd test_*.py check_*.py
  ENVIRONMENT DRAX_MEMORY_LIMIT_SHIM=$<TARGET_FILE:drax_memory_limit>)
drax_tests_set(".*" COST 20)
drax_tests_set("etcd_check_.*" TIER check)
drax_tests_set("etcd_test_(large|monitoring|snapshot_files|token_use)" COST 50)
