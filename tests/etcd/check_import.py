"""`drax-cli import --from-etcd` connects to a real etcd, with a client certificate or a password,
and meets what only etcd can store. test_import.py has everything else about the import."""

import pathlib
from typing import Any

from bolt_files import put, role, snapshot
from etcd_harness import EtcdTestCase, EtcdUser, etcdctl
from grpc_client import GrpcClient
from harness import cli_run
from real_etcd import RealEtcd

EXIT_USAGE, EXIT_DENIED, EXIT_CONFIG = 64, 77, 78


class RealSource(EtcdTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.drax = self.etcd_node()

    def run_import(self, etcd: RealEtcd, *flags: str) -> tuple[int, str]:
        code, _, err = cli_run("import", "--from-etcd", etcd.url, "--observe=0", *flags,
                               endpoints=self.drax.addr)
        return code, err

    def test_client_certificate(self) -> None:
        etcd = RealEtcd(self, tls=True)
        lease = etcd.ctl("lease", "grant", "600").split()[1]
        etcd.ctl("put", "leased", "1", "--lease", lease)
        certificate = "--etcd-cert", etcd.cert, "--etcd-key", etcd.key
        code, err = self.run_import(etcd, "--etcd-ca", self.drax.secrets.ca, *certificate)
        self.assertEqual(code, EXIT_CONFIG, err)
        code, err = self.run_import(etcd, "--etcd-ca", etcd.ca)
        self.assertNotEqual(code, 0)
        self.assertIn("--etcd-cert", err)
        code, err = self.run_import(etcd, "--etcd-ca", etcd.ca, *certificate)
        self.assertEqual(code, 0, err)
        self.assertRegex(etcdctl(self.drax, "lease", "timetolive", "--keys", lease),
                         rf"{lease} granted with TTL\(600s\).*\[leased\]")
        self.assertNotIn("etcd has authentication enabled", err)

    def test_authentication_is_noticed_without_a_password(self) -> None:
        etcd = RealEtcd(self, tls=True)
        for line in ("user add root:root", "user grant-role root root", "user add client:p",
                     "user grant-role client root", "auth enable"):
            etcd.ctl(*line.split())
        code, err = self.run_import(etcd, "--etcd-ca", etcd.ca, "--etcd-cert", etcd.cert,
                                    "--etcd-key", etcd.key)
        self.assertEqual(code, EXIT_CONFIG, err)
        self.assertIn("etcd has authentication enabled, but Drax has not", err)

    def test_password(self) -> None:
        etcd = RealEtcd(self)
        etcd.ctl("put", "app/k", "1")
        etcd.ctl("put", "other", "2")
        etcd.login_require("app", "se:cret", "app/")
        for flags in (["--prefix=app/"], ["--prefix=app/", "--etcd-user=app:wrong"],
                      ["--etcd-user=app:se:cret"]):
            code, err = self.run_import(etcd, *flags)
            self.assertEqual(code, EXIT_DENIED, err)
        before = self.drax.call("exists", "app/k")
        code, err = self.run_import(etcd, "--prefix=app/", "--etcd-user=app:se:cret")
        self.assertEqual((code, "add --open" in err), (EXIT_CONFIG, True), err)
        self.assertEqual(self.drax.call("exists", "app/k"), before)  # and the same revision
        code, err = self.run_import(etcd, "--prefix=app/", "--etcd-user=app:se:cret", "--open")
        self.assertEqual(code, 0, err)
        self.assertEqual(etcdctl(self.drax, "get", "--prefix", "").split(), ["app/k", "1"])
        self.assertIn("left out etcd's users and roles", err)
        self.assertIn("etcd has authentication enabled, but Drax has not", err)

    def test_users_roles_and_leases(self) -> None:
        etcd = RealEtcd(self)
        lease = etcd.ctl("lease", "grant", "600").split()[1]
        etcd.ctl("put", "app/k", "1", "--lease", lease)
        etcd.login_require("app", "secret", "app/")
        for line in ("role grant-permission app write in", "role add taken",
                     "role grant-permission app read x --from-key",
                     "role grant-permission taken read t", "user grant-role app taken",
                     "user add @odd:p", "user add other:p", "user grant-role other root",
                     "user add web:p", "user grant-role web root", "user grant-role web app"):
            etcd.ctl(*line.split())
        code, err = self.run_import(etcd, "--etcd-user=root:root", "--open")
        self.assertEqual(code, 0, err)
        self.assertRegex(err, "left out the user 'app': .* --key FILE")

        drax = self.etcd_node("keyed", key=True)
        drax.call("role_add", "taken")
        drax.call("role_grant", "taken", "", "", right="write")
        drax.user_add("other")
        code, _, err = cli_run("import", "--from-etcd", etcd.url, "--observe=0",
                               "--etcd-user=root:root", endpoints=drax.home)
        self.assertEqual(code, 0, err)
        for omitted in ("role 'taken'", "user '@odd'", "user 'other'",
                        "role root of the user 'web'", "passwords of 3 users"):
            self.assertIn(f"left out the {omitted}", err)
        self.assertNotIn("but Drax has not", err)
        self.assertEqual({user["name"]: (user["admin"], user.get("roles"))
                          for user in drax.call("user_list")["users"]},
                         {"app": (False, ["app"]), "other": (False, None), "root": (True, None),
                          "web": (False, ["app"])})
        self.assertEqual(drax.call("role_get", "app")["grants"], [
            {"start": "app/", "end": "app0", "right": "write"},
            {"start": "in", "end": False, "right": "write_only"},
            {"start": "x", "end": "", "right": "read"}])
        app = EtcdUser(drax.secrets, "app")
        drax.call("user_rekey", "app", keys=[app.hex])
        self.assertIn("keepalived",
                      etcdctl(drax, "lease", "keep-alive", "--once", lease, password_of=app))

    def test_a_permission_with_an_empty_key_allows_nothing(self) -> None:
        """Only etcd before 3.5.8 grants one, so it comes from a file."""
        file = pathlib.Path(self.directory(), "etcd.db")
        pair = put(2, b"a", bytes(4096))  # etcd opens no file that is smaller than that
        file.write_bytes(snapshot(key=pair, meta={}, members={}, members_removed={},
                                  authRoles=role(b"old", (2, b"", b"\0"), (0, b"a", b"b"))))
        etcd, drax = RealEtcd(self, snapshot=str(file)), self.etcd_node("keyed", key=True)
        code, _, err = cli_run("import", "--from-etcd", etcd.url, "--observe=0",
                               endpoints=drax.home)
        self.assertEqual(code, 0, err)
        self.assertEqual(drax.call("role_get", "old")["grants"],
                         [{"start": "a", "end": "b", "right": "read"}])

    def test_a_long_key_and_a_page_that_is_too_large(self) -> None:
        etcd: Any = RealEtcd(self)
        client = GrpcClient(self, etcd)
        client.put(b"a" * 4097)
        code, err = self.run_import(etcd)
        self.assertEqual(code, EXIT_USAGE, err)
        self.assertIn("a key of 4097 bytes", err)
        client.call("DeleteRange", key=b"a" * 4097)
        client.put_all([b"a%d" % i for i in range(16 + 32)])  # two pages; the third has 64 keys
        for i in range(33):
            client.put(b"b%d" % i, bytes(1 << 20))
        code, err = self.run_import(etcd)
        self.assertEqual(code, 0, err)
        self.assertIn("imported 81 keys", err)
