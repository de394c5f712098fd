# Deliberately broken variants of the code: all of them must still apply. sim_mutants runs those
# that are caught soonest, and ./run mutants runs all.
set(DRAX_MUTANTS ${DRAX_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/run.py)
add_test(NAME mutants_apply COMMAND ${DRAX_MUTANTS} --check)
add_test(NAME sim_mutants COMMAND nice ${DRAX_MUTANTS} --quick --build ${CMAKE_BINARY_DIR}/mutants)
set_tests_properties(sim_mutants PROPERTIES TIMEOUT 900 COST 100 PROCESSORS 2)

add_library(one_case MODULE EXCLUDE_FROM_ALL one_case.c)
target_link_libraries(one_case PRIVATE PkgConfig::CMOCKA)
