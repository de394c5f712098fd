# For find_package(drax): drax::client, drax::node, drax::client_static and drax::node_static.
include("${CMAKE_CURRENT_LIST_DIR}/drax-targets.cmake")
