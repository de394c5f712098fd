"""Members in the place of etcd: their names, and how etcd's calls add and remove them."""

import json
import os
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import keyed
from as_etcd import MembersTestCase, ctl, logins_enable
from etcd_harness import EtcdError, b64, call
from etcd_member import EtcdMember, members_start
from harness import cli_run, ports_find, wait_until
from watched import fetch


def change(member: Any, verb: str, **fields: Any) -> Any:
    return call(member, f"cluster/member/{verb}", **fields)


def put(member: Any, key: str, value: bytes) -> None:
    call(member, "kv/put", key=b64(key), value=b64(value))


def listed(member: EtcdMember) -> dict[str, Any]:
    """The members by their names."""
    members = change(member, "list", linearizable=True)["members"]
    return {each.get("name", ""): each for each in members}


class ChangesTestCase(MembersTestCase):
    def refused(self, text: str, member: Any, verb: str, **fields: Any) -> None:
        with self.assertRaisesRegex(EtcdError, text):
            change(member, verb, **fields)

    def secured(self, count: int) -> list[EtcdMember]:
        """As with kubeadm, each lists the earlier ones and itself."""
        members = self.several(count, peer_tls=True, env={"DRAX_KEY": self.secrets.key_file})
        for number, member in enumerate(members):
            member.cluster, member.joins = members[:number + 1], number > 0
        return members


class Growth(ChangesTestCase):
    def join(self, through: EtcdMember, member: EtcdMember, **asked: bool) -> None:
        answer = change(through, "add", peerURLs=[member.peer_url], **asked)
        number = answer["member"]["ID"]
        self.assertEqual(answer["member"], {"ID": number, "peerURLs": [member.peer_url], **asked})
        self.assertIn(answer["member"], answer["members"])
        self.assertEqual(list(listed(through).values()),
                         [{**each, "isLearner": True} if each["ID"] == number else each
                          for each in answer["members"]])
        self.refused("already exists", through, "add", peerURLs=[member.peer_url])
        self.refused("in sync with leader", through, "promote", ID=number)
        member.start()
        change(through, "promote", ID=number)
        self.assertEqual(listed(through)[member.name],
                         {"ID": number, "name": member.name, "peerURLs": [member.peer_url],
                          "clientURLs": [member.url]})

    def test_one_member_grows_and_rejoins_after_losing_its_disk(self) -> None:
        first, second, third = self.secured(3)
        self.assertEqual(ctl(first.start(), "put k kept"), "OK\n")
        self.assertEqual(cli_run("get", "k", endpoints=first.peer_url.split("/")[2])[0], 77)
        self.assertFalse(first.log_has("--witness-dir=none"))
        self.join(first, second)
        self.join(second, third, isLearner=True)
        for member in first, third:
            before = listed(second)[member.name]["ID"]
            member.stop()
            self.refused("already exists", second, "add", peerURLs=[member.peer_url])
            member.wipe()
            self.assertIn("kept", ctl(member.start(), "get k"))
            self.assertNotEqual(listed(second)[member.name]["ID"], before)
        self.assertEqual(len(change(third, "remove", ID=listed(third)["m2"]["ID"])["members"]), 2)
        self.assertIn("kept", ctl(first.restart(), "get k"))

    def test_it_needs_the_secret_and_free_ports(self) -> None:
        first, second = self.secured(2)
        first.env = {**first.env, "DRAX_KEY": ""}
        self.assertEqual(listed(first.start())["m0"]["peerURLs"], [first.peer_url])
        self.refused("needs DRAX_KEY", first, "add", peerURLs=[second.peer_url])
        self.refused("not enough started", first, "remove", ID=listed(first)["m0"]["ID"])
        first.env["DRAX_KEY"] = self.secrets.key_file
        port = int(first.peer_url.split(":")[2])
        for taken in port, port + 1:
            with socket.create_server(("127.0.0.1", taken)):
                self.refused("free peer ports", first.restart(), "add", peerURLs=[second.peer_url])
            self.assertTrue(first.log_has(f"cannot grow: cannot listen on 127.0.0.1:{taken}"))
        self.join(first.restart(), second)

    def test_a_reservation_needs_no_ports_and_is_removed_once(self) -> None:
        first, second = self.secured(2)
        number = change(first.start(), "add", peerURLs=[second.peer_url])["member"]["ID"]
        first.stop()
        with socket.create_server(("127.0.0.1", int(first.peer_url.split(":")[2]))):
            self.assertEqual(sorted(listed(first.start())), ["", "m0"])
        with ThreadPoolExecutor(8) as pool:
            calls = [pool.submit(change, first, "remove", ID=number) for _ in range(8)]
        for error in filter(None, (each.exception() for each in calls)):
            self.assertIn("member not found", str(error))
        self.assertEqual(list(listed(first)), ["m0"])

    def test_ports_that_would_not_be_secured_stay_closed(self) -> None:
        first, second = self.secured(2)
        plain = self.node()
        plain.call("put", "k", "v")
        plain.stop()
        first.flags = [f"--data-dir={plain.home}"]
        first.env = first.env | {"DRAX_OPEN": "on"}  # or else DRAX_KEY secures them
        self.refused("no peer ports", first.start(), "add", peerURLs=[second.peer_url])
        self.assertTrue(first.log_has("needs drax-cli key on --keep-logins"))
        keyed.cli("key", "on", "--keep-logins", endpoints=plain.home)
        added = change(first.restart(), "add", peerURLs=[second.peer_url])
        self.assertEqual(len(added["members"]), 2)


