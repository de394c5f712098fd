"""Full pairs, delete_range, the options of put and shallow lists, on three nodes."""

import unittest
from typing import Any

from harness import Cluster, DraxTestCase, Node, wait_until
from wire import RpcError, pair_keys

BATCHES = 6
BATCH = 1000


class ThreeNodes(DraxTestCase):
    all: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.all = cls.class_cluster(3)

    def setUp(self) -> None:
        super().setUp()
        self.seq = 0

    def call(self, node: Node, method: str, *params: Any, **options: Any) -> Any:
        """Retries a request until it has a definite result, because the leader may change."""
        def attempt() -> Any:
            try:
                return node.call(method, *params, **options)
            except RpcError as error:
                if error.code not in ("UNAVAILABLE", "TIMEOUT"):
                    raise
                return None
        return wait_until(attempt, 60, method)

    def write(self, node: Node, method: str, *params: Any, **options: Any) -> Any:
        self.seq += 1
        return self.call(node, method, *params, client=self.id()[-32:], seq=self.seq, **options)

    def test_options_work_through_every_node(self) -> None:
        a, b, c = self.all.nodes
        lease = self.write(a, "lease_grant", 600_000, full=True)["lease"]
        created = self.write(a, "put", "o/k", b"one", lease=lease)["index"]
        self.write(b, "put", "o/sub/\xff", b"")
        got = self.write(c, "txn", [["o/k", "created", "=", created], ["o/k", "lease", "=", lease]],
                         [["put", ["o/k", b"two", {"keep_lease": True, "previous": True}]],
                          ["range", ["o/none", False]], ["delete_range", ["o/none", False]]], [])
        self.assertEqual(got["results"][0]["previous"], {
            "key": "o/k", "value": b"one", "index": created, "created": created, "version": 1,
            "lease": lease})
        self.assertEqual(self.call(a, "list", "o", shallow=True, full=True)["pairs"], [
            {"key": "o/k", "value": b"two", "index": got["revision"], "created": created,
             "version": 2, "lease": lease},
            {"key": "o/sub/", "directory": True}])
        self.assertEqual(self.call(b, "lease_get", lease, with_keys=True)["attached"], ["o/k"])
        self.assertEqual(self.write(c, "delete_range", "o/k", False)["deleted"], 1)

    def test_a_large_range_is_deleted_at_one_revision(self) -> None:
        a, b, c = self.all.nodes
        for batch in range(BATCHES):
            puts = [["put", [f"r{batch}{i:03}", b"v" * 300]] for i in range(BATCH)]
            before = self.write(a, "txn", [], puts, [])["revision"]
        whole = self.call(c, "range", "r", "s", whole=True)
        self.assertEqual((len(whole["pairs"]), whole["more"]), (BATCHES * BATCH, False))
        self.assertEqual(self.write(b, "delete_range", "r0001", "r5999"),
                         {"deleted": BATCHES * BATCH - 2, "revision": before + 1})
        self.assertEqual(self.write(b, "delete_range", "r0001", "r5999"),
                         {"deleted": 0, "revision": before + 1})
        c.restart()
        for node in self.all.nodes:
            self.assertEqual(pair_keys(self.call(node, "range", "r", "s")), [b"r0000", b"r5999"])
        wait_until(lambda: len({node.status()["digest"] for node in self.all.nodes}) == 1, 60,
                   "equal digests")


if __name__ == "__main__":
    unittest.main()
