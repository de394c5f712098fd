"""kube-apiserver keeps the promises of its API on Drax: pages, watches, conflicts and expiry."""

import json
from typing import Any

from apiserver import EVENTS, MAPS, SECRETS, ApiServerTestCase
from programs import Response


def versions(items: list[Any]) -> list[str]:
    return [item["metadata"]["name"] + item["data"]["v"] for item in items]


class Kubernetes(ApiServerTestCase):
    def map_create(self, name: str) -> Response:
        metadata = {"name": name, "labels": {"l": "in"}}
        return self.api(MAPS, "POST", {"metadata": metadata, "data": {"v": "1"}})

    def watch(self, query: str) -> list[tuple[str, ...]]:
        lines = self.api(f"{MAPS}?watch=1&timeoutSeconds=2&{query}").text.splitlines()
        return [(event["type"], *versions([event["object"]])) for event in map(json.loads, lines)]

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
        self.server_start(f"--watch-cache={cache}", "--etcd-compaction-interval=15s",
                          "--event-ttl=3s")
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
