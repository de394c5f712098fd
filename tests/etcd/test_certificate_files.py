"""A node notices by itself that its certificate files have changed."""

import pathlib
import shutil
import ssl

from etcd_harness import EtcdTestCase, Secrets
from harness import wait_until


class CertificateFiles(EtcdTestCase):
    def test_a_swapped_symbolic_link(self) -> None:
        """That is how Kubernetes updates a mounted Secret."""
        volume = pathlib.Path(self.directory())
        for version in "first", "second":
            secrets = Secrets()
            self.addCleanup(secrets.close)
            (volume / version).mkdir()
            shutil.copy(secrets.server_cert, volume / version / "cert")
            shutil.copy(secrets.server_key, volume / version / "key")
        (volume / "data").symlink_to("first")
        for name in "cert", "key":
            (volume / name).symlink_to(f"data/{name}")
        node = self.etcd_node(flags=[f"--etcd-cert={volume}/cert", f"--etcd-key={volume}/key"])
        (volume / "next").symlink_to("second")
        (volume / "next").rename(volume / "data")
        wait_until(lambda: "certificates reloaded" in "\n".join(node.log), 30, "the reload")
        host, port = node.etcd.split(":")
        self.assertEqual(ssl.get_server_certificate((host, int(port))),
                         (volume / "second/cert").read_text())
