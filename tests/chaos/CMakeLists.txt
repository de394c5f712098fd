# Real nodes in real trouble: processes, networks, power, disks. They need root, network namespaces,
# loop devices and ext4; one that is missing fails by its name, or is skipped by name where the user
# said that it is missing, and never passes (kernel.py). One module, one ctest. Their bounds are times: one of them at a
# time, beside others that wait, or that are nice.
function(drax_chaos_test module seconds) # what it takes; the longest begin first
  add_test(NAME chaos_${module} COMMAND ${DRAX_PYTHON} -B -m unittest -v ${module}
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  # Together they take longer than anything else in their tier, so the next one must start first.
  math(EXPR cost "500 + ${seconds}")
  set_tests_properties(chaos_${module} PROPERTIES TIMEOUT 900 COST ${cost} RESOURCE_LOCK chaos
                       SKIP_REGULAR_EXPRESSION "as DRAX_TEST_WITHOUT says"
                       ENVIRONMENT "DRAX_BIN=${CMAKE_BINARY_DIR}/bin;PYTHONPATH=${CMAKE_SOURCE_DIR}/tests/cluster:${CMAKE_SOURCE_DIR}/tests/etcd")
endfunction()

drax_chaos_test(test_kills 100)
drax_chaos_test(test_partition 90)
drax_chaos_test(test_full_disk 90)
drax_chaos_test(test_power 60)
drax_chaos_test(test_memory 60)
drax_chaos_test(test_mixed 40)
drax_chaos_test(test_hang 40)
drax_chaos_test(test_slow_disk 60)
drax_chaos_test(test_etcd_faults 35)
drax_chaos_test(test_etcd_mixed 40)
add_test(NAME chaos_test_revisions COMMAND ${DRAX_PYTHON} -B -m unittest -v test_revisions
         WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})

# The other modules take less than 30 s. Two need the optimized build and the whole machine: see
# `./run expensive`.
drax_tests_find(modules test_*.py)
list(REMOVE_ITEM modules test_expensive test_etcd_expensive)
foreach(module ${modules})
  if(NOT TEST chaos_${module})
    drax_chaos_test(${module} 20)
  endif()
endforeach()

add_library(drax_slow_disk SHARED slow_disk.c)
target_link_libraries(drax_slow_disk PRIVATE drax_options ${CMAKE_DL_LIBS})
set_property(TEST chaos_test_slow_disk APPEND PROPERTY
             ENVIRONMENT "DRAX_SLOW_DISK_SHIM=$<TARGET_FILE:drax_slow_disk>")

add_library(drax_memory_limit SHARED memory_limit.c)
target_link_libraries(drax_memory_limit PRIVATE drax_options ${CMAKE_DL_LIBS})
set_property(TEST chaos_test_embedded chaos_test_gateway_memory chaos_test_small_memory
             APPEND PROPERTY ENVIRONMENT
             "DRAX_MEMORY_LIMIT_SHIM=$<TARGET_FILE:drax_memory_limit>"
             "DRAX_SANITIZED=$<BOOL:${DRAX_SANITIZE}>")
set_property(TEST chaos_test_embedded PROPERTY RESOURCE_LOCK) # it checks no time limits

# It checks no time limits, so it need not wait for the others.
add_library(drax_names SHARED names.c)
target_link_libraries(drax_names PRIVATE drax_options ${CMAKE_DL_LIBS})
set_property(TEST chaos_test_names PROPERTY RESOURCE_LOCK)
set_property(TEST chaos_test_names APPEND PROPERTY
             ENVIRONMENT "DRAX_NAMES_SHIM=$<TARGET_FILE:drax_names>")
