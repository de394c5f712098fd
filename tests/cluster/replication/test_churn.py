"""Reads stay linearizable while leaders and members change, and each link has a changing delay.

All clients use one key. Its index grows with every put, so an operation that begins after another
one has ended must not see a lower index."""

import bisect
import contextlib
import itertools
import random
import signal
import threading
import time
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple

from harness import DraxTestCase, Node, put_until_done, wait_until
from slow_link import SlowLink
from wire import NoAnswer, RpcError

VOTERS = 5
CLIENTS = 4
DELAYS_S = (0, 0, 0, 0, 0.003, 0.02, 0.08)
LATE_S = 0.3  # enough for an election and a put, but less than the election timeout
OPERATIONS_PER_STEP = 40
ANSWER_S = 2
TIMEOUT_S = 60


class Operation(NamedTuple):
    began: float
    ended: float
    key_index: int
    value: bytes
    is_put: bool


def out_of_order(history: list[Operation]) -> list[Operation]:
    """The operations that missed a put which had been seen before they began."""
    by_end = sorted(history, key=lambda op: op.ended)
    ends = [op.ended for op in by_end]
    highest = list(itertools.accumulate((op.key_index for op in by_end), max, initial=0))
    return [op for op in history
            if op.key_index < highest[bisect.bisect_left(ends, op.began)] + op.is_put]


class Churn(DraxTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.lines: dict[Node, SlowLink] = {}
        self.history: list[Operation] = []
        self.refused: set[bytes] = set()
        self.ending = threading.Event()
        self.members = [self.delayed_node() for _ in range(VOTERS)]

    def delayed_node(self) -> Node:
        node: Node = self.node(f"node{len(self.lines)}", start=False)
        link = SlowLink(node.raft_addr, mbit=1000)
        self.lines[node] = self.enterContext(contextlib.closing(link))
        node.flags = ["--raft-advertise", self.lines[node].addr]
        return node

    def attempt(self, node: Node, method: str, *value: bytes) -> None:
        began = time.monotonic()
        try:
            result = node.call(method, "key", *value, timeout=ANSWER_S)
        except NoAnswer:
            return
        except RpcError as error:
            self.assertIn(error.code, ("UNAVAILABLE", "TIMEOUT"))
            if error.code == "UNAVAILABLE":
                self.refused.update(value)
            return
        seen = value[0] if value else result["value"]
        self.history.append(Operation(began, time.monotonic(), result["index"], seen, bool(value)))

    def client_run(self, client: int) -> None:
        for number in itertools.takewhile(lambda _: not self.ending.is_set(), itertools.count()):
            writer, *readers = random.sample(self.members[:], 3)
            self.attempt(writer, "put", b"%d-%d" % (client, number))
            for reader in readers:
                self.attempt(reader, "get")

    def traffic_wait(self) -> None:
        for line in self.lines.values():
            line.delay_s = random.choice(DELAYS_S)
        goal = len(self.history) + OPERATIONS_PER_STEP
        wait_until(lambda: len(self.history) >= goal, TIMEOUT_S, "more operations")

    def until(self, method: str, *params: Any, done: Callable[[], bool]) -> None:
        """An election may interrupt any request, so it is repeated until it has had its effect."""
        def attempt() -> bool:
            with contextlib.suppress(RpcError, NoAnswer):
                self.members[0].call(method, *params)
            return done()
        wait_until(attempt, TIMEOUT_S, method)

    def transfer(self, node: Node) -> None:
        self.until("leader_transfer", node.status()["node"],
                   done=lambda: node.status()["role"] == "leader")

    def leader_make(self, node: Node) -> None:
        self.transfer(node)
        self.traffic_wait()

    def depose(self, old: Node, new: Node) -> None:
        """The old leader hears of its successor late, and is read while it thinks that it leads."""
        for node, line in self.lines.items():
            line.delay_s = LATE_S if node is old else 0
        with ThreadPoolExecutor(1) as pool:
            transfer = pool.submit(self.transfer, new)
            wait_until(lambda: new.status()["role"] == "leader", TIMEOUT_S, "the new leader")
            self.attempt(new, "put", b"after the transfer")
            self.attempt(old, "get")
            transfer.result()
        self.traffic_wait()

    def pause(self, node: Node) -> None:
        """The node is read as soon as it wakes up, when it may think that it still leads."""
        self.members.remove(node)
        self.traffic_wait()
        node.kill("raft", signal.SIGSTOP)
        put_until_done(self.members[0], "other key", "another node leads", TIMEOUT_S)
        self.traffic_wait()
        node.kill("raft", signal.SIGCONT)
        self.attempt(node, "get")
        self.members.append(node)

    def replace(self, node: Node) -> None:
        first = self.members[0]
        self.until("member_remove", node.status()["node"],
                   done=lambda: len(first.status()["members"]) < VOTERS)
        self.traffic_wait()
        self.members.remove(node)
        node.crash()
        new = self.delayed_node()
        new.peers = [member.addr for member in self.members]
        self.members.append(new.start(wait=False))
        new.ready_wait()
        self.traffic_wait()

    def test_reads_see_every_earlier_write(self) -> None:
        for node in self.members:
            node.peers = [member.addr for member in self.members]
            node.start(wait=False)
        for node in self.members:
            node.ready_wait()
        put_until_done(self.members[0], "key", "first", TIMEOUT_S)
        with ThreadPoolExecutor(CLIENTS) as pool:
            clients = [pool.submit(self.client_run, client) for client in range(CLIENTS)]
            try:
                self.leader_make(self.members[1])
                self.pause(self.members[1])
                self.leader_make(self.members[2])
                self.replace(self.members[2])
                self.leader_make(self.members[-1])
                self.depose(self.members[-1], self.members[0])
            finally:
                self.ending.set()
            for client in clients:
                client.result()
        values = {op.value for op in self.history}
        self.assertEqual(out_of_order(self.history), [])
        self.assertEqual(len({(op.key_index, op.value) for op in self.history}), len(values))
        self.assertEqual(self.refused & values, set())


if __name__ == "__main__":
    unittest.main()
