# The benchmarks themselves are no tests; that they work is one.
drax_python_tests(bench test_*.py APART test_bench.Rows IMPORTS chaos
                  ENVIRONMENT DRAX_SANITIZED=$<BOOL:${DRAX_SANITIZE}>)
drax_tests_set(".*" TIER check COST 30)
drax_tests_set(".*Rows" TIER release TIMEOUT 1800)

set(tests ${CMAKE_SOURCE_DIR}/tests)
set(environment DRAX_BIN=${CMAKE_BINARY_DIR}/bin
    PYTHONPATH=${tests}/support:${tests}/cluster:${tests}/chaos)
add_executable(age_state age_state.c)
target_link_libraries(age_state PRIVATE drax_store)
add_custom_target(bench_aged
    COMMAND ${CMAKE_COMMAND} -E env ${environment} DRAX_AGE_STATE=$<TARGET_FILE:age_state>
            ${DRAX_PYTHON} -B -m unittest aged
    DEPENDS age_state draxd WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR} USES_TERMINAL)
