"""Deleted keys give their disk space back, without further writes and without an operator."""

import contextlib
import os
import pathlib
import unittest

from harness import DraxTestCase, Node, wait_until

KEYS = 12_000
VALUE_BYTES = 4000  # small enough to be stored in LevelDB, and not in a file of its own
PUTS_PER_TXN = 100
TOTAL_BYTES = KEYS * VALUE_BYTES
PATIENCE_S = 90


def table_bytes(node: Node) -> int:
    total = 0
    for path in pathlib.Path(node.home, "state").rglob("*.ldb"):
        with contextlib.suppress(FileNotFoundError):  # a compaction has just removed it
            total += path.stat().st_size
    return total


class DeletedSpace(DraxTestCase):
    def test_the_state_shrinks_after_a_tree_is_deleted(self) -> None:
        node = self.node()
        client = self.client(node)
        for first in range(0, KEYS, PUTS_PER_TXN):
            keys = (f"old/{number:05}" for number in range(first, first + PUTS_PER_TXN))
            client.call("txn", [], [["put", [key, os.urandom(VALUE_BYTES)]] for key in keys], [])
        wait_until(lambda: table_bytes(node) > TOTAL_BYTES // 2, PATIENCE_S, "tables on the disk")

        self.assertEqual(client.call("delete_tree", "old")["deleted"], KEYS)
        wait_until(lambda: table_bytes(node) < TOTAL_BYTES // 10, PATIENCE_S, "a smaller state")


if __name__ == "__main__":
    unittest.main()
