"""A disk loses synced data, or is restored from an older copy. Acknowledged writes survive, and a
quorum keeps serving."""

import os
import shutil
import subprocess
from pathlib import Path

from harness import (DRAXD, START_TIMEOUT_S, DraxTestCase, Node, cli_run, environment,
                     put_until_done, wait_until)
from wire import NoAnswer, RpcError

DOUBT_S = 4
SERVES_S = 10  # until a node with lost entries has caught up and votes


def flush(node: Node, folder: str) -> None:
    """Makes the node flush its state, by starting a snapshot. The next flush is then seconds
    away."""
    code, _, err = cli_run("snapshot", "save", os.path.join(folder, "flushed"), endpoints=node.addr)
    assert code == 0, err


def damage(node: Node, value: bytes) -> None:
    """Flips one bit wherever the journal of a stopped node contains `value`."""
    hits = 0
    for segment in Path(node.home, "journal").iterdir():
        content = bytearray(segment.read_bytes())
        at = content.rfind(value)
        if at >= 0:
            content[at] ^= 1
            segment.write_bytes(content)
            hits += 1
    assert hits, f"the journal of {node.name} does not hold {value!r}"


def loss_wait(node: Node, loss: str) -> None:
    wait_until(lambda: node.status()["loss"] == loss, SERVES_S, f"{node.name} reports loss={loss}")


def draxd(node: Node, *words: str) -> tuple[int, str]:
    done = subprocess.run([DRAXD, *words, "--home", node.home], text=True, capture_output=True,
                          env=environment(), timeout=60, check=False)
    return done.returncode, done.stderr


class LoneNode(DraxTestCase):
    """No other node has the lost data, so the node serves again only after accept-loss."""

    def accept(self, node: Node, entry: str) -> tuple[int, str]:
        return draxd(node, "accept-loss", entry)

    def test_a_loss_is_accepted_by_name(self) -> None:
        node = self.node()
        flush(node, self.directory())
        node.call("put", "kept", "x")
        node.call("put", "key", "acknowledged-and-lost")
        node.crash()
        damage(node, b"acknowledged-and-lost")
        node.start(wait=False)
        line = node.process.line_wait(lambda line: "the disk lost what it had synced" in line,
                                      START_TIMEOUT_S)
        entry = line.rpartition(" ")[2]
        loss_wait(node, "known")
        self.fails("UNAVAILABLE", node.call, "put", "more", "x", timeout=15)
        self.assertEqual(self.accept(node, entry)[0], 69)  # it runs
        node.stop()
        other = str(int(entry) + 1)
        code, text = self.accept(node, other)
        self.assertEqual(code, 64)
        self.assertIn(f"the log once ended at entry {entry}, not {other}", text)
        self.assertEqual(self.accept(node, entry), (0, ""))
        node.start()
        self.assertEqual(node.call("get", "kept")["value"], b"x")
        self.fails("KEY_NOT_FOUND", node.call, "get", "key")
        self.assertEqual(node.status()["loss"], "none")


class PowerLoss(DraxTestCase):
    """All nodes lose power at once, and also lose their sync notes."""

    def cluster_without_notes(self) -> list[Node]:
        nodes = list(self.cluster(3).nodes)
        nodes[0].call("put", "key", "x")
        for node in nodes:
            node.crash()
        for node in nodes:
            Path(node.home, "synced").write_bytes(b"")  # only its name was on disk
        return nodes

    def test_all_are_back(self) -> None:
        nodes = self.cluster_without_notes()
        for node in nodes:
            node.start(wait=False)
        put_until_done(nodes[1], "more", "x", SERVES_S)
        self.assertEqual(nodes[2].call("get", "key")["value"], b"x")

    def test_one_stays_dead(self) -> None:
        nodes = self.cluster_without_notes()
        for node in nodes[1:]:
            node.flags += ["--power-loss-wait", f"{DOUBT_S}s"]
            node.start(wait=False)
        loss_wait(nodes[1], "possible")
        put_until_done(nodes[1], "more", "x", DOUBT_S + SERVES_S)
        self.assertEqual(nodes[2].call("get", "key")["value"], b"x")
        loss_wait(nodes[2], "none")


