# drax-etcd. No other program or library links libssl, nghttp2 or the HTTP/1 parser.

# drax-cli uses these messages too, to import from etcd.
drax_proto_library(drax_etcd_messages actors/etcd/transport/etcd)

file(GLOB_RECURSE DRAX_ETCD_TRANSPORT_SOURCES CONFIGURE_DEPENDS transport/*.c)
add_library(drax_etcd_transport STATIC ${DRAX_ETCD_TRANSPORT_SOURCES} listener.c sockets.c)
target_include_directories(drax_etcd_transport PRIVATE ${${DRAX_HTTP1}_INCLUDE})
set_source_files_properties(transport/http1.c PROPERTIES COMPILE_DEFINITIONS ${DRAX_HTTP1})
target_link_libraries(drax_etcd_transport PUBLIC drax_broker drax_etcd_messages OpenSSL::SSL
  PRIVATE drax_x509 PkgConfig::DRAX_XXHASH
  PkgConfig::DRAX_NGHTTP2 PkgConfig::DRAX_JANSSON PkgConfig::DRAX_ZLIB ${${DRAX_HTTP1}_LIBRARY})

file(GLOB_RECURSE DRAX_ETCD_SERVICES_SOURCES CONFIGURE_DEPENDS services/*.c)
add_library(drax_etcd_services STATIC ${DRAX_ETCD_SERVICES_SOURCES})
target_link_libraries(drax_etcd_services PUBLIC drax_etcd_transport
  PRIVATE drax_password drax_actors OpenSSL::Crypto PkgConfig::DRAX_XXHASH)

add_executable(drax_etcd main.c port.c)
set_target_properties(drax_etcd PROPERTIES
  OUTPUT_NAME drax-etcd
  RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin
)
target_link_libraries(drax_etcd PRIVATE drax_etcd_services drax_process)
target_link_options(drax_etcd PRIVATE -Wl,--as-needed)
