"""Members in the place of etcd follow the advice that involves drax-cli."""

import json
import os
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import keyed
from as_etcd import MembersTestCase, ctl, logins_enable
from etcd_member import EtcdMember, members_start
from harness import BIN, cli_run, environment, wait_until
from user_client import UserClient


def status(member: EtcdMember) -> Any:
    return json.loads(keyed.cli("-o", "json", "status", endpoints=member.home))


class KeepLogins(MembersTestCase):
    def test_clients_are_served_while_the_peer_ports_are_secured(self) -> None:
        members: list[Any] = self.several(2)
        members_start(members)
        first, second = members
        advice = set(re.findall(r"drax-cli (key on[ a-z-]*)", "\n".join(first.log)))
        self.assertEqual(advice, {"key on --keep-logins"})
        command = advice.pop().split()

        self.assertTrue(first.log_has("DRAX_OPEN=on"))
        variables = {"DRAX_KEY": self.secrets.key_file, "DRAX_OPEN": "on"}
        first.env = first.env | variables
        code, _, said = cli_run(*command, endpoints=first.restart().home)
        self.assertEqual((code, "not possible: member" in said), (64, True), said)
        second.env = second.env | variables
        second.restart()

        def secure() -> None:
            follower = second if status(first)["role"] == "leader" else first
            keyed.cli(*command, endpoints=follower.home)
            wait_until(lambda: all(status(each)["keys"] == "on" for each in members),
                       60, "the ports are secured")

        clients = [UserClient(self, member) for member in members]
        watches = [each.first_response("Watch", create_request={"key": b"k"})[0]
                   for each in clients]
        lease = clients[0].grant()

        def use() -> None:
            for client in clients:
                revision = client.put(b"k", lease=lease)
                self.assertEqual(len(client.keys(key=b"k", serializable=True)), 1)
                for watch in watches:
                    self.assertEqual(watch.events(1)[0].kv.mod_revision, revision)

        with ThreadPoolExecutor(1) as pool:
            securing = pool.submit(secure)
            while not securing.done():
                use()
        securing.result()
        use()
        self.assertEqual(cli_run("get", "k", endpoints=first.peer_url)[0], 77)

    def test_logins_that_are_on_stay_on(self) -> None:
        member = self.member().start()
        logins_enable(member)
        keyed.cli("key", "on", "--keep-logins", endpoints=member.home)
        self.assertIn("user name is empty", ctl(member, "get k"))


class Doctor(MembersTestCase):
    def test_its_flags_and_its_rescue_after_a_loss_of_quorum(self) -> None:
        left, other = members = self.several(2, env={"DRAX_KEY": self.secrets.key_file})
        other.flags = ["--quota-backend-bytes=100000000", "--auth-token-ttl=77",
                       "--watch-progress-notify-interval=7s"]
        variables = {"DRAX_ETCD_VERSION": "3.5.7", "DRAX_GROUP_COMMIT": "0",
                     "DRAX_POWER_LOSS_WAIT": "7s"}
        other.env = other.env | variables
        members_start(members)
        ctl(left, "put k kept")
        said = cli_run("doctor", endpoints=left.home)[1].decode()
        for setting in *other.flags, *variables:
            self.assertIn(f"its {setting.split('=')[0]} is", said)
        self.assertRegex(said, "drax-cli member remove.*--endpoints DATA_DIR")

        other.stop()
        wait_until(lambda: not status(left)["leader"], 60, "no leader")
        said = cli_run("--timeout=1s", "doctor", endpoints=left.home)[1].decode()
        self.assertIn("the whole --initial-cluster and --initial-cluster-state existing", said)
        self.assertNotIn("--peer", said)
        left.stop()
        commands = "\n".join(line for line in said.splitlines() if line.startswith(" "))
        subprocess.run(["sh", "-c", f"{commands} && draxd set-aside --home {other.home}"],
                       env=environment({"PATH": f"{BIN}:{os.environ['PATH']}"}),
                       stdout=subprocess.DEVNULL, check=True, timeout=120)
        other.joins = True
        for member in members:
            self.assertEqual(ctl(member.start(), "get k"), "k\nkept\n")
