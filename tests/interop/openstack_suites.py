"""openstack_suites.py SUITE HOST:PORT [all]: runs the tests that Debian ships with tooz or etcd3gw.

SUITE is etcd3gw, or the URL scheme of a tooz driver. The tests that depend on fixed sleeps run only
with `all`, because they can fail on a busy machine.
"""

import functools
import importlib
import os
import sys
import unittest
from unittest import mock

TIMED = {"test_timeout", "test_watch_key", "test_watch_prefix", "test_watch_unicode",
         "test_sequential_watch_prefix_once", "test_get_lock_concurrency_locking_same_lock"}
# This test connects to another port, and not to the store.
UNRELATED = {"test_connection_error_bad_host"}
# This test fails with etcd too, because Debian's python3-etcd3 cannot wait for a lock.
BROKEN_WITH_GRPC = {"test_get_lock_concurrency_locking_same_lock"}


def etcd3gw_cases(addr: str) -> list[type[unittest.TestCase]]:
    """The module expects etcd on port 2379, and probes that port when it is imported."""
    # Its base class only adds logging fixtures from oslotest, which has many dependencies.
    sys.modules["etcd3gw.tests.base"] = importlib.import_module("testtools")
    with mock.patch("urllib3.PoolManager"):
        module = importlib.import_module("etcd3gw.tests.test_etcd3gw")
    host, port = addr.split(":")
    setattr(module, "Etcd3Client", functools.partial(module.Etcd3Client, host, int(port)))
    return [module.TestEtcd3Gateway]


def tooz_cases(url: str) -> list[type[unittest.TestCase]]:
    # Debian 12's tooz passes `api_path`, which only the class accepts, not the function `client`.
    etcd3gw = importlib.import_module("etcd3gw")
    setattr(etcd3gw, "client", etcd3gw.Etcd3Client)
    os.environ["TOOZ_TEST_URL"] = url
    return [importlib.import_module("tooz.tests.test_coordination").TestAPI,
            importlib.import_module("tooz.tests.test_partitioner").TestPartitioner]


def main(suite: str, addr: str, which: str = "") -> int:
    cases = etcd3gw_cases(addr) if suite == "etcd3gw" else tooz_cases(f"{suite}://{addr}")
    omitted = UNRELATED if which == "all" else UNRELATED | TIMED
    if suite == "etcd3":
        omitted = omitted | BROKEN_WITH_GRPC
    tests = [case(name) for case in cases
             for name in unittest.defaultTestLoader.getTestCaseNames(case) if name not in omitted]
    result = unittest.TextTestRunner().run(unittest.TestSuite(tests))
    print(f"{result.testsRun - len(result.skipped)} tests were not skipped")
    return int(not result.wasSuccessful())


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
