"""Deletes as many and as long keys as the limits allow, all at once. Storage must neither crash nor
be killed as hung, and later requests are served."""

import unittest

from harness import DraxTestCase, Node, put_until_done, wait_until
from wire import NoAnswer, RpcError

KEYS = 100000  # on one lease: LIMIT_LEASE_KEYS
IN_TREE = 139000  # this many once exhausted storage's memory
KEY_BYTES = 4096
TOGETHER = 200  # puts of a transaction
UNDERWAY = 4
DELETED_S = 120  # the disk reads all that it wrote


class LargeDeletion(DraxTestCase):
    def fill(self, node: Node, count: int, options: dict[str, int]) -> None:
        client = self.client(node)
        todo, underway = list(range(0, count, TOGETHER)), dict[int, int]()
        while todo or underway:
            while todo and len(underway) < UNDERWAY:
                first = todo.pop()
                keys = (f"d/{number:08d}" for number in range(first, first + TOGETHER))
                puts = [["put", [key.ljust(KEY_BYTES, "x"), "v", options]] for key in keys]
                underway[client.send("txn", [], puts, [])] = first
            msgid = next(iter(underway))
            try:
                client.answer(msgid, timeout=60)
            except RpcError as error:  # the disk is busy, so retry
                self.assertIn(error.code, ("TIMEOUT", "UNAVAILABLE"))
                todo.append(underway[msgid])
            del underway[msgid]

    def gone(self, node: Node) -> bool:
        """False: the disk is busy."""
        try:
            node.call("list", "d")
        except RpcError as error:
            return error.code == "KEY_NOT_FOUND"
        self.fail("there are keys left")

    def go(self, node: Node, method: str, what: object) -> None:
        """The deletion may time out, but all keys must be gone, and storage must not restart."""
        storage = node.actors()["storage"]
        try:
            node.call(method, what, timeout=DELETED_S)
        except (NoAnswer, RpcError) as error:
            self.assertIn(getattr(error, "code", "TIMEOUT"), ("TIMEOUT", "UNAVAILABLE"))
        put_until_done(node, "after", "x", DELETED_S)
        wait_until(lambda: self.gone(node), DELETED_S, "a read")
        self.assertEqual(node.actors()["storage"], storage)
        node.crash()
        node.start(wait=False)
        put_until_done(node, "again", "x", DELETED_S)
        wait_until(lambda: self.gone(node), DELETED_S, "a read")

    def test_a_tree(self) -> None:
        node = self.node()
        self.fill(node, IN_TREE, {})
        self.go(node, "delete_tree", "d")

    def test_a_lease(self) -> None:
        node = self.node()
        lease = node.call("lease_grant", 3600000)["lease"]
        self.fill(node, KEYS, {"lease": lease})
        self.go(node, "lease_revoke", lease)


if __name__ == "__main__":
    unittest.main()
