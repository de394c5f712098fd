"""A member that listens on its host name, while lookups are slow or their result changes.

All addresses are on the loopback interface of a private network namespace."""

import os
import socket
import unittest
from pathlib import Path

import kernel
from harness import DraxTestCase, Node, ports_find, put_until_done, wait_until

OLD, NEW, FIRST = "192.0.2.1", "192.0.2.2", "198.51.100.1"
TIMEOUT_S = 60


def setUpModule() -> None:
    kernel.require("network-namespaces", kernel.network_enter)
    for number in OLD, NEW:
        kernel.command("ip", "address", "add", number, "dev", "lo")
    # No interface has this address, so it counts as another machine's.
    kernel.command("ip", "route", "add", "local", FIRST, "dev", "lo")


def listens(number: str, port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((number, port)) == 0


class Listed(Node):
    """A node that has to find its address in its list of peers."""

    def argv(self, *command: str) -> list[str]:
        return [self.draxd, "--home", self.home, "--peer", ",".join(self.peers), *self.flags]

    def is_ready_line(self, line: str) -> bool:
        return "ready addr=member.test:2380" in line


class Names(DraxTestCase):
    def setUp(self) -> None:
        """With two voters, a write succeeds only if the member takes part."""
        super().setUp()
        self.names = Path(self.directory())
        (self.names / "member.test").write_text(OLD)
        env = {
            "LD_PRELOAD": os.environ["DRAX_NAMES_SHIM"],
            "DRAX_NAMES": str(self.names),
            "DRAX_OPEN": "on",
            "ASAN_OPTIONS": "exitcode=99:verify_asan_link_order=0",
        }
        self.first = self.node("first", host=FIRST, env=env)
        self.member = self.own(Listed("member", [self.first.addr, "member.test:2380"], env=env))

    def test_a_restart_while_each_lookup_takes_5_s(self) -> None:
        self.member.start().stop()
        (self.names / "slow").touch()
        self.member.start(wait=False).ready_wait(TIMEOUT_S)
        put_until_done(self.first, "key", "value", TIMEOUT_S)

    def test_all_ports_follow_the_name(self) -> None:
        etcd, http = ports_find(2)
        self.member.flags = ["--etcd", f"member.test:{etcd}", "--http", f"member.test:{http}"]
        self.member.start()
        (self.names / "member.test").write_text(NEW)
        for port in 2380, 2381, etcd, http:
            wait_until(lambda: listens(NEW, port), TIMEOUT_S, f"port {port} at the new address")
            self.assertFalse(listens(OLD, port))
        put_until_done(self.first, "key", "value", TIMEOUT_S)

    def test_the_etcd_port_follows_a_name_of_its_own(self) -> None:
        (port,) = ports_find(1)
        (self.names / "etcd.test").write_text(OLD)
        self.member.flags = ["--etcd", f"etcd.test:{port}"]
        self.member.start()
        (self.names / "etcd.test").write_text(NEW)
        wait_until(lambda: listens(NEW, port), TIMEOUT_S, "the port at the new address")
        self.assertFalse(listens(OLD, port))


if __name__ == "__main__":
    unittest.main()
