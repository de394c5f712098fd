"""The manual's steps for going back to the release whose programs are in DRAX_RELEASED."""

from __future__ import annotations

import os
import unittest

import test_rolling
from harness import BIN, cli_run, wait_until
from test_rolling import LARGE, RELEASED, Member

VALUES = b"small", LARGE[:8000], LARGE


class Downgrade(test_rolling.RollingTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.loaded = self.members
        self.written: dict[str, bytes] = {}

    def write(self, member: Member) -> None:
        for value in VALUES:
            key = f"key/{len(self.written)}"
            member.call("put", key, value)
            self.written[key] = value

    def written_check(self, member: Member) -> None:
        for key, value in self.written.items():
            self.assertEqual(member.call("get", key)["value"], value)

    def single_there_and_back(self, member: Member) -> None:
        self.start(RELEASED)
        self.write(member)
        self.change(member, BIN)
        self.write(member)
        member.crash()  # so that the last writes are only in the write-ahead log
        saved = os.path.join(self.directory(), "saved")
        code, _, err = cli_run("snapshot", "save", saved, "--home", member.home)
        self.assertEqual(code, 0, err)
        member.set_aside()
        member.restore(saved)
        member.bin = RELEASED
        member.start()

    def test_a_converted_state_is_refused_and_not_harmed(self) -> None:
        member = self.members[0]
        self.start(RELEASED)
        self.write(member)
        self.change(member, BIN)
        self.write(member)
        member.stop()
        member.bin = RELEASED
        member.start(wait=False)
        assert member.process
        member.process.line_wait(lambda line: "unsupported version" in line, 30)
        member.crash()
        member.bin = BIN
        self.written_check(member.start())

    def test_single_node(self) -> None:
        member = self.members[0]
        self.single_there_and_back(member)
        self.write(member)
        self.written_check(member)

    def test_members_whose_logs_lack_the_first_entries(self) -> None:
        """The log of a restored cluster begins after its snapshot, so no member can replay it. The
        first member gets its state from the present release, and the last from the earlier one."""
        self.single_there_and_back(self.members[0])
        for count, member in enumerate(self.members[1:], 2):
            member.bin = RELEASED
            member.start()
            self.rolling.voters_wait(count)
        for folder in BIN, RELEASED:
            for member in self.members:
                self.change(member, folder)
                self.write(member)
        wait_until(self.digests_agree, 30, "equal digests at an equal applied index")
        for member in self.members:
            self.written_check(member)
            self.assertTrue(member.logged("snapshot installed"))


if __name__ == "__main__":
    unittest.main()
