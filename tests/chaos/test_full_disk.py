"""Disks without space: of a follower, of the leader, of a majority; by a foreign file and by the
node's own data. Each test runs on ext4, XFS and btrfs.

While a majority has space, it writes: a full leader hands over. Without one, writes may be refused, or
their outcome be unknown, but within the time that users are promised; reads are served by every node;
nothing that was acknowledged is lost; and when space returns, the cluster heals without anybody's
help."""

import itertools
import time
import unittest

import disk
from arena import (RESERVE_BYTES, UNSERVED, USED_BYTES, Arena, answer_timed, in_parallel,
                   reserve_bytes, reserve_wait)
from harness import put_until_done, wait_until
from wire import RpcError, key_bytes
from workload import LoadTestCase

DISK_BYTES = 512 << 20
VALUE = b"v" * (256 << 10)
BULK_KEYS = 8             # written over and over: the journal grows, the state hardly
ANSWER_S = 5              # docs/internals/testing.md, "Real faults"
HEALED_S = 10             # room is looked for every second, and storage may have to open its state again
FULL_S = 60
HANDED_OVER_S = 3
ROUNDS_WITHOUT_RESERVE = 8  # 16 MiB of writes, which is more than a segment of the log


def setUpModule():
    disk.enter()


class FullDiskTest(LoadTestCase):
    LARGE_SHARE = 0.1
    DISK: type[disk.Disk] = disk.Ext4

    def arena_start(self, count, size):
        self.arena = self.own(Arena(count, disks=size, disk_type=self.DISK))
        self.arena.nodes[0].flags += ["--history-previous", "on"]
        self.arena.start()

    def bulk(self, node, numbers, key="bulk/{}".format):
        """Large writes, one after the other, until one is not acknowledged: (acknowledged keys, the
        code and text of that answer)."""
        done = []
        with node.client() as client:
            for number in numbers:
                try:
                    client.call("put", key(number), VALUE, timeout=ANSWER_S + 1)
                except RpcError as error:
                    self.assertIn(error.code, UNSERVED)
                    return done, error
                done.append(key(number))
        return done, None

    def reads_check(self, key, full):
        """Stale reads are served by all. A full node may lack what the others have committed
        meanwhile, and then cannot answer linearizable ones."""
        def check(node):
            code, took = answer_timed(node, "get", key, stale=True)
            self.assertIsNone(code, f"stale get at {node.name}")
            self.assertLess(took, ANSWER_S)
            code, took = answer_timed(node, "get", key)
            self.assertIn(code, (None, "UNAVAILABLE") if node in full else (None,), f"get at {node.name}")
            self.assertLess(took, ANSWER_S)
            return code
        self.assertIn(None, in_parallel(check, self.arena.nodes))

    def healed_wait(self):
        return max(in_parallel(lambda node: put_until_done(node, "probe", "healed", HEALED_S), self.arena.nodes))


