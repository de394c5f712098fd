"""Starts kube-apiserver on the endpoints in `urls`, and sends requests to it."""

from typing import Any

from harness import ports_find
from kube_apiserver import HEADERS, certificate, server_prepare
from programs import ProgramTestCase, Response, fetch

MAPS = "/api/v1/namespaces/default/configmaps"
EVENTS = "/api/v1/namespaces/default/events"
SECRETS = "/api/v1/namespaces/default/secrets"


class ApiServerTestCase(ProgramTestCase):
    def server_start(self, *flags: str) -> None:
        self.port = ports_find(1)[0]
        self.server = self.start(*server_prepare(self.folder, self.urls, self.port), *flags)
        for path in ("/readyz", "/api/v1/namespaces/default"):
            self.eventually(f"kube-apiserver serves {path}", lambda: self.api(path).ok)

    def request_of(self, path: str, method: str = "GET", body: Any = None) -> tuple[Any, ...]:
        """The arguments for fetch() or exchange()."""
        headers = dict(HEADERS)
        if method == "PATCH":
            headers["Content-Type"] = "application/merge-patch+json"
        url = f"https://127.0.0.1:{self.port}{path}"
        return url, method, body, headers, certificate(self.folder)

    def api(self, path: str, method: str = "GET", body: Any = None) -> Response:
        return fetch(*self.request_of(path, method, body))
