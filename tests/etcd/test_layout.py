"""In the place of etcd, the folder member/ is the whole store (broker/layout.h)."""

import os
import subprocess
from pathlib import Path

import keyed
from as_etcd import NOTE, STORE, MembersTestCase, ctl, logins_enable
from etcd_member import EtcdMember, members_start
from harness import DRAXD, cli_run, environment
from takeover import contents

OLD_LAYOUT = "member is not the data"


def shell(member: EtcdMember, script: str) -> None:
    subprocess.run(["sh", "-ec", script], cwd=member.home, check=True, timeout=60)


def draxd(member: EtcdMember, command: str) -> str:
    return subprocess.check_output([DRAXD, command, "--home", member.home], env=environment(),
                                   text=True, timeout=60)


class Layout(MembersTestCase):
    def filled(self, flat: bool = False) -> EtcdMember:
        """A stopped member with the key k."""
        member = self.member()
        if flat:
            plain = self.node()
            plain.stop()
            member.home = plain.home
        self.assertEqual(ctl(member.start(), f"put k {'flat' if flat else 'kept'}"), "OK\n")
        member.stop()
        self.assertEqual(OLD_LAYOUT in "\n".join(member.process.lines()), flat)
        return member

    def refused(self, member: EtcdMember, why: str) -> None:
        before = contents(member.home)
        self.assertIn(why, self.refusal(member))
        self.assertEqual(contents(member.home), before)

    def test_a_copy_has_the_data_and_the_logins_or_fails(self) -> None:
        member = self.member().start()
        logins_enable(member)
        self.assertTrue(Path(member.home, "run/admin.ipc").is_socket())
        member.stop()
        self.assertEqual(os.listdir(member.home), ["member"])
        shell(member, f"! cp {STORE} ../backup.db 2>/dev/null")
        for part in "member", STORE:
            copy = self.member()
            shell(member, f"mkdir -p {copy.home}; tar cS {part} | tar x -C {copy.home}")
            self.assertIn("user name is empty", ctl(copy.start(), "get k"))
            self.assertIn("private", ctl(copy, "get k --user=root:pw"))

    def test_without_the_folder_a_killed_member_is_empty(self) -> None:
        member = self.member().start()
        for script in ("rm -r member", "rm -r member/*", "rm -r member/*/*", "mv member member.bak",
                       "mkdir backup; mv member backup"):
            self.assertEqual(ctl(member, "put k old"), "OK\n")
            member.crash()
            shell(member, script)
            self.assertEqual(ctl(member.start(), "get k"), "", script)
            self.assertTrue(Path(member.home, STORE, "identity").exists())

    def test_commands_find_the_store_and_a_restore_gets_the_layout(self) -> None:
        for flat in False, True:  # UPGRADING.md changes the layout in this way
            member = self.filled(flat)
            saved = f"{member.base}/saved"
            keyed.cli("snapshot", "save", saved, "--home", member.home)
            self.assertEqual(draxd(member, "set-aside"), f"{member.home}/old-1\n")
            self.assertFalse(Path(member.home, "member").exists())
            keyed.cli("snapshot", "restore", saved, member.home, "--skip", "0")
            draxd(member, "confirm-restore")
            member.start()
            Path(member.home, "run").unlink()
            self.assertEqual(keyed.cli("get", "k", endpoints=member.home),
                             "flat\n" if flat else "kept\n")
            self.assertEqual(sorted(os.listdir(member.home)),
                             ["drax.key"] * flat + ["member", "old-1"])
            self.assertEqual(Path(member.home, STORE, "drax.key").exists(), not flat)
            self.assertEqual("lacks the cluster secret" in "".join(member.process.lines()), flat)
            self.assertTrue(list(Path(member.home, STORE).glob("confirmed-*")))

    def test_the_operator_chooses_between_two_layouts(self) -> None:
        member = self.filled(flat=True)
        shell(member, f"rm member; mv {self.filled().home}/member .")
        self.refused(member, "two stores")
        draxd(member, "set-aside")
        self.assertEqual(ctl(member.start(), "get k"), "k\nkept\n")

    def test_saving_a_store_that_was_only_read_warns(self) -> None:
        member = self.member().start()
        self.assertEqual(ctl(member, "get k"), "")
        member.stop()
        code, _, said = cli_run("snapshot", "save", f"{member.base}/saved", "--home", member.home)
        self.assertEqual((code, "has never had a key" in said), (0, True))

    def test_a_note_is_no_backup(self) -> None:
        for flat, note in (True, "member"), (False, NOTE):
            copy = self.member()
            shell(self.filled(flat), f"mkdir -p {copy.home}; cp --parents {note} {copy.home}")
            self.refused(copy, f"{note} is Drax's note, but the data is missing")
            Path(copy.home, note).unlink()
            self.assertEqual(ctl(copy.start(), "get k"), "")

    def test_etcds_files_do_not_seem_to_replace_the_store(self) -> None:
        member = self.filled().start()
        ctl(member, f"snapshot save {member.base}/backup")
        member.stop()
        for copy in f"{STORE}/backup", f"member/wal/{0:016}-{0:016}.wal", f"member/{STORE}":
            shell(member, f"install -D {member.base}/backup {copy}")
            self.refused(member, f"{copy.removesuffix('/snap/db')} comes from etcd")
            Path(member.home, copy).unlink()
        shell(member, f"rm -r member/*; install -D {member.base}/backup member/member.bak/snap/db")
        self.refused(member, "member.bak contains etcd's data")

    def test_a_copy_on_the_wrong_level_is_not_ignored(self) -> None:
        member = self.filled()
        shell(member, "cp -a member ../backup")
        for script, named in (
                ("cp -a ../backup member", "member/backup"),
                ("rm -r member/backup; cp -a ../backup/snap member/snap", "member/snap/snap/db"),
                (f"rm -r member/snap/snap; cp -a ../backup/snap/db {STORE}", f"{STORE}/db"),
                ("rm -r member/snap/*; cp -a ../backup/snap member/snap", "member"),
                ("rm -r member/*; cp -a ../backup member", "member"),
                ("rm -r member; cp -a ../backup/snap/db member", "member")):
            shell(member, script)
            self.refused(member, f"{member.home}/{named} has a store that would be ignored")
        shell(member, f"mv member ../away; mkdir -p member/snap; mv ../away {STORE}")
        self.assertEqual(ctl(member.start(), "get k"), "k\nkept\n")

    def test_set_aside_leaves_other_files_and_says_so(self) -> None:
        member = self.filled()
        Path(member.home, "member/notes").write_text("the user's")
        done = subprocess.run([DRAXD, "set-aside", "--home", f"{member.home}/{STORE}/"], text=True,
                              env=environment(), capture_output=True, timeout=60, check=True)
        self.assertEqual(done.stdout, f"{member.home}/old-1\n")
        self.assertIn("member stays", done.stderr)
        self.assertEqual(os.listdir(Path(member.home, "member")), ["notes"])

    def test_a_member_without_its_data_joins_under_a_new_id(self) -> None:
        members = self.several(3)
        members_start(members)
        last = members[2]
        self.assertEqual(ctl(last, "put k kept"), "OK\n")
        before = ctl(last, "endpoint status").split(", ")[1]
        last.stop()
        shell(last, "rm -r member/snap")
        self.refused(last, "the data is missing")
        last.joins = True
        self.assertEqual(ctl(last.start(), "get k"), "k\nkept\n")
        self.assertNotEqual(ctl(last, "endpoint status").split(", ")[1], before)
