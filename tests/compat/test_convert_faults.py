"""Crashes, power failures and full disks during the conversion of a state of release 0.3.0, whose
programs are in DRAX_RELEASED."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import time
import unittest

import disk
from harness import BIN, START_TIMEOUT_S, wait_until
from old_state import OldStateTestCase, files, value
from test_rolling import RELEASED, Member

KEYS = 3000
BATCH_KEYS = 100
VALUE_BYTES = 8000
ATTEMPTS = 10  # to interrupt a conversion before it ends
EXIT_CANTCREAT = 73


def setUpModule() -> None:
    disk.enter()


class FaultTestCase(OldStateTestCase):
    def volume(self, size: int = disk.IMAGE_BYTES) -> disk.Disk:
        volume = disk.Disk(size)
        self.addCleanup(volume.close)
        return volume

    def filled(self, volume: disk.Disk) -> Member:
        """A stopped node whose state cannot be rebuilt from its log."""
        member = self.member(f"node{len(self.nodes)}", base=os.path.join(volume.path, "base"))
        member.start().call("put", "first", "")
        member.stop()
        self.log_shorten(member)
        with member.start().client() as client:
            for first in range(0, KEYS, BATCH_KEYS):
                numbers = range(first, first + BATCH_KEYS)
                puts = [["put", [f"key/{n:04}", value(VALUE_BYTES, n)]] for n in numbers]
                client.call("txn", [], puts, [])
        self.digest = member.status()["digest"]
        member.stop()
        return member

    def data_check(self, member: Member) -> None:
        self.assertEqual(member.call("range", "key/", "key0", count_only=True)["count"], KEYS)
        for number in range(0, KEYS, 97):
            found = member.call("get", f"key/{number:04}")["value"]
            self.assertEqual(found, value(VALUE_BYTES, number))
        self.assertEqual(member.status()["digest"], self.digest)
        self.assertFalse(member.logged("damaged"))

    def released_check(self, member: Member) -> None:
        member.bin = RELEASED
        self.data_check(member.start())
        member.stop()

    def converted_check(self, member: Member) -> None:
        self.upgrade(member)
        self.data_check(member)


class Interrupted(FaultTestCase):
    def interrupt(self, member: Member, volume: disk.Disk, power: bool) -> bool:
        """At the first line of progress. False if the conversion was faster."""
        (old,) = member.states()
        member.bin = BIN
        member.start(wait=False)
        assert member.process
        member.process.line_wait(lambda line: "MiB are written" in line, START_TIMEOUT_S)
        if power:
            volume.cut()
        member.crash()
        if power:
            volume.repower()
        current = (old.parent / "CURRENT").read_text()
        return f"number {int(old.name)}\n" in current

    def interrupted(self, volume: disk.Disk, power: bool) -> Member:
        for _ in range(ATTEMPTS):
            member = self.filled(volume)
            if self.interrupt(member, volume, power):
                return member
            self.data_check(member.start())
            member.close()
        raise AssertionError("no conversion was interrupted")

    def test_the_earlier_release_starts_after_a_kill(self) -> None:
        member = self.interrupted(self.volume(), power=False)
        self.assertEqual(len(member.states()), 2)
        self.released_check(member)
        self.converted_check(member)

    def test_converted_after_a_power_failure(self) -> None:
        volume = self.volume()
        member = self.interrupted(volume, power=True)
        self.converted_check(member)
        volume.cut()
        member.crash()
        volume.repower()
        self.data_check(member.start())
        self.assertFalse(member.logged("converting"))


class Space(FaultTestCase):
    def refusal(self, member: Member, reason: str) -> tuple[int, int]:
        """The needed and the available bytes."""
        member.bin = BIN
        member.start(wait=False)
        assert member.process
        line = member.process.line_wait(lambda line: reason in line, START_TIMEOUT_S)
        self.assertEqual(member.process.wait(START_TIMEOUT_S), EXIT_CANTCREAT)
        needed, available = re.findall(r"(?:needed|available)_bytes=(\d+)", line)
        return int(needed), int(available)

    def test_too_little_and_just_enough(self) -> None:
        volume = self.volume()
        member = self.filled(volume)
        os.truncate(os.path.join(member.home, "reserve"), 8 << 20)
        volume.fill(leave=1 << 20)
        before = files(member)
        needed, available = self.refusal(member, "not enough disk space")
        self.assertEqual(files(member), before)
        self.assertGreater(needed, KEYS * VALUE_BYTES)
        self.assertAlmostEqual(available, volume.free_bytes() + (8 << 20), delta=1 << 16)
        self.released_check(member)

        # Neither the reserve nor the rest of an interrupted copy may count as used.
        volume.drain()
        volume.fill(leave=0)
        needed, available = self.refusal(member, "not enough disk space")
        filler = os.path.join(volume.path, disk.FILLER)
        os.truncate(filler, os.path.getsize(filler) - (needed - available) - (1 << 18))
        rest = member.states()[0].with_name("00000002")
        rest.mkdir()
        (rest / "000003.log").write_bytes(bytes(volume.free_bytes() // 2))
        self.converted_check(member)

    def test_the_disk_fills_up_during_the_copy(self) -> None:
        """The check sees only the data directory's volume, and the states are on a smaller one."""
        small = self.volume(64 << 20)
        member = self.filled(self.volume())
        states = os.path.join(member.home, "state")

        def compact() -> bool:
            used = subprocess.run(["du", "-sb", states], capture_output=True, check=False).stdout
            return int(used.split()[0]) < 1.2 * KEYS * VALUE_BYTES

        # A stop during a compaction leaves files, whose deletion would make room for the copy.
        for _ in range(ATTEMPTS):
            if compact():
                break
            member.start()
            time.sleep(1)  # for the compaction to begin again
            wait_until(compact, START_TIMEOUT_S, "the end of the compaction")
            member.stop()
        os.symlink(shutil.move(states, small.path), states)
        small.fill(leave=12 << 20)
        self.refusal(member, "filled up during the copy")
        self.assertEqual(len(member.states()), 1)
        self.released_check(member)
        small.drain()
        self.converted_check(member)


if __name__ == "__main__":
    unittest.main()
