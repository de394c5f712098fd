# Drax's etcd API, compared with etcd and used by third-party programs. The tests below are quick
# and need only Debian's packages. `./run interop` runs all tests in this folder, through run.sh.
drax_python_tests(interop test_differential.py test_openstack.py test_snapshot_moves.py)
drax_tests_set(".*" TIER check COST 30)
