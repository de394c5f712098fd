# drax-web, with the files of the web UI embedded in it (files.c).
file(GLOB DRAX_WEB_SOURCES CONFIGURE_DEPENDS *.c)
file(GLOB DRAX_WEB_PAGE CONFIGURE_DEPENDS page/*)
add_executable(drax_web ${DRAX_WEB_SOURCES})
set_source_files_properties(files.c PROPERTIES
  OBJECT_DEPENDS "${DRAX_WEB_PAGE}"
  COMPILE_DEFINITIONS "PAGE_FOLDER=\"${CMAKE_CURRENT_SOURCE_DIR}/page/\""
)
set_target_properties(drax_web PROPERTIES
  OUTPUT_NAME drax-web
  RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin
)
target_link_libraries(drax_web PRIVATE drax_cli_status drax_broker PkgConfig::DRAX_HTTPD)
