# Everything that is installed. Manual pages are left out if lowdown is not available.
include(GNUInstallDirs)
include(CMakePackageConfigHelpers)

set_target_properties(drax_node PROPERTIES INSTALL_RPATH "$ORIGIN")
install(TARGETS drax_client drax_client_static drax_node drax_node_static EXPORT drax-targets
        INCLUDES DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
install(FILES ../include/drax.h ../include/drax_node.h TYPE INCLUDE)

set(package ${CMAKE_INSTALL_LIBDIR}/cmake/drax)
write_basic_package_version_file(drax-config-version.cmake COMPATIBILITY SameMajorVersion)
install(EXPORT drax-targets NAMESPACE drax:: DESTINATION ${package})
install(FILES drax-config.cmake ${CMAKE_CURRENT_BINARY_DIR}/drax-config-version.cmake
        DESTINATION ${package})

# In pkg-config files: found from where the file itself lies, so that the tree may be installed
# anywhere.
file(RELATIVE_PATH DRAX_PC_PREFIX ${CMAKE_INSTALL_FULL_LIBDIR}/pkgconfig ${CMAKE_INSTALL_PREFIX})
string(REGEX REPLACE "/$" "" DRAX_PC_PREFIX ${DRAX_PC_PREFIX})
get_target_property(DRAX_CLIENT_LINK_FLAGS drax_client_static DRAX_LINK_FLAGS)
get_target_property(DRAX_NODE_LINK_FLAGS drax_node_static DRAX_LINK_FLAGS)
configure_file(../cli/libdrax/drax.pc.in drax.pc @ONLY)
configure_file(../actors/node/drax_node.pc.in drax_node.pc @ONLY)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/drax.pc ${CMAKE_CURRENT_BINARY_DIR}/drax_node.pc
        DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)
install(CODE "set(DRAX_LIBDIR ${CMAKE_INSTALL_LIBDIR})")
install(SCRIPT ../cli/libdrax/loader.cmake)

if(DRAX_LIBRARIES_ONLY)
  return()
endif()

set_target_properties(drax_cli drax_web PROPERTIES
  INSTALL_RPATH "$ORIGIN/../${CMAKE_INSTALL_LIBDIR}")
install(TARGETS draxd drax_etcd drax_cli drax_web)

# The link `etcd` has a directory of its own, so that it never shadows a real etcd.
set(as_etcd ${CMAKE_INSTALL_LIBEXECDIR}/drax/as-etcd)
file(RELATIVE_PATH to_draxd ${CMAKE_INSTALL_FULL_LIBEXECDIR}/drax/as-etcd
     ${CMAKE_INSTALL_FULL_BINDIR}/draxd)
file(MAKE_DIRECTORY ${PROJECT_BINARY_DIR}/as-etcd)
file(CREATE_LINK ../bin/draxd ${PROJECT_BINARY_DIR}/as-etcd/etcd SYMBOLIC)
file(CREATE_LINK ${to_draxd} ${CMAKE_CURRENT_BINARY_DIR}/etcd SYMBOLIC)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/etcd DESTINATION ${as_etcd})

set(data ${CMAKE_INSTALL_DATADIR})
install(FILES completion/drax-cli.bash DESTINATION ${data}/bash-completion/completions
        RENAME drax-cli)
install(FILES completion/_drax-cli DESTINATION ${data}/zsh/site-functions)
install(FILES prometheus/alerts.yml DESTINATION ${data}/drax)
install(DIRECTORY actors DESTINATION ${data}/drax)

# For `./run dist`. It is static, so it takes no sanitizer from drax_options.
add_executable(drax_launcher EXCLUDE_FROM_ALL archive/launcher.c)
target_compile_definitions(drax_launcher PRIVATE _GNU_SOURCE)
target_compile_options(drax_launcher PRIVATE -Wall -Wextra -Wconversion)
target_link_options(drax_launcher PRIVATE -static -s)

find_program(DRAX_LOWDOWN lowdown)
if(NOT DRAX_LOWDOWN OR CMAKE_CROSSCOMPILING)
  return()
endif()

# drax_manual(NAME SECTION DOCUMENT ...): takes a row of man/pages.txt.
function(drax_manual name section document)
  string(REPLACE - _ target ${name})
  set(program "")
  if(NOT section EQUAL 7)
    set(program $<TARGET_FILE:${target}>)
  endif()
  set(page ${CMAKE_CURRENT_BINARY_DIR}/${name}.${section})
  add_custom_command(OUTPUT ${page}
    DEPENDS ${program} ../docs/${document} man/pages.txt man/page.sh man/document.awk
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/man/page.sh ${name} ${PROJECT_VERSION} ${program} > ${page}
    VERBATIM)
  add_custom_target(${target}_manual ALL DEPENDS ${page})
  install(FILES ${page} DESTINATION ${CMAKE_INSTALL_MANDIR}/man${section})
endfunction()

set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS man/pages.txt)
file(STRINGS man/pages.txt rows REGEX "^[^#]")
foreach(row IN LISTS rows)
  separate_arguments(row)
  drax_manual(${row})
endforeach()
