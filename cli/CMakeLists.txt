# libdrax: the client. What it takes from the broker is linked in and stays hidden.
file(GLOB_RECURSE DRAX_CLIENT_SOURCES CONFIGURE_DEPENDS libdrax/*.c)
drax_public_library(client FILE drax SOURCES ${DRAX_CLIENT_SOURCES}
  CONTAINS drax_broker drax_text
  NEEDS ${DRAX_ZMQ_LINK_LIBRARIES} ${DRAX_MSGPACK_LINK_LIBRARIES} ${DRAX_BSD_LINK_LIBRARIES})

if(DRAX_LIBRARIES_ONLY)
  return()
endif()

# What drax-cli reads and writes, apart from its commands, so that tests can link it.
file(GLOB DRAX_CLI_TEXT_SOURCES CONFIGURE_DEPENDS drax-cli/text/*.c)
add_library(drax_cli_text STATIC ${DRAX_CLI_TEXT_SOURCES} drax-cli/bench/histogram.c)
target_link_libraries(drax_cli_text PUBLIC drax_options drax_client drax_text
  PkgConfig::DRAX_JANSSON)

# The status of all members and doctor's findings, for drax-cli and drax-web.
file(GLOB DRAX_STATUS_SOURCES CONFIGURE_DEPENDS status/*.c drax-cli/doctor/*.c)
add_library(drax_cli_status STATIC ${DRAX_STATUS_SOURCES})
target_link_libraries(drax_cli_status PUBLIC drax_cli_text Threads::Threads)

# drax-cli: stands on include/, and on ZeroMQ for the context that the connections of bench share; on
# libdrax_node to restore a home; on the messages of etcd.proto to import from etcd.
file(GLOB DRAX_CLI_SOURCES CONFIGURE_DEPENDS drax-cli/*.c drax-cli/commands/*.c drax-cli/commands/*/*.c
  drax-cli/bench/*.c)
list(REMOVE_ITEM DRAX_CLI_SOURCES ${CMAKE_CURRENT_SOURCE_DIR}/drax-cli/bench/histogram.c)
drax_proto_library(drax_import_names cli/drax-cli/commands/import/names)
add_executable(drax_cli ${DRAX_CLI_SOURCES})
set_target_properties(drax_cli PROPERTIES
  OUTPUT_NAME drax-cli
  RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin
)
target_link_libraries(drax_cli PRIVATE drax_password PkgConfig::DRAX_BSD
  drax_cli_status drax_node PkgConfig::DRAX_EDIT PkgConfig::DRAX_ZMQ
  drax_etcd_messages drax_import_names drax_x509 OpenSSL::Crypto)

add_subdirectory(drax-web)
