"""Deleted keys give their disk space back, without further writes and without an operator."""

import contextlib
import os
import pathlib
import unittest

from harness import DraxTestCase, Node, wait_until

PUTS_PER_TXN = 100
PATIENCE_S = 150  # on a busy machine, rounds of compaction are up to 30 s apart


def state_files(node: Node) -> dict[str, int]:
    sizes = {}
    for path in pathlib.Path(node.home, "state").rglob("*"):
        with contextlib.suppress(FileNotFoundError):  # a compaction has just removed it
            sizes[path.name] = path.stat().st_size
    return sizes


def state_bytes(node: Node) -> int:
    return sum(state_files(node).values())


class DeletedSpace(DraxTestCase):
    def test_the_tables_shrink_after_a_tree_is_deleted(self) -> None:
        self.shrinks(keys=24_000, value_bytes=900)

    def test_the_value_log_shrinks_after_a_tree_is_deleted(self) -> None:
        self.shrinks(keys=12_000, value_bytes=4000)

    def shrinks(self, keys: int, value_bytes: int) -> None:
        total = keys * value_bytes
        node = self.node()
        client = self.client(node)
        for first in range(0, keys, PUTS_PER_TXN):
            names = (f"old/{number:05}" for number in range(first, first + PUTS_PER_TXN))
            client.call("txn", [], [["put", [key, os.urandom(value_bytes)]] for key in names], [])
        wait_until(lambda: state_bytes(node) > total, PATIENCE_S, "a flush of all keys")

        self.assertEqual(client.call("delete_tree", "old")["deleted"], keys)
        try:
            wait_until(lambda: state_bytes(node) < total // 10, PATIENCE_S, "a smaller state")
        except AssertionError:
            print(state_files(node))
            raise


if __name__ == "__main__":
    unittest.main()
