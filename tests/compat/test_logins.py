"""The etcd port's logins after an upgrade from release 0.4.0, and an earlier drax-cli's backups."""

import json
import os

import keyed
from as_etcd import MembersTestCase, ctl
from etcd_harness import EtcdError, EtcdTestCase, call, login
from etcd_member import members_start
from harness import DRAXD, cli_run
from test_rolling import NEWEST, RELEASED, released_run, released_version


class Logins(EtcdTestCase):
    def test_they_stay_on_and_can_be_turned_off_after_the_upgrade(self) -> None:
        node = self.etcd_node(key=True, draxd=os.path.join(RELEASED, "draxd"))
        token = login(node, node.user_add("admin", admin=True))
        node.draxd = DRAXD
        node.restart()
        with self.assertRaisesRegex(EtcdError, "upgrade finish"):
            call(node, "auth/disable", token)
        self.assertEqual(node.call("upgrade_finish")["level"], NEWEST)
        self.assertEqual(node.status()["etcd_logins"], "on")
        call(node, "auth/disable", token)
        self.assertEqual(node.status()["etcd_logins"], "off")
        released_run("drax-cli", "--endpoints", node.home, "key", "on")
        self.assertEqual(node.status()["etcd_logins"], "on")


class KeepLogins(MembersTestCase):
    """Needs release 0.6.0, which has the cluster version for the option, but not the option."""

    def test_an_older_node_or_leader_does_not_ignore_the_option(self) -> None:
        old, new = members = self.several(2)
        old.program = os.path.join(self.directory(), "etcd")
        os.symlink(os.path.join(RELEASED, "draxd"), old.program)
        members_start(members)
        for member in members:
            member.env["DRAX_KEY"] = self.secrets.key_file
            member.restart()
        for leader, asked, keys in (old, old, "off"), (old, new, "off"), (new, new, "on"):
            keyed.cli("leader", "transfer", leader.peer_url, endpoints=new.home)
            code, _, said = cli_run("key", "on", "--keep-logins", endpoints=asked.home)
            self.assertEqual((code != 0, "release 0.7.0" in said), (keys == "off",) * 2, said)
            status = json.loads(keyed.cli("-o", "json", "status", endpoints=leader.home))
            self.assertEqual((status["keys"], status["etcd_logins"]), (keys, "off"))
            for member in members:
                self.assertEqual(ctl(member, "put k v"), "OK\n")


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
            if released_version() != "0.4.0":  # which cannot have its logins off
                draxd = os.path.join(RELEASED, "draxd")
                back = self.etcd_node(f"back-{logins}", start=False, key=True, draxd=draxd)
                released_run("drax-cli", "snapshot", "restore", file, back.home, back.addr)
                self.assertEqual(back.start().call("get", "k")["value"], b"v")
