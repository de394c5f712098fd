"""Clients of several kube-apiservers: requests, and caches that watches keep up to date."""

import collections
import contextlib
import http.client
import json
import ssl
import threading
import time
import traceback
from collections.abc import Callable
from typing import Any

from kube_apiserver import HEADERS
from programs import HTTP_ERRORS, Response

REQUEST_S = 10  # a kubelet's timeout
RETRY_S = 0.5
WATCH_S = 60
# Some controllers recover from an unknown outcome only with a timer of five minutes.
STUCK_S = 420
MERGE, JSON_PATCH = "application/merge-patch+json", "application/json-patch+json"


class Ended(Exception):
    """The test is over, so the thread must end."""


class Run:
    """What the threads of a test share. A problem fails the test, but only at its end."""

    def __init__(self) -> None:
        self.began = time.monotonic()
        self.ended = threading.Event()
        self.lock = threading.Lock()
        self.threads: list[threading.Thread] = []
        self.problems: list[str] = []
        self.counts: collections.Counter[str] = collections.Counter()
        self.longest: dict[str, float] = collections.defaultdict(float)
        self.last_write: float | None = None  # None until outages are measured

    def say(self, text: str) -> None:
        print(f"{time.monotonic() - self.began:5.0f} s: {text}\n", end="", flush=True)

    def problem(self, text: str) -> None:
        if text not in self.problems:
            self.problems.append(text)
            self.say(f"PROBLEM: {text}")

    def count(self, what: str) -> None:
        with self.lock:
            self.counts[what] += 1

    def took(self, what: str, began: float) -> None:
        with self.lock:
            self.counts[f"{what}s"] += 1
            self.longest[what] = max(self.longest[what], time.monotonic() - began)

    def write_count(self) -> None:
        with self.lock:
            self.counts["acknowledged writes"] += 1
            if self.last_write is not None:
                before, self.last_write = self.last_write, time.monotonic()
                outage = self.last_write - before
                self.longest["write outage"] = max(self.longest["write outage"], outage)

    def sleep(self, seconds: float) -> None:
        if self.ended.wait(max(seconds, 0)):
            raise Ended

    def spawn(self, work: Callable[[], None]) -> threading.Thread:
        def guarded() -> None:
            try:
                work()
            except Ended:
                pass
            except Exception:
                if not self.ended.is_set():
                    self.problem(traceback.format_exc())

        thread = threading.Thread(target=guarded, daemon=True)
        self.threads.append(thread)
        thread.start()
        return thread

    def join(self) -> None:
        """Call it after the servers have ended, because a watch blocks until then."""
        self.ended.set()
        for thread in self.threads:
            thread.join(WATCH_S)


def is_transient(response: Response) -> bool:
    """Such a request may or may not have had its effect."""
    return response.status in (0, 429) or response.status >= 500


class Servers:
    def __init__(self, run: Run, ports: list[int], ca_file: str) -> None:
        self.run = run
        self.ports = ports
        self.context = ssl.create_default_context(cafile=ca_file)

    def connection(self, number: int, timeout: float) -> http.client.HTTPSConnection:
        return http.client.HTTPSConnection("127.0.0.1", self.ports[number % len(self.ports)],
                                           timeout=timeout, context=self.context)


class Client:
    """One thread's connection. It moves to the next server after a transient error."""

    def __init__(self, servers: Servers, number: int) -> None:
        self.servers = servers
        self.run = servers.run
        self.number = number
        self.connection = servers.connection(number, REQUEST_S + 5)

    def close(self) -> None:
        self.connection.close()

    def move(self) -> None:
        self.close()
        self.number += 1
        self.connection = self.servers.connection(self.number, REQUEST_S + 5)

    def attempt(self, method: str, path: str, body: Any = None,
                content: str = "application/json") -> Response:
        try:
            self.connection.request(method, f"{path}?timeout={REQUEST_S}s",
                                    None if body is None else json.dumps(body).encode(),
                                    {**HEADERS, "Content-Type": content})
            answer = self.connection.getresponse()
            response = Response(answer.status, answer.read().decode())
        except HTTP_ERRORS as error:
            response = Response(0, str(error))
        if is_transient(response):
            self.run.count("failed requests")
            self.move()
        elif response.ok and method != "GET":
            self.run.write_count()
        return response

    def request(self, method: str, path: str, body: Any = None,
                content: str = "application/json") -> tuple[Response, bool]:
        """Repeats a request until it has a definite response. Also returns whether an earlier
        attempt may have had an effect."""
        deadline, repeated = time.monotonic() + STUCK_S, False
        while is_transient(response := self.attempt(method, path, body, content)):
            assert time.monotonic() < deadline, f"{method} {path} keeps failing: {response}"
            self.run.sleep(RETRY_S)
            repeated = True
        return response, repeated


def version_of(item: Any) -> int:
    return int(item["metadata"]["resourceVersion"])


class Cache:
    """All objects of one kind by their uid, as of `version`. It calls `changed` with each new
    state of an object, and reports an object that appears again after its deletion."""

    def __init__(self, servers: Servers, path: str,
                 changed: Callable[[Any], None] = lambda _: None) -> None:
        self.servers = servers
        self.run = servers.run
        self.path = path
        self.changed = changed
        self.items: dict[str, Any] = {}
        self.deleted: set[str] = set()
        self.version = 0

    def follow(self) -> None:
        with contextlib.closing(Client(self.servers, 0)) as client:
            expired = True
            while True:
                if expired:
                    self.list_read(client)
                try:
                    expired = self.watch(client.number)
                except HTTP_ERRORS:
                    expired = False
                self.run.sleep(RETRY_S)
                client.move()

    def list_read(self, client: Client) -> None:
        response, _ = client.request("GET", self.path)
        assert response.ok, f"{self.path}: {response}"
        listed = response.json()
        if version_of(listed) < self.version:
            self.run.problem(f"{self.path} went back from {self.version} to {version_of(listed)}")
        for uid in set(self.items) - {item["metadata"]["uid"] for item in listed["items"]}:
            self.remove(uid)
        for item in listed["items"]:
            self.store(item)
        self.version = version_of(listed)

    def watch(self, server: int) -> bool:
        """Returns whether `version` has become too old for a watch."""
        query = f"watch=1&allowWatchBookmarks=true&timeoutSeconds={WATCH_S}"
        with contextlib.closing(self.servers.connection(server, WATCH_S + 15)) as connection:
            connection.request("GET", f"{self.path}?{query}&resourceVersion={self.version}",
                               headers=HEADERS)
            response = connection.getresponse()
            status = response.status
            while status == 200 and (line := response.readline()).endswith(b"\n"):
                event = json.loads(line)
                if event["type"] == "ERROR":
                    status = event["object"]["code"]
                else:
                    self.event_apply(event["type"], event["object"])
        if status == 410:
            self.run.count("expired watches")
        return status == 410

    def event_apply(self, kind: str, item: Any) -> None:
        if kind == "DELETED":
            self.remove(item["metadata"]["uid"])
        elif kind != "BOOKMARK":
            self.store(item)
        self.version = max(self.version, version_of(item))

    def store(self, item: Any) -> None:
        metadata = item["metadata"]
        metadata.pop("managedFields", None)
        if metadata["uid"] in self.deleted:
            self.run.problem(f"{self.path}: {metadata['name']} came back after its deletion")
        self.items[metadata["uid"]] = item
        self.changed(item)

    def remove(self, uid: str) -> None:
        self.items.pop(uid, None)
        self.deleted.add(uid)
