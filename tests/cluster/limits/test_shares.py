"""One user fills a pool of a node. Other users and the local administrator are still served, and
`doctor` names the user (docs/internals/work.md, "Fair shares")."""

import contextlib
import os
import pathlib
import resource
import signal
import socket
import unittest
from typing import Any

from harness import DraxTestCase, Node, cli_run, put_until_done, wait_until
from keyed import KeyedTestCase, User, cli, key_give
from watching import Watcher
from wire import Client, NoAnswer, RpcError

TIMEOUT_S = 30
CONNECTION_PENDING = 8192
VIEWS = 16
DESCRIPTORS = 128
PAGES = 16  # more than the buffers of a connection hold
# A client with these options soon takes nothing more from its node.
DEAF = {"RCVHWM": 1, "RCVBUF": 4096}


def pool(node: Node, name: str) -> dict[str, Any]:
    """The pool as `status` shows it to an administrator, or {} while little of it is used."""
    found = [each for each in node.status()["pools"] if each["pool"] == name]
    return dict(found[0]) if found else {}


def doctor(node: Node) -> str:
    return str(cli_run("doctor", endpoints=node.home)[1].decode())


def stopped(pid: int) -> bool:
    """Whether a signal has stopped every thread of the process."""
    threads = pathlib.Path(f"/proc/{pid}/task").glob("*/status")
    return all("State:\tT" in thread.read_text() for thread in threads)


class Requests(KeyedTestCase):
    def test_a_user_with_many_keys_has_one_share(self) -> None:
        keys = [User(self.key_file) for _ in range(8)]
        name = keys[0].name
        self.first.call("user_add", name, keys=[key.hex for key in keys], write=["app"])
        other = self.connect(self.user(write=["other"]))
        clients = [self.connect(key) for key in keys]
        clients[0].call("lock", "app/job", ttl_ms=600000)
        for client in clients:
            for _ in range(CONNECTION_PENDING):
                client.send("lock", "app/job", {"ttl_ms": 600000})
        wait_until(lambda: pool(self.first, "requests").get("full"), TIMEOUT_S, "a full share")
        self.assertIn(f"user {name} holds", doctor(self.first))
        self.assertLessEqual(pool(self.first, "requests")["held"], 4 * CONNECTION_PENDING)
        other.call("put", "other/k", "v")
        self.assertIsNone(other.call("status")["pools"])
        cli("user", "remove", name, endpoints=self.first.home)
        wait_until(lambda: not pool(self.first, "requests"), TIMEOUT_S, "the end of its waiters")


