"""The test suites of OpenStack's tooz and etcd3gw pass on a follower of three nodes.

With DRAX_TEST_TIMED=1, the tests that depend on fixed sleeps run too.
"""

import os
import sys

from programs import ProgramTestCase

RUNNER = os.path.join(os.path.dirname(os.path.abspath(__file__)), "openstack_suites.py")
WHICH = ["all"] if os.environ.get("DRAX_TEST_TIMED") else []


class OpenStack(ProgramTestCase):
    def test_suites(self) -> None:
        addr = self.drax.followers()[0].etcd
        # tooz skips the tests of features that a driver lacks, so count the tests that remain.
        for suite, at_least in (("etcd3gw", 18), ("etcd3+http", 49), ("etcd3", 52)):
            with self.subTest(suite):
                runner = self.start(sys.executable, "-B", RUNNER, suite, addr, *WHICH)
                output = self.finish(runner, timeout=300)
                self.assertGreaterEqual(int(output.splitlines()[-1].split()[0]), at_least, output)
