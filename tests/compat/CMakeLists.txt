# What is released stays: tests with what earlier releases wrote, offered and were.
set(tests ${CMAKE_SOURCE_DIR}/tests)
set(released ${CMAKE_CURRENT_BINARY_DIR}/released)

# drax_compat_test(NAME SECONDS TOP TESTS...): SECONDS is what it takes alone, TOP is where the
# earlier release is built, and TESTS are modules or classes.
function(drax_compat_test name seconds top)
  drax_python_test(compat_${name} -m unittest -v ${ARGN} IMPORTS docs chaos etcd
                   ENVIRONMENT DRAX_RELEASED=${top}/build/bin)
  drax_tests_set(compat_${name} COST ${seconds} TIMEOUT 900)
endfunction()

drax_compat_test(test_homes 30 ${released} test_homes)
drax_compat_test(test_surface 30 ${released} test_surface)

# The tests of release 0.1.0 choose ports from 10000 to 32000 without reserving them, and the old
# data directories have fixed ports in that range. So only one of these tests runs at a time.
set_tests_properties(compat_test_homes PROPERTIES RESOURCE_LOCK released_ports)

add_executable(test_headers test_headers.c)
target_link_libraries(test_headers PRIVATE drax_options drax_node)
drax_command_test(compat_test_headers test_headers)

# ---- releases from 0.2.0 on, whose programs are built by the first test that needs them ----

# drax_compat_release(NAME RELEASE SECONDS TESTS...): NAME is the folder with the release's data and
# interface. TESTS run it in one cluster with the current release, in about SECONDS.
#
# The archive: git archive --format=tar --prefix=drax-RELEASE/ COMMIT CMakeLists.txt broker store
# actors cli include packaging docs/examples | xz -9e
function(drax_compat_release name release seconds)
  set(here ${CMAKE_CURRENT_SOURCE_DIR})
  drax_command_test(compat_${name} ${here}/${name}/check-${name}.sh ${CMAKE_BINARY_DIR})
  set_tests_properties(compat_${name} PROPERTIES COST 60 TIMEOUT 900 RESOURCE_LOCK released_ports)

  set(top ${released}/${release})
  drax_command_test(compat_${name}_released ${CMAKE_COMMAND} -DRELEASE=${release} -DTOP=${top}
           "-DGENERATOR=${CMAKE_GENERATOR}" -P ${here}/common/build.cmake)
  set_tests_properties(compat_${name}_released PROPERTIES FIXTURES_SETUP released_${name} COST 1000
                       TIMEOUT 3600)

  drax_compat_test(${name}_rolling 300 ${top} test_rolling.Rolling)
  drax_compat_test(${name}_mixed ${seconds} ${top} ${ARGN})
  set_tests_properties(compat_${name}_rolling compat_${name}_mixed PROPERTIES
                       FIXTURES_REQUIRED released_${name})
  set_tests_properties(compat_${name}_rolling PROPERTIES RUN_SERIAL ON)
endfunction()

drax_compat_release(v2 0.2.0 60 test_rolling.Mixed test_downgrade) # commit b39963d
drax_compat_release(v3 0.3.0 50 # commit 4e1b0e0a
                    test_upgrade.Upgrade test_downgrade test_convert.Mixed)
drax_compat_release(v4 0.4.0 20 test_upgrade.SameFormats test_logins) # commit 5b1dbc93

drax_compat_test(v3_convert 20 ${released}/0.3.0
                 test_convert.History test_convert.Reading test_convert.Damage)
drax_compat_test(v3_convert_faults 20 ${released}/0.3.0 test_convert_faults)
set_tests_properties(compat_v3_convert compat_v3_convert_faults PROPERTIES
                     FIXTURES_REQUIRED released_v3)

# ---- the programs of release 0.1.0, likewise ----

