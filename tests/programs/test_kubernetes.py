"""kube-apiserver keeps the promises of its API on Drax: pages, watches, conflicts and expiry."""

import json
import os
from typing import Any

from harness import ports_find
from programs import ProgramTestCase, Response, fetch

MAPS = "/api/v1/namespaces/default/configmaps"
EVENTS = "/api/v1/namespaces/default/events"
SECRETS = "/api/v1/namespaces/default/secrets"


def versions(items: list[Any]) -> list[str]:
    return [item["metadata"]["name"] + item["data"]["v"] for item in items]


class Kubernetes(ProgramTestCase):
    def api(self, path: str, method: str = "GET", body: Any = None) -> Response:
        headers = {"Authorization": "Bearer secret"}
        if method == "PATCH":
            headers["Content-Type"] = "application/merge-patch+json"
        certificate = os.path.join(self.folder, "certs/apiserver.crt")
        return fetch(f"https://127.0.0.1:{self.port}{path}", method, body, headers, certificate)

    def map_create(self, name: str) -> Response:
        metadata = {"name": name, "labels": {"l": "in"}}
        return self.api(MAPS, "POST", {"metadata": metadata, "data": {"v": "1"}})

    def watch(self, query: str) -> list[tuple[str, ...]]:
        lines = self.api(f"{MAPS}?watch=1&timeoutSeconds=2&{query}").text.splitlines()
        return [(event["type"], *versions([event["object"]])) for event in map(json.loads, lines)]

    def server_start(self, cache: str) -> None:
        self.port = ports_find(1)[0]
        self.finish(self.start("openssl", "genrsa", "-out", "sa.key", "2048"))
        self.server = self.start(
            "kube-apiserver", f"--etcd-servers={','.join(self.urls)}", f"--watch-cache={cache}",
            "--etcd-compaction-interval=15s", "--event-ttl=3s", "--cert-dir=certs",
            "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
            f"--secure-port={self.port}", "--permit-address-sharing",
            "--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.0.0.0/24",
            "--service-account-issuer=https://localhost", "--service-account-key-file=sa.key",
            "--service-account-signing-key-file=sa.key", "--authorization-mode=RBAC",
            "--token-auth-file", self.file_write("tokens", "secret,admin,1,system:masters\n"))
        for path in ("/readyz", "/api/v1/namespaces/default"):
            self.eventually(f"kube-apiserver serves {path}", lambda: self.api(path).ok)

    def pages_and_watches_check(self) -> str:
        """Returns the resource version of the list that it has read."""
        for name in "abcde":
            self.assertEqual(self.map_create(name).status, 201)
        self.assertEqual(self.map_create("a").json()["reason"], "AlreadyExists")
        page = self.api(f"{MAPS}?limit=2").json()
        version = page["metadata"]["resourceVersion"]
        self.assertEqual(versions(page["items"]), ["a1", "b1"])
        self.assertEqual(page["metadata"]["remainingItemCount"], 3)

        self.api(f"{MAPS}/c", "PATCH", {"metadata": {"labels": {"l": "out"}}, "data": {"v": "2"}})
        self.api(f"{MAPS}/d", "DELETE")
        rest = self.api(f"{MAPS}?limit=9&continue={page['metadata']['continue']}").json()
        self.assertEqual(versions(rest["items"]), ["c1", "d1", "e1"])
        # An object that no longer matches the selector is reported with its previous value.
        self.assertEqual(self.watch(f"resourceVersion={version}&labelSelector=l%3Din"),
                         [("DELETED", "c1"), ("DELETED", "d1")])
        stale = {"metadata": {"name": "c", "resourceVersion": version}}
        self.assertEqual(self.api(f"{MAPS}/c", "PUT", stale).json()["reason"], "Conflict")
        return version

    def consistent_list_check(self) -> None:
        """After a write of another kind of object, the watch cache must ask for progress."""
        self.assertTrue(self.api(SECRETS, "POST", {"metadata": {"name": "elsewhere"}}).ok)
        self.assertEqual(versions(self.api(MAPS).json()["items"]), ["a1", "b1", "c2", "e1"])

    def expiry_check(self) -> None:
        event = {"metadata": {"name": "v"}, "involvedObject": {"namespace": "default"}}
        self.assertTrue(self.api(EVENTS, "POST", event).ok)
        self.eventually("the event expires", lambda: self.api(f"{EVENTS}/v").status == 404)

    def failover_check(self) -> None:
        version = self.api(MAPS).json()["metadata"]["resourceVersion"]
        self.drax_leader_kill()
        self.eventually("a write succeeds", lambda: self.map_create("f").status in (201, 409))
        self.eventually("a watch reports the write",
                        lambda: self.watch(f"resourceVersion={version}") == [("ADDED", "f1")])

    def scenario_run(self, cache: str) -> None:
        self.server_start(cache)
        version = self.pages_and_watches_check()
        self.consistent_list_check()
        self.expiry_check()
        old = f"{MAPS}?resourceVersion={version}&resourceVersionMatch=Exact"
        self.eventually("the old list is compacted", lambda: self.api(old).status == 410)
        self.assertNotRegex("\n".join(self.server.lines()), "PrevKv=nil|compact failed")
        self.failover_check()

    def test_with_the_watch_cache(self) -> None:
        self.scenario_run("true")

    def test_without_the_watch_cache(self) -> None:
        self.scenario_run("false")
