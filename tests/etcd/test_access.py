"""Who gets in: the table of SECURITY.md, turning logins on and off, and restored nodes."""

import contextlib
import itertools
import os
import socket
import ssl
from pathlib import Path
from typing import Any

import grpc

import keyed
from etcd_harness import (
    EtcdError,
    EtcdNode,
    EtcdTestCase,
    EtcdUser,
    b64,
    call,
    etcdctl,
    http_connection,
    login,
)
from grpc_client import error_of, prefix
from harness import cli_run, ports_find, put_until_done, wait_until
from user_client import DENIED, LOG_IN_AGAIN, NO_LOGIN, UserClient
from watched import api, http_addr, with_http

MANUAL = Path(__file__).resolve().parents[2] / "docs/reference/SECURITY.md"
TIMEOUT_S = 60
KEYS = "app/k", "public/k", "secret"
REACH = {KEYS: "all keys", KEYS[:1]: "its user's keys", KEYS[1:2]: "keys of `web`", (): "refused"}
NO_CERTIFICATE = "UNAUTHENTICATED drax: logins are off, so this port needs a client certificate"


def mechanism(address: str) -> str:
    """The security mechanism that a ZeroMQ port announces."""
    host, port = address.split(":")
    with socket.create_connection((host, int(port)), TIMEOUT_S) as peer:
        peer.sendall(b"\xff" + bytes(8) + b"\x7f\x03")
        with peer.makefile("rb") as greeting:
            return greeting.read(32)[12:].rstrip(b"\0").decode()


def expose(node: EtcdNode) -> None:
    """Spells the etcd port's loopback address so that the node takes it for a public one."""
    node.flags += ["--etcd", node.etcd.replace("127.0.0.1", "[::ffff:127.0.0.1]")]


