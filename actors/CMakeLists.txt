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

# What a supervised process needs, for draxd and drax-etcd.
add_library(drax_process STATIC
  draxd/helper_process.c draxd/memory.c draxd/notify.c draxd/process.c draxd/watchdog.c
)
target_link_libraries(drax_process PUBLIC drax_store drax_broker)

file(GLOB DRAX_DAEMON_SOURCES CONFIGURE_DEPENDS draxd/*.c)
list(FILTER DRAX_DAEMON_SOURCES EXCLUDE REGEX "/(helper_process|memory|notify|process|watchdog)\\.c$")
add_executable(draxd ${DRAX_DAEMON_SOURCES})
target_link_libraries(draxd PRIVATE drax_process drax_actors)
set_target_properties(draxd PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
target_link_options(draxd PRIVATE -Wl,--as-needed)

add_subdirectory(etcd)
