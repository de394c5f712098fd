"""What a client on another machine gets from each port of a node, and the starts that are refused.

The node has a network namespace of its own. tests/unit/store/test_plan.c has all combinations of
the settings, of which this is a sample."""

import contextlib
import http.client
import os
import re
import shutil
import socket
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import disk
import kernel
import keyed
import network
import slow_syncs
from etcd_harness import EtcdError, EtcdNode, b64, call, unb64
from fleet import application_environment
from harness import PATIENCE_S, DraxTestCase, Node, Process, ports_find, wait_until
from wire import Client, NoAnswer

KEY, VALUE = "payroll", "not-for-strangers"
LOOPBACK = "127.0.0.1"
SILENCE_S = 0.2
SLOW_SYNC_MS = 100
# How a connection of ZeroMQ begins. The other side answers with its security mechanism.
GREETING = b"\xff" + bytes(8) + b"\x7f\x03\x00"
MECHANISM = slice(12, 32)
APPLICATION = """
import signal, sys, drax
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
with drax.open(timeout=60, **dict(word.split("=", 1) for word in sys.argv[1:])) as db:
    db.wait_ready()
    print("the application runs", file=sys.stderr, flush=True)
    signal.sigwait([signal.SIGTERM])
"""


def setUpModule() -> None:
    network.enter()
    disk.enter()


class Embedded(Node):
    """A program in Python that embeds the node. Its `flags` are NAME=VALUE."""

    def __init__(self, **options: Any) -> None:
        super().__init__("embedded", **options)
        self.env |= application_environment(self.base)

    def argv(self, *_: str) -> list[str]:
        return [sys.executable, "-c", APPLICATION, f"home={self.home}", f"addr={self.addr}",
                f"raft_addr={self.raft_addr}", *self.flags]

    def is_ready_line(self, line: str) -> bool:
        return line == "the application runs"


def port_of(address: str) -> int:
    return int(address.rpartition(":")[2])


def value_put(node: Node) -> None:
    keyed.cli("--timeout=60s", "put", KEY, VALUE, endpoints=node.home)


class AccessTestCase(DraxTestCase):
    def ended(self, node: Node, *command: str) -> tuple[int, str]:
        """The exit code and the errors of a command that ends by itself."""
        process = Process(node.prefix + node.argv(*command), node.env, node.log)
        with contextlib.closing(process):
            code = process.wait(PATIENCE_S)
        return code, "\n".join(process.lines())

    def refused(self, node: Node, code: int, why: str) -> str:
        """Neither check-config nor a start accepts the settings. No data directory is created."""
        for command in [""] if isinstance(node, Embedded) else ["check-config", ""]:
            ended, said = self.ended(node, *command.split())
            self.assertEqual(ended, code, said)
            self.assertRegex(said, why)
            self.assertFalse(os.path.exists(node.home))
        return said

    def value_check(self, node: Node) -> None:
        """As the administrator on the node's own machine."""
        self.assertEqual(keyed.cli("--timeout=60s", "get", KEY, endpoints=node.home), f"{VALUE}\n")


