"""Starts kube-apiserver on the endpoints in `urls`, and sends requests to it."""

import os
from typing import Any

from harness import ports_find
from programs import ProgramTestCase, Response, fetch

MAPS = "/api/v1/namespaces/default/configmaps"
EVENTS = "/api/v1/namespaces/default/events"
SECRETS = "/api/v1/namespaces/default/secrets"


class ApiServerTestCase(ProgramTestCase):
    def server_start(self, *flags: str) -> None:
        self.port = ports_find(1)[0]
        self.finish(self.start("openssl", "genrsa", "-out", "sa.key", "2048"))
        self.server = self.start(
            "kube-apiserver", f"--etcd-servers={','.join(self.urls)}", "--cert-dir=certs",
            "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
            f"--secure-port={self.port}", "--permit-address-sharing",
            "--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.0.0.0/24",
            "--service-account-issuer=https://localhost", "--service-account-key-file=sa.key",
            "--service-account-signing-key-file=sa.key", "--authorization-mode=RBAC",
            "--token-auth-file", self.file_write("tokens", "secret,admin,1,system:masters\n"),
            *flags)
        for path in ("/readyz", "/api/v1/namespaces/default"):
            self.eventually(f"kube-apiserver serves {path}", lambda: self.api(path).ok)

    def request_of(self, path: str, method: str = "GET", body: Any = None) -> tuple[Any, ...]:
        """The arguments for fetch() or exchange()."""
        headers = {"Authorization": "Bearer secret"}
        if method == "PATCH":
            headers["Content-Type"] = "application/merge-patch+json"
        certificate = os.path.join(self.folder, "certs/apiserver.crt")
        return f"https://127.0.0.1:{self.port}{path}", method, body, headers, certificate

    def api(self, path: str, method: str = "GET", body: Any = None) -> Response:
        return fetch(*self.request_of(path, method, body))
