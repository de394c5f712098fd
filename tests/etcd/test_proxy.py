"""The proxy socket, on which drax-etcd makes native requests on behalf of users."""

import time
from typing import Any

import msgpack

from etcd_harness import EtcdNode, EtcdTestCase, EtcdUser
from keyed import cli
from wire import Client

EVENT_S = 30
NOBODY = b""
ITSELF = b"\xc1\x01"
NO_LOGIN = "authentication is enabled, and the request names no user"


def by_key(user: EtcdUser) -> bytes:
    return b"\xc1\x03" + bytes.fromhex(user.hex)


def by_name(name: str) -> bytes:
    return b"\xc1\x04" + bytes([len(name)]) + name.encode()


class Proxy(Client):
    """A connection to the proxy socket. `sender` is the prefix of its next messages."""

    def __init__(self, node: EtcdNode, sender: bytes) -> None:
        super().__init__(node.addr)
        self.socket.disconnect(f"tcp://{node.addr}")
        self.socket.connect(f"ipc://{node.home}/run/proxy.ipc")
        self.sender = sender

    def raw_send(self, payload: bytes) -> None:
        super().raw_send(self.sender + payload)

    def event(self) -> Any:
        """The next notification that has changes, or that ends a watch."""
        deadline = time.monotonic() + EVENT_S
        while time.monotonic() < deadline:
            body = msgpack.unpackb(self.raw_receive())[2][0]
            if body["events"] or "denied" in body:
                return body
        raise AssertionError(f"only progress was reported for {EVENT_S} s")


class ProxyTestCase(EtcdTestCase):
    def proxy(self, node: EtcdNode, sender: bytes) -> Proxy:
        proxy = Proxy(node, sender)
        self.addCleanup(proxy.close)
        return proxy

    def denied(self, proxy: Proxy, *call: Any) -> str:
        return str(self.fails("PERMISSION_DENIED", proxy.call, *call).text)


class OnBehalf(ProxyTestCase):
    etcd: EtcdNode

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.etcd = cls.class_etcd_node(key=True)

    def test_a_snapshot_with_a_limited_history(self) -> None:
        for value in "overwritten", "previous", "present":
            self.etcd.call("put", "saved", value)
        self.etcd.call("put", "last", "value")
        proxy = self.proxy(self.etcd, ITSELF)
        self.assertIn(b"overwritten", proxy.call("snapshot", 0, 0)["data"])
        self.assertNotIn(b"overwritten", proxy.call("snapshot", 0, 0, max_bytes=1)["data"])

    def test_each_request_has_the_rights_and_the_name_of_its_sender(self) -> None:
        one = self.etcd.user_add("one", write=["shared"])
        self.etcd.call("user_add", "two", write=["shared"])  # it has no public key
        proxy = self.proxy(self.etcd, NOBODY)
        for proxy.sender in (by_key(one), by_name("one"), by_name("two")):
            proxy.call("put", "shared/k", "v")
            self.assertIn("may not put other", self.denied(proxy, "put", "other", "v"))
            self.denied(proxy, "get", "other")
            self.denied(proxy, "leader_transfer")
        events = self.etcd.call("history", "shared/k")["events"]
        self.assertEqual([event["by"] for event in events], ["one", "one", "two"])

    def test_nothing_is_served_without_a_user(self) -> None:
        proxy = self.proxy(self.etcd, NOBODY)
        for proxy.sender in (NOBODY, by_name("unknown"), by_name("@local")):
            for call in (("put", "k", "v"), ("get", "k"), ("watch", "k"), ("status",)):
                self.denied(proxy, *call)
        proxy.sender = ITSELF
        self.assertEqual(proxy.call("whoami")["name"], "@local")

    def test_the_client_port_takes_no_sender(self) -> None:
        user = self.etcd.user_add("remote")
        client = self.client(self.etcd, **user.keys)
        for sender in (ITSELF, by_name("remote")):
            error = client.raw_call(sender + msgpack.packb([0, 1, "whoami", []]))[1]
            self.assertEqual(error.code, "INVALID_ARGUMENT")

    def test_a_watch_belongs_to_the_sender_that_began_it(self) -> None:
        for name in ("watcher", "neighbour"):
            self.etcd.call("user_add", name, read=["w"])
        proxy = self.proxy(self.etcd, by_name("watcher"))
        watch = proxy.call("watch", "w")["watch"]
        proxy.sender = by_name("neighbour")
        proxy.call("watch_cancel", watch)
        self.etcd.call("put", "w", "v")
        self.assertEqual(proxy.event()["watch"], watch)

    def test_changes_of_a_user_reach_its_watches_and_waiters(self) -> None:
        user = self.etcd.user_add("changing", read=["a", "b"], write=["lock"])
        keyed, named, narrow = (
            self.proxy(self.etcd, sender)
            for sender in (by_key(user), by_name(user.name), by_name(user.name))
        )
        keyed.call("watch", "a")
        named.call("watch", "a")
        narrow.call("watch", "b")

        self.etcd.call("user_revoke", user.name, read=["b"])
        self.assertIn("no grant covers", narrow.event()["denied"])
        self.etcd.call("user_rekey", user.name, keys=["ab" * 32])
        self.etcd.call("put", "a", "v")
        self.assertIn("no user has the key", keyed.event()["denied"])
        self.assertEqual([event["key"] for event in named.event()["events"]], ["a"])

        self.etcd.call("lock", "lock", ttl_ms=600000)
        waiting = narrow.send("lock", "lock", {"ttl_ms": 60000})
        narrow.call("put", "lock/behind", "v")  # so the lock request waits now
        self.etcd.call("user_remove", user.name)
        self.assertIn("denied", named.event())
        self.fails("PERMISSION_DENIED", narrow.answer, waiting)


class KeyOn(ProxyTestCase):
    def test_open_connections_and_watches_need_a_user_afterwards(self) -> None:
        node = self.etcd_node()
        node.flags += ["--key", node.secrets.key_file]
        node.restart()
        node.call("user_add", "app", write=["app"])
        anonymous, named = self.proxy(node, NOBODY), self.proxy(node, by_name("app"))
        named.call("put", "other", "v")  # users do not count yet
        for proxy in (anonymous, named):
            proxy.call("watch", "app")

        cli("key", "on", endpoints=node.home)
        revision = int(cli("put", "app", "secret", endpoints=node.home))

        self.assertEqual(anonymous.event()["denied"], NO_LOGIN)
        self.assertEqual(self.denied(anonymous, "get", "app"), NO_LOGIN)
        ended = named.event()
        self.assertEqual(ended["denied"], NO_LOGIN)
        self.denied(named, "put", "other", "v")
        named.call("watch", "app", {"from": ended["compacted"]})
        self.assertEqual([event["index"] for event in named.event()["events"]], [revision])
