"""Data directories that must not run: a copy of a member's, and that of a removed node."""

import os
import shutil
import subprocess
import unittest

from harness import (DRAXD, Cluster, DraxTestCase, Node, cli_run, environment, put_until_done,
                     wait_until)


class Copies(DraxTestCase):
    def copy_of(self, node: Node) -> Node:
        """Stops `node` to copy its data directory, and returns a node with the copy and new
        addresses."""
        copy = self.node("copy", start=False)
        shutil.copytree(node.home, copy.home, ignore=shutil.ignore_patterns("run", "lock"))
        return copy

    def copied(self, cluster: Cluster, original: Node) -> None:
        """A copy starts while its original runs. The original stays, and both report the
        problem."""
        number = original.status()["node"]
        addresses = {(node.addr, node.raft_addr) for node in cluster.nodes}
        original.stop()
        copy = self.copy_of(original)
        original.start()
        put_until_done(original, "before", "1", 15)  # so the leader has heard from it again
        copy.start(wait=False)
        told = wait_until(lambda: copy.status()["problem"], 30, "the copy says what it is")
        self.assertIn("copy", told)
        self.assertIn(original.raft_addr, told)
        leader = cluster.leader()
        told = wait_until(lambda: leader.status()["problem"], 30, "the leader tells of the copy")
        self.assertIn(copy.raft_addr, told)
        self.assertIn(str(number), told)
        for node in cluster.nodes:
            members = node.call("member_list")["members"]
            listed = {(member["addr"], member["raft_addr"]) for member in members}
            self.assertEqual(listed, addresses)
            put_until_done(node, "after", node.name, 5)
        self.assertEqual(original.call("get", "before", stale=True)["value"], b"1")
        self.assertIn("copy", self.fails("UNAVAILABLE", copy.call, "put", "lost", "1").text)
        copy.stop()
        wait_until(lambda: leader.status()["problem"] is None, 30, "the copy is forgotten")

    def test_a_copy_of_a_follower(self) -> None:
        cluster = self.cluster(3)
        self.copied(cluster, cluster.followers()[0])

    def test_a_copy_of_the_leader(self) -> None:
        cluster = self.cluster(3)
        original = cluster.leader()
        self.copied(cluster, original)

    def removed(self, node: Node) -> None:
        told = wait_until(lambda: node.status()["problem"], 30, "the node says that it was removed")
        self.assertIn("removed", told)
        self.assertIn("removed", self.fails("UNAVAILABLE", node.call, "put", "lost", "1").text)

    def test_removed_while_it_was_there_and_while_it_was_away(self) -> None:
        cluster = self.cluster(3)
        leader = cluster.leader()
        there, away = cluster.followers()
        numbers = [node.status()["node"] for node in (away, there)]
        away.stop()
        for number in numbers:
            leader.call("member_remove", number)
        self.removed(there)
        away.start(wait=False)
        self.removed(away)
        self.assertIsNone(leader.status()["problem"])

    def called(self, cluster: Cluster) -> tuple[Node, list[Node]]:
        """The founder, which has lost its disk, and the others; all are down."""
        founder, *others = cluster.nodes
        put_until_done(founder, "first", "1", 15)
        for node in cluster.nodes:
            node.stop()
        founder.wipe()
        return founder, others

    def test_a_founder_without_its_disk_ends_the_second_cluster(self) -> None:
        founder, others = self.called(self.cluster(3))
        founder.start().call("put", "second", "1")
        self.assertIsNone(founder.status()["problem"])
        for node in others:
            node.start(wait=False)
        told = wait_until(lambda: founder.status()["problem"], 60, "the second cluster ends")
        self.assertIn(str(others[0].status()["cluster"]), told)
        refusal = self.fails("UNAVAILABLE", founder.call, "put", "second", "2")
        self.assertIn("bootstrapped", refusal.text)
        founder.stop()
        founder.wipe()
        founder.peers = [others[0].addr]
        founder.start()
        self.assertEqual(founder.call("get", "first")["value"], b"1")

    def test_a_founder_without_its_disk_joins_when_nobody_wrote_to_it(self) -> None:
        founder, others = self.called(self.cluster(3))
        second = founder.start().status()["cluster"]
        for node in others:
            node.start(wait=False)
        wait_until(lambda: founder.status()["cluster"] not in (0, second), 60, "it has joined")
        put_until_done(founder, "after", "1", 15)
        self.assertEqual(founder.call("get", "first")["value"], b"1")
        self.assertEqual(founder.status()["cluster"], others[0].status()["cluster"])
        self.assertIsNone(founder.status()["problem"])
        founder.restart()
        self.assertEqual(founder.call("get", "first")["value"], b"1")

    def test_a_founder_that_is_its_own_peer_joins_before_it_serves(self) -> None:
        """All nodes have the same --peer, the first node. The long timeout leaves the leader time
        to call on a slow machine."""
        founder, others = self.called(self.cluster(3))
        for node in others:
            node.start(wait=False)
        put_until_done(others[0], "second", "2", 30)
        founder.peers = [founder.addr]
        founder.flags += ["--election-timeout", "10s"]
        put_until_done(founder.start(wait=False), "third", "3", 60)
        self.assertEqual(founder.call("get", "first")["value"], b"1")
        self.assertEqual(others[0].call("get", "third")["value"], b"3")

    def test_a_restored_node_that_is_called_serves_once_that_is_confirmed(self) -> None:
        cluster = self.cluster(3)
        path = os.path.join(self.directory(), "saved")
        self.assertEqual(cli_run("snapshot", "save", path, endpoints=cluster.nodes[0].addr)[0], 0)
        founder, others = self.called(cluster)
        restored = cli_run("snapshot", "restore", path, founder.home, founder.addr,
                           founder.raft_addr)
        self.assertEqual(restored[0], 0)
        founder.start()
        for node in others:
            node.start(wait=False)
        told = wait_until(lambda: founder.status()["problem"], 60, "it stops serving")
        self.assertIn("confirm-restore", told)
        self.assertIsNone(founder.status()["leader"])
        founder.stop()
        subprocess.run([DRAXD, "confirm-restore", "--home", founder.home], env=environment(),
                       check=True)
        founder.start()
        assert founder.process
        founder.process.line_wait(lambda line: "still has member" in line, 60)
        founder.call("put", "second", "1")
        self.assertIsNone(founder.status()["problem"])

    def test_a_copy_from_when_it_was_alone_stops_and_keeps_its_data(self) -> None:
        first = self.node("first")
        first.stop()
        old = self.copy_of(first).home
        first.start()
        others = [self.node(name, peers=[first.addr]) for name in ("second", "third")]
        for node in (first, *others):
            node.stop()
        first.wipe()
        shutil.move(old, first.home)
        put_until_done(first.start(), "forked", "1", 15)
        for node in others:
            node.start(wait=False)
        self.assertIn("history", wait_until(lambda: first.status()["problem"], 60, "it stops"))
        put_until_done(others[0], "healthy", "1", 15)
        for node in (first, *others):
            node.stop()
        first.start(wait=False)
        self.assertIn("history", wait_until(lambda: first.status()["problem"], 30, "it remembers"))
        first.stop()
        path = os.path.join(self.directory(), "rescued")
        self.assertEqual(cli_run("snapshot", "save", path, "--home", first.home)[0], 0)
        with open(path, "rb") as rescued:
            self.assertIn(b"forked", rescued.read())


if __name__ == "__main__":
    unittest.main()
