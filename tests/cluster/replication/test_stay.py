"""draxd with --voters: a voter that the quorum needs stays until it is replaced, and a fleet with
too few voters pauses."""

import signal
import time
from typing import Any

from harness import PATIENCE_S, Cluster, DraxTestCase, Node, cli_run, put_until_done, wait_until

WAITS = "the stop waits up to"
LONG_WAIT, SHORT_WAIT = "10m", "6s"
HANDOVER_S = 3  # the only wait of a stop without stop-wait


def process_of(node: Node) -> Any:
    return node.process


def said(node: Node, *words: str) -> tuple[int, str]:
    code, out, err = cli_run(*words, endpoints=node.addr)
    return code, out.decode() + err


class Processes(DraxTestCase):
    ACTORS = "processes"

    def two_stop(self, stop_wait: str) -> tuple[Node, list[Node]]:
        """SIGTERM to the leader and a follower of three. Returns the third node, and those two."""
        self.flags = ["--voters", "3", "--stop-wait", stop_wait, "--actors", self.ACTORS]
        fleet: Cluster = self.own(Cluster(3, flags=self.flags))
        for node in fleet.nodes:
            node.peers = fleet.addrs()
            node.start(wait=False)
        for node in fleet.nodes:
            node.ready_wait()
        fleet.voters_wait(3)
        put_until_done(fleet.leader(), "before", "1", PATIENCE_S)
        leader, (follower, survivor) = fleet.leader(), fleet.followers()
        stopping = [leader, follower]
        for node in stopping:
            node.kill(number=signal.SIGTERM)
        # The leader may release the first that it hears of, but then needs the other.
        wait_until(lambda: self.staying(stopping), PATIENCE_S, "a voter that stays")
        return survivor, stopping

    def staying(self, nodes: list[Node]) -> list[Node]:
        return [node for node in nodes if node.alive() and node.log_has(WAITS)]

    def replacements_join(self, survivor: Node) -> None:
        new = [self.node(start=False, peers=[survivor.addr], flags=self.flags) for _ in range(2)]
        for node in new:
            node.start(wait=False)

        def voters() -> set[str]:
            return {m["addr"] for m in survivor.status()["members"] if m["role"] == "voter"}

        wanted = {node.addr for node in (survivor, *new)}
        wait_until(lambda: voters() == wanted, PATIENCE_S, "the new voters")
        for node in new:
            put_until_done(node, "after", "1", PATIENCE_S)
            self.assertEqual(node.call("get", "before")["value"], b"1")

    def ends_check(self, nodes: list[Node]) -> None:
        for node in nodes:
            self.assertEqual(process_of(node).wait(PATIENCE_S), 0)

    def test_sigterm_waits_for_replacements_even_if_it_is_repeated(self) -> None:
        survivor, stopping = self.two_stop(LONG_WAIT)
        for node in self.staying(stopping):
            process_of(node).signal(signal.SIGTERM)
        time.sleep(HANDOVER_S + 1)
        self.assertTrue(self.staying(stopping))
        put_until_done(survivor, "meanwhile", "1", PATIENCE_S)
        staying = self.staying(stopping)[0]
        self.assertIn("\nstanding\tleaving\n", said(staying, "status")[1])
        self.assertIn(f"{staying.addr}\tleaving\n", said(survivor, "health", "--all")[1])
        self.assertIn(f"{staying.addr}: this node is stopping", said(survivor, "doctor")[1])
        self.replacements_join(survivor)
        self.ends_check(stopping)

    def test_sigint_ends_the_wait(self) -> None:
        _, stopping = self.two_stop(LONG_WAIT)
        for node in stopping:
            process_of(node).signal(signal.SIGINT)
        self.ends_check(stopping)

    def test_a_dip_to_one_pauses_and_recovers(self) -> None:
        survivor, stopping = self.two_stop(SHORT_WAIT)
        self.ends_check(stopping)
        wait_until(lambda: survivor.status()["role"] == "leader", PATIENCE_S, "a leader")
        self.assertEqual(len(survivor.status()["members"]), 1)
        self.fails("UNAVAILABLE", survivor.call, "put", "paused", "1")
        self.fails("UNAVAILABLE", survivor.call, "get", "before")
        self.assertEqual(survivor.call("get", "before", stale=True)["value"], b"1")
        self.assertIn("\nstanding\tpaused\n", said(survivor, "status")[1])
        for command, expected in ("doctor", 1), ("health", 69):
            code, text = said(survivor, command)
            self.assertEqual((code, text.count("the store pauses until")), (expected, 1), text)
        self.replacements_join(survivor)


class Threads(Processes):
    ACTORS = "threads"
