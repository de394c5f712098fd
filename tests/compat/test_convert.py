"""The conversion of a state of release 0.3.0, whose programs are in DRAX_RELEASED."""

from __future__ import annotations

import pathlib
import re
import shutil
import unittest
from typing import Any

import keyed
from harness import BIN, cli_run
from old_state import OldStateTestCase, answers, changes_write, files, tree_delete, value
from test_rolling import Member, released_run


def deletion_uncleared(member: Member) -> bool:
    """Whether the last meta record in LevelDB's log has a format with range tombstones."""
    log = max(member.states()[0].glob("*.log")).read_bytes()
    formats = re.findall(rb"\x01\x01m[\x80-\xff]*.\0\0\0(.)", log, re.DOTALL)
    return formats[-1] in (b"\5", b"\6")


def pairs(member: Member) -> Any:
    return member.call("range", b"\0", "", full=True, whole=True)["pairs"]


class History(OldStateTestCase):
    def history_check(self, member: Member, previous: bool) -> None:
        member.start()
        revisions = changes_write(member, 1) + changes_write(member, 3) + tree_delete(member)
        member.stop()
        self.assertTrue(deletion_uncleared(member))
        copy = self.member("copy", flags=member.flags)
        copy.addr, copy.raft_addr = member.addr, member.raft_addr
        shutil.copytree(member.home, copy.home, ignore=shutil.ignore_patterns("run"))
        expected = answers(copy.start(), revisions, previous)
        copy.stop()

        self.upgrade(member)
        self.same_check(answers(member, revisions, previous), expected)
        member.restart()
        self.assertFalse(member.logged("converting"))
        self.same_check(answers(member, revisions, previous), expected)
        self.assertEqual(cli_run("verify", endpoints=member.addr)[0], 0)
        self.restore_check(member)

    def restore_check(self, member: Member) -> None:
        """A snapshot file of the running node has all that was converted."""
        saved = str(pathlib.Path(self.directory(), "saved"))
        self.assertEqual(cli_run("snapshot", "save", saved, endpoints=member.addr)[0], 0)
        restored = self.member("restored")
        restored.bin = BIN
        keyed.cli("snapshot", "restore", saved, restored.home, restored.addr, restored.raft_addr)
        self.same_check({"pairs": pairs(restored.start())}, {"pairs": pairs(member)})

    def test_with_previous_values(self) -> None:
        self.history_check(self.member(), previous=True)

    def test_without_previous_values(self) -> None:
        self.history_check(self.member(flags=[]), previous=False)


class Reading(OldStateTestCase):
    def test_saving_a_data_directory_does_not_convert_it(self) -> None:
        member = self.member().start()
        revisions = changes_write(member, 1)
        expected = answers(member, revisions)
        member.stop()
        before = files(member)
        saved = str(pathlib.Path(self.directory(), "saved"))
        code, _, err = cli_run("snapshot", "save", saved, "--home", member.home)
        self.assertEqual((code, err), (0, ""))
        self.assertEqual(files(member), before)
        released_run("drax-cli", "snapshot", "check", saved)
        self.same_check(answers(member.start(), revisions), expected)


class Damage(OldStateTestCase):
    """A damaged state is not converted, but repaired like any other."""

    def damaged_start(self, whole_log: bool) -> Member:
        member = self.member(flags=[]).start()
        changes_write(member, 1)
        member.call("put", "middle", value(100_000, 0))
        member.stop()
        if not whole_log:
            self.log_shorten(member)
        text = value(100_000, 0)[50_000:50_020]
        state = [path for path in member.states()[0].rglob("*") if path.is_file()]
        (path,) = [path for path in state if text in path.read_bytes()]
        path.write_bytes(path.read_bytes().replace(text, bytes(len(text))))
        member.bin = BIN
        member.start()
        self.assertTrue(member.logged("cannot be converted"))
        self.assertEqual(member.call("get", "tree/200000")["value"], value(200_000, 1))
        return member

    def test_rebuilt_from_the_log(self) -> None:
        member = self.damaged_start(whole_log=True)
        self.assertEqual(member.call("get", "middle")["value"], value(100_000, 0))

    def test_the_rest_is_served(self) -> None:
        member = self.damaged_start(whole_log=False)
        self.fails("UNAVAILABLE", member.call, "get", "middle")
        member.call("put", "new", value(8000, 0))
        member.restart()
        self.assertEqual(member.call("get", "new")["value"], value(8000, 0))


if __name__ == "__main__":
    unittest.main()
