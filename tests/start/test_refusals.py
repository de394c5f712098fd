"""A start that cannot succeed finds that out before it changes the data directory."""

import os
import re
import shutil
import socket

import kernel
from etcd_harness import b64, call
from starts import ORDINARY_USER, Starts, fingerprints

MIB = 1 << 20


def setUpModule() -> None:
    kernel.require("mount-namespaces", kernel.mounts_enter)


class Refusals(Starts):
    def refused(self, code: int, why: str, *command: str) -> str:
        before = fingerprints(self.home)
        how, errors = self.attempt(*command)
        self.assertEqual((how, len(errors)), (f"exit {code}", 1), errors)
        self.assertIn(why, errors[0])
        self.assertEqual(fingerprints(self.home), before)
        return errors[0]

    def puts(self, mebibytes: int = 1) -> str:
        for number in range(mebibytes):
            call(self.port, "kv/put", key=b64(f"k{number}"), value=b64(os.urandom(MIB)))
        return " and writes"

    def test_a_port_is_taken(self) -> None:
        metrics = f"--listen-metrics-urls=http://{self.absent}"
        named = self.addr.replace("127.0.0.1", "localhost")
        for kind, address, *command in (
                ("etcd's", self.etcd, "etcd"), ("etcd's", self.absent, "etcd", metrics),
                ("empty", self.addr, "draxd, key"), ("restored", self.raft_addr, "draxd, key"),
                ("restored", named, "draxd, key", f"--addr={named}")):
            self.reset(kind)
            with socket.create_server(("127.0.0.1", int(address.split(":")[1]))):
                self.refused(69, f"cannot listen on {address}", *command)

    def test_only_a_supervisor_may_name_the_layout(self) -> None:
        self.reset("etcd's")
        self.refused(64, "outer-dir is internal", "draxd", f"--outer-dir={self.top}")

    def test_what_is_left_of_a_store_is_not_passed_over(self) -> None:
        self.reset("etcd's")
        shutil.rmtree(self.home / "member/snap")
        self.refused(78, "etcd", "draxd")
        self.reset("as etcd")
        nested = (self.home / "member").rename(self.top / "member")
        self.reset("only state")
        nested.rename(self.home / "member")
        self.refused(78, "", "etcd")

    def test_only_a_store_that_was_set_aside_may_lie_inside_a_nested_one(self) -> None:
        self.reset("plain")
        copy = self.home.rename(self.top / "copy")
        self.reset("as etcd")
        inside = copy.rename(self.home / "member/snap/db/copy")
        self.refused(78, "copy", "etcd")
        inside.rename(inside.with_name("old-10"))  # as if member/ were a volume of its own
        self.assertEqual(self.attempt("etcd", serving=self.served), ("serves the key", []))

    def test_a_name_is_listed_with_a_url_of_another_member(self) -> None:
        self.reset("empty")
        own, other = f"a=http://{self.addr}", f"a=http://{self.absent}"
        for members in f"{own},{other}", f"{other},{own}":
            self.refused(64, "advertise-peer-urls", "etcd", f"--initial-cluster={members}")

    def test_a_socket_cannot_be_created(self) -> None:
        self.reset("etcd's")
        for name, why in ("no/socket", "No such file"), ("saved", "in use"), ("x" * 108, "107"):
            self.refused(69, why, "etcd", f"--listen-client-urls=unix://{self.top}/{name}")

    def test_the_folder_of_a_new_secret_file(self) -> None:
        self.reset("empty")
        self.home.rmdir()
        for key in "etc/home/key", "ho/key":
            self.refused(78, "cannot create", "draxd", f"--key={self.top}/{key}")
        (self.top / "link").symlink_to(self.top)
        for key in "home/../key", ".//home/run/key", "link/home/key":
            self.assertEqual(self.attempt("check", f"--key={self.top}/{key}"), ("exit 0", []))

    def test_a_takeover_needs_to_write_to_the_lock_and_to_run(self) -> None:
        self.commands["etcd"][:0] = ORDINARY_USER
        for name, create in ("lock", "touch"), ("run", "mkdir"):
            self.reset("etcd's")
            getattr(self.home / name, create)(0o555)
            self.refused(73, f"{name}: Permission denied", "etcd")

    def test_an_unreadable_file_named_identity_proves_nothing(self) -> None:
        self.commands["set-aside"][:0] = ORDINARY_USER
        self.reset("a project's")
        (self.home / "identity").touch(0)
        self.attempt("set-aside")
        self.assertEqual(sorted(os.listdir(self.home)), ["identity", "state"])

    def test_the_secret_file_keeps_its_mode(self) -> None:
        self.reset("as etcd")
        (self.home / "member/snap/db/drax.key").chmod(0o660)
        self.refused(78, "bad.crt", "etcd, bad TLS")

    def test_a_takeover_needs_room_for_writes(self) -> None:
        self.reset("etcd's")
        original = self.home.rename(self.top / "original")
        self.home.mkdir()
        kernel.command("mount", "-t", "tmpfs", "-o", "size=256m", "tmpfs", str(self.home))
        self.addCleanup(kernel.command, "umount", str(self.home))
        kernel.command("cp", "-a", f"{original}/member", str(self.home))
        with (self.home / "filler").open("wb") as filler:
            os.unlink(filler.name)
            os.posix_fallocate(filler.fileno(), 0, 200 * MIB)
            [missing] = re.findall(r"(\d+) MiB more", self.refused(78, "no room", "etcd"))
            filler.truncate((200 - int(missing)) * MIB)
            self.assertEqual(self.attempt("etcd", serving=self.puts), ("serves and writes", []))

    def test_a_takeover_needs_a_quota_above_its_data(self) -> None:
        self.reset("empty")
        self.attempt("real etcd", serving=lambda: self.puts(17))
        self.refused(78, "Raise --quota", "etcd", f"--quota-backend-bytes={16 * MIB}")
        outcome = self.attempt("etcd", f"--quota-backend-bytes={36 * MIB}", serving=self.puts)
        self.assertEqual(outcome, ("serves and writes", []))

    def test_a_takeover_needs_no_quota(self) -> None:
        self.reset("etcd's")
        outcome = self.attempt("etcd", "--quota-backend-bytes=-1", serving=self.served)
        self.assertEqual(outcome, ("serves the key", []))
