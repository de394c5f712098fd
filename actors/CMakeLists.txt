file(GLOB DRAX_CORE_SOURCES CONFIGURE_DEPENDS raft/core/*.c)
add_library(drax_raft STATIC ${DRAX_CORE_SOURCES})
target_link_libraries(drax_raft PUBLIC drax_broker)

file(GLOB_RECURSE DRAX_ACTOR_SOURCES CONFIGURE_DEPENDS gateway/*.c storage/*.c raft/*.c life/*.c)
list(REMOVE_ITEM DRAX_ACTOR_SOURCES ${DRAX_CORE_SOURCES})
add_library(drax_actors STATIC ${DRAX_ACTOR_SOURCES})
target_link_libraries(drax_actors PUBLIC drax_raft drax_store drax_broker)

# What a supervised process needs, for draxd and drax-etcd.
add_library(drax_process STATIC
  draxd/helper_process.c draxd/memory.c draxd/notify.c draxd/process.c draxd/watchdog.c
)
target_link_libraries(drax_process PUBLIC drax_store drax_broker)

file(GLOB DRAX_DAEMON_SOURCES CONFIGURE_DEPENDS draxd/*.c)
list(FILTER DRAX_DAEMON_SOURCES EXCLUDE REGEX "/(helper_process|memory|notify|process|watchdog)\\.c$")
add_executable(draxd ${DRAX_DAEMON_SOURCES})
target_link_libraries(draxd PRIVATE drax_process drax_actors)
set_target_properties(draxd PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
# The store needs libcrypto only for etcd's snapshot files, which draxd does not read.
target_link_options(draxd PRIVATE -Wl,--as-needed)
install(TARGETS draxd RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})

add_subdirectory(etcd)

# libdrax_node: a node inside a program. What it is made of is linked in and stays hidden; the client
# of its store is libdrax, which it needs.
file(GLOB DRAX_NODE_SOURCES CONFIGURE_DEPENDS node/*.c)
add_library(drax_node SHARED ${DRAX_NODE_SOURCES})
set_target_properties(drax_node PROPERTIES
  VERSION ${PROJECT_VERSION}
  SOVERSION ${PROJECT_VERSION_MAJOR}
  INSTALL_RPATH "$ORIGIN"
)
target_link_libraries(drax_node PUBLIC drax_client PRIVATE drax_actors)
target_link_options(drax_node PRIVATE -Wl,--as-needed -Wl,--exclude-libs,ALL)
install(TARGETS drax_node LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR})
install(FILES ${CMAKE_SOURCE_DIR}/include/drax_node.h DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
configure_file(node/drax_node.pc.in drax_node.pc @ONLY)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/drax_node.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)
