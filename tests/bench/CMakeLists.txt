# The benchmarks themselves are no tests; that they work is one.
add_test(NAME cluster_bench_compare COMMAND ${DRAX_PYTHON} -B -m apart test_compare TestRows)
add_test(NAME cluster_bench_compare_TestRows
         COMMAND ${DRAX_PYTHON} -B -m unittest -v test_compare.TestRows)
set_tests_properties(cluster_bench_compare cluster_bench_compare_TestRows PROPERTIES
                     WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR} TIMEOUT 600 COST 30
                     ENVIRONMENT "DRAX_BIN=${CMAKE_BINARY_DIR}/bin;PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR}/../cluster")

add_test(NAME cluster_bench_kube COMMAND ${DRAX_PYTHON} -B -m apart test_kube Rows
         WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
add_test(NAME cluster_bench_kube_Rows COMMAND ${DRAX_PYTHON} -B -m unittest -v test_kube.Rows
         WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
foreach(name storage growth)
    add_test(NAME cluster_bench_${name} COMMAND ${DRAX_PYTHON} -B -m unittest -v test_${name}
             WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
endforeach()
set(environment DRAX_BIN=${CMAKE_BINARY_DIR}/bin
    PYTHONPATH=${CMAKE_SOURCE_DIR}/tests/cluster:${CMAKE_SOURCE_DIR}/tests/chaos)
set_tests_properties(cluster_bench_storage cluster_bench_growth cluster_bench_kube
                     cluster_bench_kube_Rows PROPERTIES TIMEOUT 600 COST 30
                     ENVIRONMENT "${environment}")

add_executable(age_state age_state.c)
target_link_libraries(age_state PRIVATE drax_store)
add_custom_target(bench_aged
    COMMAND ${CMAKE_COMMAND} -E env ${environment} DRAX_AGE_STATE=$<TARGET_FILE:age_state>
            ${DRAX_PYTHON} -B -m unittest aged
    DEPENDS age_state draxd WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR} USES_TERMINAL)
