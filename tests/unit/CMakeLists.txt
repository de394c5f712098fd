# A program a module, in the folder of the part that it tries: each test_*.c there is one.
# The other C files there are their helpers.
drax_helpers(unit_store store/*.c LIBS drax_support drax_support_broker PkgConfig::CMOCKA)
drax_helpers(unit_actors actors/*.c
  LIBS drax_actors drax_support drax_support_broker PkgConfig::CMOCKA)
drax_helpers(unit_etcd etcd/*.c
  LIBS drax_etcd_services drax_support_tls
       PkgConfig::DRAX_NGHTTP2 PkgConfig::DRAX_ZLIB PkgConfig::CMOCKA)

drax_c_tests(broker/test_*.c LIBS drax_support_broker)
drax_c_tests(store/test_*.c LIBS unit_store)
drax_c_tests(actors/test_*.c LIBS unit_actors)
drax_c_tests(etcd/test_*.c LIBS unit_etcd)
drax_c_tests(cli/test_*.c LIBS drax_cli_text drax_client drax_support_broker)

drax_tests_set("test_journal_(faults|memory)" TIER check)
drax_tests_set(test_storage_damage LONGER)
drax_tests_set(test_wire PRECHECK) # the tables and examples of PROTOCOL.md
drax_tests_set("test_client(_async|_names|_watch)?|test_(peers|scheduler|storage_sync|worker)" THREADS)

foreach(name test_base test_journal_memory test_gateway_watch test_mail_memory)
  target_link_libraries(${name} PRIVATE memory_refused)
endforeach()
target_sources(test_memory PRIVATE ${CMAKE_SOURCE_DIR}/actors/draxd/memory.c)
target_sources(test_log_relay PRIVATE ${CMAKE_SOURCE_DIR}/actors/node/log_relay.c)
target_sources(test_standby_rules PRIVATE ${CMAKE_SOURCE_DIR}/actors/node/standby_rules.c)
target_sources(test_disk_wait PRIVATE ${CMAKE_SOURCE_DIR}/actors/draxd/disk_wait.c)
target_sources(test_child_exec PRIVATE
  ${CMAKE_SOURCE_DIR}/actors/draxd/child_exec.c ${CMAKE_SOURCE_DIR}/actors/draxd/notify.c
  ${CMAKE_SOURCE_DIR}/actors/draxd/watchdog.c)
target_link_options(test_child_exec PRIVATE -Wl,--wrap=execv) # a machine without /proc
target_sources(test_name_watch PRIVATE ${CMAKE_SOURCE_DIR}/actors/draxd/name_watch.c)
target_link_options(test_name_watch PRIVATE -Wl,--wrap=getifaddrs,--wrap=freeifaddrs,--wrap=bind)
foreach(name test_client_names test_fleet_settings test_name_watch test_own test_peer_name
  test_peers test_reach)
  target_link_libraries(${name} PRIVATE name_server)
endforeach()
# A copy of libdrax that counts its basic blocks. It takes precedence over the shared library.
add_library(client_counted OBJECT $<TARGET_PROPERTY:drax_client_objects,SOURCES>)
target_link_libraries(client_counted PUBLIC drax_options drax_broker)
target_compile_options(client_counted PRIVATE -O0 -fsanitize-coverage=trace-pc)
target_link_libraries(test_client_work PRIVATE client_counted)
target_sources(test_checkup PRIVATE ${CMAKE_SOURCE_DIR}/cli/drax-web/checkup.c)
target_link_libraries(test_checkup PRIVATE drax_cli_status)
target_sources(test_client_timers PRIVATE ${CMAKE_SOURCE_DIR}/cli/libdrax/async/timers.c)
target_link_options(test_acceptor PRIVATE -Wl,--wrap=accept) # another thread is quicker
target_link_options(test_loop PRIVATE -Wl,--wrap=epoll_wait) # counts how long it sleeps
target_link_options(test_home_shadow PRIVATE -Wl,--wrap=pread) # a disk that fails
target_link_options(test_kv_cached PRIVATE -Wl,--wrap=syscall) # openat2
target_link_options(test_kv_clean PRIVATE -Wl,--wrap=leveldb_iter_seek_to_first) # within a pass
target_compile_definitions(test_wire PRIVATE DRAX_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
target_compile_definitions(test_cli_program PRIVATE DRAX_CLI="$<TARGET_FILE:drax_cli>")
add_dependencies(test_cli_program drax_cli)
# Tests that wait for timers run among those with real nodes. The others keep a processor busy, and
# come last, where they delay nobody.
drax_tests_set("test_(client.*|link|mail.*|own|peers)" COST 10)
drax_tests_set("test_(cli_program|client_failover|heads)" COST 20)
