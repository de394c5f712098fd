# Drax's etcd API, compared with etcd and used by third-party programs. The tests below are quick
# and need only Debian's packages. `./run interop` runs all tests in this folder, through run.sh.
set(environment
  DRAX_BIN=${CMAKE_BINARY_DIR}/bin
  PYTHONPATH=${CMAKE_SOURCE_DIR}/tests/cluster:${CMAKE_SOURCE_DIR}/tests/etcd
)
foreach(module test_differential test_snapshot_moves test_openstack)
  add_test(NAME programs_${module} COMMAND ${DRAX_PYTHON} -B -m unittest -v ${module}
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(programs_${module} PROPERTIES COST 30 TIMEOUT 600
                       ENVIRONMENT "${environment}")
endforeach()
