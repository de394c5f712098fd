"""Range watches, previous pairs, progress, reads at an older revision, and compact."""

import itertools
import os
from typing import Any

from harness import DraxTestCase, Node, wait_until
from keyed import KeyedTestCase
from watching import Watcher
from wire import RpcError

PREVIOUS = ("--history-previous", "on")
Pair = dict[str, Any]


def version_wait(node: Node) -> Node:
    """Waits until the node's gateway knows that cluster version 2 is committed."""

    def knows() -> bool:
        try:
            return bool(node.call("watch_progress", []))
        except RpcError as error:
            assert error.code == "UNAVAILABLE", error
            return False

    wait_until(knows, 30, "the cluster version")
    return node


def events_take(watcher: Watcher, count: int) -> list[Pair]:
    events: list[Pair] = []
    while len(events) < count:
        note = watcher.note()
        assert "compacted" not in note, note
        events += note["events"]
    return events


def pairs_read(node: Node, start: str, end: str, **options: Any) -> list[Pair]:
    """Reads all pages of a range, and checks the count of each."""
    pairs: list[Pair] = []
    counts = set()
    while True:
        page = node.call("range", start, end, full=True, **options)
        counts.add(len(pairs) + page["count"])
        pairs += page["pairs"]
        if not page["more"]:
            assert counts == {len(pairs)}, counts
            return pairs
        start = pairs[-1]["key"] + "\0"


def without_key(pair: Pair) -> Pair:
    return {name: value for name, value in pair.items() if name != "key"}


def fill(node: Node, prefix: str, count: int, value: bytes) -> int:
    for first in range(0, count, 500):
        numbers = range(first, min(first + 500, count))
        result = node.call("txn", [], [["put", [f"{prefix}{i:04}", value]] for i in numbers], [])
    return int(result["revision"])


