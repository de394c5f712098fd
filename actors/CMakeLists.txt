file(GLOB DRAX_CORE_SOURCES CONFIGURE_DEPENDS raft/core/*.c)
add_library(drax_raft STATIC ${DRAX_CORE_SOURCES})
target_link_libraries(drax_raft PUBLIC drax_broker)

file(GLOB_RECURSE DRAX_ACTOR_SOURCES CONFIGURE_DEPENDS gateway/*.c storage/*.c raft/*.c life/*.c)
list(REMOVE_ITEM DRAX_ACTOR_SOURCES ${DRAX_CORE_SOURCES})
add_library(drax_actors STATIC ${DRAX_ACTOR_SOURCES})
target_link_libraries(drax_actors PUBLIC drax_raft drax_store drax_broker)

# libdrax_node: a node inside a program. What it is made of is linked in and stays hidden; the client
# of its store is libdrax, which it needs.
file(GLOB DRAX_NODE_SOURCES CONFIGURE_DEPENDS node/*.c)
set(cxx_runtime ${CMAKE_CXX_IMPLICIT_LINK_LIBRARIES}) # a C program does not link it by itself
list(REMOVE_ITEM cxx_runtime ${CMAKE_C_IMPLICIT_LINK_LIBRARIES})
drax_public_library(node FILE drax_node SOURCES ${DRAX_NODE_SOURCES}
  CONTAINS drax_actors drax_raft drax_store drax_broker drax_text
  NEEDS ${DRAX_LEVELDB_LIBRARY} ${DRAX_CZMQ_LINK_LIBRARIES} ${DRAX_XXHASH_LINK_LIBRARIES}
        ${DRAX_MD_LINK_LIBRARIES} ${cxx_runtime})
target_link_libraries(drax_node PUBLIC drax_client)
target_link_libraries(drax_node_static INTERFACE drax_client_static)

if(DRAX_LIBRARIES_ONLY)
  return()
endif()

# What a process that hosts actors needs, for draxd and drax-etcd.
set(process_files "/(disk_wait|home_wait|memory|notify|pid|process|run|watchdog|zmq_accept)\\.c$")
file(GLOB DRAX_DAEMON_SOURCES CONFIGURE_DEPENDS draxd/*.c)
set(DRAX_PROCESS_SOURCES ${DRAX_DAEMON_SOURCES})
list(FILTER DRAX_PROCESS_SOURCES INCLUDE REGEX "${process_files}")
list(FILTER DRAX_DAEMON_SOURCES EXCLUDE REGEX "${process_files}")
add_library(drax_process OBJECT ${DRAX_PROCESS_SOURCES})
target_link_libraries(drax_process PUBLIC drax_actors)

add_executable(draxd ${DRAX_DAEMON_SOURCES})
target_link_libraries(draxd PRIVATE drax_process drax_actors PkgConfig::DRAX_YAML)
set_target_properties(draxd PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
target_link_options(draxd PRIVATE -Wl,--as-needed)

add_subdirectory(etcd)
