"""Members in the place of etcd get their names with cluster version 5, and an earlier drax-cli
still saves such a cluster. Upgrade needs release 0.5.0."""

import os

import keyed
from as_etcd import LINK, MembersTestCase, ctl
from etcd_member import EtcdMember, members_start
from harness import ports_find, wait_until
from test_rolling import RELEASED, released_run


def add(member: EtcdMember) -> str:
    return ctl(member, f"member add new --peer-urls=http://127.0.0.1:{ports_find(1)[0]}")


class NamesTestCase(MembersTestCase):
    def saved_by_the_release(self, member: EtcdMember) -> None:
        self.assertIn("added to cluster", add(member))
        ctl(member, "put k kept")
        file = os.path.join(self.directory(), "saved")
        self.assertIn("learner",
                      released_run("drax-cli", "--endpoints", member.home, "member", "list"))
        released_run("drax-cli", "--endpoints", member.home, "snapshot", "save", file)
        copy = self.member()
        keyed.cli("snapshot", "restore", file, copy.home)
        self.assertIn("kept", ctl(copy.start(), "get k"))


class Backups(NamesTestCase):
    def test_with_names_and_a_reservation(self) -> None:
        members = self.several(2, env={"DRAX_KEY": self.secrets.key_file})
        members_start(members)
        self.saved_by_the_release(members[0])


class Upgrade(NamesTestCase):
    def test_names_come_with_the_cluster_version(self) -> None:
        old = os.path.join(self.directory(), "etcd")
        os.symlink(os.path.join(RELEASED, "draxd"), old)
        members = self.several(3, program=old, env={"DRAX_KEY": self.secrets.key_file})
        members_start(members)
        first = members[0]
        before = ctl(first, "member list")
        for member, program in [(first, LINK), (first, old), *((each, LINK) for each in members)]:
            member.program = program
            self.assertEqual(ctl(member.restart(), "put k v"), "OK\n")
            self.assertEqual(ctl(member, "member list"), before)
        self.assertIn("upgrade finish", add(first))
        keyed.cli("upgrade", "finish", endpoints=first.home)
        for member in members:
            wait_until(lambda: f"{member.name}, {member.peer_url}" in ctl(first, "member list"),
                       30, "the member has its name")
        self.saved_by_the_release(first)