class Names(ChangesTestCase):
    def test_names_and_refusals(self) -> None:
        first, second = members = self.several(2)
        second.name = "zweiter-bär"
        members_start(members)
        self.assertEqual({name: each["peerURLs"] for name, each in listed(first).items()},
                         {each.name: [each.peer_url] for each in members})
        self.assertNotIn("m0", keyed.cli("member", "list", endpoints=first.home))
        second.name = "n" * 200
        second.restart()
        wait_until(lambda: "n" * 127 in listed(first), 30, "the member has its new name")

        own = listed(first)["m0"]["ID"]
        change(second, "update", ID=own, peerURLs=[first.peer_url])
        self.refused("restart the member", second, "update", ID=own, peerURLs=[second.peer_url])
        for verb in "remove", "promote", "update":
            self.refused("member not found", first, verb, ID=str(2**63))
        for urls in "", "127.0.0.1:1", "http://127.0.0.1", "http://0.0.0.0:1", f"{first.url} " * 2:
            self.refused("URLs are invalid", first, "add", peerURLs=urls.split())

        web = f"127.0.0.1:{ports_find(1)[0]}"
        native = self.node(start=False, flags=["--http", web])
        native.peers = [first.peer_url.removeprefix("http://")]
        number = change(first, "add", peerURLs=[f"http://{native.addr}"])["member"]["ID"]
        native.start()
        wait_until(lambda: f"drax-{number}" in listed(first), 30, "the node has no name of etcd's")
        wait_until(lambda: fetch(web, "/api/cluster").status == 200, 30, "the web UI serves")
        shown = json.loads(fetch(web, "/api/cluster").text)["members"]
        self.assertIn("m0", [each.get("name") for each in shown])
        second.stop()
        self.refused("unhealthy cluster", first, "remove", ID=number)


class Rights(ChangesTestCase):
    def test_changes_need_the_role_root(self) -> None:
        first, second = self.secured(2)
        ctl(first.start(), "user add app:pw")
        logins_enable(first)
        add = f"member add m1 --peer-urls={second.peer_url}"
        self.assertIn("added to cluster", ctl(first, add, "--user=root:pw"))
        number = f"{int(listed(first)['']['ID']):x}"
        for command, done in {add: "already exists", f"member promote {number}": "in sync",
                              f"member update {number} --peer-urls={second.peer_url}": "updated",
                              f"member remove {number}": "removed"}.items():
            self.assertIn("user name is empty", ctl(first, command))
            self.assertIn("permission denied", ctl(first, command, "--user=app:pw"))
            self.assertIn(done, ctl(first, command, "--user=root:pw"))

    def answers_until(self, member: Any, text: str) -> str:
        """Starts the member, and reads from it without a login until an answer has the text."""
        answers, deadline = [""], time.monotonic() + 60
        member.start(wait=False)
        while text not in answers[-1]:
            self.assertLess(time.monotonic(), deadline, answers[-1])
            try:
                answers.append(str(call(member, "kv/range", key=b64("k"), serializable=True)))
            except (EtcdError, OSError) as error:
                answers.append(str(error))
            time.sleep(0.002)
        return " ".join(set(answers))

    def test_a_member_that_has_missed_auth_enable_reveals_nothing_that_it_copies(self) -> None:
        first, second, restarted, added = self.secured(4)
        first.start()
        for member in second, restarted, added:
            change(first, "add", peerURLs=[member.peer_url])
            if member is not added:
                member.start()
        restarted.stop()
        put(first, "k", b"private")
        for _ in range(20):  # so that the log is copied in several steps
            put(first, "filler", os.urandom(1 << 20))
        logins_enable(first)
        for member in restarted, added:
            with self.subTest(member.name):
                self.assertNotIn(b64("private"), self.answers_until(member, "user name is empty"))

    def test_a_member_that_starts_without_a_quorum_serves_what_it_has(self) -> None:
        first, second = self.secured(2)
        put(first.start(), "k", b"kept")
        change(first, "add", peerURLs=[second.peer_url])
        second.start().stop()
        first.stop()
        self.assertIn("kvs", self.answers_until(second, b64("kept")))

    def test_only_a_node_that_runs_as_etcd_changes_members(self) -> None:
        node = self.etcd_node()
        for verb in "add", "remove", "promote", "update":
            self.refused("HTTP 501.*drax-cli member", node, verb)
