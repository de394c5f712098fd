"""The release in DRAX_RELEASED has the newest cluster version, so a node can go back to it.

Earlier releases run test_refusal.py instead."""

import os
import subprocess

import keyed
from as_etcd import LINK, MembersTestCase, ctl
from etcd_member import members_start
from harness import BIN, PATIENCE_S, environment, wait_until
from takeover import contents
from test_rolling import RELEASED, Member, RollingTestCase


class Directories(RollingTestCase):
    def opened_by_both(self, member: Member) -> None:
        for folder in RELEASED, BIN:
            member.bin = folder
            self.assertEqual(member.restart().call("get", "key")["value"], b"kept")
            self.assertFalse(member.logged("snapshot installed"))

    def test_founded_restored_and_joined_by_the_present_build(self) -> None:
        first, second, _ = self.members
        first.start().call("put", "key", "kept")
        first.crash()
        self.opened_by_both(first)

        first.stop()
        saved = os.path.join(self.directory(), "saved")
        keyed.cli("snapshot", "save", saved, "--home", first.home)
        first.set_aside()
        keyed.cli("snapshot", "restore", saved, first.home, first.addr, first.raft_addr)
        self.opened_by_both(first)

        second.start()
        self.rolling.voters_wait(2)
        self.opened_by_both(second)


class AsEtcdTestCase(MembersTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.old = os.path.join(self.directory(), "etcd")
        os.symlink(os.path.join(RELEASED, "draxd"), self.old)


class AsEtcd(AsEtcdTestCase):
    def test_both_releases_bootstrap_one_cluster_and_a_member_goes_back(self) -> None:
        members = self.several(3, env={"DRAX_KEY": self.secrets.key_file})
        first = members[0]
        first.program = self.old
        members_start(members)
        for member, program in (first, LINK), (first, self.old):
            self.assertEqual(ctl(member, f"put k {program}"), "OK\n")
            member.program = program
            self.assertEqual(ctl(member.restart(), "get k"), f"k\n{program}\n")
            for each in members:
                wait_until(lambda: f"{each.name}, {each.peer_url}" in ctl(member, "member list"),
                           PATIENCE_S, "the member has its name")


class StoreAtTheTop(AsEtcdTestCase):
    """Needs release 0.6.0, which does not know a store inside member/."""

    def test_the_release_reaches_a_new_directory_but_does_not_open_it(self) -> None:
        member = self.member().start()
        subprocess.run([f"{RELEASED}/drax-cli", "--endpoints", member.home, "put", "k", "v"],
                       env=environment(), check=True, timeout=PATIENCE_S)
        self.assertEqual(ctl(member, "get k"), "k\nv\n")
        for end in member.crash, member.stop:
            end()
            member.program, before = self.old, contents(member.home)
            self.refusal(member)
            self.assertEqual(contents(member.home), before)
            member.program = LINK
            member.start()


class StoreInMember(AsEtcdTestCase):
    """Needs release 0.7.0 or a later one."""

    def test_each_release_opens_a_new_directory_of_the_other(self) -> None:
        for creator, other in (LINK, self.old), (self.old, LINK):
            member = self.member(program=creator).start()
            for number, end in enumerate([member.crash, member.stop]):
                for program in other, creator:
                    value = f"{number}:{program}"
                    self.assertEqual(ctl(member, f"put k {value}"), "OK\n")
                    end()
                    member.program = program
                    self.assertEqual(ctl(member.start(), "get k"), f"k\n{value}\n")
            member.stop()
