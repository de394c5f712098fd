"""Logins: passwords, tokens, failures, revocation on open streams, `key on` and fair shares.

test_grants.py checks who may call which method."""

import contextlib
import json
import signal
import socket
import subprocess
from typing import Any

import keyed
from control_group import memory_reported
from etcd_harness import (
    ETCDCTL_ENV,
    EtcdError,
    EtcdNode,
    EtcdTestCase,
    EtcdUser,
    b64,
    call,
    etcdctl_argv,
    http_connection,
    login,
)
from grpc_client import Stream, error_of, prefix
from harness import wait_until
from user_client import (
    DENIED,
    INVALID_TOKEN,
    LOG_IN_AGAIN,
    NO_LOGIN,
    WRONG_PASSWORD,
    UserClient,
    cancel_reason,
)

TIMEOUT_S = 60
IDLE_S = 2  # between the checks of a token with a TTL of 1 s, because each check extends it


def token_error(node: EtcdNode, token: str) -> str | None:
    try:
        call(node, "maintenance/status", token)
    except EtcdError as error:
        return f"{error.status} {error.code} {error.message}"
    return None


def watch_json(node: EtcdNode, token: str, key: str) -> list[Any]:
    """All messages of a watch, which must end by itself."""
    with contextlib.closing(http_connection(node)) as connection:
        request = {"create_request": {"key": b64(key)}}
        connection.request("POST", "/v3/watch", json.dumps(request), {"Authorization": token})
        return [json.loads(line) for line in connection.getresponse()]


def log_wait(node: EtcdNode, text: str, count: int = 1) -> None:
    wait_until(lambda: sum(text in line for line in node.log) >= count, TIMEOUT_S, text)


