"""The release in DRAX_RELEASED has the newest cluster version, so a node can go back to it."""

import os

import keyed
from as_etcd import LINK, MembersTestCase, ctl
from etcd_harness import EtcdTestCase, call, login
from etcd_member import members_start
from harness import BIN, PATIENCE_S, wait_until
from test_rolling import NEWEST, RELEASED, Member, RollingTestCase, released_run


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


class AsEtcd(MembersTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.old = os.path.join(self.directory(), "etcd")
        os.symlink(os.path.join(RELEASED, "draxd"), self.old)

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


class Backups(EtcdTestCase):
    def test_the_earlier_cli_saves_a_cluster_of_the_newest_version(self) -> None:
        node = self.etcd_node(key=True)
        self.assertEqual(node.status()["level"], NEWEST)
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
