# Whole clusters in one thread on simulated time; docs/internals/testing.md tells how.
# world/ runs the nodes, disk/ is their disks, faults/ draws and injects faults, and users/ sends
# requests. checks/ judges the nodes, model/ is the reference store, and history/ judges answers.
# What is right: the reference store, the log as it must come out, linearizability.
add_library(drax_sim_judge STATIC
  history/history.c history/judge.c history/linear.c history/verdict.c history/verdict_lock.c
  history/watching.c
  model/account.c model/model.c model/model_access.c model/model_due.c model/model_lease.c
  model/model_lock.c model/model_read.c model/model_txn.c model/replay.c model/reply.c
  model/sessions.c
  random.c
  users/requests.c)
target_link_libraries(drax_sim_judge PUBLIC drax_broker PkgConfig::DRAX_XXHASH)
drax_test(test_sim_replay model/test_sim_replay.c LIBS drax_sim_judge drax_support)
drax_test(test_sim_linear history/test_sim_linear.c LIBS drax_sim_judge)
drax_test(test_sim_history history/test_sim_history.c LIBS drax_sim_judge)
drax_test(test_sim_checks checks/test_sim_checks.c checks/checks.c checks/check_cluster.c
  checks/check_disk.c checks/check_log.c checks/check_reads.c checks/check_state.c
  checks/check_time.c
  LIBS drax_sim_judge drax_actors drax_support)

add_library(drax_sim_world STATIC
  checks/check_cluster.c checks/check_disk.c checks/check_log.c checks/check_reads.c
  checks/check_state.c checks/check_time.c checks/checks.c checks/forks.c checks/serving.c
  checks/settle.c
  disk/disk.c disk/disk_damage.c disk/disk_kv.c
  faults/copies.c faults/differ.c faults/faults.c faults/hours.c faults/moves.c faults/old_homes.c
  faults/schedule.c faults/schedule_text.c faults/shrink.c faults/stories.c faults/strangers.c
  users/answer.c users/users.c users/users_act.c users/users_admin.c users/users_lock.c
  users/users_watch.c
  world/connections.c world/counts.c world/events.c world/joining.c world/letter.c world/local.c
  world/machine.c world/message_text.c world/network.c world/operator.c world/process.c
  world/side_link.c world/world.c)
target_link_libraries(drax_sim_world PUBLIC drax_sim_judge drax_actors drax_support)

drax_test(test_storage_room disk/test_storage_room.c LIBS drax_sim_world unit_actors)

add_executable(drax_sim drax_sim.c)
target_link_libraries(drax_sim PRIVATE drax_sim_world)

# The same seed is the same run.
add_test(NAME sim_same COMMAND nice $<TARGET_FILE:drax_sim> --seeds 1 12 --twice --no-shrink)
set_tests_properties(sim_same PROPERTIES TIMEOUT 300)

# Schedules that once showed a bug.
file(GLOB SIM_SCHEDULES CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/schedules/*.txt)
foreach(schedule ${SIM_SCHEDULES})
  get_filename_component(name ${schedule} NAME_WE)
  add_test(NAME sim_${name} COMMAND nice $<TARGET_FILE:drax_sim> --replay ${schedule})
endforeach()

add_test(NAME sim_shrink COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/test_sim_shrink.py $<TARGET_FILE:drax_sim>)
add_test(NAME sim_room COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/test_sim_room.py $<TARGET_FILE:drax_sim>)
set_tests_properties(sim_shrink sim_room PROPERTIES TIMEOUT 300)

# Seeds with sanitizers, one test for each tier (tests/tiers.cmake).
add_test(NAME sim_seeds COMMAND nice $<TARGET_FILE:drax_sim> --seeds 2001 200)
add_test(NAME sim_seeds_a COMMAND nice $<TARGET_FILE:drax_sim> --seeds 1 500)
add_test(NAME sim_seeds_b COMMAND nice $<TARGET_FILE:drax_sim> --seeds 501 1500)
set_tests_properties(sim_seeds sim_seeds_a sim_seeds_b PROPERTIES TIMEOUT 1800 COST 100)
