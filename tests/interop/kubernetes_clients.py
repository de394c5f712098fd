"""Clients that write, list and watch one resource of a kube-apiserver, and check what they get."""

import collections
import itertools
import json
import random
import threading
import time
import traceback
from collections.abc import Callable
from typing import Any

from apiserver import ApiServerTestCase
from objects import DELETED, Ledger, View, step_of, version_of
from programs import HTTP_ERRORS, PATIENCE_S, Response, exchange
from workload import SEED

WRITERS = 2  # of each resource
WRITE_PAUSE_S = 0.15
LIST_PAUSE_S = 3
PAGE_OBJECTS = 50
LIVE_OBJECTS = 20  # of each writer, besides those that it keeps
KEPT_SHARE = 0.05
# kube-apiserver takes its endpoints in turn, so every third request waits for a frozen node.
TIMEOUT = "timeout=2s"


class Ended(Exception):
    """The load has ended."""


class Load:
    """The clients' threads and their counts. `problems` has the checks that failed."""

    def __init__(self, test: ApiServerTestCase) -> None:
        self.test = test
        self.threads: list[threading.Thread] = []
        self.problems: list[str] = []
        self.ending = threading.Event()
        self.lock = threading.Lock()
        self.counts: collections.Counter[str] = collections.Counter()
        self.written_at = time.monotonic()
        self.longest_gap_s = 0.0

    def thread_start(self, work: Callable[[], None]) -> None:
        def run() -> None:
            try:
                work()
            except Ended:
                pass
            except Exception:
                self.problems.append(traceback.format_exc())

        self.threads.append(threading.Thread(target=run, daemon=True))
        self.threads[-1].start()

    def end(self) -> None:
        self.ending.set()
        for thread in self.threads:
            thread.join(PATIENCE_S)

    def pause(self, seconds: float) -> None:
        if self.ending.wait(seconds):
            raise Ended

    def count(self, what: str) -> None:
        with self.lock:
            self.counts[what] += 1

    def write_count(self, what: str) -> None:
        with self.lock:
            now = time.monotonic()
            self.longest_gap_s = max(self.longest_gap_s, now - self.written_at)
            self.written_at = now
            self.counts[what] += 1

    def request(self, path: str, method: str = "GET", body: Any = None,
                query: str = "") -> tuple[Response, bool]:
        """Repeats a request until its outcome is known. Also returns whether it was repeated."""
        deadline, repeated = time.monotonic() + PATIENCE_S, False
        while True:
            response = self.test.api(f"{path}?{TIMEOUT}{query}", method, body)
            if 0 < response.status < 500 and response.status != 429:
                return response, repeated
            assert time.monotonic() < deadline, f"{method} {path} keeps failing: {response}"
            self.count("failed requests")
            repeated = True
            self.pause(0.1)


class Resource:
    """The clients of one resource. `cached`: kube-apiserver has a watch cache for it."""

    def __init__(self, load: Load, path: str, cached: bool) -> None:
        self.load = load
        self.path = path
        self.cached = cached
        self.ledger = Ledger()
        self.view = self.list_read()

    def start(self) -> None:
        for number in range(WRITERS):
            self.load.thread_start(Writer(self, f"w{number}").run)
        self.load.thread_start(self.lists_run)
        self.load.thread_start(self.watches_run)

    def list_read(self) -> View:
        """Reads a consistent list in pages, and checks it."""
        before, items, token = dict(self.ledger.acknowledged), [], ""
        while True:
            response, _ = self.load.request(self.path,
                                            query=f"&limit={PAGE_OBJECTS}&continue={token}")
            assert response.ok, response
            page = response.json()
            items += page["items"]
            token = page["metadata"].get("continue")
            if not token:
                self.ledger.list_check(before, items)
                self.load.count("lists")
                return View(items, version_of(page))

    def lists_run(self) -> None:
        while True:
            self.load.pause(LIST_PAUSE_S)
            self.list_read()

    def watches_run(self) -> None:
        while True:
            self.load.pause(0.2)
            query = "watch=1&allowWatchBookmarks=1&timeoutSeconds=10"
            path = f"{self.path}?{query}&resourceVersion={self.view.version}"
            self.load.count("watches")
            try:
                with exchange(*self.load.test.request_of(path)) as response:
                    while (line := response.readline()).endswith(b"\n"):
                        message = json.loads(line)
                        if response.status == 200 and message["type"] != "ERROR":
                            self.view.event_take(message["type"], message["object"])
                            self.load.count("events")
                            self.load.pause(0)
                        else:
                            self.watch_failed(message.get("object", message))
                            break
            except HTTP_ERRORS:
                self.load.count("failed watches")

    def watch_failed(self, status: Any) -> None:
        """If the cache's own watch ends with "no leader", kube-apiserver rebuilds the cache, and
        tells its clients to list again. Without a cache, a watch must always be resumable."""
        self.load.count("failed watches")
        if status["code"] == 410:
            assert self.cached, f"a watch cannot be resumed: {status}"
            self.view = self.list_read()
            self.load.count("relists")


class Writer:
    """Creates, updates and deletes objects of its own. Every write is conditional, so it is applied
    only once even if it is repeated."""

    def __init__(self, resource: Resource, name: str) -> None:
        self.load, self.path, self.ledger = resource.load, resource.path, resource.ledger
        self.names = (f"{name}-{number}" for number in itertools.count())
        self.random = random.Random(f"{SEED} {self.path} {name}")
        self.live: dict[str, Any] = {}

    def run(self) -> None:
        while True:
            self.load.pause(WRITE_PAUSE_S)
            if self.live and self.random.random() < 0.5:
                self.update(self.random.choice(list(self.live)))
            elif len(self.live) < LIVE_OBJECTS:
                self.create(next(self.names))
            else:
                self.delete(next(iter(self.live)))

    def write(self, method: str, name: str, step: int, **metadata: str) -> tuple[Any, bool]:
        """Returns the object, and whether the request was repeated."""
        self.ledger.sent[name] = step
        body = {"metadata": {"name": name, "annotations": {"step": str(step)}, **metadata}}
        path = f"{self.path}/{name}"
        response, repeated = self.load.request(self.path if step == 1 else path, method, body)
        if repeated and response.status == 409:  # an earlier attempt was applied
            response, _ = self.load.request(path)
        assert response.ok and step_of(response.json()) == step, f"{name}, step {step}: {response}"
        self.ledger.created.setdefault(name, version_of(response.json()))
        self.ledger.acknowledged[name] = step
        return response.json(), repeated

    def create(self, name: str) -> None:
        item, repeated = self.write("POST", name, 1)
        self.load.write_count("creates")
        # An attempt that is stuck in a frozen node would create the object again after a deletion.
        if not repeated and self.random.random() >= KEPT_SHARE:
            self.live[name] = item

    def update(self, name: str) -> None:
        old = self.live[name]
        self.live[name], _ = self.write("PUT", name, step_of(old) + 1,
                                        resourceVersion=str(version_of(old)))
        self.load.write_count("updates")

    def delete(self, name: str) -> None:
        del self.live[name]
        self.ledger.sent[name] = DELETED
        response, repeated = self.load.request(f"{self.path}/{name}", "DELETE")
        assert response.ok or (repeated and response.status == 404), f"{name}: {response}"
        self.ledger.acknowledged[name] = DELETED
        self.load.write_count("deletes")