class Table(EtcdTestCase):
    def etcd_reach(self, node: EtcdNode, **credentials: Any) -> str:
        """What a client can read, which must be the same with JSON and with gRPC."""
        by_json, by_grpc = [], []
        client = UserClient(self, node, **credentials)
        for key in KEYS:
            with contextlib.suppress(EtcdError, ssl.SSLError):
                by_json += [key for _ in call(node, "kv/range", key=b64(key), **credentials)["kvs"]]
            with contextlib.suppress(grpc.RpcError):
                by_grpc += [key for _ in client.keys(key=key.encode())]
        self.assertEqual(by_json, by_grpc)
        return REACH[tuple(by_json)]

    def row_find(self, secured: str, logins: str, setting: str) -> list[str]:
        node = self.etcd_node(start=False, key=secured == "on", tls=True,
                              flags=with_http()["flags"])
        node.ca = setting != "no CA"
        if "client-cert-auth" in setting:
            node.flags += setting.strip("`").split()
        node.start()
        for key in KEYS:
            node.call("put", key, "v")
        user, token = EtcdUser(node.secrets, "app"), "from another cluster"
        if secured == "on":
            node.call("user_add", "app", keys=[user.hex], write=["app"])
            node.call("user_add", "web", read=["public"])
            token = call(node, "auth/authenticate", name="app", password=user.password,
                         cert_of=user if "client-cert-auth" in setting else None)["token"]
            if logins == "off":
                node.call("user_grant", "app", admin=True)
                call(node, "auth/disable", token, user)
                node.call("user_revoke", "app", admin=True)
            for each in user, EtcdUser(node.secrets, "unknown"):
                native = self.client(node, **each.keys)
                self.fails("PERMISSION_DENIED", native.call, "get", "secret")
        self.assertEqual(node.status()["etcd_logins"], logins)
        ports = {("NULL", "NULL"): "anyone", ("CURVE", "CURVE"): "credentials"}
        shown = tuple(key for key in KEYS
                      if b64("v") in str(api(http_addr(node), "value", key=key)))
        found = [self.etcd_reach(node), self.etcd_reach(node, token=token),
                 self.etcd_reach(node, cert_of=user),
                 ports[mechanism(node.addr), mechanism(node.raft_addr)], REACH[shown]]
        node.crash()
        return found

    def test_every_row_on_every_port(self) -> None:
        rows = [line.strip("| ").split(" | ") for line in MANUAL.read_text().splitlines()
                if line.startswith(("| on |", "| off |"))]
        rows = [[*row[:2], setting, *row[3:]] for row in rows for setting in row[2].split(" or ")]
        self.assertEqual(len({tuple(row[:3]) for row in rows}), 9)
        for row in rows:
            with self.subTest(row=row[:3]):
                self.assertEqual(self.row_find(*row[:3]), row[3:])

    def test_a_node_without_its_cluster_demands_a_certificate(self) -> None:
        node = self.etcd_node(start=False, key=True, tls=True,
                              peers=[f"127.0.0.1:{ports_find(1)[0]}"])
        node.start(wait=False)
        self.assertIsNone(node.status()["etcd_logins"])

        def refused() -> bool:
            with contextlib.suppress(ConnectionRefusedError):
                self.assertRaisesRegex(ssl.SSLError, "certificate required", call, node, "kv/range")
                return True
            return False

        wait_until(refused, TIMEOUT_S, "the etcd port")

    def test_the_log_and_doctor_name_an_open_port(self) -> None:
        node, text = self.etcd_node(start=False, key=True, tls=True), "neither a login nor a"
        expose(node)
        node.start().call("etcd_logins_off")
        self.assertNotIn(text.encode(), cli_run("doctor", endpoints=node.home)[1])
        node.ca = False
        node.restart()
        self.assertIn(b"refuses other machines", cli_run("doctor", endpoints=node.home)[1])
        self.assertEqual(error_of(UserClient(self, node).keys, key=b"k"), NO_LOGIN)
        node.flags += ["--open", "on"]
        self.assertEqual(UserClient(self, node.restart()).keys(key=b"k"), [])
        self.assertIn(text.encode(), cli_run("doctor", endpoints=node.home)[1])
        self.assertEqual(sum(text in line for line in node.log), 1)
        node.call("key_on")
        wait_until(lambda: not node.status()["warning"], TIMEOUT_S, "the end of the warning")

    def test_doctor_names_an_open_web_ui(self) -> None:
        public = "[::ffff:127.0.0.1]"  # as in expose()
        for host, key in (public, False), (public, True), ("127.0.0.1", False):
            flags = ["--http", f"{host}:{ports_find(1)[0]}", "--open", "on"]
            node = self.etcd_node(key=key, flags=flags)
            found = cli_run("doctor", endpoints=node.home)[1]
            self.assertEqual(b"all keys to anyone" in found, host == public and not key, found)


