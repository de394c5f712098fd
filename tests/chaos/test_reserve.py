"""Recovering from a full disk: reads, deletes, backups and restarts use the reserve, and writes
resume automatically once a delete has freed space."""

import itertools
import os
import subprocess
import time
import unittest
from collections.abc import Callable
from typing import Any

import disk
from arena import USED_BYTES, Arena, answer_timed, reserve_wait
from harness import CLI, DraxTestCase, Node, put_until_done, wait_until
from wire import RpcError

DISK_BYTES = 160 << 20
VALUE = os.urandom(4000)
BATCH_KEYS = 100
RESUMED_S = 60
REFUSED_S = 10  # the manual says "about a second"; this leaves room for a busy machine
RENEWALS = 120_000
PIPELINED = 200
NOTICED_S = 1  # a node checks the free space twice in this time
REST_BYTES = 8 << 20  # a step of the reserve, and what is put until the next check
# These delete nothing, so they make the log longer, but not the state.
DELETES = [["delete_range", [f"{key:02000}", f"{key + 1:02000}"]] for key in range(100)]
DELETES_BYTES = 400_000


def setUpModule() -> None:
    disk.enter()


def calls(node: Node, method: str, arguments: list[int]) -> list[Any]:
    """Calls `method` with each argument, many at a time. The first error is raised."""
    results = []
    with node.client() as client:
        for at in range(0, len(arguments), PIPELINED):
            sent = [client.send(method, argument) for argument in arguments[at:at + PIPELINED]]
            results += [client.answer(msgid) for msgid in sent]
    return results


