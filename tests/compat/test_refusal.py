"""The release in DRAX_RELEASED refuses a data directory of the newest cluster version, and changes
none of its data, however the directory came to that version."""

import hashlib
import os
from pathlib import Path

import keyed
from harness import BIN, PATIENCE_S
from test_rolling import NEWEST, RELEASED, Member, RollingTestCase

EXIT_CONFIG = 78
NO_DATA = "lock", "reserve", "run"


def contents(home: str) -> dict[Path, str]:
    names = [path.relative_to(home) for path in Path(home).rglob("*") if path.is_file()]
    return {name: hashlib.sha256(Path(home, name).read_bytes()).hexdigest()
            for name in names if name.parts[0] not in NO_DATA}


class Refusal(RollingTestCase):
    def refused(self, member: Member) -> None:
        """Starts the stopped member with the earlier release, and then with the present one."""
        before = contents(member.home)
        member.bin = RELEASED
        member.start(wait=False)
        assert member.process
        self.assertEqual(member.process.wait(PATIENCE_S), EXIT_CONFIG)
        member.log_wait("needs a newer release")
        self.assertFalse(member.logged("ready addr="))
        self.assertEqual(contents(member.home), before)
        member.bin = BIN
        self.assertEqual(member.start().call("get", "key")["value"], b"kept")

    def test_upgraded(self) -> None:
        member = self.members[0]
        self.start(RELEASED)
        member.call("put", "key", "old")
        self.change(member, BIN)
        self.assertEqual(member.call("upgrade_finish")["level"], NEWEST)
        member.call("put", "key", "kept")
        member.crash()  # so that the version is only in the write-ahead log
        self.refused(member)
        member.stop()
        self.refused(member)

    def test_founded_restored_and_joined(self) -> None:
        first, second, _ = self.members
        first.start().call("put", "key", "kept")
        first.stop()
        self.refused(first)

        first.stop()
        saved = os.path.join(self.directory(), "saved")
        keyed.cli("snapshot", "save", saved, "--home", first.home)
        first.set_aside()
        keyed.cli("snapshot", "restore", saved, first.home, first.addr, first.raft_addr)
        self.refused(first)
        first.stop()  # its first start has rewritten the identity
        self.refused(first)

        second.start().log_wait("snapshot installed")
        self.rolling.voters_wait(2)
        second.stop()
        self.refused(second)
