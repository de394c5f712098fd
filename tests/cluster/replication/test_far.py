"""Nodes that are far from the others, or silent for a while."""

import contextlib
import re
import signal
import threading
import time
import unittest
from collections.abc import Iterator

from harness import DraxTestCase, Node, cli_run, pid_signal, ports_find, wait_until
from slow_link import SlowLink

FAR_S = 0.3
WIDE_MBIT = 1000.0
WRITES_APART_S = 0.02


class Far(DraxTestCase):
    def far_node(self, name: str, peers: list[str]) -> Node:
        """Delays the messages to the node but not those from it, so a round trip takes FAR_S."""
        node: Node = self.node(name, peers=peers, start=False)
        line = SlowLink(node.raft_addr, WIDE_MBIT, FAR_S)
        self.addCleanup(line.close)
        node.flags += ["--raft-advertise", line.addr]
        return node.start()

    @contextlib.contextmanager
    def busy(self, node: Node) -> Iterator[None]:
        """Writes come one after the other."""
        ending = threading.Event()

        def write() -> None:
            with node.client() as client:
                while not ending.wait(WRITES_APART_S):
                    client.call("put", "busy", "x", timeout=30)
        writer = threading.Thread(target=write, daemon=True)
        writer.start()
        try:
            yield
        finally:
            ending.set()
            writer.join(60)

    def test_far_learner_becomes_a_voter_while_writes_go_on(self) -> None:
        near = self.node("near")
        with self.busy(near):
            far = self.far_node("far", [near.addr])
            wait_until(lambda: far.status()["role"] == "follower", 20, "the far node is a voter")

    def test_doctor_advises_on_a_far_leader(self) -> None:
        near = self.cluster(2)
        far = self.far_node("far", [near.nodes[0].addr])
        near.voters_wait(3)

        def advice() -> list[str]:
            return re.findall(r"drax-cli leader transfer (\d+)",
                              cli_run("doctor", endpoints=far.addr)[1].decode())

        self.assertEqual(advice(), [])
        near.nodes[0].call("leader_transfer", far.status()["node"])
        target = wait_until(advice, 20, "the advice")[0]
        self.assertIn(int(target), [node.status()["node"] for node in near.nodes])

    def test_longer_election_timeout_outlasts_a_silence(self) -> None:
        """The silence is longer than the default timeout, and closes the peers' connections."""
        cluster = self.cluster(3, flags=["--election-timeout", "4s"])
        leader = cluster.leader()
        term = leader.status()["term"]
        pid = leader.kill("raft", signal.SIGSTOP)
        time.sleep(2)
        pid_signal(pid, signal.SIGCONT)
        leader.call("put", "key", "value")
        self.assertEqual([node.status()["term"] for node in cluster.nodes], [term] * 3)

    def test_learner_that_is_not_there_says_so(self) -> None:
        near = self.node("near")
        port, raft_port = ports_find(2)
        learner = near.call("member_add", f"127.0.0.1:{port}", f"127.0.0.1:{raft_port}")["id"]
        waiting = {member["id"]: member.get("waits_for") for member in near.status()["members"]}
        self.assertEqual(waiting, {near.status()["node"]: None, learner: "contact"})
        with self.assertRaisesRegex(Exception, "is not responding"):
            near.call("member_promote", learner)


if __name__ == "__main__":
    unittest.main()
