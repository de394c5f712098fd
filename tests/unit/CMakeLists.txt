# A program a module, in the folder of the part that it tries: each test_*.c there is one.
function(drax_unit_tests folder)
  file(GLOB sources CONFIGURE_DEPENDS ${folder}/test_*.c)
  foreach(source ${sources})
    get_filename_component(name ${source} NAME_WE)
    drax_test(${name} ${source} LIBS ${ARGN})
  endforeach()
endfunction()

add_library(unit_store STATIC store/journal_bench.c store/journal_model.c store/state_helper.c
  store/value_bench.c)
target_link_libraries(unit_store PUBLIC drax_support drax_support_broker PkgConfig::CMOCKA)
add_library(unit_actors STATIC actors/fake_post.c actors/gateway_fixture.c)
target_link_libraries(unit_actors PUBLIC drax_actors drax_support drax_support_broker PkgConfig::CMOCKA)
add_library(unit_etcd STATIC etcd/port_fixture.c etcd/tls_client.c)
target_link_libraries(unit_etcd PUBLIC drax_etcd_services PkgConfig::DRAX_NGHTTP2
  PkgConfig::DRAX_ZLIB PkgConfig::CMOCKA)

drax_unit_tests(broker drax_support_broker)
drax_unit_tests(store unit_store)
drax_unit_tests(actors unit_actors)
drax_unit_tests(etcd unit_etcd)
drax_unit_tests(cli drax_cli_text drax_client drax_support_broker)

foreach(name test_base test_journal_memory test_gateway_watch test_mail_memory)
  target_link_libraries(${name} PRIVATE memory_refused)
endforeach()
target_sources(test_memory PRIVATE ${CMAKE_SOURCE_DIR}/actors/draxd/memory.c)
target_sources(test_child_exec PRIVATE
  ${CMAKE_SOURCE_DIR}/actors/draxd/child_exec.c ${CMAKE_SOURCE_DIR}/actors/draxd/notify.c
  ${CMAKE_SOURCE_DIR}/actors/draxd/watchdog.c)
target_link_options(test_child_exec PRIVATE -Wl,--wrap=execv) # a machine without /proc
target_sources(test_name_watch PRIVATE ${CMAKE_SOURCE_DIR}/actors/draxd/name_watch.c)
target_link_options(test_name_watch PRIVATE -Wl,--wrap=getifaddrs,--wrap=freeifaddrs,--wrap=bind)
foreach(name test_client_names test_name_watch test_own test_peers test_reach)
  target_link_libraries(${name} PRIVATE name_server)
endforeach()
# A copy of libdrax that counts its basic blocks. It takes precedence over the shared library.
add_library(client_counted OBJECT $<TARGET_PROPERTY:drax_client_objects,SOURCES>)
target_link_libraries(client_counted PUBLIC drax_options drax_broker)
target_compile_options(client_counted PRIVATE -O0 -fsanitize-coverage=trace-pc)
target_link_libraries(test_client_work PRIVATE client_counted)
target_sources(test_client_timers PRIVATE ${CMAKE_SOURCE_DIR}/cli/libdrax/async/timers.c)
target_link_options(test_acceptor PRIVATE -Wl,--wrap=accept) # another thread is quicker
target_link_options(test_loop PRIVATE -Wl,--wrap=epoll_wait) # counts how long it sleeps
target_link_options(test_home_shadow PRIVATE -Wl,--wrap=pread) # a disk that fails
target_link_options(test_kv_clean PRIVATE -Wl,--wrap=leveldb_iter_seek_to_first) # within a pass
target_compile_definitions(test_wire PRIVATE DRAX_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
target_compile_definitions(test_cli_program PRIVATE DRAX_CLI="$<TARGET_FILE:drax_cli>")
add_dependencies(test_cli_program drax_cli)
# Tests that wait for timers run among those with real nodes. The others keep a processor busy, and
# come last, where they delay nobody.
get_property(waiting DIRECTORY PROPERTY TESTS)
list(FILTER waiting INCLUDE REGEX "^test_(cli_program|client.*|link|mail.*|own|peers)$")
set_tests_properties(${waiting} PROPERTIES COST 10)
set_tests_properties(test_cli_program test_client_failover test_heads PROPERTIES COST 20)
