# Whole clusters in one thread on simulated time; docs/internals/testing.md tells how.
# What is right: the reference store, the log as it must come out, linearizability.
add_library(drax_sim_judge STATIC account.c reply.c linear.c model.c model_access.c
  model_due.c model_lease.c model_lock.c model_read.c model_txn.c replay.c requests.c sessions.c random.c
  history.c judge.c verdict.c verdict_lock.c watching.c)
target_link_libraries(drax_sim_judge PUBLIC drax_broker PkgConfig::XXHASH)
drax_test(test_sim_replay test_sim_replay.c LIBS drax_sim_judge drax_store)
drax_test(test_sim_linear test_sim_linear.c LIBS drax_sim_judge)
drax_test(test_sim_history test_sim_history.c LIBS drax_sim_judge)
drax_test(test_sim_checks test_sim_checks.c checks.c check_cluster.c check_disk.c check_log.c check_reads.c check_state.c check_time.c
  LIBS drax_sim_judge drax_actors drax_support)

add_library(drax_sim_world STATIC
  answer.c
  side_link.c
  connections.c
  copies.c
  counts.c
  differ.c
  disk.c
  disk_damage.c
  disk_kv.c
  events.c
  faults.c
  forks.c
  hours.c
  joining.c
  letter.c
  local.c
  machine.c
  message_text.c
  moves.c
  network.c
  old_homes.c
  operator.c
  process.c
  schedule.c
  schedule_text.c
  serving.c
  settle.c
  shrink.c
  stories.c
  strangers.c
  world.c
  # What users do, and what must hold.
  users.c
  users_act.c
  users_admin.c
  users_lock.c
  users_watch.c
  check_cluster.c
  check_disk.c
  check_log.c
  check_reads.c
  check_state.c
  check_time.c
  checks.c
)
target_link_libraries(drax_sim_world PUBLIC drax_sim_judge drax_actors drax_support)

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
set_tests_properties(sim_shrink PROPERTIES TIMEOUT 300)

# Seeds with sanitizers, one test for each tier (tests/tiers.cmake).
add_test(NAME sim_seeds COMMAND nice $<TARGET_FILE:drax_sim> --seeds 2001 200)
add_test(NAME sim_seeds_a COMMAND nice $<TARGET_FILE:drax_sim> --seeds 1 500)
add_test(NAME sim_seeds_b COMMAND nice $<TARGET_FILE:drax_sim> --seeds 501 1500)
set_tests_properties(sim_seeds sim_seeds_a sim_seeds_b PROPERTIES TIMEOUT 1800 COST 100)
