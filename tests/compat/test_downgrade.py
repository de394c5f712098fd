"""The release in DRAX_RELEASED opens the directories and backups of the present build."""

import os

import keyed
from as_etcd import LINK, MembersTestCase, ctl
from etcd_harness import EtcdTestCase, call, login
from etcd_member import members_start
from harness import BIN, PATIENCE_S, wait_until
from test_rolling import NEWEST, RELEASED, Member, RollingTestCase, old_store_unpack, released_run


class Directories(RollingTestCase):
    def opened_by_both(self, member: Member) -> None:
        for folder in RELEASED, BIN:
            member.bin = folder
            self.assertEqual(member.restart().call("get", "key")["value"], b"kept")
            self.assertFalse(member.logged("snapshot installed"))

    def test_written_and_joined_by_the_present_build(self) -> None:
        first, second, _ = self.members
        old_store_unpack(first.home)
        self.start(RELEASED)
        self.assertEqual(first.status()["level"], NEWEST - 1)
        self.change(first, BIN)
        first.call("put", "key", "kept")
        self.assertEqual(first.status()["level"], NEWEST)
        first.crash()  # so that the raise is only in the write-ahead log
        self.opened_by_both(first)

        second.start()
        self.rolling.voters_wait(2)
        self.opened_by_both(second)


class AsEtcd(MembersTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.old = os.path.join(self.directory(), "etcd")
        os.symlink(os.path.join(RELEASED, "draxd"), self.old)

    def test_a_member_goes_there_and_back(self) -> None:
        members = self.several(3, env={"DRAX_KEY": self.secrets.key_file})
        first = members[0]
        for member in members:
            member.program = self.old
        members_start(members)
        for member, program in (first, LINK), (first, self.old):
            self.assertEqual(ctl(member, f"put k {program}"), "OK\n")
            member.program = program
            self.assertEqual(ctl(member.restart(), "get k"), f"k\n{program}\n")
            for each in members:
                wait_until(lambda: f"{each.name}, {each.peer_url}" in ctl(member, "member list"),
                           PATIENCE_S, "the member has its name")

    def test_the_releases_take_turns_in_one_directory(self) -> None:
        member = self.member(program=self.old).start()
        for number, end in enumerate([member.crash, member.stop]):
            for program in LINK, self.old:
                value = f"{number}:{program}"
                self.assertEqual(ctl(member, f"put k {value}"), "OK\n")
                end()
                member.program = program
                self.assertEqual(ctl(member.start(), "get k"), f"k\n{value}\n")


class Backups(EtcdTestCase):
    def test_the_earlier_release_saves_and_restores_a_cluster(self) -> None:
        node = self.etcd_node(key=True)
        call(node, "auth/disable", login(node, node.user_add("admin", admin=True)))
        call(node, "kv/put", key="aw==", value="dg==")  # so that the history has a guest
        for logins in "off", "on":
            if logins == "on":
                node.call("key_on")
            file = os.path.join(self.directory(), "saved")
            released_run("drax-cli", "--endpoints", node.home, "snapshot", "save", file)
            released_run("drax-cli", "--endpoints", node.home, "backup", self.directory())
            copy = self.etcd_node(logins, start=False, key=True)
            keyed.cli("snapshot", "restore", file, copy.home, copy.addr)
            self.assertEqual(copy.start().call("get", "k")["value"], b"v")
            self.assertEqual(copy.status()["etcd_logins"], logins)
            draxd = os.path.join(RELEASED, "draxd")
            back = self.etcd_node(f"back-{logins}", start=False, key=True, draxd=draxd)
            released_run("drax-cli", "snapshot", "restore", file, back.home, back.addr)
            self.assertEqual(back.start().call("get", "k")["value"], b"v")
