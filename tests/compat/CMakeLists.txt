# The data of every release opens, and the latest release works beside the present build.
# README.md describes the folders in releases/.
set(built ${CMAKE_CURRENT_BINARY_DIR}/released)

# drax_compat_test(RELEASE NAME TESTS... [ENVIRONMENT name=value...]): modules or classes that run
# the release's programs.
function(drax_compat_test release name)
  cmake_parse_arguments(ARG "" "" ENVIRONMENT ${ARGN})
  drax_python_test(compat_${release}_${name} -m unittest -v ${ARG_UNPARSED_ARGUMENTS}
                   IMPORTS chaos monitor
                   ENVIRONMENT DRAX_RELEASED=${built}/${release}/build/bin
                               DRAX_SANITIZED=$<BOOL:${DRAX_SANITIZE}> ${ARG_ENVIRONMENT})
  drax_tests_set(compat_${release}_${name} TIER check COST 30 TIMEOUT 900
                 FIXTURES_REQUIRED released_${release})
endfunction()

file(GLOB releases CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}/releases releases/*)
foreach(release ${releases})
  set(modules checker.test_data checker.test_interface)
  string(REPLACE . _ own test_${release})
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/checker/${own}.py)
    list(APPEND modules checker.${own})
  endif()
  # The old data directories have fixed ports, so only one of these tests runs at a time.
  drax_python_test(compat_${release} -m unittest -v ${modules}
                   ENVIRONMENT DRAX_COMPAT_RELEASE=${release}
                   DRAX_CFLAGS=${DRAX_TEST_CFLAGS})
  # Together they take half as long as their tier, so the first one must start early.
  drax_tests_set(compat_${release} TIER check COST 110 TIMEOUT 900 RESOURCE_LOCK released_ports)

  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/releases/${release}/source.tar.xz)
    # ctest adds this fixture to any other tier that has a test which needs it.
    drax_command_test(compat_${release}_build ${CMAKE_COMMAND} -DRELEASE=${release}
                      -DTOP=${built}/${release} "-DGENERATOR=${CMAKE_GENERATOR}"
                      -P ${CMAKE_CURRENT_SOURCE_DIR}/build.cmake)
    drax_tests_set(compat_${release}_build TIER release COST 1000 TIMEOUT 3600
                   FIXTURES_SETUP released_${release})
  endif()
endforeach()

set(latest 0.10.0) # tests/monitor uses its programs too

drax_compat_test(${latest} mixed test_downgrade test_upgrade test_actors_mix)
drax_compat_test(${latest} locks test_locks_and_counters)

drax_compat_test(${latest} rolling test_rolling)
drax_tests_set(compat_${latest}_rolling LONGER COST 30 RUN_SERIAL ON)

# Each in a process of its own, because it enters a network namespace.
drax_compat_test(${latest} voters test_voters)
drax_compat_test(${latest} securing test_securing)
drax_compat_test(${latest} deploy test_deploy)
drax_tests_set("compat_${latest}_(voters|securing|deploy)" ${DRAX_MAY_SKIP})

# The data with the lowest cluster version.
drax_compat_test(${latest} floor checker.test_floor ENVIRONMENT DRAX_COMPAT_RELEASE=0.1.0)
drax_tests_set(compat_${latest}_floor RESOURCE_LOCK released_ports)

# Release 0.3.0 writes states that need a conversion.
drax_compat_test(0.3.0 convert test_convert)
drax_compat_test(0.3.0 convert_faults test_convert_faults)
drax_tests_set("compat_0.3.0_(convert|convert_faults)" TIER release)
