# The raft core against a simulated network and disk: scenarios as readable traces, and random runs.
drax_helpers(raft_sim *.c EXCEPT failovers.c LIBS drax_raft PkgConfig::CMOCKA)

add_executable(raft_failovers failovers.c) # a measurement, not a test
target_link_libraries(raft_failovers PRIVATE raft_sim)

add_executable(test_raft_scenarios test_raft_scenarios.c)
target_link_libraries(test_raft_scenarios PRIVATE raft_sim)
file(GLOB RAFT_SCENARIOS CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/scenarios/*.txt)
drax_command_test(test_raft_scenarios test_raft_scenarios ${RAFT_SCENARIOS})

drax_c_tests(test_*.c LIBS raft_sim)
target_link_libraries(test_raft_hostile PRIVATE memory_refused)
target_link_libraries(test_raft_memory PRIVATE memory_refused)
# In this seed, a majority elects a node whose log contradicts what the majority has committed.
drax_command_test(test_raft_random_forked_majority test_raft_random 1 6007354)
drax_command_test(test_raft_random_forked_evenly test_raft_random 1 8469354)
drax_tests_set("test_raft_(scenarios|random|hostile)" TIMEOUT 300)
