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
    def test_the_state_shrinks_after_a_tree_is_deleted(self) -> None:
        node = self.node()
        client = self.client(node)
        for first in range(0, KEYS, PUTS_PER_TXN):
            keys = (f"old/{number:05}" for number in range(first, first + PUTS_PER_TXN))
            client.call("txn", [], [["put", [key, os.urandom(VALUE_BYTES)]] for key in keys], [])
        wait_until(lambda: state_bytes(node) > TOTAL_BYTES, PATIENCE_S, "a flush of all keys")

        self.assertEqual(client.call("delete_tree", "old")["deleted"], KEYS)
        try:
            wait_until(lambda: state_bytes(node) < TOTAL_BYTES // 10, PATIENCE_S, "a smaller state")
        except AssertionError:
            print(state_files(node))
            raise


if __name__ == "__main__":
    unittest.main()