class Switch(EtcdTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.server = self.etcd_node(key=True, tls=True)
        self.operator = self.server.user_add("operator", admin=True)
        self.admin = UserClient(self, self.server, cert_of=self.operator)
        self.anyone = EtcdUser(self.server.secrets, "anyone")
        self.guest = UserClient(self, self.server, cert_of=self.anyone)

    def test_an_open_connection_without_a_certificate_gains_nothing(self) -> None:
        user = self.server.user_add("app", write=["app"])
        clients = [UserClient(self, self.server, token)
                   for token in (None, login(self.server, user))]
        self.assertEqual([error_of(each.put, b"secret") for each in clients], [NO_LOGIN, DENIED])
        watch, _ = clients[1].first_response("Watch", create_request={"key": b"app/k"})
        lease = clients[1].grant()
        renewals, _ = clients[1].first_response("LeaseKeepAlive", ID=lease)
        connection = http_connection(self.server)
        self.addCleanup(connection.close)
        connection.request("GET", "/version")
        connection.getresponse().read()

        self.admin.call("AuthDisable")
        self.guest.put(b"app/k")
        self.assertEqual([error_of(each.put, b"secret") for each in clients], [NO_CERTIFICATE] * 2)
        self.assertEqual(error_of(watch.next), LOG_IN_AGAIN)
        renewals.send(ID=lease)
        self.assertEqual(error_of(renewals.next), NO_LOGIN)
        connection.request("GET", "/metrics")
        self.assertEqual(connection.getresponse().status, 401)

    def test_watches_and_leases_continue_for_those_who_keep_their_rights(self) -> None:
        app = UserClient(self, self.server, cert_of=self.server.user_add("app", write=["app"]))
        kept, _ = app.first_response("Watch", create_request=prefix(b"app/"))
        self.admin.call("AuthDisable")
        lease = app.grant()
        for _ in range(40):  # more than the credit of a watch
            self.assertEqual(app.put(b"app/k", lease=lease), kept.events(1)[0].kv.mod_revision)
        unknown, _ = self.guest.first_response("Watch", create_request={"key": b"secret"})
        beyond, _ = app.first_response("Watch", create_request={"key": b"secret"})

        keyed.cli("key", "on", endpoints=self.server.home)
        self.admin.put(b"secret")
        self.assertEqual(error_of(self.guest.keys, key=b"secret", serializable=True), DENIED)
        self.assertEqual(error_of(unknown.next), DENIED)
        self.assertIn("permission denied", beyond.next().cancel_reason)
        self.assertEqual(app.put(b"app/k", lease=lease), kept.events(1)[0].kv.mod_revision)

    def test_the_user_commands_say_when_rights_do_not_count(self) -> None:
        home = self.server.home
        for off in False, True:
            if off:
                self.admin.call("AuthDisable")
            for line in "add app --write app --file -", "grant app --read other", "remove app":
                code, _, said = cli_run("user", *line.split(), endpoints=home)
                self.assertEqual((code, "logins are off" in said), (0, off), said)
        self.assertNotIn(b"logins", cli_run("doctor", endpoints=home)[1])

    def test_a_guest_cannot_change_native_users(self) -> None:
        self.server.call("role_add", "held")
        self.server.call("role_grant", "held", "a", "b", right="read")
        self.server.user_add("native", roles=["held"])
        self.server.user_add("root")
        self.server.call("user_add", "web", read=["public"])
        self.admin.call("AuthDisable")
        self.guest.call("RoleAdd", name="root")
        calls: list[tuple[str, dict[str, Any]]] = [
            ("UserGrantRole", {"user": "native", "role": "root"}),
            ("UserRevokeRole", {"name": "native", "role": "held"}),
            ("UserChangePassword", {"name": "native", "password": "mine"}),
            ("UserDelete", {"name": "native"}),
            ("UserDelete", {"name": "web"}),
            ("UserGrantRole", {"user": "root", "role": "root"}),
            ("RoleGrantPermission", {"name": "held", "perm": {"key": b"secret"}}),
            ("RoleRevokePermission", {"role": "held", "key": b"a", "range_end": b"b"}),
            ("RoleDelete", {"role": "held"}),
            ("RoleDelete", {"role": "root"})]
        for client, (method, fields) in itertools.product((self.guest, self.admin), calls):
            self.assertEqual(error_of(client.call, method, **fields), DENIED, method)
        self.assertIn("does not have root role", error_of(self.guest.call, "AuthEnable"))

    def test_etcdctl_turns_logins_on_as_in_etcd(self) -> None:
        self.admin.call("AuthEnable")  # they are on, so no user root is needed
        self.admin.call("AuthDisable")
        self.assertIn("root user does not exist", error_of(self.guest.call, "AuthEnable"))
        for words in "user add root:secret", "auth enable", "--user=root:secret put k v":
            etcdctl(self.server, *words.split(), cert_of=self.anyone)
        self.assertEqual(error_of(self.guest.call, "AuthDisable"), DENIED)

    def test_joining_and_restarted_nodes_follow_the_cluster(self) -> None:
        self.admin.call("AuthDisable")
        others = [self.etcd_node(name, key=True, tls=True, secrets=self.server.secrets,
                                 peers=[self.server.addr], flags=["--actors", "processes"])
                  for name in ("second", "third")]
        client = UserClient(self, others[0].restart(), cert_of=self.anyone)
        watch, _ = client.first_response("Watch", create_request={"key": b"k"})
        for actor in "storage", "raft":
            others[0].kill(actor)
            self.assertEqual(client.put(b"k"), watch.events(1)[0].kv.mod_revision)
        others[0].kill("gateway")
        put_until_done(others[0], "k", "the new gateway runs", TIMEOUT_S)
        wait_until(lambda: others[0].status()["vitals"]["etcd"]["running"], TIMEOUT_S, "its port")
        UserClient(self, others[0], cert_of=self.anyone).put(b"k")
        others[1].stop()
        keyed.cli("key", "on", endpoints=others[0].home)
        for node in self.server, others[0], others[1].start():
            client = UserClient(self, node, cert_of=self.anyone)
            self.assertEqual(error_of(client.put, b"k"), DENIED)


class Restore(EtcdTestCase):
    def saved(self, node: EtcdNode, *flags: str) -> str:
        file = os.path.join(self.directory(), "saved")
        node.call("put", "k", "v")
        keyed.cli("snapshot", "save", file, *flags, endpoints=node.home if node.keys else node.addr)
        return file

    def restored(self, file: str, **options: Any) -> EtcdNode:
        node = self.etcd_node("restored", start=False, **options)
        keyed.cli("snapshot", "restore", file, node.home, node.addr, node.raft_addr)
        return node

    def test_logins_stay_off_only_behind_a_ca_or_on_loopback(self) -> None:
        secured = self.etcd_node(key=True)
        secured.call("etcd_logins_off")
        files = self.saved(self.etcd_node()), self.saved(secured), self.saved(secured, "--for-etcd")
        ports = ("loopback", "off"), ("ca", "off"), ("open", "on"), ("none", "on")
        for file, (port, logins) in itertools.product(files, ports):
            with self.subTest(file=files.index(file), port=port):
                node = self.restored(file, key=True, tls=True, secrets=secured.secrets)
                node.ca = port == "ca"
                if port == "none":
                    node.etcd = ""
                elif port != "loopback":
                    expose(node)
                self.assertEqual(node.start().status()["etcd_logins"], logins)
                self.assertEqual({mechanism(node.addr), mechanism(node.raft_addr)}, {"CURVE"})
                self.assertFalse(node.log_has("unencrypted"))
                self.assertEqual(node.log_has("auth disable"), logins == "on")
                self.assertEqual(node.log_has("rights do not count"), logins == "off")
                node.crash()

    def test_logins_that_were_on_stay_on(self) -> None:
        node = self.restored(self.saved(self.etcd_node(key=True)), key=True).start()
        self.assertEqual(error_of(UserClient(self, node).keys, key=b"k"), NO_LOGIN)

    def test_only_the_first_start_decides(self) -> None:
        file = self.saved(self.etcd_node())
        plain = self.restored(file).start()
        plain.key_enable()
        plain.flags += ["--open", "on"]
        self.assertEqual(mechanism(plain.restart().addr), "NULL")

        first = self.restored(file, key=True)
        identity = Path(first.home, "identity")
        unstarted = identity.read_bytes()
        first.start().crash()
        identity.write_bytes(unstarted)  # as if the start had not got as far as recording itself
        second = self.etcd_node(key=True, secrets=first.secrets, peers=[first.start().addr])
        self.assertEqual(UserClient(self, second).keys(key=b"k"), [b"k"])
        keyed.cli("key", "on", endpoints=first.home)
        for node in first.restart(), second:
            self.assertEqual(error_of(UserClient(self, node).keys, key=b"k"), NO_LOGIN)
