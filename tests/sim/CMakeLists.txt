# Whole clusters in one thread on simulated time; docs/internals/testing.md tells how.
# world/ runs the nodes, disk/ is their disks, faults/ draws and injects faults, and users/ sends
# requests. checks/ judges the nodes, model/ is the reference store, and history/ judges answers.
# What is right: the reference store, the log as it must come out, linearizability.
drax_helpers(drax_sim_judge history/*.c model/*.c random.c users/requests.c
  LIBS drax_broker PkgConfig::DRAX_XXHASH)
drax_c_tests(history/test_*.c model/test_*.c LIBS drax_sim_judge drax_support)
drax_test(test_sim_checks checks/test_sim_checks.c checks/checks.c checks/check_cluster.c
  checks/check_disk.c checks/check_log.c checks/check_reads.c checks/check_state.c
  checks/check_gateway.c checks/check_time.c
  LIBS drax_sim_judge drax_actors drax_support)

drax_helpers(drax_sim_world checks/*.c disk/*.c faults/*.c users/*.c world/*.c
  EXCEPT users/requests.c LIBS drax_sim_judge drax_actors drax_support)
drax_c_tests(*/test_*.c LIBS drax_sim_world unit_actors)

add_executable(drax_sim drax_sim.c)
target_link_libraries(drax_sim PRIVATE drax_sim_world)

# The same seed is the same run.
drax_command_test(sim_same nice $<TARGET_FILE:drax_sim> --seeds 1 12 --twice --no-shrink)
drax_tests_set(sim_same TIMEOUT 300 FAIL_REGULAR_EXPRESSION "[^0-9]0 direct gets")

# A few fleets, whose leaders must have had something to do.
drax_command_test(sim_fleets nice $<TARGET_FILE:drax_sim> --seeds 13 40 --fleets only --no-shrink)
drax_tests_set(sim_fleets TIMEOUT 300
  FAIL_REGULAR_EXPRESSION "removed 0 voters|promoted 0|[^0-9]0 nodes returned|[^0-9]0 deploys|[^0-9]0 (client instances began|became members)")

# A few rollbacks of a quorum, and a few ties between two voters' states.
drax_command_test(sim_rollbacks nice $<TARGET_FILE:drax_sim> --seeds 1 400 --with rollback
  --no-shrink)
drax_tests_set(sim_rollbacks TIMEOUT 300
  FAIL_REGULAR_EXPRESSION "[^0-9]0 (of them undetected|nodes accepted a loss|nodes stopped with)")
drax_command_test(sim_ties nice $<TARGET_FILE:drax_sim> --seeds 1 1300 --with differ --fleets only
  --no-shrink)
drax_tests_set(sim_ties TIMEOUT 300 FAIL_REGULAR_EXPRESSION "states-tied 0")

# A copy takes its original's place, and the network divides between them.
drax_command_test(sim_copies nice $<TARGET_FILE:drax_sim> --seeds 1 600 --with copy --no-shrink)
drax_tests_set(sim_copies TIMEOUT 300 FAIL_REGULAR_EXPRESSION "[^0-9]0 of them copies")

drax_python_test(sim_outcomes test_sim_outcomes.py $<TARGET_FILE:drax_sim> ${CMAKE_SOURCE_DIR})

# Schedules that reach a rare state, or once showed a bug. They drift as the code changes, so a fix
# in the product needs a unit test or a scenario, and a mutant.
file(GLOB SIM_SCHEDULES CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/schedules/*.txt)
foreach(schedule ${SIM_SCHEDULES})
  get_filename_component(name ${schedule} NAME_WE)
  drax_command_test(sim_${name} nice $<TARGET_FILE:drax_sim> --replay ${schedule})
endforeach()

drax_python_test(sim_shrink test_sim_shrink.py $<TARGET_FILE:drax_sim>)
drax_python_test(sim_room test_sim_room.py $<TARGET_FILE:drax_sim>)
drax_tests_set("sim_(shrink|room)" TIMEOUT 300)

# Seeds with sanitizers.
drax_command_test(sim_seeds nice $<TARGET_FILE:drax_sim> --seeds 2001 200)
drax_command_test(sim_seeds_a nice $<TARGET_FILE:drax_sim> --seeds 1 500)
drax_command_test(sim_seeds_b nice $<TARGET_FILE:drax_sim> --seeds 501 1500)
drax_tests_set(sim_seeds TIER check TIMEOUT 1800 COST 100)
drax_tests_set("sim_seeds_[ab]" TIER release TIMEOUT 1800 COST 100)
