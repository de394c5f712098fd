"""In the place of etcd, each client URL serves what it would in etcd, and no more."""

import socket
import ssl
from pathlib import Path

from as_etcd import MembersTestCase, attempt, ctl, logins_enable
from etcd_member import EtcdMember
from harness import ports_find
from real_etcd import tls_flags
from watched import fetch


class ClientUrls(MembersTestCase):
    def test_a_unix_socket(self) -> None:
        member = self.member(flags=["--advertise-client-urls=http://127.0.0.1:0"])
        path = Path(member.base, "etcd.sock")
        member.url = f"unix://{path}"
        self.assertEqual(ctl(member.start(), "put k private"), "OK\n")
        self.assertIn(member.url, ctl(member, "member list"))
        self.assertNotIn("etcd URL", "\n".join(member.log))
        rival = self.member()
        rival.url = member.url
        self.assertNotEqual(rival.start(wait=False).process.wait(60), 0)
        self.assertIn("private", ctl(member, "get k"))
        member.stop()
        with socket.socket(socket.AF_UNIX) as stale:
            stale.bind(str(path))  # which fails if the stop has left the file
        self.assertIn("private", ctl(member.start(), "get k"))
        member.stop()
        path.write_text("precious")
        self.assertNotEqual(member.start(wait=False).process.wait(60), 0)
        self.assertEqual(path.read_text(), "precious")

    def test_a_relative_socket_is_in_the_working_directory(self) -> None:
        self.assertIn(f"--etcd={Path.cwd()}/host:5 ", attempt("--listen-client-urls=unix://host:5"))

    def test_only_the_plain_url_needs_no_certificate(self) -> None:
        member = self.member(tls=True, flags=tls_flags(self.secrets))
        plain = f"http://127.0.0.1:{ports_find(1)[0]}"
        member.flags.append(f"--listen-client-urls={member.url},{plain}")
        member.env["DRAX_ETCD_NO_TLS"] = member.addr  # only the URLs count
        member.start()
        self.assertEqual(fetch(member.addr, "/version").status, 400)
        with self.assertRaises(ssl.SSLError):
            self.handshake(member, "ALL")
        member.url = plain
        self.assertIn(f"https://{member.addr}", ctl(member, "member list"))
        logins_enable(member)
        self.assertIn("user name is empty", ctl(member, "get k"))
        self.assertIn("private", ctl(member, "get k --user=root:pw"))

    def test_grpc_and_http_on_separate_urls(self) -> None:
        http = f"127.0.0.1:{ports_find(1)[0]}"
        member = self.member(flags=[f"--listen-client-http-urls=http://{http}"]).start()
        self.assertEqual(ctl(member, "put k private"), "OK\n")
        for path in "/health", "/metrics", "/version":
            self.assertEqual([fetch(at, path).status for at in (http, member.addr)], [200, 404])
        member.url = f"http://{http}"
        self.assertIn("gRPC is served on --listen-client-urls", ctl(member, "get k"))

    def handshake(self, member: EtcdMember, ciphers: str | None = None) -> str:
        """The cipher that the member chooses. With `ciphers`, the client has only TLS 1.2."""
        context = ssl.create_default_context(cafile=self.secrets.ca)
        if ciphers:
            context.maximum_version = ssl.TLSVersion.TLSv1_2
            context.set_ciphers(ciphers)
        host, port = member.addr.split(":")
        with socket.create_connection((host, int(port)), 30) as plain:
            with context.wrap_socket(plain, server_hostname=host) as connection:
                chosen = connection.cipher()
                assert chosen
                return chosen[0]

    def test_ciphers_and_versions(self) -> None:
        weak = "--cipher-suites=TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA"
        chacha = "ECDHE-ECDSA-CHACHA20-POLY1305"
        for flag, allowed in [(f"{weak},TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256", chacha),
                              (weak, None), ("--tls-min-version=TLS1.3", None)]:
            with self.subTest(flag):
                member = self.member(tls=True, flags=[*tls_flags(self.secrets)[:2], flag]).start()
                self.assertRegex(self.handshake(member), "^TLS_")
                if allowed:
                    self.assertEqual(self.handshake(member, "ALL"), allowed)
                with self.assertRaises(ssl.SSLError):
                    self.handshake(member, f"ALL:!{allowed}" if allowed else "ALL")
