# Black-box tests of real processes, in Debian's Python with pyzmq and msgpack. This folder has the
# shared helpers, and each subfolder is a package with the tests of one subject. The tests wait most
# of the time, so several run at once.
drax_python_tests(cluster test_*.py */test_*.py
  APART test_cluster.Killing test_lock.ThreeNodes test_node.ExitCodes test_node.Lifecycle
        test_stay.Threads
        test_watch.FirstPairs test_watch.Credit test_watch.Limits test_watch.Compacted)
drax_tests_set(".*" COST 20)

drax_tests_set(cluster_test_bootstrap COST 60)
drax_tests_set(cluster_test_cli COST 80)
drax_tests_set("cluster_test_cluster(_Killing)?" COST 100)
drax_tests_set("cluster_test_(keys|rediscovery|txn|watch)" COST 40)
drax_tests_set("cluster_test_(lease|lock)" COST 100)
drax_tests_set(cluster_test_membership COST 60)
drax_tests_set("cluster_test_node(_ExitCodes|_Lifecycle)?" COST 150)
drax_tests_set("cluster_test_(protocol_hostile|snapshot)" COST 80)
drax_tests_set(cluster_test_watch_faults LONGER COST 40)

drax_tests_set("cluster_test_(churn|damage|examples|far|host|shares|threads|time_limits)" TIER check)
drax_tests_set(cluster_test_copies TIER check COST 75)
drax_tests_set("cluster_test_(disk_loss|lock_ThreeNodes)" TIER check COST 100)
drax_tests_set("cluster_test_(key_change|narrow_line)" TIER check COST 40)
drax_tests_set(cluster_test_mixed_files TIER check LONGER COST 60)
drax_tests_set(cluster_test_protocol_flood TIER check LONGER)
drax_tests_set("cluster_test_(rollback|salvage)" TIER check COST 50)
drax_tests_set("cluster_test_stay(_Threads)?" TIER check COST 35)
drax_tests_set(cluster_test_service_user TIER check ${DRAX_MAY_SKIP})
drax_tests_set("cluster_test_watch_(Compacted|Credit|FirstPairs|Limits)" TIER check COST 40)

drax_tests_set(cluster_test_counter TIER release LONGER COST 120)
drax_tests_set("cluster_test_(large_deletion|maxima)" TIER release COST 300 TIMEOUT 1800)

# Some once more, with --actors threads.
drax_python_tests(threads
  security/test_key_change.py recovery/test_snapshot.py coordination/test_watch_faults.py
  ENVIRONMENT DRAX_TEST_ACTORS=threads)
drax_tests_set("threads_.*" TIER release COST 40)
