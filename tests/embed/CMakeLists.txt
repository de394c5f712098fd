# Nodes inside a program: libdrax_node through drax_node.h, as a host has it.
add_library(node_helper STATIC node_helper.c)
target_link_libraries(node_helper PUBLIC drax_node drax_store drax_support_ports PkgConfig::CMOCKA)

drax_tests_find(names test_node_*.c)
foreach(name ${names})
  drax_test(${name} ${name}.c LIBS node_helper)
endforeach()

# From an installed tree, as a stranger: symbols, sonames, pkg-config, C++, the examples.
set(DRAX_TEST_CFLAGS "")
if(DRAX_SANITIZE)
  set(DRAX_TEST_CFLAGS "-fsanitize=address,undefined")
endif()
add_test(NAME test_install COMMAND ${DRAX_PYTHON} -B -m unittest -v test_install
         WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
add_test(NAME install_cmake COMMAND ${DRAX_PYTHON} -B -m unittest -v test_cmake
         WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
set_tests_properties(test_install install_cmake PROPERTIES TIMEOUT 300 ENVIRONMENT
  "DRAX_SOURCE=${CMAKE_SOURCE_DIR};DRAX_BUILD=${CMAKE_BINARY_DIR};DRAX_CFLAGS=${DRAX_TEST_CFLAGS};DRAX_VERSION_MAJOR=${PROJECT_VERSION_MAJOR};PYTHONPATH=${CMAKE_SOURCE_DIR}/tests/cluster")

# A client as hosts use it: with threads, signals and fork(); the libraries as plugins.
add_library(host_helper STATIC host_helper.c)
target_link_libraries(host_helper PUBLIC node_helper)
drax_tests_find(names test_host_*.c)
list(REMOVE_ITEM names test_host_plugin)
foreach(name ${names})
  drax_test(${name} ${name}.c LIBS host_helper)
endforeach()
drax_test(test_host_plugin test_host_plugin.c LIBS drax_options ${CMAKE_DL_LIBS})
target_compile_definitions(test_host_plugin PRIVATE
  DRAX_CLIENT="$<TARGET_FILE:drax_client>" DRAX_NODE="$<TARGET_FILE:drax_node>")
set_target_properties(test_host_plugin PROPERTIES ENABLE_EXPORTS ON)
add_dependencies(test_host_plugin drax_node)

# They wait for elections and leases: others run meanwhile, if these begin first.
set_tests_properties(test_node_life test_node_cluster test_node_failure test_node_restore test_node_watch test_node_lock
                     PROPERTIES COST 30)
set_tests_properties(test_node_called test_node_connections test_host_callbacks test_host_leases
                     test_host_waits PROPERTIES COST 10)