class OfSome(FullDiskTest):
    """A foreign file takes the space of some nodes while clients write."""

    FULL_NODES_APPEND = True

    def setUp(self):
        super().setUp()
        self.arena_start(3, DISK_BYTES)
        self.arena.nodes[0].call("put", "kept", "v")
        # The clients would use up the 3 MiB that a new node has in reserve within a second.
        for number in range(USED_BYTES // len(VALUE) + 1):
            self.arena.nodes[0].call("put", f"bulk/{number % BULK_KEYS}", VALUE)
        self.load_start(self.arena.nodes)
        self.progress_wait(20)

    def fill_beside_reserve(self, node):
        """Leaves the node its reserve, also what it has released for a flush or a segment."""
        volume = self.arena.disk(node)
        before = reserve_bytes(node)  # the file may grow or shrink while the free space is read
        free = volume.free_bytes()
        volume.take(free + min(before, reserve_bytes(node)) - RESERVE_BYTES)

    def fill(self, victims, refuses, reserve=True):
        """Fills the disks, also with what old files give back, and what the journals have set aside:
        until writes are refused, or, where `refuses` is false, until all victims say that they are
        full twice in a row. Victims that must go on serving writes keep their reserve,
        unless `reserve` is false."""
        for node in victims:
            reserve_wait(node)
        begin = time.monotonic()
        full = 0
        for number in itertools.count():
            for node in victims:
                if self.FULL_NODES_APPEND and not refuses and reserve:
                    self.fill_beside_reserve(node)
                else:
                    self.arena.disk(node).fill()
            full = full + 1 if all(node.status()["no_space"] for node in victims) else 0
            _, refusal = self.bulk(self.arena.nodes[number % 3], [number % BULK_KEYS])
            if refusal if refuses else full >= 2:
                return
            self.assertLess(time.monotonic() - begin, FULL_S, f"not full yet: {refusal}")

    def drain(self, victims):
        for node in victims:
            self.arena.disk(node).drain()

    def heal(self, victims):
        self.drain(victims)
        took = self.healed_wait()
        wait_until(lambda: not any(node.status()["no_space"] for node in self.arena.nodes), HEALED_S, "space again")
        return took

    def writes_check(self, served):
        """Every write through any node is answered in time, and succeeds through the nodes in `served`."""
        def check(node):
            code, took = answer_timed(node, "put", "probe", "full")
            self.assertIn(code, (None,) if node in served else (None, *UNSERVED))
            self.assertLess(took, ANSWER_S)
        in_parallel(check, self.arena.nodes)

    def test_one_after_the_other(self):
        leader = self.arena.cluster.leader()
        followers = self.arena.cluster.followers()
        for name, victims in (("a follower", followers[:1]), ("the leader", [leader]),
                              ("both followers", followers), ("all", self.arena.nodes)):
            with self.subTest(victims=name):
                majority = len(victims) == 1
                self.fill(victims, refuses=not majority)
                if majority:
                    wait_until(lambda full=victims: self.arena.cluster.leader() not in full, HANDED_OVER_S,
                               "a leader with space")
                appending = [node for node in self.arena.nodes if self.FULL_NODES_APPEND or node not in victims]
                self.writes_check(served=appending if majority else [])
                self.reads_check("kept", victims)
                print(f"{name} full: healed after {self.heal(victims):.2f} s", flush=True)
                self.progress_wait(20)
            self.drain(victims)  # after a failure, or the next subtests would fail too
        self.load_end()

    def test_a_follower_that_loses_its_reserve(self):
        """It may refuse writes, but it answers in time, and the other nodes serve."""
        victim = self.arena.cluster.followers()[0]
        self.fill([victim], refuses=False, reserve=False)
        for _ in range(ROUNDS_WITHOUT_RESERVE):
            self.arena.disk(victim).fill()  # also what the node has released meanwhile
            others = [node for node in self.arena.nodes if node is not victim]
            self.bulk(others[0], range(BULK_KEYS))
            self.writes_check(served=others)
        self.heal([victim])
        self.progress_wait(20)
        self.load_end()


class OfOne(FullDiskTest):
    """A node alone fills its disk with what it is given."""

    FREE_BYTES = 121 << 20  # of which the growing reserve and log take 49 MiB

    def test_its_own_data(self):
        self.arena_start(1, DISK_BYTES)
        node = self.arena.nodes[0]
        ballast = self.arena.disk(node)
        ballast.fill(leave=self.FREE_BYTES)
        acknowledged, refusal = self.bulk(node, itertools.count(), "own/{:05}".format)
        self.assertEqual(refusal.code, "UNAVAILABLE")
        self.assertIn("space", refusal.text)
        self.check(node, acknowledged)
        acknowledged = self.cleaned(node, acknowledged)
        for way in (node.crash, node.stop):  # what is full when it stops is full when it starts
            way()
            node.start(wait=False)
            time.sleep(2)
            ballast.drain()
            node.ready_wait(HEALED_S + 10)
            self.healed_wait()
            self.check(node, acknowledged)
            ballast.fill()
            more, refusal = self.bulk(node, itertools.count(), f"{way.__name__}/{{:05}}".format)
            acknowledged += more
            self.assertEqual(refusal.code, "UNAVAILABLE")
        ballast.drain()
        self.healed_wait()
        self.check(node, acknowledged)

    def cleaned(self, node, acknowledged):
        """Deletes every second value, so that space returns only if the others are moved, and fills the
        disk again. Returns the keys that there are then."""
        for key in acknowledged[::2]:
            node.call("delete", key)
        wait_until(lambda: not node.status()["no_space"], FULL_S, "space from cleaning")
        put_until_done(node, "probe", "cleaned", HEALED_S)
        more, refusal = self.bulk(node, itertools.count(), "cleaned/{:05}".format)
        self.assertEqual(refusal.code, "UNAVAILABLE")
        self.check(node, acknowledged[1::2] + more)
        return acknowledged[1::2] + more

    def check(self, node, acknowledged):
        found = set()
        with node.client() as client:
            for key in acknowledged:
                self.assertEqual(client.call("get", key)["value"], VALUE)
            for directory in {key.split("/")[0] for key in acknowledged}:
                pairs = client.call("list", directory, keys_only=True)["pairs"]
                found |= {key_bytes(pair["key"]).decode() for pair in pairs}
        self.assertLessEqual(set(acknowledged), found)


class OfSomeOnXfs(OfSome):
    DISK = disk.Xfs


class OfSomeOnBtrfs(OfSome):
    DISK = disk.Btrfs
    FULL_NODES_APPEND = False  # an append needs space, and the foreign file takes what is released


class OfOneOnXfs(OfOne):
    DISK = disk.Xfs


class OfOneOnBtrfs(OfOne):
    DISK = disk.Btrfs
    FREE_BYTES = OfOne.FREE_BYTES + (48 << 20)  # the overwritten parts of the log stay allocated


if __name__ == "__main__":
    unittest.main()