class DiskLoss(DraxTestCase):
    def setUp(self) -> None:
        super().setUp()
        cluster = self.cluster(3)
        self.leader = cluster.leader()
        self.second, self.third = cluster.followers()

    def serves_without_the_third(self) -> None:
        self.third.crash()
        put_until_done(self.leader, "more", "x", SERVES_S)

    def has(self, node: Node, key: str) -> bool:
        """A read at a node that never catches up ends in an error."""
        try:
            return bool(node.call("get", key, timeout=2))
        except (NoAnswer, RpcError):
            return False

    def copy_of(self, node: Node) -> str:
        """Stops the node, and copies its data directory."""
        node.stop()
        copy = os.path.join(self.directory(), "copy")
        shutil.copytree(node.home, copy, ignore=shutil.ignore_patterns("run", "lock"))
        node.start()
        return copy

    def put_back(self, node: Node, copy: str) -> None:
        node.stop()
        node.wipe()
        shutil.move(copy, node.home)

    def test_a_loss_counts_in_votes(self) -> None:
        flush(self.second, self.directory())
        self.third.crash()
        self.leader.call("put", "key", "acknowledged-and-lost")
        self.second.crash()
        damage(self.second, b"acknowledged-and-lost")
        self.only_the_leader_has_it()

    def test_an_older_copy_of_a_disk_does_not_vote(self) -> None:
        copy = self.copy_of(self.second)
        self.third.crash()
        put_until_done(self.leader, "key", "acknowledged-and-lost", SERVES_S)
        self.put_back(self.second, copy)
        self.only_the_leader_has_it()

    def test_a_copy_waits_for_the_operator(self) -> None:
        copy = self.copy_of(self.second)
        self.put_back(self.second, copy)  # first, so that it cannot help to elect the third node
        self.leader.crash()
        wait_until(lambda: self.third.status()["leader"] is None, SERVES_S, "no leader")
        self.second.start(wait=False)
        told = wait_until(lambda: self.second.status()["problem"], SERVES_S, "why it waits")
        self.second.stop()
        self.assertEqual(draxd(self.second, *told.split()[-2:]), (0, ""))
        self.second.start(wait=False)
        put_until_done(self.third, "more", "x", SERVES_S)

    def test_copies_of_all_nodes_start_together(self) -> None:
        nodes = [self.leader, self.second, self.third]
        self.leader.call("put", "key", "x")
        for node in nodes:
            node.stop()
        for node in nodes:
            shutil.rmtree(os.path.join(node.home, "run"))  # as a copy would not have it
            node.start(wait=False)
        put_until_done(self.second, "more", "x", SERVES_S)
        self.assertEqual(self.third.call("get", "key")["value"], b"x")

    def test_a_directory_that_is_restored_in_place_does_not_vote(self) -> None:
        copy = self.copy_of(self.second)
        self.third.crash()
        put_until_done(self.leader, "key", "acknowledged-and-lost", SERVES_S)
        self.second.stop()
        subprocess.run(["cp", "-a", copy + "/.", self.second.home], check=True)
        self.only_the_leader_has_it(rounds=1, timeout=2)

    def only_the_leader_has_it(self, rounds: int = 2, timeout: float = 6) -> None:
        """Without the leader, no node may claim that the write never happened."""
        self.leader.crash()
        self.second.start(wait=False)
        self.third.start(wait=False)
        for node in (self.second, self.third) * rounds:  # longer than an election takes
            with self.assertRaises((NoAnswer, RpcError)) as caught:
                node.call("get", "key", timeout=timeout)
            self.assertNotEqual(getattr(caught.exception, "code", ""), "KEY_NOT_FOUND")
        self.leader.start()
        wait_until(lambda: self.has(self.third, "key"), SERVES_S, "the write at the third node")
        put_until_done(self.second, "more", "x", SERVES_S)

    # In both tests the third node stays up. So the leader keeps leading, and remembers what the
    # second node had acknowledged.

    def test_the_leader_sends_again_what_a_follower_lost(self) -> None:
        flush(self.second, self.directory())
        self.leader.call("put", "key", "acknowledged-and-lost")
        wait_until(lambda: self.has(self.second, "key"), SERVES_S, "the write at the second node")
        self.second.crash()
        damage(self.second, b"acknowledged-and-lost")
        self.second.start(wait=False)
        wait_until(lambda: self.has(self.second, "key"), SERVES_S, "what the second node lost")
        self.serves_without_the_third()

    def test_an_older_copy_of_a_disk_catches_up(self) -> None:
        copy = self.copy_of(self.second)
        for number in range(30):
            self.leader.call("put", f"n{number}", "x")
        wait_until(lambda: self.has(self.second, "n29"), SERVES_S, "all writes at the second node")
        self.put_back(self.second, copy)
        self.second.start(wait=False)
        assert self.second.process
        self.second.process.line_wait(lambda line: "was copied or restored:" in line, SERVES_S)
        wait_until(lambda: self.has(self.second, "n29"), SERVES_S, "what the second node lacks")
        self.serves_without_the_third()
