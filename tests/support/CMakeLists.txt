# What several kinds of tests stand on.
drax_helpers(drax_support fs_*.c kv_*.c LIBS drax_store)
add_library(drax_support_ports STATIC ports.c)
target_link_libraries(drax_support_ports PUBLIC drax_options)
drax_c_tests(test_*.c LIBS drax_support_ports)
add_library(drax_support_broker STATIC gateway_fake.c message_random.c text_msgpack.c)
target_link_libraries(drax_support_broker PUBLIC drax_broker drax_support_ports)
add_library(drax_support_tls STATIC tls_client.c)
target_link_libraries(drax_support_tls PUBLIC drax_etcd_transport)
add_library(drax_memory_limit SHARED memory_limit.c)
target_link_libraries(drax_memory_limit PRIVATE drax_options ${CMAKE_DL_LIBS})
# Source of a program that asks no real name server.
add_library(name_server INTERFACE)
target_sources(name_server INTERFACE ${CMAKE_CURRENT_SOURCE_DIR}/name_server.c)
# Sources and options of a program whose allocations it can refuse.
add_library(memory_refused INTERFACE)
target_sources(memory_refused INTERFACE ${CMAKE_CURRENT_SOURCE_DIR}/memory_refused.c)
target_link_options(memory_refused INTERFACE -Wl,--wrap=malloc,--wrap=calloc,--wrap=realloc,--wrap=strdup)
