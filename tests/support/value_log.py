"""Makes a node clean its value log."""

from __future__ import annotations

import pathlib
import random

from harness import START_TIMEOUT_S, Node, wait_until

SEGMENTS = "state/*/values/*.vlog"
# With these, a segment has 1 MiB, and the history keeps a replaced value only for a short time.
CLEANING = ["--quota", "64MiB", "--history-size", "1MiB", "--history-previous", "on"]
KEYS = 16
VALUE_BYTES = 50_000


def segments(node: Node) -> set[pathlib.Path]:
    return set(pathlib.Path(node.home).glob(SEGMENTS))


def holders(node: Node, text: bytes) -> set[pathlib.Path]:
    """The segments that contain `text`."""
    found = set()
    for path in segments(node):
        try:
            found |= {path} if text in path.read_bytes() else set()
        except FileNotFoundError:
            continue
    return found


def moved_values_write(node: Node) -> dict[str, bytes]:
    """Writes the key "moved", and overwrites others until cleaning has moved its value to another
    segment. The node must have the flags CLEANING. Returns the pairs that it has written last."""
    choose = random.Random(2)
    pairs = {"moved": choose.randbytes(5000)}
    node.call("put", "moved", pairs["moved"])

    def overwrite() -> None:
        puts = {f"hot/{key}": choose.randbytes(VALUE_BYTES) for key in range(KEYS)}
        node.call("txn", [], [["put", list(pair)] for pair in puts.items()], [])
        pairs.update(puts)

    def stored() -> set[pathlib.Path]:
        overwrite()
        return holders(node, pairs["moved"])

    def gone() -> bool:
        overwrite()
        return not first & segments(node)

    first = wait_until(stored, START_TIMEOUT_S, "a flush", interval=0.1)
    wait_until(gone, START_TIMEOUT_S, "cleaning", interval=0.1)
    return pairs
