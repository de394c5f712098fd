"""Distant nodes on links that lose packets must not mistake that for a dead leader.

DRAX_LINE_SECONDS sets for how long; a request may take a while, and none fails."""

import os
import threading
import time
import unittest

import kernel
from harness import Cluster, Node
from hosts import Hosts

SECONDS = float(os.environ.get("DRAX_LINE_SECONDS", "15"))
RTT_S, LOSS_PERCENT, JITTER_PERCENT = 0.05, 1.0, 20.0
VALUE = b"x" * 1000


def setUpModule() -> None:
    kernel.require("network-namespaces", kernel.network_enter)


class LossyLine(unittest.TestCase):
    def setUp(self) -> None:
        self.hosts = Hosts(3, RTT_S, loss=LOSS_PERCENT, jitter=JITTER_PERCENT)
        self.addCleanup(self.hosts.close)
        self.cluster = Cluster(3, each=self.hosts.place)
        self.addCleanup(self.cluster.close)
        self.cluster.start()
        self.slowest = 0.0
        self.requests = 0
        self.failures: list[str] = []

    def work(self, node: Node, until: float) -> None:
        """Writes and reads, one after the other."""
        try:
            with node.client() as client:
                while time.monotonic() < until:
                    begin = time.monotonic()
                    client.call("put", "far/" + node.name, VALUE)
                    client.call("get", "far/" + node.name)
                    self.slowest = max(self.slowest, time.monotonic() - begin)
                    self.requests += 2
        except Exception as problem:  # reported by the main thread, which can fail the test
            self.failures.append(f"{node.name}: {problem!r}")

    def test_the_leader_stays(self) -> None:
        leader = self.cluster.leader()
        term = leader.status()["term"]
        until = time.monotonic() + SECONDS
        nodes = self.cluster.nodes
        threads = [threading.Thread(target=self.work, args=(node, until)) for node in nodes]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        print(f"{self.requests} requests; a write and a read took {self.slowest:.2f} s at most")
        self.assertEqual(self.failures, [])
        self.assertEqual([node.status()["term"] for node in nodes], [term] * 3)
        self.assertIs(self.cluster.leader(), leader)


if __name__ == "__main__":
    unittest.main()