# The archive: git archive --format=tar --prefix=drax-0.1.0/ f9901d5 CMakeLists.txt README.md broker
# store actors cli include docs/examples tests/{support,embed,libkv,cluster} | xz -9e
set(archive ${CMAKE_CURRENT_SOURCE_DIR}/drax-0.1.0.tar.xz)
drax_command_test(compat_released ${CMAKE_COMMAND} -DARCHIVE=${archive} -DTOP=${released}
         -DDRAXD=$<TARGET_FILE:draxd> "-DGENERATOR=${CMAKE_GENERATOR}"
         -P ${CMAKE_CURRENT_SOURCE_DIR}/released/build.cmake)
set_tests_properties(compat_released PROPERTIES FIXTURES_SETUP released COST 1000 TIMEOUT 3600)

drax_compat_test(test_rolling 300 ${released} test_rolling.Rolling)
drax_compat_test(test_finish 30 ${released} test_rolling.Finish test_downgrade)
set_tests_properties(compat_test_rolling compat_test_finish PROPERTIES FIXTURES_REQUIRED released)
set_tests_properties(compat_test_rolling PROPERTIES RUN_SERIAL ON)

# drax_released_test(NAME SECONDS BIN COMMAND...): a test of that release, with the programs in BIN.
function(drax_released_test name seconds bin)
  drax_command_test(compat_released_${name} ${ARGN})
  set(old ${released}/drax-0.1.0)
  set(environment DRAX_BIN=${bin} PYTHONPATH=${old}/tests/cluster:${old}/tests/embed
      DRAX_SOURCE=${old} DRAX_BUILD=${CMAKE_BINARY_DIR} DRAX_VERSION_MAJOR=0
      "DRAX_CFLAGS=${sanitizers}")
  set_tests_properties(compat_released_${name} PROPERTIES FIXTURES_REQUIRED released
                       RESOURCE_LOCK released_ports COST ${seconds} TIMEOUT 900
                       ENVIRONMENT "${environment}")
endfunction()

set(sanitizers "")
if(DRAX_SANITIZE)
  set(sanitizers "-fsanitize=address,undefined")
endif()
set(run ${DRAX_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/released/run.py)

# Its tests with the present programs.
foreach(module cli cli_bench cli_lock cli_shell cli_watch cluster counter examples install lease
        lock membership node protocol_envelope protocol_flood protocol_hostile protocol_keys
        protocol_list protocol_time readme snapshot txn watch watch_faults)
  drax_released_test(${module} 100 ${CMAKE_BINARY_DIR}/bin ${run} test_${module})
endforeach()

# Its drax-cli with the present draxd.
foreach(module cli cli_bench cli_lock cli_shell cli_watch)
  drax_released_test(client_${module} 50 ${released}/bin ${run} test_${module})
endforeach()

# Its libdrax with the present draxd, and a program that was made for it with the present libraries.
set(libkv ${released}/build/tests/libkv/test_libkv)
foreach(place remote node2)
  drax_released_test(libkv_${place} 50 "" ${libkv} ${place})
endforeach()
foreach(place embedded remote)
  drax_released_test(libkv_relinked_${place} 50 "" ${libkv} ${place})
  set(libraries LD_LIBRARY_PATH=$<TARGET_FILE_DIR:drax_node>:$<TARGET_FILE_DIR:drax_client>)
  if(DRAX_SANITIZE)
    execute_process(COMMAND ${CMAKE_C_COMPILER} -print-file-name=libasan.so
                    OUTPUT_VARIABLE asan OUTPUT_STRIP_TRAILING_WHITESPACE)
    list(APPEND libraries LD_PRELOAD=${asan}) # it has to come first
  endif()
  set_tests_properties(compat_released_libkv_relinked_${place} PROPERTIES
                       ENVIRONMENT "${libraries}")
endforeach()

drax_tests_set(".*" TIER check)
drax_tests_set("compat_.*_rolling" TIER release LONGER)
foreach(name "test_finish|v2_released|v[23]_mixed"
        "released_(cli|node|protocol_flood|protocol_hostile|protocol_time|snapshot)"
        "released_(counter|watch|watch_faults)" "released_(client_)?cli_(bench|lock|shell|watch)"
        "released_(cluster|examples|lease|lock|membership|readme|txn|libkv_node2)")
  drax_tests_set("compat_(${name})" TIER release)
endforeach()
