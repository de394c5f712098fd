"""Users, roles and chosen passwords, where Drax has more than etcd or differs from it.

check_auth_differential.py compares the rest with a real etcd."""

import json
import os
import subprocess
from typing import Any

import keyed
from etcd_harness import EtcdNode, EtcdTestCase, EtcdUser, b64, call, login
from grpc_client import error_of, prefix
from harness import CLI, cli_run
from user_client import DENIED, INVALID_TOKEN, LOG_IN_AGAIN, WRONG_PASSWORD, UserClient
from watched import fetch, http_addr, with_http

HASH_OF_SECRET = "$2a$04$snzGSamnmZpKO9dcUJI.6ei1CY5F4Og6sLetLxHcxQDzw9g2r4wim"  # etcd's, of sécret


class RolesTestCase(EtcdTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.server = self.etcd_node(key=True)
        self.token = login(self.server, self.server.user_add("admin", admin=True))
        self.admin = UserClient(self, self.server, self.token)

    def logged_in(self, name: str, password: str, node: EtcdNode | None = None) -> UserClient:
        node = node or self.server
        token = UserClient(self, node).call("Authenticate", name=name, password=password).token
        return UserClient(self, node, token)

    def cli(self, *words: str, code: int = 0, **options: Any) -> str:
        done = cli_run(*words, endpoints=self.server.home, **options)
        self.assertEqual(done[0], code, done)
        return str(done[1].decode())


class Passwords(RolesTestCase):
    def test_a_change_ends_tokens_and_streams_but_not_the_derived_password(self) -> None:
        user = self.server.user_add("app", write=["app"])
        derived = self.logged_in("app", user.password)
        self.cli("user", "passwd", "app", stdin=b"first\n")
        chosen = self.logged_in("app", "first")
        watch = chosen.stream()
        self.assertTrue(watch.create(**prefix(b"app/")).created)
        self.admin.call("UserChangePassword", name="app", password="ab" * 32)  # like a derived one
        self.assertEqual(error_of(watch.next), LOG_IN_AGAIN)
        self.assertIn("invalid auth token", chosen.stream().create(key=b"app/k").cancel_reason)
        self.assertEqual(error_of(chosen.put, b"app/k"), INVALID_TOKEN)
        self.assertEqual(error_of(self.logged_in, "app", "first"), WRONG_PASSWORD)
        self.logged_in("app", "ab" * 32).put(b"app/k")
        derived.put(b"app/k")
        self.cli("user", "passwd", "app", "--remove")
        self.assertEqual(error_of(self.logged_in, "app", "ab" * 32), WRONG_PASSWORD)
        self.assertNotIn("first", "\n".join(line for line in self.server.log if "user" in line))

    def test_a_terminal_asks_twice_and_shows_nothing(self) -> None:
        self.server.user_add("app")
        master, slave = os.openpty()
        self.addCleanup(os.close, master)
        argv = ["setsid", "--ctty", "--wait", CLI, "--endpoints", self.server.home,
                "user", "passwd", "app"]
        with subprocess.Popen(argv, stdin=slave, stderr=slave) as process:
            os.close(slave)
            shown = b""
            for prompt in b"New password: ", b"Again: ":
                while prompt not in shown:
                    shown += os.read(master, 100)
                os.write(master, b"typed\n")
        self.assertEqual((process.returncode, b"typed" in shown), (0, False))
        self.logged_in("app", "typed")

    def test_what_is_not_a_password(self) -> None:
        self.admin.call("UserAdd", name="empty")
        self.admin.call("UserAdd", name="none", password="p", options={"no_password": True})
        for name, password in ("empty", ""), ("none", "p"), ("absent", "p"), ("@local", "p"):
            self.assertEqual(error_of(self.logged_in, name, password), WRONG_PASSWORD)
        self.assertIn("72 bytes", error_of(self.admin.call, "UserAdd", name="a", password="x" * 73))
        for hashed in "secret", b64("x" * 60), b64(HASH_OF_SECRET.replace("$04$", "$31$")):
            self.assertIn("bcrypt hash", error_of(self.admin.call, "UserChangePassword",
                                                  name="none", hashedPassword=hashed))
        for text in b"", b"\n", b"x" * 73:
            self.cli("user", "passwd", "none", stdin=text, code=64)
        self.admin.call("UserChangePassword", name="none", hashedPassword=b64(HASH_OF_SECRET))
        self.logged_in("none", "sécret")

    def test_guesses_neither_stop_the_port_nor_lock_others_out(self) -> None:
        self.admin.call("UserAdd", name="app", hashedPassword=b64(HASH_OF_SECRET))
        self.server.call("user_add", "slow", password_hash=HASH_OF_SECRET.replace("$04$", "$15$"))
        flooder = UserClient(self, self.server)
        slow = flooder.start("Authenticate", name="slow", password="guess")
        guesses = [flooder.start("Authenticate", name="app", password=f"{i}") for i in range(90)]
        for _ in range(5):
            self.admin.put(b"k")
        self.assertFalse(slow.done())
        self.logged_in("app", "sécret")
        self.assertTrue(flooder.call("Authenticate", name="app", password="sécret").token)
        errors = [error_of(guess.result) for guess in guesses]
        self.assertEqual(set(errors), {WRONG_PASSWORD})


class Roles(RolesTestCase):
    def test_both_interfaces_manage_the_same_roles(self) -> None:
        user = self.server.user_add("app")
        self.cli("role", "add", "blue")
        self.cli("role", "grant", "blue", "write-only", "in/", "--prefix")
        self.cli("role", "grant", "blue", "read", "", "")
        self.cli("role", "grant", "blue", "write", "", "--prefix", code=64)
        self.cli("user", "grant", "app", "--role", "blue")
        self.assertEqual(call(self.server, "auth/role/get", self.token, role="blue")["perm"], [
            {"key": b64("\0"), "range_end": b64("\0")},
            {"permType": "WRITE", "key": b64("in/"), "range_end": b64("in0")}])
        self.admin.call("RoleRevokePermission", role="blue", key=b"\0", range_end=b"\0")
        self.admin.call("RoleGrantPermission", name="blue", perm={"key": b"k", "permType": 2})
        self.assertEqual(self.cli("role", "list"),
                         "blue\twrite-only\trange\tin/\tin0\nblue\twrite\tkey\tk\t\n")
        self.assertEqual(self.cli("user", "list"), "admin\tadmin\t\napp\trole\tblue\n")
        with self.server.client(**user.keys) as native:
            native.call("put", "in/k", "v")
            self.fails("PERMISSION_DENIED", native.call, "get", "in/k")
        watch = self.logged_in("app", user.password).stream()
        self.assertFalse(watch.create(key=b"k").canceled)
        self.cli("role", "revoke", "blue", "k")
        self.assertTrue(watch.next().canceled)
        self.cli("role", "remove", "blue")
        self.assertEqual(list(self.admin.call("UserGet", name="app").roles), [])

    def test_a_list_of_several_pages(self) -> None:
        names = [f"r{i}" for i in range(6)]
        with self.server.client() as native:
            for name in names:
                native.call("role_add", name)
                for i in range(120):
                    native.call("role_grant", name, f"{i:01024}", "z" * 1024, right="read")
        self.assertTrue(self.server.call("role_list")["more"])
        self.assertEqual(list(self.admin.call("RoleList").roles), names)
        lines = self.cli("-o", "json", "role", "list").splitlines()
        self.assertEqual([json.loads(line)["name"] for line in lines], names)

    def test_they_survive_a_restart_and_a_restore(self) -> None:
        self.admin.call("RoleAdd", name="empty")
        self.admin.call("RoleAdd", name="blue")
        self.admin.call("RoleGrantPermission", name="blue", perm=prefix(b"blue/"))
        self.server.call("user_add", "ann", roles=["blue", "empty"], password_hash=HASH_OF_SECRET)
        file = os.path.join(self.directory(), "snapshot")
        self.cli("snapshot", "save", file)
        self.cli("verify")
        self.server.stop()
        self.server.start()
        restored = self.etcd_node("restored", start=False, key=True)
        keyed.cli("snapshot", "restore", file, restored.home)
        for node in self.server, restored.start():
            ann = self.logged_in("ann", "sécret", node)
            self.assertEqual(list(ann.call("UserGet", name="ann").roles), ["blue", "empty"])
            self.assertEqual(ann.keys(**prefix(b"blue/")), [])
            self.assertEqual(error_of(ann.put, b"blue/k"), DENIED)

    def test_logins_need_authentication(self) -> None:
        plain = UserClient(self, self.etcd_node("plain"))
        plain.call("AuthDisable")
        self.assertIn("drax-cli key on", error_of(plain.call, "AuthEnable"))
        self.assertIn("--key FILE", error_of(plain.call, "RoleAdd", name="blue"))
        self.assertEqual(list(plain.call("UserList").users), [])


class Names(EtcdTestCase):
    def test_etcd_calls_publish_no_keys_as_the_user_web(self) -> None:
        server = self.etcd_node(key=True, tls=True, flags=with_http()["flags"])
        admin = UserClient(self, server, cert_of=server.user_add("admin", admin=True))
        admin.put_all([b"public", b"secret"])
        server.call("user_add", "web", read=["public"])
        admin.call("RoleAdd", name="reader")
        admin.call("RoleGrantPermission", name="reader", perm={"key": b"secret"})
        admin.call("UserGrantRole", user="web", role="reader")
        self.assertIn("web UI", error_of(admin.call, "UserGrantRole", user="web", role="root"))
        self.assertEqual([fetch(http_addr(server), f"/api/value?key={key}").status
                          for key in ("public", "secret")], [200, 403])

    def test_a_name_stays_text(self) -> None:
        server = self.etcd_node(key=True, tls=True)
        folder = self.directory()
        for name, stem in ("../a by=b", "%2E.%2Fa%20by%3Db"), ("*.é:1", "%2A.%C3%A9%3A1"):
            argv = [CLI, "--endpoints", server.home, "user", "add", "--write", "app", "--", name]
            done = subprocess.run(argv, cwd=folder, capture_output=True, text=True, check=True)
            self.assertEqual(done.stdout, f"./{stem}.drax\n")
        self.assertEqual(len(os.listdir(folder)), 2)
        keyed.cli("cert", "new", server.secrets.folder, "--user", name)
        UserClient(self, server, cert_of=EtcdUser(server.secrets, stem)).put(b"app/k")
        self.assertEqual(server.call("history", "app/k", **{"from": 1})["events"][0]["by"], name)
        self.assertTrue(any(r"user=../a\x20by=b" in line for line in server.log))
