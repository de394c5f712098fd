# drax-etcd. No other program or library links libssl, nghttp2, protobuf-c or http-parser.

# The code for etcd.proto is generated while the tree is configured, because the linters need its
# header and build nothing. The files are replaced only if they have changed.
set(proto actors/etcd/transport/etcd)
set(generated ${CMAKE_CURRENT_BINARY_DIR}/generated)
file(MAKE_DIRECTORY ${generated}.new)
execute_process(COMMAND ${PROTOC_C} --c_out=${generated}.new ${proto}.proto
  WORKING_DIRECTORY ${CMAKE_SOURCE_DIR} COMMAND_ERROR_IS_FATAL ANY)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/${proto}.proto)
file(MAKE_DIRECTORY ${generated}/actors/etcd/transport)
foreach(file ${proto}.pb-c.c ${proto}.pb-c.h)
  file(COPY_FILE ${generated}.new/${file} ${generated}/${file} ONLY_IF_DIFFERENT)
endforeach()

file(GLOB_RECURSE DRAX_ETCD_TRANSPORT_SOURCES CONFIGURE_DEPENDS transport/*.c)
add_library(drax_etcd_transport STATIC ${DRAX_ETCD_TRANSPORT_SOURCES} ${generated}/${proto}.pb-c.c)
target_include_directories(drax_etcd_transport PUBLIC ${generated} PRIVATE ${HTTP_PARSER_INCLUDE})
target_link_libraries(drax_etcd_transport PUBLIC drax_broker PkgConfig::PROTOBUF_C OpenSSL::SSL
  PRIVATE drax_x509 PkgConfig::XXHASH
  PkgConfig::NGHTTP2 PkgConfig::JANSSON PkgConfig::ZLIB ${HTTP_PARSER_LIBRARY})

file(GLOB_RECURSE DRAX_ETCD_SERVICES_SOURCES CONFIGURE_DEPENDS services/*.c)
add_library(drax_etcd_services STATIC ${DRAX_ETCD_SERVICES_SOURCES} ../storage/worker.c)
target_link_libraries(drax_etcd_services PUBLIC drax_etcd_transport
  PRIVATE drax_password drax_store OpenSSL::Crypto PkgConfig::XXHASH)

add_executable(drax_etcd main.c sockets.c)
set_target_properties(drax_etcd PROPERTIES
  OUTPUT_NAME drax-etcd
  RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin
)
target_link_libraries(drax_etcd PRIVATE drax_etcd_services drax_process)
target_link_options(drax_etcd PRIVATE -Wl,--as-needed)
install(TARGETS drax_etcd RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
