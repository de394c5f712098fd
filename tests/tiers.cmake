# Assigns each test to a tier, which becomes its ctest label:
#
#   test      ./run test: a quick pass through every part, without sanitizers; all tests that are
#             in neither of the first two lists
#   check     ./run check: those tests again with sanitizers, slower tests, the tests of the manual,
#             of compatibility and of installation, and those that need more packages
#   release   ./run release: long runs
#
# The lists hold regular expressions for whole names, with at most eight groups in one list. A test
# in both of the first two lists belongs to release.

set(check
  bindings
  "chaos_.*"
  "cluster_bench_(compare|growth|kube|storage)"
  "cluster_test_(churn|copies|damage|disk_loss|examples|far|host|key_change|lock_ThreeNodes)"
  "cluster_test_(mixed_files|narrow_line|protocol_flood|salvage|shares|threads|time_limits)"
  cluster_test_service_user
  "cluster_test_watch_(Compacted|Credit|FirstPairs|Limits)"
  "compat_.*"
  "docs_(contributing|test_.*)"
  "etcd_check_.*"
  "fuzz_.*"
  "install_.*"
  lint_files
  "monitor_test_(backup|doctor|members|page|prometheus)"
  "programs_.*"
  reconfigure
  sim_seeds
  "sweep_.*"
  test_install
  "test_journal_(faults|memory)"
  test_libkv_node1
)

# These take too long for every change, or repeat what a test of an earlier tier covers.
set(release
  "chaos_test_(etcd_)?mixed"
  cluster_bench_compare_TestRows
  cluster_bench_kube_Rows
  "cluster_test_(counter|large_deletion|maxima)"
  "compat_.*_rolling"
  "compat_(test_finish|v2_released|v[23]_mixed)"
  "compat_released_(cli|node|protocol_flood|protocol_hostile|protocol_time|snapshot)"
  "compat_released_(counter|watch|watch_faults)"
  "compat_released_(client_)?cli_(bench|lock|shell|watch)"
  "compat_released_(cluster|examples|lease|lock|membership|readme|txn|libkv_node2)"
  sim_mutants
  "sim_seeds_.*"
  sweep_storage_all
  "test_libkv_node[23]"
  "threads_.*"
)

# These run none of Drax's code, so ./run check does not repeat them with sanitizers.
set(scripts
  circles
  parts
  corpus_archives
  counts
  "docs_(folders|links)"
  includes
  method_table
  mutants_apply
  registered
)

# These take their numbers from the environment: ./run release runs them again, with larger ones.
set(more
  "chaos_test_(etcd_mixed|kills|mixed|partition|power|sizing)"
  "cluster_test_(counter|mixed_files|protocol_flood|watch_faults)"
  "compat_.*_rolling"
  sweep_node
  test_storage_damage
)

# These have threads of Drax in one process: ./run check runs them with the thread sanitizer, too
# (build-tsan/).
set(thread
  "test_client(_async|_names|_watch)?"
  "test_host_(callbacks|waits)"
  test_libkv_embedded
  test_peers
  "test_node_(cluster|failure|keys|life|lock|metrics|watch)"
  test_worker
)

# CMake lets only its own folder change a test, so ctest gets a file that changes them. It reads the
# file in an empty folder that comes last, when it knows all tests.
set(file ${CMAKE_CURRENT_BINARY_DIR}/tiers.ctest)
file(WRITE ${file} "")
foreach(list check release scripts more thread)
  list(JOIN ${list} "|" ${list})
endforeach()
get_property(folders DIRECTORY PROPERTY SUBDIRECTORIES)
add_custom_target(thread_tests)
foreach(folder ${CMAKE_CURRENT_SOURCE_DIR} ${folders})
  get_property(tests DIRECTORY ${folder} PROPERTY TESTS)
  foreach(test ${tests})
    if(test MATCHES "^(${release})$")
      set(labels release)
    elseif(test MATCHES "^(${check})$")
      set(labels check)
    elseif(test MATCHES "^(${scripts})$")
      set(labels test)
    else()
      set(labels test check)
    endif()
    set(limits "")
    if(test MATCHES "^(${more})$")
      list(APPEND labels release)
      list(REMOVE_DUPLICATES labels)
      string(CONCAT limits "if(DEFINED ENV{DRAX_RELEASE})\n"
        "  set_tests_properties(${test} PROPERTIES TIMEOUT 0)\nendif()\n")
    endif()
    if(test MATCHES "^(${thread})$")
      list(APPEND labels thread)
      string(REGEX REPLACE "^test_libkv_.*" test_libkv program ${test})
      add_dependencies(thread_tests ${program})
    endif()
    # Nodes keep their witness files there, and not in the user's own directory.
    set(state "XDG_STATE_HOME=set:${CMAKE_BINARY_DIR}/Testing/state/${test}")
    file(APPEND ${file} "set_tests_properties(${test} PROPERTIES LABELS \"${labels}\"\n"
      "  ENVIRONMENT_MODIFICATION \"${state}\")\n${limits}")
  endforeach()
endforeach()
set(last ${CMAKE_CURRENT_BINARY_DIR}/tiers)
file(CONFIGURE OUTPUT ${last}/CMakeLists.txt
     CONTENT "set_property(DIRECTORY PROPERTY TEST_INCLUDE_FILES \"${file}\")\n")
add_subdirectory(${last} ${last}/build)
