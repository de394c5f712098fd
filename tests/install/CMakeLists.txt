# The dist_*.py tests need root and more packages: ./run dist test.
drax_python_tests(install test_*.py)
drax_tests_set(".*" TIER check)
