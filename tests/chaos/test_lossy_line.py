"""Distant nodes on links that lose packets must not mistake that for a dead leader.

DRAX_LINE_SECONDS sets for how long; a request may take a while, and none fails."""

import os
import threading
import time
import unittest

import network
from harness import Cluster, Node
from slow import SlowPaths

SECONDS = float(os.environ.get("DRAX_LINE_SECONDS", "15"))
VALUE = b"x" * 1000


def setUpModule() -> None:
    network.enter()


class LossyLine(unittest.TestCase):
    def setUp(self) -> None:
        hosts = network.Network(3)
        self.addCleanup(hosts.close)
        self.addCleanup(SlowPaths(hosts, delay_s=0.02, jitter_s=0.01, loss=0.01).close)
        self.cluster = Cluster(3, each=hosts.place)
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
