# The linters themselves are run by `./run lint`.
drax_python_tests(lint test_*.py)
drax_tests_set(lint_test_lint TIER check)
drax_tests_set("lint_.*" PRECHECK)
