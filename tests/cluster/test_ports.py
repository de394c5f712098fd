"""Tests that run at the same time never get the same port."""

import os
import pathlib
import subprocess
import sys

from harness import PORTS, RESERVATIONS_MAX, DraxTestCase, ports_find

RELEASED_PORTS = range(10000, 32000)  # the tests of release 0.1.0 choose these without reserving


def other_test_gets(port: int) -> bool:
    """Whether another process gets `port` if it may choose no other."""
    program = f"import harness; harness.PORTS = range({port}, {port + 1}); harness.ports_find(1)"
    done = subprocess.run(
        [sys.executable, "-B", "-c", program],
        cwd=pathlib.Path(__file__).parent,
        capture_output=True,
        check=False,
    )
    assert done.returncode == 0 or b"no free port" in done.stderr, done.stderr
    return done.returncode == 0


class Ports(DraxTestCase):
    def test_port_is_reserved_before_a_node_starts_and_while_it_is_down(self) -> None:
        node = self.node(start=False)
        port = int(node.raft_addr.split(":")[1])  # no connection leaves it in TIME_WAIT
        self.assertFalse(other_test_gets(port))
        node.start().crash()
        self.assertFalse(other_test_gets(port))
        node.start()

    def test_adjacent_ports_are_reserved(self) -> None:
        (first,) = ports_find(1, adjacent=2)
        self.assertFalse(other_test_gets(first + 1))

    def test_reservations_are_limited(self) -> None:
        ports_find(RESERVATIONS_MAX)
        descriptors = len(os.listdir("/proc/self/fd"))
        ports_find(10)
        self.assertLessEqual(len(os.listdir("/proc/self/fd")), descriptors)

    def test_released_tests_have_another_range(self) -> None:
        self.assertTrue(set(PORTS).isdisjoint(RELEASED_PORTS))
