"""Shared by the tests in which draxd takes over the data directory of a real etcd."""

import os
import zlib
from pathlib import Path

from as_etcd import LINK, MembersTestCase, ctl
from etcd_member import ETCD, EtcdMember

KEPT = "before-drax-1"
QUICK = ["--heartbeat-interval=20", "--election-timeout=200", "--bcrypt-cost=4"]


def contents(top: Path | str) -> dict[str, tuple[int, int]]:
    """The mode and a checksum of everything below `top`."""
    return {str(path.relative_to(top)):
            (path.stat().st_mode, zlib.crc32(path.read_bytes()) if path.is_file() else 0)
            for path in Path(top).rglob("*")}


class TakeoverTestCase(MembersTestCase):
    def etcd(self, *flags: str) -> EtcdMember:
        return self.member(program=ETCD, flags=[*QUICK, *flags])

    def switch(self, member: EtcdMember, value: str = "last", *login: str) -> EtcdMember:
        """Writes the key k, stops etcd, and makes Drax the program of the next start."""
        self.assertEqual(ctl(member, f"put k {value}", *login), "OK\n")
        member.stop()
        member.program = LINK
        for segment in Path(member.home).glob("member/wal/*.wal"):
            os.truncate(segment, 1 << 18)  # it has 64 MB, nearly all zeros, and tests copy it
        return member

    def serves(self, member: EtcdMember, value: str = "last") -> None:
        self.assertEqual(ctl(member.restart(), "get k"), f"k\n{value}\n")
