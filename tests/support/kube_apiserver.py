"""How the tests and the benchmarks start kube-apiserver: on loopback, with one administrator."""

import os
import pathlib
import subprocess
from collections.abc import Iterable

HEADERS = {"Authorization": "Bearer secret"}


def server_prepare(folder: str, urls: Iterable[str], port: int) -> list[str]:
    """Writes the server's key and its users into `folder`, and returns its command line."""
    key, tokens = pathlib.Path(folder, "sa.key"), pathlib.Path(folder, "tokens")
    subprocess.run(["openssl", "genrsa", "-out", key, "2048"], check=True, capture_output=True)
    tokens.write_text("secret,admin,1,system:masters\n", encoding="ascii")
    return [
        "kube-apiserver", f"--etcd-servers={','.join(urls)}", f"--cert-dir={folder}/certs",
        "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
        f"--secure-port={port}", "--permit-address-sharing",
        "--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.0.0.0/24",
        "--service-account-issuer=https://localhost", f"--service-account-key-file={key}",
        f"--service-account-signing-key-file={key}", "--authorization-mode=RBAC",
        f"--token-auth-file={tokens}"]


def certificate(folder: str) -> str:
    """The server creates this file when it starts."""
    return os.path.join(folder, "certs/apiserver.crt")
