# libdrax: the client. What it takes from the broker is linked in and stays hidden.
file(GLOB_RECURSE DRAX_CLIENT_SOURCES CONFIGURE_DEPENDS libdrax/*.c)
add_library(drax_client SHARED ${DRAX_CLIENT_SOURCES})
set_target_properties(drax_client PROPERTIES
  OUTPUT_NAME drax
  VERSION ${PROJECT_VERSION}
  SOVERSION ${PROJECT_VERSION_MAJOR}
)
target_link_libraries(drax_client PRIVATE drax_options drax_broker PkgConfig::ZMQ PkgConfig::MSGPACK Threads::Threads)
target_link_options(drax_client PRIVATE -Wl,--as-needed -Wl,--exclude-libs,ALL)
# Each calls its own functions, not those of another copy that the host has loaded.
foreach(library drax_client drax_node)
  target_link_options(${library} PRIVATE -Wl,-Bsymbolic-functions)
endforeach()
target_include_directories(drax_client INTERFACE ${CMAKE_SOURCE_DIR}/include)
install(TARGETS drax_client LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR})
install(FILES ${CMAKE_SOURCE_DIR}/include/drax.h DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
configure_file(libdrax/drax.pc.in drax.pc @ONLY)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/drax.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)
install(CODE "set(DRAX_LIBDIR ${CMAKE_INSTALL_LIBDIR})")
install(SCRIPT libdrax/loader.cmake)

# What drax-cli reads and writes, apart from its commands, so that tests can link it.
file(GLOB DRAX_CLI_TEXT_SOURCES CONFIGURE_DEPENDS drax-cli/text/*.c)
add_library(drax_cli_text STATIC ${DRAX_CLI_TEXT_SOURCES} drax-cli/bench/histogram.c)
target_link_libraries(drax_cli_text PUBLIC drax_options drax_client drax_text PkgConfig::JANSSON)

# The status of all members, for drax-cli and drax-web.
file(GLOB DRAX_STATUS_SOURCES CONFIGURE_DEPENDS status/*.c)
add_library(drax_cli_status STATIC ${DRAX_STATUS_SOURCES})
target_link_libraries(drax_cli_status PUBLIC drax_cli_text Threads::Threads)

# drax-cli: stands on include/, and on ZeroMQ for the context that the connections of bench share; on
# libdrax_node to restore a home; on the messages of etcd.proto to import from etcd.
file(GLOB DRAX_CLI_SOURCES CONFIGURE_DEPENDS drax-cli/*.c drax-cli/commands/*.c drax-cli/commands/*/*.c
  drax-cli/bench/*.c drax-cli/doctor/*.c)
list(REMOVE_ITEM DRAX_CLI_SOURCES ${CMAKE_CURRENT_SOURCE_DIR}/drax-cli/bench/histogram.c)
drax_proto_library(drax_import_names cli/drax-cli/commands/import/names)
add_executable(drax_cli ${DRAX_CLI_SOURCES})
set_target_properties(drax_cli PROPERTIES
  OUTPUT_NAME drax-cli
  RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin
  INSTALL_RPATH "$ORIGIN/../${CMAKE_INSTALL_LIBDIR}"
)
target_link_libraries(drax_cli PRIVATE drax_password PkgConfig::BSD
  drax_cli_status drax_node PkgConfig::EDIT PkgConfig::ZMQ
  drax_etcd_messages drax_import_names drax_x509 OpenSSL::Crypto)
install(TARGETS drax_cli RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})

add_subdirectory(drax-web)