class Passwords(EtcdTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.server = self.etcd_node(key=True)
        self.user = self.server.user_add("app", write=["app"])

    def attempt(self, name: str, password: str) -> str:
        return error_of(UserClient(self, self.server).call, "Authenticate", name=name,
                        password=password)

    def test_calls_without_a_login_change_nothing(self) -> None:
        token = login(self.server, self.user)
        self.assertTrue(call(self.server, "cluster/member/list")["members"][0]["clientURLs"])
        for path in "/version", "/health", "/readyz", "/livez":
            with contextlib.closing(http_connection(self.server)) as connection:
                connection.request("GET", path)
                self.assertEqual(connection.getresponse().status, 200, path)
        self.assertEqual(error_of(UserClient(self, self.server).put, b"app/k"), NO_LOGIN)
        self.assertEqual(error_of(UserClient(self, self.server).first_response, "Watch",
                                  progress_request={}), NO_LOGIN)
        self.assertEqual(self.server.call("exists", "app/k")["revision"], 0)
        UserClient(self, self.server, token).put(b"app/k")
        self.assertEqual(self.server.call("history", "app/k", **{"from": 1})["events"][0]["by"],
                         "app")

    def test_failures_look_alike_and_are_logged(self) -> None:
        other = self.server.user_add("other")
        unknown = EtcdUser(self.server.secrets, "unknown")
        for name, password in [("app", "wrong"), ("app", other.password), ("app", self.user.hex),
                               ("", self.user.password), (self.user.password, "app"),
                               ("a\nb\x1b[2J\u202e", unknown.password)]:
            self.assertEqual(self.attempt(name, password), WRONG_PASSWORD)
        log_wait(self.server, "failed login", 6)
        log_wait(self.server, r"address=127.0.0.1 unlogged=0 user=a\x0ab\x1b[2J\xe2\x80\xae")
        for secret in self.user.password, other.password, unknown.password:
            self.assertNotIn(secret[:16], "\n".join(self.server.log))

    def test_a_flood_of_failures_locks_nobody_out(self) -> None:
        proxy = UserClient(self, self.server)  # all its clients share one connection
        attempts = [proxy.start("Authenticate", name="app", password="") for _ in range(50)]
        wait_until(lambda: any(attempt.done() for attempt in attempts), TIMEOUT_S, "a refusal")
        self.assertTrue(proxy.call("Authenticate", name="app", password=self.user.password).token)
        login(self.server, self.user)
        self.assertEqual({error_of(attempt.result) for attempt in attempts}, {WRONG_PASSWORD})


class Tokens(EtcdTestCase):
    def test_they_are_valid_at_every_node_of_one_cluster(self) -> None:
        cluster = self.etcd_cluster(3, key=True)
        user = cluster.user_add("app", write=["app"])
        token = login(cluster.nodes[0], user)
        for node in cluster.nodes:
            self.assertIsNone(token_error(node, token))
        foreign = self.etcd_node("foreign", key=True)
        foreign.call("user_add", "app", keys=[user.hex])
        login(foreign, user)
        self.assertEqual(token_error(foreign, token), "401 16 etcdserver: invalid auth token")

    def test_expiry(self) -> None:
        node = self.etcd_node(key=True, flags=["--etcd-token-ttl", "1"])
        user = node.user_add("app", write=["app"])
        lease = self.client(node, **user.keys).call("lease_grant", 600000)["lease"]

        def opened_in_time() -> tuple[str, Stream] | None:
            token = login(node, user)
            stream = UserClient(self, node, token).stream()
            return None if stream.create(key=b"app/first").canceled else (token, stream)
        token, stream = wait_until(opened_in_time, TIMEOUT_S, "a watch")
        client = UserClient(self, node, token)

        wait_until(lambda: token_error(node, token), TIMEOUT_S, "the token's expiry", IDLE_S)
        self.assertEqual(error_of(client.put, b"app/k"), INVALID_TOKEN)
        self.assertEqual(client.stream().create(key=b"app/k").cancel_reason,
                         cancel_reason(INVALID_TOKEN))
        self.assertEqual(watch_json(node, token, "app/k")[-1]["error"]["grpc_code"], 16)
        self.assertEqual(client.first_response("LeaseKeepAlive", ID=lease)[1].TTL, 600)
        self.assertFalse(stream.create(key=b"app/k").canceled)
        node.call("put", "app/k", "v")
        self.assertEqual(stream.events(1)[0].kv.key, b"app/k")
        self.assertFalse([line for line in node.log if "failed login" in line])

    def test_clientv3_logs_in_again(self) -> None:
        node = self.etcd_node(key=True, flags=["--etcd-token-ttl", "1"])
        user = node.user_add("app", write=["app"])
        argv = [*etcdctl_argv(node, password_of=user), "txn", "--interactive"]
        with subprocess.Popen(argv, env=ETCDCTL_ENV, text=True, stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as etcdctl:
            assert etcdctl.stdout
            self.assertEqual(etcdctl.stdout.readline(), "compares:\n")  # it has logged in
            younger = login(node, user)
            wait_until(lambda: token_error(node, younger), TIMEOUT_S, "the expiry of both tokens",
                       IDLE_S)
            output, _ = etcdctl.communicate("\nput app/k v\n\n\n", TIMEOUT_S)
        self.assertRegex(output, "(?s)invalid auth token.*SUCCESS")

    def test_rotating_the_cluster_secrets(self) -> None:
        node = self.etcd_node(key=True)
        user = node.user_add("app", write=["app"])
        old = login(node, user)
        old_watch, _ = UserClient(self, node, old).first_response(
            "Watch", create_request={"key": b"app/k"})

        def rotate(step: str, count: int) -> None:
            keyed.cli("key", step, "node", node.secrets.key_file)
            node.kill("supervisor", signal.SIGHUP)
            log_wait(node, "the keys for tokens were reloaded", count)
        rotate("add", 1)
        rotate("swap", 2)
        self.assertIsNone(token_error(node, old))
        client = UserClient(self, node, login(node, user))
        new_watch, _ = client.first_response("Watch", create_request={"key": b"app/k"})
        rotate("drop", 3)
        self.assertEqual(error_of(old_watch.next), LOG_IN_AGAIN)
        self.assertEqual(token_error(node, old), "401 16 etcdserver: invalid auth token")
        client.put(b"app/k")
        self.assertEqual(new_watch.events(1)[0].kv.key, b"app/k")


class OpenStreams(EtcdTestCase):
    """A user has every kind of call that lasts. An administrator holds the lock that it wants."""

    server: EtcdNode
    root: EtcdUser

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.server = cls.class_etcd_node(key=True, tls=True)
        cls.root = cls.server.user_add("root", admin=True)

    def calls_open(self, name: str, by_certificate: bool = False) -> None:
        self.user = self.server.user_add(name, write=[name], read=["public"])
        self.key = f"{name}/queue".encode()
        self.admin = UserClient(self, self.server, cert_of=self.root)
        self.held = self.admin.call("Lock", name=self.key, lease=self.admin.grant()).key
        client = (UserClient(self, self.server, cert_of=self.user) if by_certificate else
                  UserClient(self, self.server, login(self.server, self.user)))
        self.lease = client.grant()
        self.keeper, _ = client.first_response("LeaseKeepAlive", ID=self.lease)
        self.observer, _ = client.first_response("Observe", name=self.key)
        self.watch, _ = client.first_response("Watch", create_request={"key": self.key})
        self.waiters = [client.start(method, name=self.key, lease=client.grant())
                        for method in ("Lock", "Campaign")]
        self.queue_wait(3)

    def queue_wait(self, length: int) -> None:
        wait_until(lambda: len(self.admin.keys(**prefix(self.key + b"/"))) == length, TIMEOUT_S,
                   f"a queue of {length}")

    def waiting_calls_end(self, error: str) -> None:
        self.admin.put(self.key, b"secret")
        self.assertEqual(error_of(self.observer.next), error)
        self.assertEqual([error_of(waiter.result) for waiter in self.waiters], [error] * 2)
        self.queue_wait(1)

    def all_calls_end(self, error: str, watch_error: str) -> None:
        self.waiting_calls_end(error)
        self.assertEqual(error_of(self.watch.next), watch_error)
        self.keeper.send(ID=self.lease)
        self.assertEqual(error_of(self.keeper.next), error)

    def test_rekey(self) -> None:
        self.calls_open("rekeyed")
        new = EtcdUser(self.server.secrets, "rekeyed")
        self.server.call("user_rekey", "rekeyed", keys=[new.hex])
        self.all_calls_end(INVALID_TOKEN, LOG_IN_AGAIN)
        client = UserClient(self, self.server, login(self.server, new))
        self.assertEqual(client.first_response("LeaseKeepAlive", ID=self.lease)[1].TTL, 600)

    def test_remove(self) -> None:
        self.calls_open("removed", by_certificate=True)
        self.server.call("user_remove", "removed")
        self.all_calls_end(DENIED, DENIED)
        log_wait(self.server, "failed login: no user has the certificate's common name")

    def test_revoke(self) -> None:
        self.calls_open("revoked")
        self.watch.create(key=b"public/k")
        self.server.call("user_revoke", "revoked", read=["revoked"])
        self.waiting_calls_end(DENIED)
        ended = self.watch.next()
        self.assertEqual((ended.watch_id, ended.canceled, ended.cancel_reason),
                         (0, True, cancel_reason(DENIED)))
        self.admin.put(b"public/k")
        self.assertEqual(self.watch.events(1)[0].kv.key, b"public/k")

    def test_one_of_two_watchers_of_a_key_is_revoked(self) -> None:
        users = [self.server.user_add(name, read=["common"]) for name in ("stays", "goes")]
        stays, goes = (UserClient(self, self.server, cert_of=user).stream() for user in users)
        for stream in stays, goes:
            stream.create(key=b"common/k")
        before = self.server.call("put", "common/k", "v")["revision"]
        self.assertEqual(goes.events(1)[0].kv.mod_revision, before)
        self.server.call("user_revoke", "goes", read=["common"])
        after = self.server.call("put", "common/k", "v")["revision"]
        self.assertEqual([event.kv.mod_revision for event in stays.events(2)], [before, after])
        self.assertEqual(goes.next().cancel_reason, cancel_reason(DENIED))

    def test_a_lease_needs_the_right_to_write_its_keys(self) -> None:
        user = self.server.user_add("leaser", write=["leaser"])
        client = UserClient(self, self.server, cert_of=user)
        lease = client.grant()
        client.put(b"leaser/k", lease=lease)
        keeper, _ = client.first_response("LeaseKeepAlive", ID=lease)
        self.server.call("user_revoke", "leaser", write=["leaser"])
        keeper.send(ID=lease)
        self.assertEqual(error_of(keeper.next), DENIED)
        self.assertEqual(error_of(client.call, "LeaseRevoke", ID=lease), DENIED)
        self.assertEqual(client.call("Range", key=b"leaser/k").count, 1)

    def test_a_waiter_that_may_only_read_does_not_get_the_lock(self) -> None:
        self.calls_open("reader")
        self.server.call("user_revoke", "reader", write=["reader"])
        self.admin.call("Unlock", key=self.held)
        self.assertEqual([error_of(waiter.result) for waiter in self.waiters], [DENIED] * 2)
        self.queue_wait(0)


class KeyOn(EtcdTestCase):
    def test_it_applies_to_open_streams_at_once(self) -> None:
        node = self.etcd_node(tls=True)
        node.stop()
        node.flags += ["--key", node.secrets.key_file, "--open", "on"]
        node.start()
        user = node.user_add("app", write=["app"])
        certified = UserClient(self, node, cert_of=user)
        nameless = UserClient(self, node, "ignored", cert_of=user)  # the token hides the name
        password: dict[str, Any] = {"name": "app", "password": user.password}
        self.assertEqual(error_of(nameless.call, "Authenticate", **password),
                         "FAILED_PRECONDITION etcdserver: authentication is not enabled")
        self.assertFalse(nameless.call("AuthStatus").enabled)
        lease = nameless.grant()
        keeper, _ = nameless.first_response("LeaseKeepAlive", ID=lease)
        watches: list[Stream] = [client.first_response("Watch", create_request={"key": key})[0]
                                 for client, key in [(nameless, b"app/k"), (certified, b"app/k"),
                                                     (certified, b"other")]]

        keyed.cli("key", "on", endpoints=node.home)
        self.assertIn(error_of(nameless.put, b"app/k"), (NO_LOGIN, INVALID_TOKEN))
        token = nameless.call("Authenticate", **password).token
        self.assertTrue(certified.call("AuthStatus").enabled)
        certified.put(b"app/k")
        self.assertEqual(error_of(watches[0].next), LOG_IN_AGAIN)
        self.assertEqual(watches[1].events(1)[0].kv.key, b"app/k")
        self.assertEqual(watches[2].next().cancel_reason, cancel_reason(DENIED))
        keeper.send(ID=lease)
        self.assertEqual(error_of(keeper.next), NO_LOGIN)
        client = UserClient(self, node, token, cert_of=user)
        self.assertEqual(client.first_response("LeaseKeepAlive", ID=lease)[1].TTL, 600)


class Shares(EtcdTestCase):
    """With 1,024 files and 512 MiB, a node has room for 768 connections and 48 MiB of buffers."""

    server: EtcdNode
    greedy: str
    modest: EtcdUser

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.server = cls.class_etcd_node(key=True, prefix=["prlimit", "--nofile=1024"],
                                         env=memory_reported(512 << 20, "quarantine_size_mb=1"))
        cls.greedy = login(cls.server, cls.server.user_add("greedy", write=["/"]))
        cls.modest = cls.server.user_add("modest", write=["/"])

    def setUp(self) -> None:
        super().setUp()
        wait_until(lambda: not self.server.status()["vitals"]["etcd"]["connections"], TIMEOUT_S,
                   "the end of all calls")

    def another_user_is_served(self) -> None:
        client = UserClient(self, self.server, login(self.server, self.modest))
        stream, _ = client.first_response("Watch", create_request={"key": b"modest"})
        client.put(b"modest", bytes(1 << 20))
        self.assertEqual(len(stream.events(1)[0].kv.value), 1 << 20)

    def watches_until_refused(self, token: str) -> int:
        """Opens a connection for each watch, and returns how many were accepted."""
        host, port = self.server.etcd.split(":")
        body = json.dumps({"create_request": {"key": b64("k")}})
        # The body never ends, so neither does a stream whose watch was denied.
        request = (f"POST /v3/watch HTTP/1.1\r\nAuthorization: {token}\r\n"
                   f"Transfer-Encoding: chunked\r\n\r\n{len(body):x}\r\n{body}\r\n").encode()
        for count in range(769):
            client = socket.create_connection((host, int(port)), TIMEOUT_S)
            self.addCleanup(client.close)
            client.sendall(request)
            response = client.recv(4096)
            if not response.startswith(b"HTTP/1.1 200"):
                self.assertIn(b"too many connections", response)
                return count
        self.fail("no watch was refused")

    def test_connections(self) -> None:
        removed = login(self.server, self.server.user_add("removed", write=["/"]))
        self.server.call("user_remove", "removed")
        self.assertEqual(self.watches_until_refused(self.greedy), 768)
        self.assertEqual(self.watches_until_refused("forged"), 0)
        for path in "/livez", "/readyz", "/metrics":
            with contextlib.closing(http_connection(self.server)) as probe:
                probe.request("GET", path)
                self.assertEqual(probe.getresponse().status, 200)
        self.keeps_no_place(removed)
        self.another_user_is_served()

    def keeps_no_place(self, token: str) -> None:
        """The second connection with this token takes the place of the first."""
        first, second = http_connection(self.server), http_connection(self.server)
        for client in first, second:
            self.addCleanup(client.close)
            body = json.dumps({"key": b64("k")})
            client.request("POST", "/v3/kv/range", body, {"Authorization": token})
            self.assertIn(b"invalid auth token", client.getresponse().read())
        self.assertEqual(first.sock.recv(1), b"")

    def test_memory(self) -> None:
        client = UserClient(self, self.server, self.greedy)
        large = {"create_request": {"key": bytes(500000)}}
        reasons = [client.first_response("Watch", **large)[1].cancel_reason for _ in range(48)]
        self.assertEqual((reasons[0], reasons[-1]), ("", "drax: too many watches"))
        self.another_user_is_served()
