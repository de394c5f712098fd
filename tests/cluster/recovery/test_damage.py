"""Flipped bits in the data directory of a real node, which cannot be repaired from its log."""

from __future__ import annotations

import functools
import json
import os
import pathlib
import random
import shutil
import signal

from harness import START_TIMEOUT_S, Node, cli_run, put_until_done, wait_until
from recovery.test_salvage import SalvageTestCase
from value_log import SEGMENTS
from wire import NoAnswer, RpcError

KEYS = 2000
SMALL_KEY = "key/1000"
COUNTER_KEY, COUNTER = "key/1000.count", 7654321000  # in the same block
SMALL = b"the small value that is damaged"
LARGE = random.Random(1).randbytes(100_000)


def files(node: Node, pattern: str) -> list[pathlib.Path]:
    return sorted(pathlib.Path(node.home).glob(pattern))


def flip(node: Node, pattern: str, text: bytes) -> None:
    """Flips one bit in the last `text` of each file that holds it."""
    hits = 0
    for path in files(node, pattern):
        at = path.read_bytes().rfind(text)
        if at >= 0:
            with path.open("r+b") as file:
                file.seek(at)
                file.write(bytes([text[0] ^ 1]))
            hits += 1
    assert hits, f"{text[:40]!r} is in no file {pattern}"


def value(node: Node, key: str) -> bytes | None:
    """None if the node cannot tell at the moment."""
    try:
        found: bytes = node.call("get", key, timeout=1)["value"]
        return found
    except (NoAnswer, RpcError) as error:
        assert getattr(error, "code", "TIMEOUT") in ("UNAVAILABLE", "TIMEOUT"), error
        return None


def findings(node: Node) -> set[str]:
    _, out, _ = cli_run("doctor", "--json", endpoints=node.addr)
    return {json.loads(line)["finding"] for line in out.splitlines()}


class DamageTestCase(SalvageTestCase):
    def first_node(self) -> Node:
        """A running node with the keys. It is restored, so its log lacks the entries that wrote
        them, as after a compaction."""
        source = self.node("source")
        with source.client() as client:
            for first in range(0, KEYS, 500):
                puts = [["put", [f"key/{at:04}", "v" * 50]] for at in range(first, first + 500)]
                client.call("txn", [], puts, [])
            client.call("put", SMALL_KEY, SMALL)
            client.call("put", COUNTER_KEY, str(COUNTER))
            client.call("put", "large", LARGE)
        source.stop()
        return self.restored(self.saved(source.home)[0])

    def no_actor_ended(self, node: Node) -> None:
        self.assertEqual([line for line in node.log if "starting it again" in line], [])


class WithPeers(DamageTestCase):
    def setUp(self) -> None:
        super().setUp()
        first = self.first_node()
        self.members = [first] + [self.node(name, peers=[first.addr]) for name in "bc"]
        wait_until(
            lambda: [member["role"] for member in first.status()["members"]] == ["voter"] * 3,
            START_TIMEOUT_S,
            "three voters",
        )

    def heals(self, node: Node, how: str) -> None:
        for key, expected in ((SMALL_KEY, SMALL), ("large", LARGE)):
            found = wait_until(functools.partial(value, node, key), START_TIMEOUT_S, key)
            self.assertEqual(found, expected)
        node.log_wait(f"repaired: {how}")
        put_until_done(node, "after", how, START_TIMEOUT_S)
        wait_until(lambda: not node.status()["problem"], START_TIMEOUT_S, "no problem")
        self.no_actor_ended(node)

    def test_a_follower_restores_a_table_and_its_log(self) -> None:
        node = self.members[2]
        for text in ("an old entry", "a later one"):
            node.call("put", "entry", text)
        node.restart().stop()  # a start makes a table of LevelDB's log
        flip(node, "journal/*.seg", b"an old entry")
        self.heals(node.start(), "the write-ahead log was repaired")
        node.stop()
        flip(node, "state/*/*.ldb", SMALL)
        self.heals(node.start(), "the state was replaced")
        self.assertIn("repaired", findings(node))

    def test_a_leader_restores_a_large_value_while_it_runs(self) -> None:
        (node,) = [each for each in self.members if each.status()["role"] == "leader"]
        flip(node, SEGMENTS, LARGE[-100:])
        self.heals(node, "the state was replaced")

    def test_a_watch_gets_the_events_that_were_unreadable_at_first(self) -> None:
        node, text = self.members[2], random.Random(2).randbytes(5000)
        node.flags += ["--history-previous", "on"]  # so the history reads the value log
        revision = node.restart().call("put", "watched", text)["revision"]
        flip(node.restart(), SEGMENTS, text[-100:])
        result = node.call("watch", "watched", {"from": revision, "wait_ms": 50_000}, timeout=60)
        self.assertEqual([event["value"] for event in result["events"]], [text])
        node.log_wait("reads of that part fail")

    def test_a_node_without_its_state_is_elected_if_only_it_has_the_last_entry(self) -> None:
        first, ahead, behind = self.members
        behind.stop()
        put_until_done(first, "last", "acknowledged", START_TIMEOUT_S)
        first.crash()
        ahead.crash()
        for state in files(ahead, "state/0*"):
            shutil.rmtree(state)
        for node in (ahead, behind):
            node.start(wait=False)
        for node in (behind, ahead):
            found = wait_until(functools.partial(value, node, "last"), START_TIMEOUT_S, "a read")
            self.assertEqual(found, b"acknowledged")

    def test_nodes_that_are_all_damaged_keep_their_data_and_serve_the_rest(self) -> None:
        for node in self.members:
            flip(node, SEGMENTS, LARGE[-100:])
        before = [files(node, SEGMENTS) for node in self.members]
        for node in self.members:
            self.assertIsNone(value(node, "large"))
        for node in self.members:
            node.log_wait("reads of that part fail")
            put_until_done(node, "after", "v", START_TIMEOUT_S)
            read = functools.partial(value, node, SMALL_KEY)
            self.assertEqual(wait_until(read, START_TIMEOUT_S, "a read"), SMALL)
            self.no_actor_ended(node)
        self.assertEqual([files(node, SEGMENTS) for node in self.members], before)


