"""Drax with keys and etcd with TLS, as stores (store.py): towards clients, and between servers."""

import os
from typing import Any

import load
from keyed import cli, key_give
from peers import Etcd
from store import Drax


class DraxKeyed(Drax):
    """Its clients are a user with one grant."""

    def start(self) -> None:
        key_file = str(self.folder / "key")
        cli("key", "new", key_file)
        for node in self.cluster.nodes:
            key_give(node, key_file)
        super().start()
        cli("user", "add", "bench", "--write", "bench", "--file", str(self.folder / "bench.drax"),
            endpoints=self.cluster.nodes[0].home)

    def target(self) -> str:
        return f"{self.folder / 'bench.drax'},{super().target()}"


class EtcdTls(Etcd):
    """It has no users, and asks its clients for no certificate: less work than Drax does."""

    def argv(self, i: int) -> list[Any]:
        certificate, key = str(self.folder / "certificate"), str(self.folder / "key")
        if not os.path.exists(key):
            make = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes".split()
            name = ["-subj", "/CN=etcd", "-addext", "subjectAltName=IP:127.0.0.1"]
            load.program([*make, *name, "-keyout", key, "-out", certificate])
            os.environ["SSL_CERT_FILE"] = certificate  # whom a program in Go believes
        plain = [word.replace("http://", "https://") for word in super().argv(i)]
        return [*plain, "--cert-file", certificate, "--key-file", key, "--peer-auto-tls"]

    def endpoint(self, i: int) -> str:
        return f"https://{super().endpoint(i)}"
