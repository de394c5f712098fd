"""What the programs say about the mistakes that a user of etcd is likely to make."""

import socket

import keyed
from etcd_harness import EtcdTestCase
from harness import PATIENCE_S, cli_run, ports_find


class Mistakes(EtcdTestCase):
    def test_drax_cli_at_the_etcd_port(self) -> None:
        for tls in False, True:
            node = self.etcd_node(tls=tls)
            advice = "this is its --etcd or --http port"
            # On a busy machine, the timeout can pass before the connection is made.
            for seconds in 1, 4, 16:
                code, _, said = cli_run("get", "k", f"--timeout={seconds}", endpoints=node.etcd)
                if advice in said:
                    break
            self.assertIn(advice, said)
            self.assertEqual(code, 69)
        node.log_wait("the client speaks Drax's own protocol")

    def test_a_closed_port_is_not_called_open(self) -> None:
        closed = f"127.0.0.1:{ports_find(1)[0]}"
        said = cli_run("get", "k", "--timeout=200ms", endpoints=closed)[2]
        self.assertNotIn("is open", said)

    def test_a_certificate_for_another_host(self) -> None:
        pki = self.directory()
        keyed.cli("cert", "new", pki, "--server", "m2,10.0.0.2,::2")
        files = [f"--etcd-cert={pki}/server-m2.crt", f"--etcd-key={pki}/server-m2.key"]
        warning = self.etcd_node(flags=files).log_wait("connect to 127.0.0.1 will reject")
        self.assertIn("it is valid only for m2, 10.0.0.2, ::2.", warning)
        for host in "M2", "[::2]":
            node = self.etcd_node(flags=[*files, f"--etcd-advertise={host}:2379"])
            node.log_wait("serving the etcd API")
            self.assertNotIn("will reject", "\n".join(node.log))

    def test_a_pem_file_in_place_of_credentials(self) -> None:
        pki = self.directory()
        keyed.cli("cert", "new", pki, "--user", "app")
        code, _, said = cli_run("get", "k", endpoints=f"{pki}/user-app.key")
        self.assertIn("this PEM file is for TLS", said)
        self.assertEqual(code, 78)

    def test_import_takes_the_tls_flags_of_etcdctl(self) -> None:
        pki = self.directory()
        keyed.cli("cert", "new", pki, "--user", "app")
        files = [f"--cacert={pki}/ca.crt", f"--cert={pki}/user-app.crt"]
        files.append(f"--key={pki}/user-app.key")
        source = f"--from-etcd=https://127.0.0.1:{ports_find(1)[0]}"
        said = cli_run("import", source, *files, endpoints=self.etcd_node().addr)[2]
        self.assertIn("cannot read from etcd", said)

    def test_a_mistyped_path_of_the_cluster_secret_file(self) -> None:
        path = f"{self.directory()}/darx.key"
        self.etcd_node(flags=["--key", path]).log_wait(f"created the cluster secret file {path}")

    def test_a_port_in_use_is_named_by_its_flag(self) -> None:
        for name, text in ("addr", "(--addr): Address already"), ("raft_addr", "is --raft-addr"):
            node = self.etcd_node(start=False)
            host, port = getattr(node, name).split(":")
            with socket.create_server((host, int(port))):
                node.start(wait=False)
                node.log_wait(text)
                self.assertEqual(node.process.wait(PATIENCE_S), 69)

    def test_stored_texts_are_reworded_only_in_drax_cli(self) -> None:
        node = self.etcd_node()
        node.call("put", "config/color", b"blue")
        node.call("lock", "job", ttl_ms=600_000)
        for line, text in (
            ("cas config/color red --index 99", "KEY_MODIFIED: the key has a different index"),
            ("put job x", "CANNOT_LOCK: another client holds a lock"),
            ("lease revoke 99", "it may have expired"),
            ("ls conf", "--prefix"),
        ):
            code, _, said = cli_run(*line.split(), endpoints=node.addr)
            self.assertIn(text, said)
            self.assertEqual(code, 1)