class Reserve(DraxTestCase):
    def arena_start(self, count: int, disk_bytes: int = DISK_BYTES) -> Arena:
        arena = Arena(count, disks=disk_bytes)
        self.nodes += arena.nodes
        self.addCleanup(arena.close)
        return arena.start()

    def write(self, node: Node, batches: int | None = None) -> None:
        """Adds keys below data/: this many batches, or until they are refused for lack of space."""
        with node.client() as client:
            for batch in itertools.islice(itertools.count(), batches):
                puts = [["put", [f"data/{batch}/{key}", VALUE]] for key in range(BATCH_KEYS)]
                try:
                    client.call("txn", [], puts, [])
                except RpcError as error:
                    self.assertIn(error.code, ("UNAVAILABLE", "TIMEOUT"))
                    if "space" in error.text:
                        return

    def fill(self, arena: Arena) -> None:
        """Another program fills the disk of the only node, which then has only its reserve left.

        If a compaction has just made the state smaller, the node has a little more than that, in
        the file `reserve` or as free space. It is not full until puts have used up that rest."""
        node = arena.nodes[0]
        arena.disk(node).fill()
        noticed = time.monotonic() + NOTICED_S
        value = VALUE * 16
        accepted = []

        def full() -> bool:
            if node.status()["no_space"]:
                return True
            if time.monotonic() > noticed:
                code, _ = answer_timed(node, "put", f"rest/{time.monotonic_ns()}", value)
                self.assertIn(code, (None, "UNAVAILABLE"))
                accepted.append(code is None)
                self.assertLess(sum(accepted) * len(value), REST_BYTES)
            return False

        wait_until(full, RESUMED_S, "a full disk", interval=0.1)

    def reserve_check(self, node: Node, batch: int) -> None:
        """What must work on a full disk."""
        self.assertEqual(node.call("get", f"data/{batch}/0")["value"], VALUE)
        node.call("delete", f"data/{batch}/0")
        node.call("txn", [], [["delete", [f"data/{batch}/1"]]], [])
        backup = os.path.join(self.directory(), "backup")
        subprocess.run([CLI, "--endpoints", node.addr, "snapshot", "save", backup],
                       check=True, capture_output=True)

    def full_disk_check(self, arena: Arena) -> None:
        arena.nodes[0].call("delete_tree", "data")
        for node in arena.nodes:
            put_until_done(node, "again", "v", RESUMED_S)
        wait_until(lambda: not any(node.status()["no_space"] for node in arena.nodes), RESUMED_S,
                   "space on all nodes")

    def restarts_check(self, arena: Arena, *ends: Callable[[], object]) -> None:
        """Ends the only node in each of these ways, and starts it on a disk that is full again."""
        node = arena.nodes[0]
        for batch, end in enumerate(ends):
            end()
            arena.disk(node).fill()
            node.start()
            self.reserve_check(node, batch)
        arena.disk(node).drain()
        put_until_done(node, "again", "v", RESUMED_S)

    def test_three_nodes_that_filled_their_disks(self) -> None:
        arena = self.arena_start(3)
        assert arena.cluster
        self.write(arena.cluster.followers()[0])
        for node in arena.nodes:
            node.crash()
        for node in arena.nodes:
            node.start(wait=False)
        for batch, node in enumerate(arena.nodes):
            wait_until(lambda: answer_timed(node, "get", f"data/{batch}/0")[0] is None, RESUMED_S,
                       "the node to catch up")
            self.reserve_check(node, batch)
        self.full_disk_check(arena)

    def test_one_node_whose_disk_another_program_filled(self) -> None:
        arena = self.arena_start(1)
        node = arena.nodes[0]
        self.write(node, batches=40)
        lease = node.call("lease_grant", 60000)["lease"]
        node.restart()  # so that no flush is under way, for which the reserve would be released
        self.fill(arena)
        wait_until(lambda: node.status().get("cluster_full"), RESUMED_S, "raft to know of it")
        self.fails("UNAVAILABLE", node.call, "put", "more", "v")
        node.call("lease_keepalive", lease)
        node.crash()
        node.start()
        self.reserve_check(node, 0)
        self.full_disk_check(arena)

    def test_restarts_while_another_program_takes_all_that_is_released(self) -> None:
        arena = self.arena_start(1)
        node = arena.nodes[0]
        self.write(node, batches=10)
        self.restarts_check(arena, node.crash, node.stop, node.crash)

    def young_start(self, keys: int = 20) -> Arena:
        """One node whose reserve is still small when another program fills the disk."""
        arena = self.arena_start(1, 512 << 20)  # large enough for segments of the full size
        node = arena.nodes[0]
        for batch, key in itertools.product(range(5), range(keys)):
            node.call("put", f"data/{batch}/{key}", VALUE)
        wait_until(lambda: {"spare", "spare.tmp"} & {*os.listdir(f"{node.home}/journal")}
                   == {"spare"}, RESUMED_S, "the spare")
        self.assertLess(os.path.getsize(f"{node.home}/reserve"), 4 << 20)
        arena.disk(node).fill()
        wait_until(lambda: node.status()["no_space"], RESUMED_S, "a full disk")
        return arena

    def test_the_log_of_a_young_node_goes_on_in_its_own_space(self) -> None:
        self.log_check(self.young_start().nodes[0])

    def test_the_log_goes_on_in_a_spare_that_is_only_allocated(self) -> None:
        self.log_check(self.young_start(keys=2).nodes[0])

    def test_the_log_goes_on_after_a_restart(self) -> None:
        arena = self.young_start()
        node = arena.nodes[0]
        self.log_check(node, 0)
        node.crash()
        arena.disk(node).fill()
        node.start()
        arena.disk(node).fill()
        self.log_check(node, 1)

    def log_check(self, node: Node, batch: int = 0) -> None:
        for _ in range(110):  # more than twice the size of its segments
            node.call("txn", [], DELETES, [])
        self.reserve_check(node, batch)

    def renewals_check(self, count: int, warm_rounds: int) -> None:
        """Renews `count` leases on a full disk, until that has written the reserve many times."""
        arena = self.arena_start(1, 320 << 20)
        node = arena.nodes[0]
        if warm_rounds:  # the renewals alone log only 2 MiB
            for _ in range(USED_BYTES // DELETES_BYTES + 1):
                node.call("txn", [], DELETES, [])
            reserve_wait(node)
        leases = [result["lease"] for result in calls(node, "lease_grant", [600_000] * count)]
        calls(node, "lease_keepalive", leases * warm_rounds)
        node.restart()  # so that no flush is under way, for which the reserve would be released
        self.fill(arena)

        def all_renewed() -> bool:
            try:
                return bool(calls(node, "lease_keepalive", leases))
            except RpcError as error:
                if warm_rounds or error.code != "UNAVAILABLE":  # a new node may refuse briefly
                    raise
                return False

        for _ in range(RENEWALS // count):
            wait_until(all_renewed, REFUSED_S, "renewals")
        node.call("lease_revoke", leases[0])
        arena.disk(node).drain()
        put_until_done(node, "again", "v", RESUMED_S)

    def test_a_new_node_renews_leases(self) -> None:
        self.renewals_check(500, 0)

    def test_a_used_node_renews_leases(self) -> None:
        self.renewals_check(3000, 10)

    def test_restarts_of_a_young_node(self) -> None:
        arena = self.young_start()
        node = arena.nodes[0]
        self.reserve_check(node, 4)
        self.restarts_check(arena, node.crash, node.stop, node.crash, node.crash)


if __name__ == "__main__":
    unittest.main()
