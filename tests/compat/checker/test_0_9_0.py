"""The archive of release 0.9.0 recorded pairs and ids, instead of calls with their answers."""

from typing import Any

from checker.answers import DAY_MS
from checker.release import OldNode, ReleaseTestCase, recorded, start

FIELDS = "key", "value", "index", "created", "version", "lease"


def content(node: OldNode) -> list[tuple[Any, ...]]:
    """Each pair, and whether it expires."""
    return [(*map(pair.get, FIELDS), node.call("get", pair["key"]).get("ttl_ms") is not None)
            for pair in node.call("range", "", "", full=True)["pairs"]]


class Recorded(ReleaseTestCase):
    def test_a_fleet_keeps_its_pairs_and_ids(self) -> None:
        nodes = [self.own(OldNode(f"fleet{at}", etcd=False)) for at in range(4)]
        for node in nodes:
            node.peers = [first.addr for first in nodes[:3]]
            node.flags += ["--voters", "3"]
        start(nodes)
        self.assertEqual([node.status()["node"] for node in nodes], recorded()["ids"])
        for node in nodes:
            self.assertTrue(content(node) == recorded()["fleet"], node.name)

    def test_locks_in_the_log_keep_their_meaning(self) -> None:
        node = self.own(OldNode("locks", etcd=False))
        start([node])
        self.assertEqual(content(node), recorded()["locks"])
        self.fails("CANNOT_LOCK", node.call, "lock", "held/old", ttl_ms=DAY_MS, wait_ms=0)
        (token,) = [pair[5] for pair in recorded()["locks"] if pair[0] == "held/old"]
        node.call("unlock", "held/old", token)
        self.assertEqual(node.call("get", "held/old")["value"], b"was there before")
