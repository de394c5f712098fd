# Black-box tests of real processes, in Debian's Python with pyzmq and msgpack. This folder has the
# shared helpers, and each subfolder is a package with the tests of one subject. The tests wait most
# of the time, so several run at once.

# drax_cluster_test(PACKAGE MODULE SECONDS [CLASS...]) adds the ctest cluster_MODULE. SECONDS is its
# duration on a busy machine, and the longest tests start first. Each CLASS becomes a ctest of its
# own, cluster_MODULE_CLASS.
function(drax_cluster_test package module seconds)
  add_test(NAME cluster_${module} COMMAND ${DRAX_PYTHON} -B apart.py ${package}.${module} ${ARGN})
  set(names cluster_${module})
  foreach(class ${ARGN})
    add_test(NAME cluster_${module}_${class}
             COMMAND ${DRAX_PYTHON} -B -m unittest -v ${package}.${module}.${class})
    list(APPEND names cluster_${module}_${class})
  endforeach()
  set_tests_properties(${names} PROPERTIES COST ${seconds} TIMEOUT 600
                       WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}
                       ENVIRONMENT "DRAX_BIN=${CMAKE_BINARY_DIR}/bin")
endfunction()

drax_cluster_test(node test_node 150 ExitCodes Lifecycle)
drax_cluster_test(node test_host 30)
drax_cluster_test(node test_threads 30)

drax_cluster_test(protocol test_protocol_hostile 80)
drax_cluster_test(protocol test_examples 30)
drax_cluster_test(protocol test_protocol_list 20)
drax_cluster_test(protocol test_protocol_time 20)
drax_cluster_test(protocol test_protocol_envelope 20)
drax_cluster_test(protocol test_protocol_keys 15)
drax_cluster_test(protocol test_protocol_flood 10)
drax_cluster_test(protocol test_protocol_pairs 10)

drax_cluster_test(coordination test_counter 120)
drax_cluster_test(coordination test_lock 100 ThreeNodes)
drax_cluster_test(coordination test_txn 40)
drax_cluster_test(coordination test_lease 100)
drax_cluster_test(coordination test_watch_faults 40)
drax_cluster_test(coordination test_history 15)
drax_cluster_test(coordination test_watch 40 FirstPairs Credit Limits Compacted)

drax_cluster_test(cli test_cli 80)
drax_cluster_test(cli test_cli_bench 30)
drax_cluster_test(cli test_cli_bundle 30)
drax_cluster_test(cli test_cli_lock 30)
drax_cluster_test(cli test_cli_command 30)
drax_cluster_test(cli test_cli_watch 25)
drax_cluster_test(cli test_cli_shell 20)
drax_cluster_test(cli test_cli_aliases 20)
drax_cluster_test(cli test_cli_files 15)
drax_cluster_test(cli test_cli_import 15)
drax_cluster_test(cli test_cli_output 15)
drax_cluster_test(cli test_cli_everyday 15)
drax_cluster_test(cli test_cli_clients 25)
drax_cluster_test(cli test_cli_looks 10)
drax_cluster_test(cli test_cli_ranges 10)
drax_cluster_test(cli test_cli_du 10)

drax_cluster_test(replication test_cluster 100 Killing)
drax_cluster_test(replication test_membership 60)
drax_cluster_test(replication test_readiness 10)
drax_cluster_test(replication test_addresses 20)
drax_cluster_test(replication test_churn 15)
drax_cluster_test(replication test_bootstrap 60)
drax_cluster_test(replication test_narrow_line 40)
drax_cluster_test(replication test_far 20)
drax_cluster_test(replication test_group_commit 3)
drax_cluster_test(replication test_linear 1)

drax_cluster_test(recovery test_copies 75)
drax_cluster_test(recovery test_rediscovery 40)
drax_cluster_test(recovery test_snapshot 80)
drax_cluster_test(recovery test_salvage 50)
drax_cluster_test(recovery test_disk_loss 100)
drax_cluster_test(recovery test_damage 20)
drax_cluster_test(recovery test_mixed_files 60)
drax_cluster_test(recovery test_verify 30)

drax_cluster_test(security test_keys 40)
drax_cluster_test(security test_key_change 40)
drax_cluster_test(security test_rights 30)
drax_cluster_test(security test_secrets 15)

drax_cluster_test(limits test_mute_clients 15)
drax_cluster_test(limits test_shares 15)
drax_cluster_test(limits test_quota 15)
drax_cluster_test(limits test_time_limits 30)
drax_cluster_test(limits test_deleted_space 20)
drax_cluster_test(limits test_large_deletion 300)
drax_cluster_test(limits test_maxima 300)
set_tests_properties(cluster_test_large_deletion cluster_test_maxima PROPERTIES TIMEOUT 1800)

add_test(NAME cluster_test_ports COMMAND ${DRAX_PYTHON} -B -m unittest -v test_ports
         WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
set_tests_properties(cluster_test_ports PROPERTIES ENVIRONMENT "DRAX_BIN=${CMAKE_BINARY_DIR}/bin")

# Some once more, with --actors threads.
foreach(path security.test_key_change recovery.test_snapshot coordination.test_watch_faults)
  string(REGEX REPLACE ".*[.]" "" module ${path})
  add_test(NAME threads_${module} COMMAND ${DRAX_PYTHON} -B -m unittest -v ${path}
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(threads_${module} PROPERTIES COST 40 TIMEOUT 600
                       ENVIRONMENT "DRAX_BIN=${CMAKE_BINARY_DIR}/bin;DRAX_TEST_ACTORS=threads")
endforeach()
