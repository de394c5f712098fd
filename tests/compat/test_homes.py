"""What release 0.1.0 stored is there when the present build opens it, and goes on as it was."""

from __future__ import annotations

import hashlib
import json
import pathlib
import shutil
import tempfile
from collections.abc import Iterable
from typing import Any

import home_v1
from harness import Cluster, DraxTestCase, Node, cli_run
from wire import key_bytes

REVISION = 1034
CENTURY_MS = 100 * 365 * 24 * 3600 * 1000
CLIENT = b"home-v1-client"

HELD = {
    "greeting": (b"hello", 1),
    "config/color": (b"red", 4),
    "config/shape": (b"round", 5),
    "ключ/имя": ("значение 🎉".encode(), None),
    "empty": (b"", None),
    "bytes": (b"a\0b\xff\xfe", None),
    "lines": (b"line one\nline two\ttab\n", None),
    "long-ttl": (b"stays", 10),
    "leased/a": (b"1", None),
    "leased/b": (b"2", None),
    "held-lock": (b"holder", 1030),
    "fenced": (b"under the lock", None),
    "large/100KiB": ((b"Drax keeps this line. \n" * 5000)[:102400], None),
    "large/1MiB": ((b"and this one, too. \n" * 60000)[: 1 << 20], None),
    "once": (b"written once", 1029),
    "sold/apples": (b"1", None),
    "sold/note": (b"in one revision", None),
}
GONE = """short-ttl leased-short/a leased-revoked/a deleted tree/a tree/b large/gone stock/apples
    txn-else""".split()
KILLED = 612  # writes of kill/ that were acknowledged; the next one was under way
KILL_KEYS = {f"kill/{number:05}" for number in range(1, KILLED + 2)}
SHA256 = {
    "export": "9e54d0fa35c0f5b8c23eec7764a4e29113e9faeaa79db7dd36755b82c000c6f6",
    "killed": "c244eb3761785ea7a503c0af1fe25a475fcfd9f58cd62bc4e3261460bb6cd2c5",
}


def export(node: Node) -> bytes:
    code, out, err = cli_run("--timeout", "30s", "export", endpoints=node.addr)
    assert code == 0, err
    return bytes(out)


def sha256(lines: Iterable[bytes]) -> str:
    return hashlib.sha256(b"".join(lines)).hexdigest()


class HomeTestCase(DraxTestCase):
    homes: pathlib.Path
    shared: Any

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        top = pathlib.Path(tempfile.mkdtemp(prefix="drax-homes-"))
        cls.addClassCleanup(shutil.rmtree, top)
        cls.homes = home_v1.unpack(top)

    def common_check(self, node: Node) -> None:
        """What the three hold, and the killed one as well."""
        with node.client() as client:
            for key, (value, index) in HELD.items():
                with self.subTest(key):
                    found = client.call("get", key)
                    self.assertEqual(found["value"], value)
                    self.assertIn(index, (None, found["index"]))
            for number in (1, 500, 1000):
                found = client.call("get", f"many/{number:05}")
                self.assertEqual(found["value"], b"value %d" % number)
            self.assertEqual(client.call("range", "many/", "many0", count_only=True)["count"], 1000)
            for key in GONE:
                with self.subTest(key):
                    self.assertFalse(client.call("exists", key)["exists"])


class Killed(HomeTestCase):
    def test_all_that_was_acknowledged(self) -> None:
        node = home_v1.node(self.homes, "killed")
        self.nodes.append(node)
        self.addCleanup(node.close)
        node.start()
        self.common_check(node)
        lines = export(node).splitlines(keepends=True)
        killed = [line for line in lines if json.loads(line)["key"] in KILL_KEYS]
        self.assertIn(len(killed), (KILLED, KILLED + 1))
        self.assertEqual(sha256(line for line in lines if line not in killed), SHA256["killed"])
        revision = node.call("ping")["revision"]
        self.assertEqual(revision, 1033 + len(killed))
        self.assertEqual(node.call("put", "new", "1")["index"], revision + 1)


class Snapshot(HomeTestCase):
    def test_restored(self) -> None:
        node = self.node("restored", start=False)
        words = "snapshot", "restore", str(self.homes / "snapshot.drax"), node.home, node.addr
        self.assertEqual(cli_run(*words, "--skip=1000000000"), (0, b"1000001034\n", ""))
        node.start()
        self.assertEqual(sha256([export(node)]), SHA256["export"])
        self.common_check(node)


