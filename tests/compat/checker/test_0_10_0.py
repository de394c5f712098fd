"""The directories and files of release 0.10.0 that a list of calls cannot check."""

import json
import shutil
from pathlib import Path

import keyed
from checker import project
from checker.answers import fits
from checker.release import EXPECTED, HOST, LocalNode, ReleaseTestCase, draxd_run, recorded, start
from harness import DRAXD, PATIENCE_S, put_until_done, wait_until

NOTED_HOST = "192.0.2.1"


class UnresolvedNode(LocalNode):
    """Runs in an empty network, which has its former address, but no name server."""

    def argv(self, *_: str) -> list[str]:
        setup = f'ip link set lo up && ip address add {NOTED_HOST}/32 dev lo && exec "$@"'
        return ["unshare", "--net", "sh", "-c", setup, "sh", DRAXD, "--home", self.home,
                "--key", "drax.key", "--voters", "3", "--peer", "app.invalid:2380"]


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
