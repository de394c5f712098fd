# Nodes inside a program: libdrax_node through drax_node.h, as a host has it.
add_library(node_helper STATIC node_helper.c)
target_link_libraries(node_helper PUBLIC drax_node drax_store drax_support_ports PkgConfig::CMOCKA)

drax_c_tests(test_node_*.c LIBS node_helper)

# From an installed tree, as a stranger: symbols, sonames, pkg-config, C++, the examples.
drax_python_tests(embed test_*.py
  ENVIRONMENT DRAX_SOURCE=${CMAKE_SOURCE_DIR} DRAX_BUILD=${CMAKE_BINARY_DIR}
              DRAX_CFLAGS=${DRAX_TEST_CFLAGS} DRAX_VERSION_MAJOR=${PROJECT_VERSION_MAJOR})
drax_tests_set("embed_.*" TIER check TIMEOUT 300)

# A client as hosts use it: with threads, signals and fork(); the libraries as plugins.
add_library(host_helper STATIC host_helper.c)
target_link_libraries(host_helper PUBLIC node_helper)
drax_test(test_host_plugin test_host_plugin.c LIBS drax_options ${CMAKE_DL_LIBS})
target_compile_definitions(test_host_plugin PRIVATE
  DRAX_CLIENT="$<TARGET_FILE:drax_client>" DRAX_NODE="$<TARGET_FILE:drax_node>")
set_target_properties(test_host_plugin PROPERTIES ENABLE_EXPORTS ON)
add_dependencies(test_host_plugin drax_node)
drax_c_tests(test_*.c LIBS host_helper)
target_sources(test_host_fork PRIVATE ../support/quiet_fork.c)

# They wait for elections and leases: others run meanwhile, if these begin first.
drax_tests_set("test_node_(cluster|failure|fleet|life|lock|watch)" THREADS COST 30)
drax_tests_set("test_node_(restore|signals)" COST 30)
drax_tests_set("test_host_(callbacks|turns|waits)" THREADS COST 10)
drax_tests_set("test_node_(called|connections)|test_host_leases" COST 10)
drax_tests_set("test_node_(closed_time|direct|keys|metrics|shared)" THREADS)
