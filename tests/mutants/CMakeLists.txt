# Deliberately broken variants of the code: all of them must still apply. sim_mutants runs those
# that are caught soonest, and ./run mutants runs all.
set(DRAX_MUTANTS ${DRAX_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/run.py)
drax_command_test(mutants_apply ${DRAX_MUTANTS} --check)
drax_command_test(sim_mutants nice ${DRAX_MUTANTS} --quick --build ${CMAKE_BINARY_DIR}/mutants)
drax_tests_set(mutants_apply TIER test PRECHECK)
drax_tests_set(sim_mutants TIER release TIMEOUT 900 COST 100 PROCESSORS 2)

add_library(one_case MODULE EXCLUDE_FROM_ALL one_case.c)
target_link_libraries(one_case PRIVATE PkgConfig::CMOCKA)
