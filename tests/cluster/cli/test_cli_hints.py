"""drax-cli says when it takes a habit from another tool for something else, and what to type."""

import os
import shlex
import subprocess

from harness import CLI, EmptyServerTestCase, Node, cli_run, environment
from keyed import cli, key_give
from typist import Typist


class Directory(EmptyServerTestCase):
    server: Node

    def test_watch_and_history_name_the_flag_and_keep_their_meaning(self) -> None:
        self.c.call("put", "app/k", "v")
        for words, flag, status in (["watch", "--once"], "--prefix", 0), (["history"], "--tree", 1):
            code, out, err = cli_run(*words, "app/", endpoints=self.server.addr)
            self.assertEqual((code, b"app/k" in out), (status, False))
            self.assertIn(f"use {flag} for all keys in", err)
            for meant in ["app/", flag], ["app/k"]:
                code, out, err = cli_run(*words, *meant, endpoints=self.server.addr)
                self.assertEqual((code, b"app/k" in out, err), (0, True, ""))


class Warnings(Typist):
    def test_a_flag_is_not_stored_as_the_value(self) -> None:
        for value, flag in (
            ("--lease=7", "--lease"),
            ("-ttl=10", "--ttl"),
            ("--fence", "--fence"),
            ("--prev-kv", "--previous"),
            ("--timeout=1s", "--timeout"),
            ("--version", "--version"),
        ):
            self.refused(f"put k {value}", f"the last word is the flag {flag};", stdin=b"v")
            self.assertEqual(self.typed(f"put k -- {value}")[1], "")
            self.assertEqual(self.held(), {"k": value})
        for value in "", "-x", "-5", "-old", "--other", "-----BEGIN X", "lease":
            self.assertEqual(self.typed(f"put k {shlex.quote(value)}")[1], "")

    def test_a_password_does_not_become_part_of_a_name(self) -> None:
        key_file, file = os.path.join(self.directory(), "key"), self.directory() + "/user"
        cli("key", "new", key_file)
        home = key_give(self.node(start=False), key_file).start().home
        said = self.typed(f"--endpoints {home} user add --file {file} app:secret", 64)[1]
        self.assertIn("user passwd NAME", said)
        self.assertNotIn("secret", said + self.typed(f"--endpoints {home} user list")[0])
        for at, words in enumerate(["-- db:secret", "system:node:w1", "plain"]):
            said = self.typed(f"--endpoints {home} user add --file {file}{at} {words}")[1]
            self.assertEqual(said, "")
            self.typed(f"--endpoints {home} user get {words}")

    def test_a_second_backup_of_the_day(self) -> None:
        self.fill("k")
        for _ in range(3):  # the day may end in between
            folder = self.directory()
            out, said = self.typed(f"backup {folder}")
            if not out:
                break
        self.assertRegex(said, "nothing was saved.*snapshot save FILE")
        self.assertEqual(os.listdir(folder), [])

    def test_a_lock_that_is_named_like_a_command(self) -> None:
        for words, warned in ("list", True), ("ls", True), ("-- list", False), ("k", False):
            argv = ["timeout", "60", CLI, "--endpoints", self.server.addr, "lock", *words.split()]
            with subprocess.Popen(argv, env=environment(), text=True, stdout=subprocess.PIPE,
                                  stderr=subprocess.PIPE) as lock:
                assert lock.stdout
                token = lock.stdout.readline()
                lock.terminate()
                self.assertEqual("the command locks" in lock.communicate()[1], warned)
            self.assertRegex(token, r"^\d+$")


class Advice(Typist):
    def test_it_fits_the_command(self) -> None:
        for line, why in (
            ("--addr n1:2380 get k", "--endpoints"),
            ("-e n1:2380 get k", "--endpoints"),
            ("--home n1 status", "--endpoints ./DATA_DIR"),
            ("--data-dir n1 get k", "--endpoints ./DATA_DIR"),
            ("--data-dir n1 snapshot restore file", "takes its directory as an argument"),
            ("--passwd=secret get k", "unknown flag '--passwd';"),
            ("snapshot restore file --data-dir n1", "snapshot restore FILE HOME"),
            ("snapshot restore file n1 --addr n1:2380", "HOME [ADDR]"),
            ("member add --addr n1:2380", "member add ADDR RAFT_ADDR"),
            ("auth status", "type status"),
            ("auth disable", "type status"),
            ("auth enable", "key on, which cannot be undone"),
            ("watch --recursive app", "--tree"),
            ("del -r app", "rmtree"),
            ("user add eve --password x", "user passwd NAME"),
            ("get k --password x", "log in"),
            ("put k 1 --create", "cas KEY VALUE --create"),
            ("put k 1 --if-not-exists", "cas KEY VALUE --create"),
            ("lease timetolive 694d77aa9e38260f", "put 0x before"),
            ("move-leader 8e9e05c52164694d", "hexadecimal in etcdctl"),
        ):
            self.refused(line, why)

    def test_a_password_is_not_repeated(self) -> None:
        for line in "user add eve --new-user-password=secret", "--user=root:secret get k":
            self.assertNotIn("secret", self.typed(line, 64)[1])

    def test_a_hexadecimal_lease_id_leads_to_the_number(self) -> None:
        number = int(self.typed("lease grant 10m --alias 0xabc")[0])
        self.refused("put k v --lease=abc", "lease get 0xID -o json")
        self.assertIn(f'"lease": {number},', self.typed("lease get 0xabc -o json")[0])

    def test_a_directory_without_its_slash(self) -> None:
        self.fill("app/k")
        self.refused("history app", "--tree", 1)
        self.assertIn("not a wildcard", self.typed("watch --once 'app/*'")[1])
        self.assertEqual(self.typed("watch --once -- 'app/*'")[1], "")

    def test_a_node_that_is_down_is_to_be_started(self) -> None:
        node = self.node()
        node.stop()
        for endpoints in node.addr, node.home:
            self.refused(f"--endpoints {endpoints} --timeout 1s get k", "start its draxd", 69)