class Ports(AccessTestCase):
    """A port is "closed", "open" to a client without credentials, or "locked" against it."""

    def setUp(self) -> None:
        super().setUp()
        self.hosts = self.enterContext(contextlib.closing(network.Network(1)))
        self.host = self.hosts.host(0)
        self.http_port = ports_find(1)[0]
        self.server = self.own(EtcdNode(host=self.host, prefix=self.hosts.prefix(0)))
        self.key = f"--key={self.server.secrets.key_file}"

    def configure(self, *flags: str, exposed: str = "addr raft_addr etcd", tls: str = "") -> None:
        """Only the `exposed` addresses and --http leave loopback. `tls` is "server" or "ca"."""
        node = self.server
        if node.alive():
            self.assertEqual(node.stop()[0], 0)
        for name in "addr", "raft_addr", "etcd":
            host = self.host if name in exposed.split() else LOOPBACK
            setattr(node, name, f"{host}:{port_of(getattr(node, name))}")
        node.tls, node.ca = bool(tls), tls == "ca"
        node.flags = [f"--http={self.host}:{self.http_port}", *flags]

    def start(self, access: str) -> None:
        """check-config must accept the settings, and describe their access with these words."""
        node = self.server
        variables = [f"{name}={value}" for name, value in node.env.items()]
        summary = kernel.command("env", *variables, *node.prefix, *node.argv("check-config"))
        self.assertRegex(summary, rf"(?m)^access\s+.*{access}")
        node.start().log_wait("serving http://")

    def zeromq_try(self, address: str) -> str:
        try:
            link = socket.create_connection((self.host, port_of(address)), PATIENCE_S)
        except ConnectionRefusedError:
            return "closed"
        with link, link.makefile("rb") as stream:
            link.sendall(GREETING)
            mechanism = stream.read(MECHANISM.stop)[MECHANISM].rstrip(b"\0")
        return {b"NULL": "open", b"CURVE": "locked"}[mechanism]

    def client_try(self, address: str) -> str:
        state = self.zeromq_try(address)
        with Client(f"{self.host}:{port_of(address)}") as client:
            if state == "open":
                self.assertEqual(client.call("get", KEY)["value"], VALUE.encode())
            elif state == "locked":
                self.assertRaises(NoAnswer, client.call, "get", KEY, timeout=SILENCE_S)
        return state

    def etcd_try(self) -> str:
        node = self.server
        if not node.etcd.startswith(self.host):
            return self.zeromq_try(node.etcd)  # any answer fails the test
        try:
            (pair,) = call(node, "kv/range", key=b64(KEY))["kvs"]
        except EtcdError as error:
            self.assertRegex(str(error), "user name is empty|permission denied")
            return "locked"
        self.assertEqual(unb64(pair["value"]), VALUE.encode())
        return "open"

    def http_get(self, path: str) -> tuple[int, str]:
        link = http.client.HTTPConnection(self.host, self.http_port, PATIENCE_S)
        with contextlib.closing(link):
            link.request("GET", path)
            response = link.getresponse()
            return response.status, response.read().decode()

    def http_try(self) -> str:
        wait_until(lambda: self.http_get("/readyz")[0] == 200, PATIENCE_S, "/readyz")
        self.assertEqual(self.http_get("/metrics")[0], 200)
        shown = {"keys": KEY, "sizes": KEY, f"value?key={KEY}": VALUE, f"history?key={KEY}": VALUE}
        states = set()
        for path, secret in shown.items():
            status, body = self.http_get(f"/api/{path}")
            self.assertIn(status, (200, 403), body)
            states.add("open" if secret in body or b64(secret) in body else "locked")
        return "/".join(sorted(states))

    def ports_are(self, states: str) -> None:
        """The client port, the Raft port, the etcd port and the HTTP port."""
        node = self.server
        found = [self.client_try(node.addr), self.zeromq_try(node.raft_addr), self.etcd_try(),
                 self.http_try()]
        self.assertEqual(found, states.split())

    def test_a_node_without_a_secret_stays_on_loopback(self) -> None:
        node, both_ways = self.server, "drax-cli key new .*--key.*--open on"
        for name in "addr", "raft_addr", "etcd":
            self.configure(exposed=name)
            self.refused(node, os.EX_CONFIG, f"{getattr(node, name)} would serve.*{both_ways}")
        self.configure("--open=off", exposed="", tls="ca")  # EtcdNode would set it
        self.refused(node, os.EX_CONFIG, f"--etcd-ca demands.*{both_ways}")

        listed = self.own(Node(prefix=node.prefix))  # which finds its address among its peers
        peers = f"--peer={self.host}:2380,{self.hosts.host(1)}:2380,{self.hosts.host(2)}:2380"
        listed.argv = lambda *command: [listed.draxd, *command, "--home", listed.home, peers]
        self.refused(listed, os.EX_CONFIG, f"{self.host}:2380 would serve.*{both_ways}")

    def test_a_store_is_opened_and_then_secured(self) -> None:
        self.configure(exposed="")
        self.start("every user of this machine")
        value_put(self.server)
        self.ports_are("closed closed closed locked")

        self.configure("--open=on")
        self.start("anybody")
        self.ports_are("open open open open")

        self.configure(self.key, tls="server")
        self.start("enables authentication")
        self.ports_are("locked locked locked locked")
        self.value_check(self.server)

        self.configure(self.key, "--open=on", tls="server")  # which turns nothing off
        self.start("credentials")
        self.ports_are("locked locked locked locked")

    def test_a_restored_store_has_its_logins_off(self) -> None:
        laptop, saved = self.node("laptop"), f"{self.directory()}/saved"
        value_put(laptop)
        keyed.cli("snapshot", "save", saved, endpoints=laptop.home)
        keyed.cli("snapshot", "restore", saved, self.server.home, self.server.addr)
        self.configure(self.key, exposed="addr raft_addr")
        self.start("credentials")
        self.assertIn("etcd_logins\toff", keyed.cli("status", endpoints=self.server.home))

        self.configure(self.key, tls="server")
        self.start("the etcd port refuses other machines")
        self.ports_are("locked locked locked locked")

        self.configure(self.key, "--open=on", tls="server")
        self.start("admits anybody")
        self.ports_are("locked locked open locked")

    def test_an_embedded_node(self) -> None:
        node = self.own(Embedded(host=self.host, prefix=self.hosts.prefix(0)))
        self.refused(node, 1, f"{node.addr} would serve.*key.*open")
        node.flags = ["open=on"]
        value_put(node.start())
        self.assertEqual([self.client_try(node.addr), self.zeromq_try(node.raft_addr)],
                         ["open", "open"])
        node.flags = [self.key.removeprefix("--")]
        node.restart()
        self.assertEqual([self.client_try(node.addr), self.zeromq_try(node.raft_addr)],
                         ["locked", "locked"])
        self.value_check(node)


