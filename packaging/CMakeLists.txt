# Installs shell completion and alert rules, and manual pages if lowdown is available.
set(data ${CMAKE_INSTALL_DATADIR})
install(FILES completion/drax-cli.bash DESTINATION ${data}/bash-completion/completions
        RENAME drax-cli)
install(FILES completion/_drax-cli DESTINATION ${data}/zsh/site-functions)
install(FILES prometheus/alerts.yml DESTINATION ${data}/drax)

# For `./run dist`. It is static, so it takes no sanitizer from drax_options.
add_executable(drax_launcher EXCLUDE_FROM_ALL archive/launcher.c)
target_compile_definitions(drax_launcher PRIVATE _GNU_SOURCE)
target_compile_options(drax_launcher PRIVATE -Wall -Wextra -Wconversion)
target_link_options(drax_launcher PRIVATE -static -s)

find_program(DRAX_LOWDOWN lowdown)
if(NOT DRAX_LOWDOWN OR CMAKE_CROSSCOMPILING)
  return()
endif()

# drax_manual(TARGET NAME SECTION SUMMARY DOCUMENT...)
function(drax_manual target name section summary)
  list(TRANSFORM ARGN PREPEND ${CMAKE_SOURCE_DIR}/docs/ OUTPUT_VARIABLE documents)
  set(page ${CMAKE_CURRENT_BINARY_DIR}/${name}.${section})
  add_custom_command(OUTPUT ${page} DEPENDS ${target} ${documents} man/page.sh man/document.awk
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/man/page.sh $<TARGET_FILE:${target}> ${section} ${summary}
            ${documents} > ${page}
    VERBATIM)
  add_custom_target(${target}_manual ALL DEPENDS ${page})
  install(FILES ${page} DESTINATION ${CMAKE_INSTALL_MANDIR}/man${section})
endfunction()

drax_manual(drax_cli drax-cli 1 "use and administer a Drax cluster" reference/CLI.md)
drax_manual(draxd draxd 8 "a node of a Drax cluster" reference/DRAXD.md PRODUCTION.md
            OPERATING.md RECOVERY.md reference/INSTALL.md reference/CLUSTER.md
            reference/UPGRADING.md reference/FAILURES.md reference/SECURITY.md reference/LOGS.md)
drax_manual(drax_web drax-web 8 "metrics, health checks and web UI of a Drax node"
            reference/MONITORING.md)
drax_manual(drax_etcd drax-etcd 8 "the etcd v3 API of a Drax node" reference/ETCD.md)
