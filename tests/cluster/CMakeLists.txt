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

# Only the modules that take more than 30 s are listed. The others are found by pattern.
drax_cluster_test(node test_node 150 ExitCodes Lifecycle)
drax_cluster_test(protocol test_protocol_hostile 80)
drax_cluster_test(coordination test_counter 120)
drax_cluster_test(coordination test_lock 100 ThreeNodes)
drax_cluster_test(coordination test_txn 40)
drax_cluster_test(coordination test_lease 100)
drax_cluster_test(coordination test_watch_faults 40)
drax_cluster_test(coordination test_watch 40 FirstPairs Credit Limits Compacted)
drax_cluster_test(cli test_cli 80)
drax_cluster_test(replication test_cluster 100 Killing)
drax_cluster_test(replication test_membership 60)
drax_cluster_test(replication test_bootstrap 60)
drax_cluster_test(replication test_narrow_line 40)
drax_cluster_test(recovery test_copies 75)
drax_cluster_test(recovery test_rediscovery 40)
drax_cluster_test(recovery test_snapshot 80)
drax_cluster_test(recovery test_salvage 50)
drax_cluster_test(recovery test_disk_loss 100)
drax_cluster_test(recovery test_mixed_files 60)
drax_cluster_test(security test_keys 40)
drax_cluster_test(security test_key_change 40)
drax_cluster_test(limits test_large_deletion 300)
drax_cluster_test(limits test_maxima 300)
set_tests_properties(cluster_test_large_deletion cluster_test_maxima PROPERTIES TIMEOUT 1800)

file(GLOB files CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} */test_*.py)
foreach(file ${files})
  get_filename_component(package ${file} DIRECTORY)
  get_filename_component(module ${file} NAME_WE)
  if(NOT TEST cluster_${module})
    drax_cluster_test(${package} ${module} 20)
  endif()
endforeach()
set_tests_properties(cluster_test_service_user PROPERTIES
                     SKIP_REGULAR_EXPRESSION "as DRAX_TEST_WITHOUT says")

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