class OnlyVoter(DamageTestCase):
    def test_a_paused_fleet_is_repaired_by_the_nodes_that_it_has_removed(self) -> None:
        first = self.first_node()
        first.stop()
        last, other = (self.node(name, start=False) for name in ("last", "other"))
        fleet = [first, last, other]
        for node in fleet:
            node.peers = [each.addr for each in fleet]
            node.flags += ["--voters", "3", "--stop-wait", "4s", "--existing", "on"]
            node.start(wait=False)

        def voters() -> int:
            return sum(member["role"] == "voter" for member in last.status()["members"])

        wait_until(lambda: voters() == 3, START_TIMEOUT_S, "three voters")
        put_until_done(last, "last", "acknowledged", START_TIMEOUT_S)
        for node in (first, other):
            node.kill(number=signal.SIGTERM)
        wait_until(lambda: voters() == 1, START_TIMEOUT_S, "one voter")
        for node in (first, other):
            node.ended_wait(START_TIMEOUT_S)
        last.crash()
        for state in files(last, "state/0*"):
            shutil.rmtree(state)
        for node in fleet:
            node.start(wait=False)
        for node in fleet:
            found = wait_until(functools.partial(value, node, "last"), START_TIMEOUT_S, "a read")
            self.assertEqual((found, value(node, SMALL_KEY)), (b"acknowledged", SMALL))


