"""Certificates that have the subject of their CA, and CAs that share a name, as cfssl makes them.
The source of the import is another Drax. test_etcd_tls.c has the other faults of a chain."""

import pathlib
import subprocess

from etcd_harness import EtcdTestCase
from harness import cli_run

EXIT_CONFIG = 78


class SharedNames(EtcdTestCase):
    def certificate(self, name: str, issuer: str = "", address: str = "", days: int = 9) -> str:
        """Makes NAME.crt and NAME.key without key identifiers, and returns the first's path."""
        def openssl(words: str) -> None:
            subprocess.run(["openssl", *words.split()], cwd=self.folder, check=True, timeout=60,
                           capture_output=True)

        own = f"subjectAltName=IP:{address}" if issuer else "basicConstraints=CA:TRUE"
        (self.folder / "extensions").write_text(f"{own}\nauthorityKeyIdentifier=none\n")
        openssl(f"req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout {name}.key "
                "-subj /CN=kubernetes -out request")
        signer = f"-CA {issuer}.crt -CAkey {issuer}.key" if issuer else f"-key {name}.key"
        openssl(f"x509 -req -in request {signer} -days {days} -extfile extensions -out {name}.crt")
        return str(self.folder / f"{name}.crt")

    def test_the_port_and_the_import_accept_only_what_a_trusted_ca_has_signed(self) -> None:
        self.folder = pathlib.Path(self.directory())
        authorities = [pathlib.Path(self.certificate(name)) for name in ("old", "new")]
        self.certificate("stranger")
        trusted = self.folder / "trusted.crt"
        trusted.write_text("".join(path.read_text() for path in authorities))
        client = self.certificate("client", "new", "127.0.0.1")
        server, key = self.certificate("server", "new", "127.0.0.1"), f"{self.folder}/server.key"
        source = self.etcd_node("source", tls=True, flags=[
            "--etcd-cert", server, "--etcd-key", key, "--etcd-ca", str(trusted)])
        source.call("put", "k", "v")
        target = self.node()

        def run_import() -> tuple[int, str]:
            code, _, err = cli_run(
                "import", "--from-etcd", source.etcd_url, "--observe=0", f"--etcd-ca={trusted}",
                f"--etcd-cert={client}", f"--etcd-key={self.folder}/client.key",
                endpoints=target.addr)
            return code, err

        code, err = run_import()
        self.assertEqual(code, 0, err)
        self.assertTrue(target.call("exists", "k")["exists"])
        for issuer, address, days, reason in (("stranger", "127.0.0.1", 9, "signature"),
                                              ("new", "127.0.0.2", 9, "subject name"),
                                              ("new", "127.0.0.1", 0, "expired")):
            source.stop()
            self.certificate("server", issuer, address, days)
            source.start()
            code, err = run_import()
            self.assertEqual(code, EXIT_CONFIG, err)
            self.assertIn(reason, err)
