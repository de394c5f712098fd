"""drax-cli cert new, and what tells the operator that a certificate is about to expire."""

import json
import os
import pathlib
import shutil
import subprocess
import time

from etcd_harness import EtcdNode, EtcdTestCase, b64, call, etcdctl, http_connection
from harness import cli_run, wait_until
from watched import metrics, with_http

DAY_S = 86400


def openssl(*words: str | pathlib.Path) -> tuple[bool, str]:
    done = subprocess.run(["openssl", *words], capture_output=True, text=True, timeout=60)
    return done.returncode == 0, done.stdout + done.stderr


class Command(EtcdTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.folder = pathlib.Path(self.directory()) / "pki"

    def new(self, *words: str, code: int = 0) -> tuple[list[str], str]:
        """Returns the names of the files that were written, and the standard error."""
        found, out, err = cli_run("cert", "new", str(self.folder), *words)
        self.assertEqual(found, code, err)
        return [os.path.basename(line) for line in out.decode().splitlines()], err

    def contents(self) -> dict[str, bytes]:
        return {path.name: path.read_bytes() for path in self.folder.iterdir()}

    def verifies(self, name: str, purpose: str, *words: str, days: float = 0) -> bool:
        """Whether the certificate is valid for that purpose, `days` from now."""
        at = ["-attime", str(int(time.time() + days * DAY_S))]
        checks = ["-x509_strict", "-CAfile", str(self.folder / "ca.crt"), "-purpose", purpose]
        return openssl("verify", *checks, *at, *words, self.folder / name)[0]

    def test_a_new_authority_for_users_alone_is_warned_of(self) -> None:
        self.assertIn("no node trusts", self.new("--user", "app")[1])
        self.assertEqual(self.new("--user", "other")[1], "")
        self.folder /= "with-a-server"
        self.assertEqual(self.new("--server", "m1", "--user", "app")[1], "")

    def test_each_certificate_has_its_names_and_only_its_own_role(self) -> None:
        written, _ = self.new("--server", "m1,*.a.test,10.0.0.1,::1", "--user", "m1")
        stems = "ca", "server-m1", "user-m1"
        self.assertEqual(written, [f"{stem}.{kind}" for stem in stems for kind in ("key", "crt")])
        self.assertCountEqual(self.contents(), written)
        self.assertEqual(self.folder.stat().st_mode & 0o777, 0o700)
        for stem in stems:
            self.assertEqual((self.folder / f"{stem}.key").stat().st_mode & 0o777, 0o600)
        for check, name, valid in (
            ("-verify_hostname", "m1", True),
            ("-verify_hostname", "b.a.test", True),
            ("-verify_hostname", "m2", False),
            ("-verify_ip", "10.0.0.1", True),
            ("-verify_ip", "::1", True),
            ("-verify_ip", "10.0.0.2", False),
        ):
            self.assertEqual(self.verifies("server-m1.crt", "sslserver", check, name), valid, name)
        self.assertFalse(self.verifies("server-m1.crt", "sslclient"))
        self.assertFalse(self.verifies("user-m1.crt", "sslserver"))
        self.assertTrue(self.verifies("user-m1.crt", "sslclient", days=-0.02))
        self.assertTrue(self.verifies("user-m1.crt", "sslclient", days=364))
        self.assertFalse(self.verifies("user-m1.crt", "sslclient", days=366))

    def test_a_second_run_adds_and_does_not_replace(self) -> None:
        self.new("--user", "a")
        before = self.contents()
        written, err = self.new("--user", "a", "--user", "b", code=1)
        self.assertIn("user-a.crt exists and was kept", err)
        self.assertEqual(written, ["user-b.key", "user-b.crt"])
        self.assertEqual(self.contents() | before, self.contents())
        self.assertTrue(self.verifies("user-b.crt", "sslclient"))

    def test_a_renewal_keeps_the_keys_and_the_old_authority_accepts_it(self) -> None:
        self.new("--server", "m1,m2", "--user", "a", "--days", "1")
        before = self.contents()
        self.assertEqual(self.new("--renew")[0], ["ca.crt", "server-m1.crt", "user-a.crt"])
        for name, content in self.contents().items():
            self.assertEqual(content == before[name], name.endswith(".key"), name)
        self.assertTrue(self.verifies("user-a.crt", "sslclient", days=364))
        (self.folder / "ca.crt").write_bytes(before["ca.crt"])
        self.assertTrue(self.verifies("server-m1.crt", "sslserver", "-verify_hostname", "m2"))
        self.assertEqual(self.new("--server", "m1,m3", "--renew")[0], ["server-m1.crt"])
        self.assertTrue(self.verifies("server-m1.crt", "sslserver", "-verify_hostname", "m3"))
        self.assertIn("ca.crt expires in", self.new("--user", "b", "--days", "4000")[1])

    def test_a_renewal_keeps_the_other_certificates_of_a_file(self) -> None:
        self.new("--user", "old")
        other = self.folder.rename(self.folder.with_name("other"))
        self.new("--server", "m1")
        second = (other / "ca.crt").read_text()
        for name in "ca.crt", "server-m1.crt":  # a second authority, and a chain
            with open(self.folder / name, "a", encoding="ascii") as file:
                file.write(second)
        self.assertEqual(self.new("--renew")[0], ["ca.crt", "server-m1.crt"])
        for name in "ca.crt", "server-m1.crt":
            text = (self.folder / name).read_text()
            self.assertEqual((text.count("BEGIN"), text.endswith(second)), (2, True))

    def test_a_renewal_does_not_drop_a_damaged_certificate(self) -> None:
        self.new("--user", "a")
        whole = (self.folder / "ca.crt").read_text()
        lines = whole.splitlines(keepends=True)
        for damaged in "".join(lines[:2] + lines[3:]) + whole, "".join(lines[:-1]):
            (self.folder / "ca.crt").write_text(whole + damaged)
            before = self.contents()
            self.assertIn("a certificate in it is damaged", self.new("--renew", code=78)[1])
            self.assertEqual(self.contents(), before)

    def test_a_renewal_keeps_a_file_whose_first_certificate_is_damaged(self) -> None:
        self.new("--server", "m1")
        file = self.folder / "server-m1.crt"
        lines = file.read_text().splitlines(keepends=True)
        for damaged in lines[:2] + lines[3:], lines[1:]:
            file.write_text("".join(damaged) + (self.folder / "ca.crt").read_text())
            before = self.contents()
            self.assertIn("is damaged", self.new("--server", "m1", "--renew", code=78)[1])
            self.assertEqual(self.contents(), before)

    def test_a_certificate_from_a_new_authority_loses_the_old_chain(self) -> None:
        self.new("--server", "m1")
        other = self.folder.rename(self.folder.with_name("other"))
        self.new("--user", "a")
        chain = "".join((other / name).read_text() for name in ("server-m1.crt", "ca.crt"))
        (self.folder / "server-m1.crt").write_text(chain)
        self.new("--server", "m1", "--renew")
        self.assertTrue(self.verifies("server-m1.crt", "sslserver"))
        self.assertEqual((self.folder / "server-m1.crt").read_text().count("BEGIN"), 1)

    def test_files_of_another_authority_are_not_used(self) -> None:
        self.new("--user", "root")
        other = self.folder.rename(self.folder.with_name("other"))
        self.new("--user", "a")
        shutil.copy(other / "user-root.crt", self.folder)
        written, err = self.new("--renew", code=1)
        self.assertEqual(written, ["ca.crt", "user-a.crt"])
        self.assertIn("another authority signed it", err)
        shutil.copy(other / "ca.key", self.folder)
        self.assertIn("is not the key of ca.crt", self.new("--user", "b", code=78)[1])
        (self.folder / "ca.key").write_text("nothing")
        self.assertIn("not a private key", self.new("--user", "b", code=78)[1])
        (self.folder / "ca.key").unlink()
        written, err = self.new("--user", "b", code=74)
        self.assertEqual(written, [])
        self.assertIn("Copy the private key of ca.crt there", err)

    def test_a_bad_command_line_writes_nothing(self) -> None:
        self.new(code=64)
        self.new("--renew", code=74)
        for name in "", "m1:2379", "[::1]", "a,", "a,,b", "../a", "a b", "10.0.0.256", "a" * 254:
            self.new("--user", "a", "--server", name, code=64)
        for name in "", "a,b", "../a", "@local", "a" * 65:
            self.new("--user", name, code=64)
        for days in "0", "36501":
            self.new("--user", "a", "--days", days, code=64)
        self.assertFalse(self.folder.exists())


def findings(node: EtcdNode) -> str:
    """What doctor says about certificates."""
    lines = cli_run("-o", "json", "doctor", endpoints=node.home)[1].splitlines()
    found = [json.loads(line) for line in lines]
    return "\n".join(each["text"] for each in found if each["finding"] == "certificate")


def days_left(node: EtcdNode, kind: str) -> int | None:
    at_s = metrics(node).get(f'etcd_certificate_expiry_timestamp_seconds{{certificate="{kind}"}}')
    return None if at_s is None else round((at_s - time.time()) / DAY_S)


class Expiry(EtcdTestCase):
    def renew(self, node: EtcdNode, *words: str) -> None:
        self.assertEqual(cli_run("cert", "new", node.secrets.folder, "--renew", *words)[0], 0)

    def test_a_warning_comes_in_time_and_ends_with_the_renewal(self) -> None:
        node = self.etcd_node(key=True, tls=True, flags=with_http()["flags"])
        user = node.user_add("app", write=["app"])
        self.assertEqual(etcdctl(node, "put", "app/k", "v", cert_of=user), "OK\n")
        self.assertEqual((days_left(node, "server"), days_left(node, "ca")), (365, 3650))

        self.renew(node, "--days", "29")
        self.assertIn("reloaded", node.certificates_reload())
        wait_until(lambda: days_left(node, "server") == 29, 30, "the new certificate")
        connection = http_connection(node, cert_of=user)
        self.addCleanup(connection.close)
        connection.request("GET", "/version")
        connection.getresponse().read()
        wait_until(lambda: days_left(node, "client") == 29, 30, "the client's certificate")
        told = findings(node)
        self.assertIn("the certificate in --etcd-cert expires on", told)
        self.assertIn("a connected etcd client expires on", told)
        self.assertNotIn("--etcd-ca", told)

        connection.close()
        self.renew(node)
        node.certificates_reload()
        wait_until(lambda: days_left(node, "server") == 365, 30, "the renewed certificate")
        wait_until(lambda: days_left(node, "client") is None, 30, "the end of the connection")
        self.assertEqual(findings(node), "")
        self.assertIn("kvs", call(node, "kv/range", cert_of=user, key=b64("app/k")))

    def test_a_failed_reload_is_reported_and_the_secrets_still_reload(self) -> None:
        node = self.etcd_node(key=True, tls=True, flags=with_http()["flags"])
        pathlib.Path(node.secrets.server_cert).write_text("nothing", encoding="ascii")
        self.assertIn("cannot reload", node.certificates_reload())
        node.process.line_wait(lambda line: "cluster secrets reloaded" in line, 30)
        wait_until(lambda: metrics(node)["etcd_certificate_reload_failed"], 30, "the metric")
        self.assertIn("could not reload its TLS certificates", findings(node))
        self.assertEqual(days_left(node, "server"), 365)
