"""Bootstrap from one --peer list that every node has, in any order of starting."""

import os
import shutil
import unittest

from harness import DraxTestCase, Node, Process, put_until_done, wait_until
from wire import NoAnswer, RpcError

FOUNDED_S = 20  # on a busy machine; less than the power-loss wait


class Founding(DraxTestCase):
    def listed(self, count: int) -> list[Node]:
        """New nodes that all have the same list, each with itself first; none is started."""
        nodes = [self.node(f"node{i}", start=False) for i in range(count)]
        for i, node in enumerate(nodes):
            node.peers = [other.addr for other in nodes[i:] + nodes[:i]]
        return nodes

    def process(self, node: Node) -> Process:
        assert node.process
        return node.process

    def founded(self, nodes: list[Node]) -> set[int]:
        """Waits until all nodes are ready, and returns the cluster id of each."""
        for node in nodes:
            node.ready_wait(FOUNDED_S)
        return {node.status()["cluster"] for node in nodes}

    def founded_and_stopped(self) -> tuple[list[Node], set[int]]:
        """Three nodes that hold a key, and their cluster."""
        nodes = self.listed(3)
        for node in nodes:
            node.start(wait=False)
        cluster = self.founded(nodes)
        put_until_done(nodes[0], "key", "value", FOUNDED_S)
        for node in nodes:
            node.stop()
        return nodes, cluster

    def voters(self, node: Node) -> int:
        try:
            return sum(member["role"] == "voter" for member in node.status(timeout=2)["members"])
        except (NoAnswer, RpcError):
            return 0

    def test_all_at_once(self) -> None:
        nodes = self.listed(3)
        for node in nodes:
            node.start(wait=False)
        self.assertEqual(len(self.founded(nodes)), 1)
        self.assertEqual([self.voters(node) for node in nodes], [3, 3, 3])
        put_until_done(nodes[2], "key", "value", FOUNDED_S)

    def test_one_after_the_other_in_any_order(self) -> None:
        nodes = self.listed(3)
        for node in (nodes[2], nodes[0]):
            node.start(wait=False)
        waits = f"waiting for {nodes[1].addr}:"  # and for no other node
        self.process(nodes[0]).line_wait(lambda line: waits in line, 20)
        self.assertFalse(any("ready" in line for line in self.process(nodes[0]).lines()))
        self.assertLess(len(self.process(nodes[0]).lines()), 8)
        nodes[1].start(wait=False)
        self.assertEqual(len(self.founded(nodes)), 1)

    def test_later_starts(self) -> None:
        """In any order, and with one empty disk: first the bootstrapping node's, then another's."""
        nodes, cluster = self.founded_and_stopped()
        for node in reversed(nodes):
            node.start(wait=False)
        self.assertEqual(self.founded(nodes), cluster)
        nodes.sort(key=lambda node: node.addr)
        for lost in (nodes[0], nodes[2]):
            lost.crash()
            lost.wipe()
            lost.start()
            self.assertEqual(lost.status()["cluster"], *cluster)
            wait_until(lambda lost=lost: self.voters(lost) == 3, 30, "it votes again")
            self.assertEqual(lost.call("get", "key")["value"], b"value")

    def test_a_volume_that_comes_late(self) -> None:
        """All restart, one of them before its disk is mounted. That node must not bootstrap a
        cluster."""
        nodes, cluster = self.founded_and_stopped()
        late, volume = nodes[0], nodes[0].home + ".volume"
        os.rename(late.home, volume)
        late.start(wait=False)
        nodes[1].start(wait=False)
        self.process(late).line_wait(lambda line: "cannot join" in line or "waiting" in line, 20)
        late.crash()
        shutil.rmtree(late.home)
        os.rename(volume, late.home)
        late.start(wait=False)
        nodes[2].start(wait=False)
        self.assertEqual(self.founded(nodes), cluster)
        self.assertEqual(late.call("get", "key")["value"], b"value")

    def test_a_majority_without_its_homes(self) -> None:
        """Without a quorum no node can lead or join. That is reported, and the disks may still
        return."""
        nodes, cluster = self.founded_and_stopped()
        for node in nodes[1:]:
            os.rename(node.home, node.home + ".volume")
        for node in nodes:
            node.start(wait=False)
        for node in nodes[1:]:
            told = self.process(node).line_wait(lambda line: "has lost quorum" in line, 20)
            self.assertIn(str(*cluster), told)
            self.assertIn(nodes[1].addr, told)
            self.assertIn(nodes[2].addr, told)
        for node in nodes[1:]:
            node.crash()
            shutil.rmtree(node.home)
            os.rename(node.home + ".volume", node.home)
            node.start(wait=False)
        self.assertEqual(self.founded(nodes), cluster)

    def test_a_name_in_the_list(self) -> None:
        nodes = self.listed(2)
        for node in nodes:
            node.peers = [peer.replace("127.0.0.1", "localhost") for peer in node.peers]
            node.start(wait=False)
        self.assertEqual(len(self.founded(nodes)), 1)

    def test_other_lists(self) -> None:
        nodes = self.listed(3)
        nodes[1].peers.append("127.0.0.1:1")
        for node in nodes:
            node.start(wait=False)
        differs = f"{nodes[1].addr} has a different --peer list"
        self.process(nodes[0]).line_wait(lambda line: differs in line, 20)
        nodes[1].stop()
        nodes[1].peers.pop()
        nodes[1].start(wait=False)
        self.assertEqual(len(self.founded(nodes)), 1)

    def test_nodes_that_were_started_alone_before(self) -> None:
        """As a package does that starts its service at once."""
        nodes = self.listed(3)
        for node in nodes:
            peers, node.peers = node.peers, []
            node.start()
            node.stop()
            node.peers = peers
        for node in nodes:
            node.start(wait=False)
        self.assertEqual(len(self.founded(nodes)), 1)


if __name__ == "__main__":
    unittest.main()
