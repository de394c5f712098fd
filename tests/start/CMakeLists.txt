# What a start, a restore and set-aside do with a data directory (docs/internals/start.md). These
# tests need a real etcd, so they belong to ./run check.
drax_python_tests(start test_*.py ENVIRONMENT DRAX_SANITIZED=$<BOOL:${DRAX_SANITIZE}>)
drax_tests_set(".*" TIER check COST 100)
drax_tests_set("start_test_(permissions|root)" COST 20)
drax_tests_set("start_test_(containers|refusals)" COST 20 ${DRAX_MAY_SKIP})
drax_tests_set(start_test_gone COST 100 ${DRAX_MAY_SKIP})
