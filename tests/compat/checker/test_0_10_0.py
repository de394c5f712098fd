"""The directories and files of release 0.10.0 that a list of calls cannot check."""

import json
import os
import shutil
import subprocess
from pathlib import Path
from unittest import mock

import keyed
from checker import project
from checker.answers import DAY_MS, fits
from checker.release import EXPECTED, FOLDER, HOST, LocalNode, OldNode, ReleaseTestCase, draxd_run
from checker.release import expected_read, recorded, start
from checker.test_0_9_0 import content
from harness import DRAXD, PATIENCE_S, put_until_done, wait_until

NOTED_HOST = "192.0.2.1"


class UnresolvedNode(LocalNode):
    """Runs in an empty network, which has its former address, but no name server."""

    def argv(self, *_: str) -> list[str]:
        setup = f'ip link set lo up && ip address add {NOTED_HOST}/32 dev lo && exec "$@"'
        return ["unshare", "--net", "sh", "-c", setup, "sh", DRAXD, "--home", self.home,
                "--key", "drax.key", "--voters", "3", "--peer", "app.invalid:2380"]


def holders(node: OldNode) -> list[tuple[str, int]]:
    return [(lock["key"], lock["token"]) for lock in node.call("lock_list", "", "")["locks"]]


class SecondArchive(ReleaseTestCase):
    """home-v10.tar.gz recorded pairs, holders and ids."""

    def setUp(self) -> None:
        super().setUp()
        os.chdir(self.directory())
        subprocess.run(["tar", "xzSf", FOLDER / "home-v10.tar.gz", "--no-same-owner"], check=True)
        ports = {"locks": 27350, "node0": 27410, "node1": 27420, "node2": 27430}
        self.enterContext(mock.patch.dict(EXPECTED["ports"], ports))

    def opened(self, *names: str) -> list[OldNode]:
        nodes = [self.own(OldNode(name, etcd=False)) for name in names]
        start(nodes)
        for node in nodes:
            found = content(node), holders(node), node.status()["node"]
            self.assertTrue(found == expected_read(Path.cwd())[node.name], node.name)
        return nodes

    def held_lock_release(self, node: OldNode, key: str) -> None:
        self.fails("CANNOT_LOCK", node.call, "lock", key, ttl_ms=DAY_MS, wait_ms=0)
        node.call("unlock", key, dict(holders(node))[key])
        self.assertNotIn(key, dict(holders(node)))

    def test_a_cluster_keeps_its_counters_and_its_locked_data(self) -> None:
        first, second, third = self.opened("node0", "node1", "node2")
        self.assertEqual(second.call("add", "count/plain", "1")["value"], b"43")
        self.held_lock_release(third, "guarded")
        self.assertEqual(first.call("get", "guarded")["value"], b"stays")

    def test_locks_of_cluster_version_5_keep_their_meaning(self) -> None:
        (node,) = self.opened("locks")
        self.held_lock_release(node, "later/held")


class Stored(ReleaseTestCase):
    def instance(self, name: str, *peers: str) -> LocalNode:
        node: LocalNode = self.own(LocalNode(name, etcd=False))
        node.peers = list(peers) or [node.addr]
        node.flags += ["--voters", "3"]
        return node

    def paused_start(self, node: LocalNode) -> None:
        node.start(wait=False)
        wait_until(lambda: node.status()["standing"] == "paused", PATIENCE_S, "the pause")
        greeting = node.call("get", "greeting", stale=True)["value"]
        self.assertEqual(greeting.decode(), f"hello from {node.name}")

    def test_a_paused_fleet_goes_on_once_an_instance_has_joined(self) -> None:
        node = self.instance("paused")
        self.assertIn("--key", draxd_run("--home", node.home, "--addr", node.addr)[1])
        self.paused_start(node)
        self.assertTrue(fits(recorded()["paused"], node.status(), 0))
        self.fails("UNAVAILABLE", node.call, "add", "visits", "1")
        joiner = self.instance("joiner", node.addr)
        start([joiner])
        put_until_done(joiner, "greeting", "again", PATIENCE_S)
        visits = joiner.call("get", "visits")
        self.assertEqual((visits["value"], "ttl_ms" in visits), (b"4", True))

    def test_a_member_starts_at_its_noted_address(self) -> None:
        """Needs root."""
        node = self.own(UnresolvedNode("noted", etcd=False))
        self.paused_start(node)
        self.assertEqual(node.status()["members"][0]["addr"], f"{NOTED_HOST}:2380")

    def test_a_client_instance_finds_its_fleet(self) -> None:
        names = "fleet0", "fleet1", "fleet2"
        *peers, addr = (f"{HOST}:{EXPECTED['ports'][name]}" for name in (*names, "client"))
        voters = [self.instance(name, *peers) for name in names]
        start([*voters])
        self.assertTrue(fits(recorded()["fleet"], voters[0].status(), 0))
        greeting = project.python_run("python_0_10_0.py", "client", addr)
        self.assertEqual(greeting, b"hello from a client instance")

    def test_a_lost_key_stays_lost_until_the_loss_is_accepted(self) -> None:
        node = self.own(LocalNode("damaged", etcd=False))
        start([node])
        self.assertEqual(node.call("get", "visits")["value"], b"4")
        self.fails("UNAVAILABLE", node.call, "get", "lost")
        self.stop([node])
        shutil.rmtree("damaged/state/00000001")
        start([node])
        self.assertEqual(node.call("get", "visits")["value"], b"4")

    def test_the_export_is_imported_with_its_ttls(self) -> None:
        node = self.node()
        keyed.cli("import", "export.jsonl", endpoints=node.addr)
        then = Path("export.jsonl").read_text(encoding="utf-8")
        now = keyed.cli("export", endpoints=node.addr)
        old, new = ([*map(json.loads, text.splitlines())] for text in (then, now))
        self.assertTrue(old and fits(old, new, 0))

    def test_django_reads_its_cache(self) -> None:
        project.python_run("python_0_10_0.py", "django")