class Saved(HomeTestCase):
    def test_stopped_or_killed(self) -> None:
        """A home is what is left of its cluster: snapshot save --home."""
        for name, revision in (("node1", REVISION), ("killed", REVISION - 1 + KILLED + 1)):
            with self.subTest(name):
                saved = str(self.homes / f"{name}.drax")
                code, out, err = cli_run(
                    "-o", "json", "snapshot", "save", saved, "--home", str(self.homes / name)
                )
                self.assertEqual((code, err), (0, ""))
                self.assertEqual(json.loads(out)["revision"], revision)
                node = self.node(name, start=False)
                words = "snapshot", "restore", saved, node.home, node.addr
                self.assertEqual(cli_run(*words)[0], 0)
                self.common_check(node.start())


class Three(HomeTestCase):
    """Tests run in the order of their names: the last ones write."""

    cluster: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.addClassCleanup(home_v1.ports_lock().close)
        cls.cluster = Cluster(0)
        cls.addClassCleanup(cls.cluster.close)
        for name in home_v1.PORTS:
            cls.cluster.nodes.append(home_v1.node(cls.homes, name))
        cls.shared = cls.cluster.nodes
        for node in cls.cluster.nodes:
            node.start(wait=False)
        for node in cls.cluster.nodes:
            node.ready_wait()

    def setUp(self) -> None:
        super().setUp()
        self.c = self.client(self.cluster.nodes[0])

    def test_1_members(self) -> None:
        status = self.c.call("status")
        self.assertEqual(status["cluster"], 5574774035879638)
        ids = {member["id"]: member["role"] for member in status["members"]}
        self.assertEqual(ids, dict.fromkeys((3826870743, 2681825441, 2093834106), "voter"))

    def test_1_pairs(self) -> None:
        expected = (self.homes / "export.jsonl").read_bytes()
        self.assertEqual(sha256([expected]), SHA256["export"])
        for node in self.cluster.nodes:
            self.assertEqual(export(node), expected)
            self.common_check(node)
        self.assertEqual(self.c.call("get", "after-restart")["index"], REVISION)
        sold = [self.c.call("get", key)["index"] for key in ("sold/apples", "sold/note")]
        self.assertEqual(sold[0], sold[1])

    def test_1_times(self) -> None:
        left = self.c.call("get", "long-ttl")["ttl_ms"]
        self.assertTrue(CENTURY_MS - 24 * 3600 * 1000 < left < CENTURY_MS, left)
        self.assertEqual(self.c.call("get", "leased/a")["lease"], 1)
        lease = self.c.call("lease_get", 1)
        self.assertEqual((lease["keys"], lease["granted_ms"]), (2, CENTURY_MS))

    def test_1_history(self) -> None:
        answer = self.c.call("watch_tree", "config", **{"from": 1}, wait_ms=0)
        events = [(event["type"], event["value"], event["index"]) for event in answer["events"]]
        puts = (b"blue", 2), (b"green", 3), (b"red", 4), (b"round", 5)
        self.assertEqual(events, [("put", *put) for put in puts])

    def test_2_answers_of_sessions(self) -> None:
        """Requests sent again get their first answer, and write nothing."""
        again = self.c.call("put", "once", "written once", client=CLIENT, seq=1)
        self.assertEqual(again, {"index": 1029, "revision": 1029})
        again = self.c.call(
            "lock", "held-lock", ttl_ms=CENTURY_MS, value="holder", client=CLIENT, seq=2
        )
        self.assertEqual(again, {"token": 4, "lease": 4, "revision": 1030})
        self.assertEqual(self.c.call("ping")["revision"], REVISION)

    def test_3_refusals_of_the_lock(self) -> None:
        self.fails("CANNOT_LOCK", self.c.call, "put", "held-lock", "x")
        self.fails("LOCK_LOST", self.c.call, "put", "fenced", "x", fence=["held-lock", 3])
        self.assertEqual(self.c.call("ping")["revision"], REVISION)

    def test_4_new_writes(self) -> None:
        self.assertEqual(self.c.call("put", "new", "1")["index"], REVISION + 1)
        fenced = self.c.call("put", "fenced", "again", fence=["held-lock", 4])
        self.assertEqual(fenced["index"], REVISION + 2)
        compares = [["config/color", "version", "=", 3]]
        self.assertTrue(self.c.call("txn", compares, [["get", ["new"]]], [])["succeeded"])
        self.c.call("unlock", "held-lock", 4)
        self.assertFalse(self.c.call("exists", "held-lock")["exists"])

    def test_5_restart(self) -> None:
        """What the present build made of the homes, it opens again."""
        keys = self.keys()
        for node in self.cluster.nodes:
            self.assertEqual(node.stop()[0], 0)
        for node in self.cluster.nodes:
            node.start(wait=False)
        self.assertEqual(self.keys(), keys)

    def keys(self) -> list[bytes]:
        with self.cluster.nodes[1].client() as client:
            pairs = client.call("range", b"\0", "", keys_only=True, timeout=60)["pairs"]
        return [key_bytes(pair["key"]) for pair in pairs]
