"""Every entry does what it did in the release whose programs are in DRAX_RELEASED, and that release
can come back."""

from __future__ import annotations

import itertools
import os
import unittest
from typing import Any

from harness import BIN, cli_run, wait_until
from test_rolling import NEWEST, PATIENCE, RELEASED, Member, RollingTestCase
from wire import NoAnswer, RpcError

FINISHED = b"%d\n" % NEWEST  # what `upgrade finish` prints
LARGE = os.urandom(200_000)  # a value that is stored outside LevelDB's tables
LONG_MS = 3_600_000
TREE_KEYS = 3000  # enough for a delete_tree to leave a range tombstone


class Upgrade(RollingTestCase):
    last_id = 0  # of a lease or a lock

    def setUp(self) -> None:
        super().setUp()
        self.loaded = self.members
        self.sequence = itertools.count(1)

    def write(self, member: Member, method: str, *params: Any, **options: Any) -> Any:
        """Sent twice with the same sequence number, so the second answer is a stored one."""
        options.update(client="mixed", seq=next(self.sequence))

        def attempt() -> Any:
            try:
                return member.call(method, *params, **options)
            except RpcError as error:
                if error.code not in ("UNAVAILABLE", "TIMEOUT"):
                    raise
            except NoAnswer:
                pass
            return None

        result = wait_until(attempt, 60, f"an answer to {method}")
        self.assertEqual(wait_until(attempt, 60, f"a second answer to {method}"), result)
        return result

    def trees_delete(self, member: Member) -> None:
        """Once as a request of its own, and once in a txn."""
        for in_txn in False, True:
            for first in range(0, TREE_KEYS, 1000):
                puts = [["put", [f"tree/{n:04}", "x"]] for n in range(first, first + 1000)]
                self.write(member, "txn", [], puts, [])
            self.write(member, "put", "tree/large", LARGE)
            if in_txn:
                deletion = ["delete_tree", ["tree"]]
                (result,) = self.write(member, "txn", [], [deletion], [])["results"]
            else:
                result = self.write(member, "delete_tree", "tree")
            self.assertEqual(result["deleted"], TREE_KEYS + 1)
        self.write(member, "put", "tree/0007", "written again")

    def large_values_read(self, member: Member) -> None:
        """In a txn that writes, and in one that does not."""
        self.write(member, "put", "large", LARGE)
        compares = [["large", "value", "=", LARGE], ["large", "index", ">", 0]]
        reads = [["get", ["large"]], ["range", ["tree/", "tree0", {"keys_only": True}]]]
        for operations in reads, [*reads, ["delete", ["large"]]]:
            value, tree = self.write(member, "txn", compares, operations, [])["results"][:2]
            self.assertEqual((value["value"], tree["count"]), (LARGE, 1))

    def lock_pass(self, member: Member) -> None:
        """From a holder to a waiter, with a key on the lock's lease."""
        holder = self.write(member, "lock", "lock", ttl_ms=60_000, value=LARGE)
        fence = ["lock", holder["token"]]
        self.write(member, "put", "fenced", LARGE, lease=holder["lease"], fence=fence)
        with member.client() as waiter:
            waiting = waiter.send("lock", "lock", {"ttl_ms": 60_000, "value": "next"})
            waiter.call("put", "behind the waiter", "")
            self.write(member, "unlock", *fence)
            self.write(member, "unlock", "lock", waiter.answer(waiting)["token"])
        self.assertFalse(member.call("exists", "fenced")["exists"])

    def ids_continue(self, member: Member) -> None:
        lease = self.write(member, "lease_grant", LONG_MS)["lease"]
        token = self.write(member, "lock", f"held/{lease}", ttl_ms=LONG_MS)["token"]
        self.assertEqual((lease, token), (self.last_id + 1, self.last_id + 2))
        self.write(member, "put", f"leased/{lease}", "", lease=lease)
        self.lock_pass(member)  # takes two more
        self.last_id += 4

    def states_agree(self) -> None:
        wait_until(self.digests_agree, 30, "equal digests at an equal applied index")
        # A node whose state differed would have replaced it, and have the right digest by now.
        for member in self.members:
            self.assertEqual([line for line in member.log if "differ" in line], [])

    def lead(self, member: Member) -> None:
        node = member.status()["node"]
        wait_until(lambda: member.call("leader_transfer", node)["leader"] == node, 30, "a transfer")

    def levels(self) -> set[int]:
        return {member.status()["level"] for member in self.members}

    def finish(self) -> tuple[int, bytes]:
        code, out, _ = cli_run(PATIENCE, "upgrade", "finish", endpoints=self.members[1].addr)
        return code, out

    def test_there_and_back_and_finished(self) -> None:
        """Each release leads the other, and the earlier one opens what this one has written."""
        self.start(RELEASED, RELEASED, RELEASED)
        first, second, third = self.members
        self.last_id = self.write(first, "lease_grant", LONG_MS)["lease"]
        for member, folder in (first, BIN), (second, BIN), (third, BIN), (first, RELEASED):
            self.change(member, folder)
            self.lead(member)
            self.assertEqual(self.levels(), {NEWEST})
            for each in self.members:
                self.ids_continue(each)
            self.trees_delete(member)
            self.large_values_read(member)
            self.states_agree()
        self.assertFalse(first.logged("snapshot installed"))
        self.assertEqual(self.finish(), (0, FINISHED))
        self.change(first, BIN)
        self.assertEqual(self.finish(), (0, FINISHED))
        self.ids_continue(first)
        self.states_agree()


if __name__ == "__main__":
    unittest.main()
