"""The time limits that the manual promises, measured with real processes on the wall clock.

Other tests check order or simulated time. Here each limit has several attempts, because a busy
machine can delay one of them, whereas a wrong timer delays them all."""

import math
import signal
import time
from collections.abc import Callable
from functools import partial

from harness import (
    ACTORS,
    PATIENCE_S,
    Cluster,
    DraxTestCase,
    Node,
    cli_run,
    ports_find,
    put_until_done,
    wait_until,
)
from wire import NoAnswer, RpcError

ATTEMPTS = 4
LEADER_LOSS_S = 3  # until the next write
ACTOR_BACK_S = 2  # until a node answers again whose actor was killed
ACTORS_END_S = 1  # after their supervisor
NO_QUORUM_S = 5  # until a request fails
LATE_S = 0.5  # of an expiry, or of the end of a wait


def duration(action: Callable[[], object]) -> float:
    begin = time.monotonic()
    action()
    return time.monotonic() - begin


def expiry_wait(node: Node, key: str) -> None:
    def gone() -> bool:
        try:
            return not node.call("exists", key)["exists"]
        except (NoAnswer, RpcError):  # there is no leader yet
            return False

    wait_until(gone, PATIENCE_S, f"the expiry of {key}")


class TimeLimits(DraxTestCase):
    three: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.three = cls.class_cluster(3)

    def within(self, limit_s: float, attempt: Callable[[], float]) -> None:
        """`attempt` begins with a healthy cluster, and returns the seconds that it has measured."""
        measured = []
        for _ in range(ATTEMPTS):
            for node in self.three.nodes:
                if not node.alive():
                    node.start(wait=False)
            for node in self.three.nodes:
                put_until_done(node, "healthy", "yes", PATIENCE_S)
            measured.append(attempt())
            if measured[-1] < limit_s:
                return
        self.fail(f"the limit is {limit_s} s, but the attempts took {measured}")

    def test_a_write_after_the_loss_of_the_leader(self) -> None:
        def attempt(kind: str) -> float:
            leader, follower = self.three.leader(), self.three.followers()[0]
            leader.kill(kind)
            return duration(lambda: put_until_done(follower, "k", "v", PATIENCE_S))

        for kind in "supervisor", "raft", "storage":
            with self.subTest(kind):
                self.within(LEADER_LOSS_S, partial(attempt, kind))

    def test_a_killed_actor_is_back(self) -> None:
        def attempt(kind: str, role: str) -> float:
            node = self.three.leader() if role == "leader" else self.three.followers()[0]
            killed = node.kill(kind)

            def back() -> bool:
                try:
                    new = node.actors().get(kind) not in (None, killed)
                    return bool(new and node.call("get", "healthy", timeout=0.5))
                except (NoAnswer, RpcError):
                    return False

            return duration(lambda: wait_until(back, PATIENCE_S, f"a new {kind}"))

        for kind in ACTORS:
            for role in "follower", "leader":
                with self.subTest(f"{kind} of the {role}"):
                    self.within(ACTOR_BACK_S, partial(attempt, kind, role))

    def test_actors_end_with_their_supervisor(self) -> None:
        def attempt() -> float:
            node = self.three.followers()[0]
            node.kill()
            return duration(lambda: node.ended_wait(PATIENCE_S))

        self.within(ACTORS_END_S, attempt)

    def test_requests_fail_without_a_quorum(self) -> None:
        def attempt() -> float:
            client = self.client(self.three.leader())
            key = f"lock/{time.monotonic()}"
            client.call("lock", key, ttl_ms=600000)
            sent = [client.send("lock", key, {"ttl_ms": 60000})]
            client.call("put", "the waiter is queued", "yes")
            for node in self.three.followers():
                node.crash()
            sent += [client.send("put", "k", "v"), client.send("get", "k")]
            return duration(lambda: [self.assertRaises(RpcError, client.answer, n) for n in sent])

        self.within(NO_QUORUM_S, attempt)

    def test_a_key_expires(self) -> None:
        def attempt(count: int) -> float:
            node = self.three.followers()[0]
            client = self.client(node)
            sent = [client.send("put", f"short/{n}", "v", {"ttl_ms": 100}) for n in range(count)]
            for number in sent:
                client.answer(number)
            return duration(lambda: expiry_wait(node, f"short/{count - 1}"))

        for count in 1, 1000:
            with self.subTest(count):
                self.within(0.1 + LATE_S, partial(attempt, count))

    def test_a_key_expires_after_the_loss_of_the_leader(self) -> None:
        def attempt() -> float:
            leader, follower = self.three.leader(), self.three.followers()[0]
            follower.call("put", "short", "v", ttl_ms=1000)
            leader.crash()
            return duration(lambda: expiry_wait(follower, "short"))

        self.within(1 + LEADER_LOSS_S + LATE_S, attempt)

    def test_a_key_expires_after_a_restart(self) -> None:
        node = self.node()

        def attempt() -> float:
            node.call("put", "short", "v", ttl_ms=1000)
            node.crash()
            node.start()
            return duration(lambda: expiry_wait(node, "short"))

        self.within(1 + LATE_S, attempt)

    def test_the_lock_of_a_lost_holder_is_passed_on(self) -> None:
        def attempt() -> float:
            client = self.client(self.three.followers()[0])
            key = f"lock/{time.monotonic()}"
            client.call("lock", key, ttl_ms=300)
            return duration(lambda: client.call("lock", key, ttl_ms=60000))

        self.within(0.3 + LATE_S, attempt)

    def test_a_wait_ends(self) -> None:
        client = self.client(self.three.nodes[0])

        def lock() -> float:
            key = f"lock/{time.monotonic()}"
            client.call("lock", key, ttl_ms=600000)
            waiting = client.send("lock", key, {"ttl_ms": 60000, "wait_ms": 200})
            return duration(lambda: self.fails("CANNOT_LOCK", client.answer, waiting))

        def watch() -> float:
            options = {"from": client.call("put", "k", "v")["index"] + 1, "wait_ms": 200}
            return duration(lambda: client.call("watch", "unchanged", **options))

        self.within(0.2 + LATE_S, lock)
        self.within(0.2 + LATE_S, watch)

    def test_drax_cli_keeps_its_timeout(self) -> None:
        dead = f"127.0.0.1:{ports_find(1)[0]}"

        def attempt(*command: str) -> float:
            return duration(lambda: cli_run("--timeout", "300ms", *command, endpoints=dead))

        for command in ["get", "k"], ["put", "k", "v"], ["status"], ["ls"]:
            with self.subTest(command):
                self.within(2, partial(attempt, *command))  # without the flag, it would take 5 s

    def test_a_call_that_gets_no_response_keeps_its_timeout(self) -> None:
        node = self.node()
        node.kill("storage", signal.SIGSTOP)
        self.addCleanup(node.kill, "storage", signal.SIGCONT)

        def attempt() -> float:
            begin = time.monotonic()
            _, _, error = cli_run("--timeout", "1s", "get", "k", endpoints=node.addr)
            was_sent = "no answer" in error
            return time.monotonic() - begin if was_sent else math.inf

        self.within(3, attempt)  # the node itself gives up after 4.5 s