class Views(KeyedTestCase):
    def test_stalled_watches_hold_up_nobody_and_end_with_their_user(self) -> None:
        for page in range(PAGES):
            self.first.call("put", f"large/{page}", bytes(1 << 20))
        user = self.user(read=["large"])
        for _ in range(VIEWS + 1):
            self.connect(user, None, **DEAF).send("watch_tree", "large")
        wait_until(lambda: pool(self.first, "large_watches").get("held") == VIEWS // 2, TIMEOUT_S)
        cli("snapshot", "save", os.path.join(self.folder, "saved"), endpoints=self.first.home)
        with Watcher(self.first.addr, **self.user(read=["large"]).keys) as other:
            pairs = len(other.watch("watch_tree", "large")["pairs"])
            while pairs < PAGES:
                pairs += len(other.note()["pairs"])
        self.first.call("user_remove", user.name)
        wait_until(lambda: not pool(self.first, "large_watches"), TIMEOUT_S, "the end of its views")


class ViewsWithoutKeys(DraxTestCase):
    def test_a_stalled_watch_makes_room(self) -> None:
        node = self.node()
        for page in range(PAGES):
            put_until_done(node, f"large/{page}", bytes(1 << 20), TIMEOUT_S)
        for _ in range(VIEWS):
            self.client(node, **DEAF).send("watch_tree", "large")
        wait_until(lambda: pool(node, "large_watches").get("used") == VIEWS, TIMEOUT_S)

        def begins() -> bool:
            with Watcher(node.addr) as watcher, contextlib.suppress(RpcError):
                return bool(watcher.watch("watch_tree", "large")["more"])
            return False

        wait_until(begins, TIMEOUT_S, "that another large watch begins")


class Strangers(KeyedTestCase):
    count = 3

    def test_the_writes_of_a_removed_user_are_not_replicated(self) -> None:
        user = self.user(write=["app"])
        client = self.connect(user)
        client.call("put", "app/k", "v")
        self.first.call("user_remove", user.name)
        before = self.first.status()["applied"]
        for _ in range(20):
            self.assertIn("no user has the key", self.denied(client, "put", "app/k", "w"))
        self.assertLess(self.first.status()["applied"], before + 5)  # an election adds one

    def test_a_new_user_writes_at_once_and_in_order_at_every_node(self) -> None:
        for node in self.all.nodes * 5:
            user = User(self.key_file)
            client = self.connect(user, node)
            self.denied(client, "ping")
            self.first.call("user_add", user.name, keys=[user.hex], write=["app"])
            sent = [client.send("put", "app/k", str(number)) for number in range(20)]
            indexes = [client.answer(msgid)["index"] for msgid in sent]
            self.assertEqual(indexes, sorted(indexes))


class Connections(KeyedTestCase):
    count = 0

    def setUp(self) -> None:
        super().setUp()
        prefix = ["prlimit", f"--nofile={DESCRIPTORS}", "--"]
        self.first = key_give(self.node(start=False, prefix=prefix), self.key_file).start()

    def served(self, user: User) -> bool:
        with Client(self.first.addr, **user.keys) as client, contextlib.suppress(NoAnswer):
            return bool(client.call("put", "other/k", "v", timeout=0.5))
        return False

    def others_get_in(self, other: User) -> None:
        assert self.first.process
        self.first.process.line_wait(lambda line: "there are too many" in line, TIMEOUT_S)
        cli("put", "k", "v", endpoints=self.first.home)
        wait_until(lambda: self.served(other), TIMEOUT_S, "that another user connects")

    def test_leaked_connections(self) -> None:
        user, other = self.user(), self.user(write=["other"])
        early = self.connect(other)
        early.call("watch", "other/early")
        for _ in range(DESCRIPTORS):
            self.connect(user).send("ping")
        self.others_get_in(other)
        self.assertRegex(doctor(self.first), r"holds? \d+ of its \d+ connections")
        cli("put", "other/early", "v", endpoints=self.first.home)
        self.assertTrue(early.raw_receive())  # its connection was not closed

    def test_a_local_connection_waits_for_a_descriptor(self) -> None:
        """Other clients can take the last descriptor at any moment, before the gateway notices."""
        gateway = self.first.pid_of("gateway")
        with socket.socket(socket.AF_UNIX) as local:
            self.first.kill("gateway", signal.SIGSTOP)
            wait_until(lambda: stopped(gateway), TIMEOUT_S, "that the gateway stops")
            # Only the standard streams are below this limit, so no connection that ends frees one.
            resource.prlimit(gateway, resource.RLIMIT_NOFILE, (3, DESCRIPTORS))
            local.connect(os.path.join(self.first.home, "run", "admin.ipc"))
            self.first.kill("gateway", signal.SIGCONT)
            local.settimeout(1)
            self.assertRaises(TimeoutError, local.recv, 1)
            resource.prlimit(gateway, resource.RLIMIT_NOFILE, (DESCRIPTORS, DESCRIPTORS))
            local.settimeout(TIMEOUT_S)
            self.assertEqual(local.recv(1), b"\xff")  # the first byte of ZeroMQ's greeting
        self.assertEqual(self.first.pid_of("gateway"), gateway)

    def test_connections_without_a_handshake(self) -> None:
        other = self.user(write=["other"])
        host, port = self.first.addr.rsplit(":", 1)
        for _ in range(DESCRIPTORS):
            silent = socket.socket()
            self.addCleanup(silent.close)
            silent.setblocking(False)
            silent.connect_ex((host, int(port)))
        self.others_get_in(other)


if __name__ == "__main__":
    unittest.main()
