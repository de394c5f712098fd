"""Short rolling upgrades from the release whose programs are in DRAX_RELEASED."""

from __future__ import annotations

import unittest

import test_rolling
from harness import BIN, cli_run, wait_until
from test_rolling import FINISHED, NEWEST, PATIENCE, RELEASED, WRITES_BETWEEN, Member

LONG_MS = 3_600_000


class Upgrade(test_rolling.Mixed):
    """Until the upgrade is finished, every entry must do what it did in release 0.3.0."""

    last_id = 0  # of a lease or a lock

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

    def sizes_need_only_an_upgraded_node(self, old: Member, new: Member) -> None:
        self.write(new, "put", "sized/k", "v")
        alone = {"DRAX_DISCOVERY": "off"}
        code, out, _ = cli_run(PATIENCE, "du", "sized", endpoints=new.addr, env=alone)
        self.assertEqual((code, out), (0, b"8\t1\t(total)\n8\t1\tsized/k\n"))
        code, out, error = cli_run(PATIENCE, "du", endpoints=old.addr, env=alone)
        self.assertEqual((code, out), (64, b""))
        self.assertIn("release 0.4.0 or later", error)

    def test_there_and_back_and_finished(self) -> None:
        """The cluster's first lease is granted while it is mixed, by a leader of this release."""
        self.start(RELEASED, RELEASED, RELEASED)
        first, second, third = self.members
        for member, folder in (first, BIN), (second, BIN), (first, RELEASED), (third, BIN):
            self.change(member, folder)
            self.lead(member)
            self.assertNotEqual(self.finish()[1], FINISHED)
            for each in self.members:
                self.ids_continue(each)
            self.trees_delete(member)
            self.large_values_read(member)
            self.states_agree()
        self.sizes_need_only_an_upgraded_node(old=first, new=second)
        self.change(first, BIN)
        self.assertEqual(self.levels(), {2})
        self.assertEqual(self.finish(), (0, FINISHED))
        for member in self.members:
            self.ids_continue(member)
        self.write(first, "put", "fenced", "", fence=["held/1", 2])
        self.write(first, "unlock", "held/1", 2)
        self.write(first, "lease_revoke", 1)
        self.assertFalse(third.call("exists", "leased/1")["exists"])
        self.states_agree()
        self.assertEqual(self.levels(), {NEWEST})

    def test_under_load(self) -> None:
        self.start(RELEASED, RELEASED, RELEASED)
        self.load_start(self.members)
        for member in self.members:
            self.progress_wait(WRITES_BETWEEN)
            self.change(member, BIN)
        self.assertEqual(self.finish(), (0, FINISHED))
        self.progress_wait(WRITES_BETWEEN)
        self.load_end()
        self.states_agree()


class SameFormats(Upgrade):
    """From 0.4.0 on, a release has the present formats, and can come back until the finish."""

    def test_there_and_back_and_finished(self) -> None:
        """Each release leads the other, and the earlier one opens what this one has written."""
        self.start(RELEASED, RELEASED, RELEASED)
        first, second, third = self.members
        before = {first.status()["level"]}
        self.last_id = self.write(first, "lease_grant", LONG_MS)["lease"]
        for member, folder in (first, BIN), (second, BIN), (third, BIN), (first, RELEASED):
            self.change(member, folder)
            self.lead(member)
            self.assertEqual(self.levels(), before)
            for each in self.members:
                self.ids_continue(each)
            self.trees_delete(member)
            self.large_values_read(member)
            self.states_agree()
        self.assertFalse(first.logged("snapshot installed"))
        if before == {NEWEST}:
            self.assertEqual(self.finish(), (0, FINISHED))
        else:
            self.assertNotEqual(self.finish()[1], FINISHED)
        self.change(first, BIN)
        self.assertEqual(self.finish(), (0, FINISHED))
        self.ids_continue(first)
        self.states_agree()

    def test_a_new_node_that_has_run_alone_joins_and_goes_back(self) -> None:
        """The packages start a new node alone, at the newest cluster version."""
        first, second, _ = self.members
        self.start(RELEASED)
        first.call("put", "key", "value")
        peers, second.peers = second.peers, []
        second.start()
        second.peers = peers
        second.restart()
        self.rolling.voters_wait(2)
        self.change(second, RELEASED)
        self.assertEqual(second.call("get", "key")["value"], b"value")


if __name__ == "__main__":
    unittest.main()
