# drax-web, with the files of the web UI embedded in it (files.c).
file(GLOB DRAX_WEB_SOURCES CONFIGURE_DEPENDS *.c)
add_executable(drax_web ${DRAX_WEB_SOURCES})
set_target_properties(drax_web PROPERTIES
  C_COMPILER_LAUNCHER "" # ccache 4.7 does not notice that an embedded file has changed
  OUTPUT_NAME drax-web
  RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin
)
target_link_libraries(drax_web PRIVATE drax_cli_status drax_broker PkgConfig::DRAX_HTTPD)
