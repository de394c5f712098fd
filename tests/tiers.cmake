# Which test runs when. Each has its tier as a ctest label:
#
#   test      ./run test: a whole pass through every part, in minutes; all that no list below names
#   check     ./run check: what takes longer
#   release   ./run release: as much as it is told to
#
# The lists hold regular expressions for whole names.

set(check
  bindings
  "chaos_.*"
  cluster_bench_compare
  cluster_test_counter
  "cluster_test_watch_(Compacted|Credit|FirstPairs|Limits)"
  "compat_(released|test_rolling).*"
  "fuzz_.*"
  "monitor_test_(doctor|page|prometheus)"
  sim_mutants
  "sim_seeds_.*"
  "sweep_.*"
  "test_journal_(faults|memory)"
  "test_libkv_node[23]"
  "threads_.*"
)

set(release
  "cluster_test_(large_deletion|maxima)"
  "compat_released_(counter|watch|watch_faults)"
  "compat_released_(client_)?cli_(bench|lock|shell|watch)"
  "compat_released_(cluster|examples|lease|lock|membership|readme|txn|libkv_node2)"
  sweep_storage_all
)

# These take their numbers from the environment: ./run release runs them again, with larger ones.
set(more
  "chaos_test_(expensive|kills|mixed|partition|power)"
  "cluster_test_(counter|protocol_flood|watch_faults)"
  compat_test_rolling
  sweep_node
)

# These have threads of Drax in one process: ./run check runs them with the thread sanitizer, too
# (build-tsan/).
set(thread
  "test_client(_async|_names|_watch)?"
  "test_host_(callbacks|waits)"
  test_kv_large
  test_libkv_embedded
  test_peers
  "test_node_(cluster|failure|keys|life|lock|watch)"
  test_worker
)

# Only its own folder could change a test here, but ctest reads a file in each folder.
set(file ${CMAKE_CURRENT_BINARY_DIR}/tiers.ctest)
file(WRITE ${file} "")
foreach(list check release more thread)
  list(JOIN ${list} "|" ${list})
endforeach()
get_property(folders DIRECTORY PROPERTY SUBDIRECTORIES)
add_custom_target(thread_tests)
foreach(folder ${CMAKE_CURRENT_SOURCE_DIR} ${folders})
  set_property(DIRECTORY ${folder} APPEND PROPERTY TEST_INCLUDE_FILES ${file})
  get_property(tests DIRECTORY ${folder} PROPERTY TESTS)
  foreach(test ${tests})
    if(test MATCHES "^(${release})$")
      set(labels release)
    elseif(test MATCHES "^(${check})$")
      set(labels check)
    else()
      set(labels test)
    endif()
    set(limits "")
    if(test MATCHES "^(${more})$")
      list(APPEND labels release)
      string(CONCAT limits "if(DEFINED ENV{DRAX_RELEASE})\n"
        "  set_tests_properties(${test} PROPERTIES TIMEOUT 0)\nendif()\n")
    endif()
    if(test MATCHES "^(${thread})$")
      list(APPEND labels thread)
      string(REGEX REPLACE "^test_libkv_.*" test_libkv program ${test})
      add_dependencies(thread_tests ${program})
    endif()
    file(APPEND ${file} "set_tests_properties(${test} PROPERTIES LABELS \"${labels}\")\n${limits}")
  endforeach()
endforeach()