class Securing(AccessTestCase):
    def test_a_node_is_ready_only_when_it_is_secured(self) -> None:
        node, delay = self.node(), f"{self.directory()}/delay"
        node.stop()
        keyed.cli("key", "new", key := f"{node.base}/drax.key")
        node.flags = ["--key", key]
        slow_syncs.delay_set(delay, SLOW_SYNC_MS)
        node.env |= slow_syncs.environment(delay)
        node.start().crash()
        node.flags = []
        code, said = self.ended(node, "check-config")
        self.assertEqual(code, os.EX_CONFIG, said)
        self.assertIn("has authentication enabled", said)


class Mounts(AccessTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.disk = self.enterContext(contextlib.closing(disk.Disk()))

    @contextlib.contextmanager
    def mounted(self, *words: str) -> Iterator[None]:
        kernel.command("mount", *words)
        try:
            yield
        finally:
            kernel.command("umount", words[-1])

    def secret_try(self, path: str, accepted: bool) -> None:
        with contextlib.closing(Node(flags=["--key", path])) as node:
            if accepted:
                node.start().log_wait("can read the cluster secrets")
            else:
                self.refused(node, os.EX_CONFIG, "chmod")

    def test_a_readable_secret_must_be_a_read_only_mount(self) -> None:
        key, target, folder = (f"{self.disk.path}/{name}" for name in ("key", "target", "secrets"))
        keyed.cli("key", "new", key)
        os.chmod(key, 0o644)
        Path(target).touch()
        with self.mounted("--bind", "-o", "ro", key, target):  # as by Kubernetes' subPath
            self.secret_try(target, accepted=True)
        os.mkdir(folder)
        with self.mounted("-t", "tmpfs", "secrets", folder):
            os.chmod(shutil.copy(key, folder), 0o444)
            self.secret_try(f"{folder}/key", accepted=False)
            kernel.command("mount", "-o", "remount,ro", folder)
            self.secret_try(f"{folder}/key", accepted=True)
        self.disk.remount_read_only()  # as systemd shows /etc to a service
        self.secret_try(key, accepted=False)

    def unmounted_check(self, node: Node, code: int) -> None:
        node.home = f"{self.disk.path}/app/data"
        value_put(node.start())
        node.stop()
        self.disk.unmount()
        said = self.refused(node, code, f"mounted on {self.disk.path}/? is missing")
        self.assertEqual(os.listdir(self.disk.path), [])
        self.disk.mount()
        self.value_check(node.start())
        node.stop()

        self.disk.unmount()
        os.remove(re.findall(r"remove (/\S+/mount-\w+)", said)[0])
        self.assertFalse(node.start().call("exists", KEY)["exists"])

    def test_draxd_waits_for_its_disk(self) -> None:
        self.unmounted_check(self.own(Node()), os.EX_UNAVAILABLE)

    def test_an_embedded_node_waits_for_its_disk(self) -> None:
        self.unmounted_check(self.own(Embedded()), 1)