class OneNode(DraxTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.server = version_wait(self.node(flags=PREVIOUS))
        self.watcher = Watcher(self.server.addr)
        self.addCleanup(self.watcher.close)

    def test_a_range_watch_gets_the_same_events_live_and_from_the_history(self) -> None:
        call = self.server.call
        call("put", "b", "1")
        begin = self.watcher.call("watch_range", "b", "d", previous=True, pairs=False)
        self.assertEqual((begin["pairs"], begin["revision"], begin["next"]), ([], 1, 2))
        lease = call("lease_grant", 60000)["lease"]
        call("put", "b", "2", lease=lease)
        call("put", "d", "outside")
        call("put", "c", "3")
        call("lease_revoke", lease)
        first: Pair = {"value": b"1", "index": 1, "created": 1, "version": 1}
        second = {"value": b"2", "index": 2, "created": 1, "version": 2, "lease": lease}
        third = {"value": b"3", "index": 4, "created": 4, "version": 1}
        wanted: list[Pair] = [
            {"type": "put", "key": "b", **second, "previous": first},
            {"type": "put", "key": "c", **third, "previous": None},
            {"type": "delete", "key": "b", "index": 5, "previous": second},
        ]
        self.assertEqual(events_take(self.watcher, 3), wanted)
        poll = call("watch_range", "b", "d", previous=True, wait_ms=5000, **{"from": 2})
        self.assertEqual(poll["events"], wanted)

    def test_first_pairs_of_a_range_come_in_pages(self) -> None:
        fill(self.server, "k", 1500, b"v" * 2000)
        note = self.watcher.call("watch_range", "k0100", "k1400", full=True)
        pairs = note["pairs"]
        self.assertTrue(note["more"])
        while note["more"]:
            note = self.watcher.note()
            pairs += note.get("pairs", [])
            note.setdefault("more", True)  # a heartbeat
        self.assertTrue(pairs == pairs_read(self.server, "k0100", "k1400"))

    def test_a_large_deletion_can_be_read_back_after_a_crash(self) -> None:
        revision = fill(self.server, "t/", 3000, b"v" * 2000)
        self.server.call("put", "t/large", b"w" * 300000)
        then = pairs_read(self.server, "t/", "t0")
        self.watcher.call("watch_tree", "t", previous=True, pairs=False)
        self.assertEqual(self.server.call("delete_range", "t/", "t/z")["deleted"], 3001)
        events = events_take(self.watcher, 3001)
        self.assertTrue([event["previous"] for event in events] == list(map(without_key, then)))
        fill(self.server, "t/", 10, b"new")
        self.assertTrue(pairs_read(self.server, "t/", "t0", revision=revision + 1) == then)
        self.server.crash()
        version_wait(self.server.start())
        self.assertTrue(pairs_read(self.server, "t/", "t0", revision=revision) == then[:-1])

    def test_progress_does_not_pass_an_event_that_was_not_sent(self) -> None:
        watch = self.watcher.call("watch", "k", credit=0)["watch"]

        def progress() -> int:
            return int(self.watcher.call("watch_progress", [watch])["progress"])

        self.server.call("put", "other", "1")
        wait_until(lambda: progress() == 1, 15, "progress")
        self.server.call("put", "k", "1")
        self.server.call("put", "other", "2")
        result = self.watcher.call("watch_progress", [watch])
        self.assertEqual(result, {"progress": 1, "revision": 3})
        self.watcher.credit(watch, 1)
        wait_until(lambda: progress() == 3, 15, "progress")
        events = [event for note in self.watcher.notes for event in note["events"]]
        self.assertEqual([event["index"] for event in events], [2])

    def test_previous_values_count_towards_the_size_of_the_history(self) -> None:
        node = self.node("small", flags=(*PREVIOUS, "--history-size", "1MiB"))
        for _ in range(10):
            node.call("put", "k", b"v" * 100000)
            node.call("put", "k", b"")  # it counts only with its previous value
        wait_until(lambda: node.call("history", "none")["first"] > 2, 30, "a shorter history")
        self.fails("COMPACTED", node.call, "get", "k", revision=1)
        self.assertEqual(node.call("get", "k", revision=15)["index"], 15)

    def test_a_deletion_brings_a_node_below_its_quota(self) -> None:
        node = self.node("quota", flags=(*PREVIOUS, "--quota", "16MiB"))
        keys = itertools.count()

        def accepts() -> bool:
            try:
                node.call("put", f"k/{next(keys)}", os.urandom(500000))
            except RpcError as error:
                self.assertEqual(error.code, "UNAVAILABLE")
                return False
            return True

        wait_until(lambda: not accepts(), 60, "a refusal")
        node.call("delete_tree", "k")
        wait_until(accepts, 60, "room", interval=0.2)


class ThreeNodes(DraxTestCase):
    def test_nodes_with_different_settings_agree(self) -> None:
        cluster = self.cluster(3, each=lambda i: {"flags": PREVIOUS if i else ()})
        nodes = [version_wait(node) for node in cluster.nodes]
        for value in "1234":
            nodes[0].call("put", "k", value)
        self.fails("COMPACTED", nodes[0].call, "get", "k", revision=2)
        self.fails("INVALID_ARGUMENT", nodes[0].call, "watch", "k", previous=True)
        self.assertEqual(nodes[0].call("get", "k", revision=4)["value"], b"4")
        watcher = Watcher(nodes[2].addr)
        self.addCleanup(watcher.close)
        watcher.call("watch", "k", credit=0, **{"from": 1})

        self.assertEqual(nodes[0].call("compact", 2), {"revision": 4})
        note = watcher.note()
        while "compacted" not in note:
            note = watcher.note()
        self.assertEqual((note["compacted"], note["events"]), (2, []))
        version_wait(nodes[1].restart())
        cluster.leader()
        for node in nodes[1:]:
            self.assertEqual(node.call("get", "k", revision=2)["value"], b"2")
            error = self.fails("COMPACTED", node.call, "get", "k", revision=1)
            self.assertEqual(error.details, {"compacted": 2})
            error = self.fails("INVALID_ARGUMENT", node.call, "range", "", "", revision=5)
            self.assertEqual(error.details, {"revision": 4})
        wait_until(lambda: len({node.status()["digest"] for node in nodes}) == 1, 30, "one digest")


class Rights(KeyedTestCase):
    def test_one_grant_must_cover_what_is_watched_or_read(self) -> None:
        version_wait(self.first).call("put", "r/a", "1")
        user = self.user(read=["r"])
        client = self.connect(user)
        self.assertEqual(client.call("range", "r/", "r0", revision=1)["count"], 1)
        for end in ("r1", ""):
            self.denied(client, "watch_range", "r/", end)
            self.denied(client, "range", "r/", end, revision=1)
        self.denied(client, "watch_range", "s", False)
        self.denied(client, "get", "s", revision=1)
        self.denied(client, "compact", 1)

        watcher = Watcher(self.first.addr, **user.keys)
        self.addCleanup(watcher.close)
        watcher.call("watch_range", "r/b", "r/d", full=True)
        self.first.call("user_grant", user.name, read=["other"])
        self.first.call("put", "r/c", "1")
        self.assertEqual(events_take(watcher, 1)[0]["version"], 1)
        self.first.call("user_revoke", user.name, read=["r"])
        self.first.call("put", "r/c", "2")
        note = watcher.note()
        while "denied" not in note:
            self.assertEqual(note["events"], [])
            note = watcher.note()
