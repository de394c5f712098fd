"""Slow disks: which node leads if only the leader's disk is slow, and if all disks are.

A shim (slow_disk.c) makes the syncs of a node slow or fail, while clients write through all nodes.
"""

import os
import time
import unittest
from collections.abc import Callable

import slow_syncs
from harness import PATIENCE_S, Node, wait_until
from workload import LoadTestCase

SLOW_MS = 150
HANGING_MS = 13000  # enough to step aside, and less than SUPERVISOR_HUNG_MS
HANDED_OVER_S = 30  # eight lost samples, one a second (actors/raft/core/leadership.c)
STAYS_S = 15


class SlowDisk(LoadTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.folder = self.directory()
        self.arena = self.cluster(3, each=self.options)
        self.load_start(self.nodes)
        self.progress_wait(20)

    def file(self, number: int) -> str:
        return os.path.join(self.folder, str(number))

    def options(self, number: int) -> dict[str, dict[str, str]]:
        return {"env": slow_syncs.environment(self.file(number))}

    def slow(self, node: Node, sync_ms: int) -> None:
        slow_syncs.delay_set(self.file(self.nodes.index(node)), sync_ms)

    def stays_check(self, leader: Node) -> None:
        """It leads on, in the same term, while clients write."""
        term = leader.status()["term"]
        until = time.monotonic() + STAYS_S
        while time.monotonic() < until:
            self.progress_wait(1)
        status = leader.status()
        self.assertEqual((status["role"], status["term"]), ("leader", term))

    def test_leader_hands_over_to_a_quick_one(self) -> None:
        first = self.arena.leader()
        self.slow(first, SLOW_MS)
        begin = time.monotonic()
        while (leader := self.arena.leader()) is first:
            self.assertLess(time.monotonic() - begin, HANDED_OVER_S, "the slow one leads on")
            self.progress_wait(1)
        print(f"handed over after {time.monotonic() - begin:.1f} s", flush=True)
        self.stays_check(leader)
        for node in self.nodes:
            self.slow(node, SLOW_MS)
        self.stays_check(leader)
        for node in self.nodes:
            self.slow(node, 0)
        self.load_end()

    def test_a_leader_whose_sync_thread_hangs_steps_down_and_aside(self) -> None:
        self.hang_check(self.arena.leader)

    def test_a_follower_whose_sync_thread_hangs_steps_aside(self) -> None:
        self.hang_check(lambda: self.arena.followers()[0])

    def hang_check(self, choose: Callable[[], Node]) -> None:
        for node in self.nodes:
            self.slow(node, slow_syncs.THREADED_MS)
        self.progress_wait(50)
        sick = choose()
        self.slow(sick, HANGING_MS)
        sick.log_wait("stepping aside")
        self.assertNotEqual(sick.status()["role"], "leader")
        self.slow(sick, 0)
        self.progress_wait(20)
        wait_until(lambda: sick.status()["availability"] == "serving", PATIENCE_S, "its return")
        self.load_end()

    def test_a_member_whose_sync_fails_steps_aside_before_it_is_left_behind(self) -> None:
        sick = self.arena.followers()[0]
        self.slow(sick, slow_syncs.FAILING)
        first = sick.process.line_wait(lambda line: "stepping aside" in line, PATIENCE_S)
        self.assertIn("its storage does not respond", first)
        self.progress_wait(20)
        self.slow(sick, 0)
        wait_until(lambda: sick.status()["availability"] == "serving", PATIENCE_S, "its return")
        self.load_end()


if __name__ == "__main__":
    unittest.main()
