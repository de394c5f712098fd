"""What a takeover reads: etcd's log, wherever it is and however damaged, and the bucket `drax`."""

import os
import shutil
from pathlib import Path

from as_etcd import LINK, ctl
from etcd_log import ENTRY, METADATA, STATE, frames_of, segment_of
from etcd_member import ETCD
from harness import cli_run
from real_etcd import etcdutl
from takeover import TakeoverTestCase, contents

TYPE_AT = 9  # in a frame


class Log(TakeoverTestCase):
    def test_a_wal_dir_is_read_and_stays_usable_for_etcd(self) -> None:
        for place in "wal", "default/wal":  # beside the data directory, and in it
            member = self.etcd()
            wal = Path(member.base, place)
            member.flags.append(f"--wal-dir={wal}")
            self.switch(member.start())
            before = contents(wal)
            self.serves(member)
            ctl(member, "put k newer")
            self.serves(member, "newer")
            member.stop()
            self.assertEqual(contents(wal), before)
            [kept] = (path for path in Path(member.home).rglob("snap/db") if path.is_file())
            member.program, member.home = ETCD, str(kept.parents[2])
            self.serves(member)

    def test_an_empty_member_wal_does_not_hide_the_wal_dir(self) -> None:
        member = self.etcd()
        member.flags.append(f"--wal-dir={member.base}/wal")
        self.switch(member.start())
        Path(member.home, "member/wal").mkdir()
        self.serves(member)

    def test_with_a_wal_dir_only_one_place_may_have_a_log(self) -> None:
        for place in "default/member/wal", "missing", "default":
            member = self.switch(self.etcd().start())
            other = shutil.copytree(f"{member.home}/member/wal", f"{member.base}/other")
            member.flags = [f"--wal-dir={other}"]
            self.assertIn("both member/wal and --wal-dir", self.refusal(member))
            member.flags = [f"--wal-dir={member.base}/{place}"]
            self.serves(member)

    def test_damage_does_not_hide_a_write_that_only_the_log_has(self) -> None:
        member = self.switch(self.etcd().start())
        database = Path(member.home, "member/snap/db")
        [segment] = Path(member.home).glob("member/wal/*.wal")
        old_database, old = database.read_bytes(), b"".join(frames_of(segment.read_bytes()))
        member.program = ETCD
        self.switch(member.start(), "only-logged")
        database.write_bytes(old_database)
        self.assertIn("writes could be lost", self.refusal(member))
        new = frames_of(segment.read_bytes()[len(old):])

        def entries_as(kind: int) -> bytes:
            return b"".join(frame[:TYPE_AT] + bytes([kind]) + frame[TYPE_AT + 1:]
                            if frame[TYPE_AT] == ENTRY else frame for frame in new)

        for what, rest in {
            "a size of zero": bytes(7) + b"\x81" + b"".join(new)[8:],
            "a part of a size": new[0][:4],
            "lost entries": b"".join(frame for frame in new if frame[TYPE_AT] != ENTRY),
            "a changed value": b"".join(new).replace(b"only-logged", b"only-lagged"),
            **{f"the type {kind}": entries_as(kind) for kind in (0, 1, 3, 4, 5, 6)},
        }.items():
            with self.subTest(what):
                segment.write_bytes(old + rest)
                self.assertIn("log is damaged", self.refusal(member))
        segment.write_bytes(old)
        later = segment.with_name(f"{1:016x}-{9:016x}.wal")
        for content in bytes(512), segment_of((METADATA, b"\x08\x01"), (STATE, b"")):
            later.write_bytes(content)
            self.assertIn("log is damaged", self.refusal(member))
        later.unlink()
        self.serves(member)

    def test_a_damaged_snapshot_is_left_out(self) -> None:
        member = self.switch(self.etcd().start())
        members_2_at_index_99 = bytes.fromhex("0801 1208 1206 0a020802 1063")
        Path(member.home, f"member/snap/{2:016x}-{99:016x}.snap").write_bytes(members_2_at_index_99)
        Path(member.home, f"member/snap/{1:016x}-{1:016x}.snap").write_bytes(b"\x12\x08cut")
        self.serves(member)


class Bucket(TakeoverTestCase):
    def test_a_native_ttl_is_kept_or_dropped_with_a_warning(self) -> None:
        source = self.member().start()
        file = os.path.join(source.base, "saved")
        cli_run("--endpoints", source.home, "put", "brief", "v", "--ttl", "900s")
        ctl(source, f"snapshot save {file}")
        for changed in False, True:
            member = self.etcd()
            etcdutl("snapshot", "restore", file, f"--data-dir={member.home}")
            if changed:
                self.switch(member.start())
            member.program = LINK
            member.start()
            ttl = int(cli_run("--endpoints", member.home, "ttl", "brief")[1])
            self.assertEqual(ttl > 0, not changed)
            self.assertEqual(member.log_has("not restored: native TTLs"), changed)
