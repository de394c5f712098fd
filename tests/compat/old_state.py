"""Data with a history, which release 0.3.0 writes, and the answers that must stay the same."""

from __future__ import annotations

import hashlib
import pathlib
import random
from typing import Any

from harness import BIN, DraxTestCase, Node, cli_run
from test_rolling import RELEASED, Member

SIZES = 0, 10, 2000, 8000, 200_000
TREE_KEYS = 20_000  # so many that clearing them takes longer than stopping the node
PREVIOUS = ["--history-previous", "on"]


def value(size: int, seed: int) -> bytes:
    return random.Random(size + seed).randbytes(size)


def changes_write(node: Node, seed: int) -> list[int]:
    """Creates, replaces and deletes a value of each size. Returns the revisions."""
    revisions = []
    with node.client() as client:
        for size in SIZES:
            for key in f"kept/{size}", f"gone/{size}", f"tree/{size}":
                revisions.append(client.call("put", key, value(size, seed))["revision"])
        for size, other in zip(SIZES, reversed(SIZES)):
            put = ["put", [f"kept/{size}", value(other, seed + 1)]]
            txn = client.call("txn", [], [put, ["delete", [f"gone/{size}"]]], [])
            revisions.append(txn["revision"])
    return revisions


def tree_delete(node: Node) -> list[int]:
    """A large deletion, and a key that is written again after it. Returns the last revisions."""
    with node.client() as client:
        for first in range(0, TREE_KEYS, 1000):
            puts = [["put", [f"tree/n{number:05}", "x"]] for number in range(first, first + 1000)]
            filled = client.call("txn", [], puts, [])
        deleted = client.call("delete_tree", "tree")
        again = client.call("put", "tree/8000", value(8000, 99))
    return [answer["revision"] for answer in (filled, deleted, again)]


def events(node: Node, directory: str, first: int, last: int, **options: Any) -> list[Any]:
    found = []
    with node.client() as client:
        while first <= last:
            answer = client.call("watch_tree", directory, **{"from": first}, wait_ms=0, **options)
            found += answer["events"]
            first = answer["next"]
    return found


def answers(node: Node, revisions: list[int], previous: bool = True) -> dict[str, Any]:
    """What the node tells about these revisions. Only previous values allow old reads."""
    found: dict[str, Any] = {}
    last = revisions[-1]
    for revision in revisions if previous else [last]:
        answer = node.call("range", b"\0", "", revision=revision, full=True, whole=True)
        found[f"count at {revision}"] = answer["count"]
        found[f"pairs at {revision}"] = answer["pairs"]
    options = {"previous": True} if previous else {}
    found["all events"] = events(node, "", revisions[0], last, **options)
    for directory in "kept", "gone", "tree":
        for first in revisions[len(revisions) // 2], revisions[-2]:
            found[f"{directory} from {first}"] = events(node, directory, first, last, **options)
    return found


def files(node: Node) -> dict[str, str]:
    """A hash of each file in the data directory, except for the locks and sockets of a run."""
    home = pathlib.Path(node.home)
    return {
        str(path.relative_to(home)): hashlib.sha256(path.read_bytes()).hexdigest()
        for path in home.rglob("*")
        if path.is_file() and path.relative_to(home).parts[0] not in ("run", "lock")
    }


class OldStateTestCase(DraxTestCase):
    def member(self, name: str = "node", **options: Any) -> Member:
        """A node of release 0.3.0, which is not started yet."""
        member = Member(name, **{"flags": PREVIOUS, **options})
        member.bin = RELEASED
        self.nodes.append(member)
        self.addCleanup(member.close)
        return member

    def log_shorten(self, member: Member) -> None:
        """Restores the stopped node from a snapshot, so that its log lacks the first entries."""
        saved = str(pathlib.Path(self.directory(), "saved"))
        code, _, err = cli_run("snapshot", "save", saved, "--home", member.home)
        self.assertEqual(code, 0, err)
        member.wipe()
        member.restore(saved)
        member.start().stop()

    def upgrade(self, member: Member) -> None:
        member.bin = BIN
        member.start()
        self.assertTrue(member.logged("the state is converted"))
        self.assertEqual(len(member.states()), 1)

    def same_check(self, found: dict[str, Any], expected: dict[str, Any]) -> None:
        """Names the answers that differ, because they are too long to print."""
        self.assertEqual([name for name in expected if found[name] != expected[name]], [])