class Alone(DamageTestCase):
    def test_recent_writes_that_depend_on_damaged_data_are_right_or_reported(self) -> None:
        node = self.first_node().restart().restart()  # a start makes a table of LevelDB's log
        node.call("put", "before", "v")
        node.call("add", COUNTER_KEY, "1")
        node.call("txn", [[SMALL_KEY, "value", "=", SMALL]], [["put", ["branch", "then"]]],
                  [["put", ["branch", "else"]]])
        lease = node.call("lease_grant", 600_000)["lease"]
        node.call("put", "leased", "v", lease=lease)
        token = node.call("lock", "lock", ttl_ms=600_000, value="holder")["token"]
        node.call("put", "fenced", "v", fence=["lock", token])
        revision = node.call("put", "after", "v")["revision"]
        node.crash()
        flip(node, "state/*/*.ldb", SMALL)
        written = {COUNTER_KEY: str(COUNTER + 1).encode(), "branch": b"then", "lock": b"holder",
                   **dict.fromkeys(["before", "leased", "fenced", "after"], b"v")}

        saved = self.restored(self.saved(node.home, "left out", whole=False)[0])
        for key in self.keys(saved) & set(written):
            self.assertEqual(value(saved, key), written[key], key)

        put_until_done(node.start(), SMALL_KEY, "new", START_TIMEOUT_S)
        for _ in range(2):
            found = {key: value(node, key) for key in written}
            for key, right in written.items():
                self.assertIn(found[key], (right, None), key)
            self.assertEqual([found["before"], found["after"]], [b"v", b"v"])
            self.assertIsNone(found[COUNTER_KEY])  # so the damage was met
            self.assertGreater(node.call("put", "new", "v")["revision"], revision)
            self.assertGreater(node.call("lease_grant", 600_000)["lease"], max(lease, token))
            self.fails("TIMEOUT", node.call, "lock", "lock", ttl_ms=600_000)
            node.restart()

    def test_damage_in_a_value_that_only_the_history_has_spares_the_present(self) -> None:
        node = self.first_node()
        node.flags += ["--history-previous", "on"]
        revision = node.restart().call("put", "other", "v")["revision"]
        node.call("put", "large", LARGE[:5000])
        self.assertEqual(node.restart().call("get", "large", revision=revision)["value"], LARGE)
        node.stop()
        flip(node, SEGMENTS, LARGE[-100:])
        with self.assertRaises(RpcError) as refusal:
            node.start().call("get", "large", revision=revision)
        self.assertIn(refusal.exception.code, ("UNAVAILABLE", "COMPACTED"))
        found = wait_until(functools.partial(value, node, "large"), START_TIMEOUT_S, "a read")
        self.assertEqual(found, LARGE[:5000])
        put_until_done(node, "large", "new", START_TIMEOUT_S)
        self.no_actor_ended(node)

    def test_a_node_serves_what_it_can_and_the_rest_can_be_saved(self) -> None:
        node = self.first_node()
        node.restart().stop()
        flip(node, "state/*/*.ldb", SMALL)
        flip(node, SEGMENTS, LARGE[-100:])

        saved, _ = self.saved(node.home, "the key 'large' is left out", whole=False)
        code, _, said = cli_run("snapshot", "save", saved, "--home", node.home)
        self.assertEqual((code, "is not replaced" in said), (74, True), said)
        left = self.keys(self.restored(saved))
        self.assertNotIn(SMALL_KEY, left)
        self.assertGreater(len(left), KEYS - 100)

        node.start()
        self.assertIn("damaged", str(self.fails("UNAVAILABLE", node.call, "get", SMALL_KEY)))
        self.assertEqual(value(node, "key/0001"), b"v" * 50)
        wait_until(lambda: node.status()["problem"], START_TIMEOUT_S, "a problem")

        # This write cannot be applied until the state is rebuilt without the damaged block.
        put_until_done(node, SMALL_KEY, "new", START_TIMEOUT_S)
        self.assertEqual(value(node, SMALL_KEY), b"new")
        self.assertEqual(value(node, "key/0001"), b"v" * 50)
        self.fails("UNAVAILABLE", node.call, "get", "large")
        self.assertIn("problem", findings(node))
        self.no_write_takes_it_for_absent(node, "large")
        joiner = self.nobody_gets_a_snapshot(node)

        node.stop()
        (kept,) = files(node, "state/*/LOST")
        os.rename(kept.parent, os.path.join(self.directory(), "damaged"))
        node.start()
        self.assertEqual(self.keys(node), left | {SMALL_KEY})
        self.assertIsNone(node.status()["problem"])
        self.no_actor_ended(node)
        joiner.ready_wait()
        self.assertEqual(self.keys(joiner), left | {SMALL_KEY})

    def no_write_takes_it_for_absent(self, node: Node, lost: str) -> None:
        for method, *params in (
            ("atomic_put", lost, "second owner", None),
            ("txn", [[lost, "index", "=", 0]], [["put", ["first run", "yes"]]], []),
        ):
            self.assertIn("damaged", self.fails("TIMEOUT", node.call, method, *params).text)
        node.call("atomic_put", "key/0001", "new", node.call("get", "key/0001")["index"])

    def nobody_gets_a_snapshot(self, node: Node) -> Node:
        """Returns a node that is still waiting to join."""
        self.assertIn("damaged", self.fails("UNAVAILABLE", node.call, "snapshot", 0, 0).text)
        joiner = self.node("joiner", peers=[node.addr], start=False).start(wait=False)
        refusal = self.fails("UNAVAILABLE", node.call, "member_add", joiner.addr, joiner.raft_addr)
        self.assertIn("damaged", refusal.text)
        self.assertEqual(len(node.status()["members"]), 1)
        return joiner
