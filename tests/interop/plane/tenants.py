"""The workload. Each tenant keeps Deployments and custom objects in a namespace of its own. Once a
minute it changes some of them, and uses and deletes another namespace. So the amount of live data
is constant, and a store that keeps up gets the same work as any other."""

import collections
import contextlib
import functools
import itertools
import random
import threading
import time
from collections.abc import Callable
from typing import Any

from plane.api import STUCK_S, Cache, Client, Servers
from plane.kubelets import is_true
from plane.record import DEFINITION, DEPLOYMENT, JOB, NAMESPACE, WIDGET, Entry, Kind, Record

ROUND_S = 60
DEPLOYMENTS, REPLICAS = 10, 5  # that a tenant keeps
WIDGETS, WIDGETS_CHANGED = 50, 5
WIDGET_BYTES = 1000
SCHEMA = {"type": "object", "properties": {
    "spec": {"type": "object", "properties": {"data": {"type": "string"}}}}}
WIDGET_DEFINITION = {
    "group": "example.com", "scope": "Namespaced",
    "names": {"kind": WIDGET.name, "plural": WIDGET.plural},
    "versions": [{"name": "v1", "served": True, "storage": True,
                  "schema": {"openAPIV3Schema": SCHEMA}}],
}


def template(name: str, restart: str) -> dict[str, Any]:
    return {"metadata": {"labels": {"app": name}},
            "spec": {"restartPolicy": restart, "terminationGracePeriodSeconds": 5,
                     "containers": [{"name": "main", "image": "example.invalid/app:0"}]}}


def is_rolled_out(deployment: Any) -> bool:
    status = deployment["status"]
    return status.get("observedGeneration") == deployment["metadata"]["generation"] and all(
        status.get(count) == deployment["spec"]["replicas"]
        for count in ("replicas", "updatedReplicas", "availableReplicas"))


def widget_data() -> str:
    return random.randbytes(WIDGET_BYTES // 2).hex()


class Workload:
    def __init__(self, servers: Servers, record: Record, count: int) -> None:
        self.servers = servers
        self.run = servers.run
        self.record = record
        self.count = count
        self.pods = count * DEPLOYMENTS * REPLICAS  # between rounds
        self.caches = {kind: Cache(servers, kind.path()) for kind in (NAMESPACE, DEPLOYMENT, JOB)}
        self.settled: list[int] = []
        self.threads: list[threading.Thread] = []
        self.go = threading.Event()
        self.finish = threading.Event()  # each tenant then begins one last round

    def define(self) -> None:
        with contextlib.closing(Client(self.servers, 0)) as client:
            self.record.create(client, DEFINITION, "", "widgets.example.com",
                               spec=WIDGET_DEFINITION)

    def start(self) -> None:
        for cache in self.caches.values():
            self.run.spawn(cache.follow)
        self.threads = [self.run.spawn(Tenant(self, number).work) for number in range(self.count)]


class Tenant:
    def __init__(self, workload: Workload, number: int) -> None:
        self.workload = workload
        self.run = workload.run
        self.record = workload.record
        self.number = number
        self.home = f"tenant-{number}"
        self.client = Client(workload.servers, number)
        self.names = (f"widget-{serial}" for serial in itertools.count())
        self.deployments: collections.deque[Entry] = collections.deque()
        self.widgets: collections.deque[Entry] = collections.deque()

    def work(self) -> None:
        with contextlib.closing(self.client):
            self.settle()
            while not self.workload.go.is_set():
                self.run.sleep(0.25)
            due = time.monotonic() + ROUND_S * self.number / self.workload.count
            for number in itertools.count():
                while time.monotonic() < due and not self.workload.finish.is_set():
                    self.run.sleep(0.25)
                last, began = self.workload.finish.is_set(), time.monotonic()
                self.client.move()
                try:
                    self.round(f"{self.home}-round-{number}")
                    self.run.took("round", began)
                except AssertionError as error:
                    self.run.problem(str(error))
                if last:
                    return
                due += ROUND_S * (1 + (began - due) // ROUND_S)

    def settle(self) -> None:
        self.record.create(self.client, NAMESPACE, "", self.home)
        self.widgets.extend(self.widget_create(self.home) for _ in range(WIDGETS))
        for number in range(DEPLOYMENTS):
            self.deployments.append(self.deploy(self.home, f"app-{number}", REPLICAS))
        self.workload.settled.append(self.number)

    def round(self, name: str) -> None:
        self.deployments.rotate()
        self.roll(self.deployments[0])
        for _ in range(WIDGETS_CHANGED):
            self.record.delete(self.client, self.widgets.popleft())
            self.widgets.append(self.widget_create(self.home))
            self.record.update(self.client, random.choice(self.widgets), "/spec/data",
                               widget_data())

        namespace = self.record.create(self.client, NAMESPACE, "", name)
        for _ in range(WIDGETS_CHANGED):
            self.widget_create(name)
        deployment = self.deploy(name, "app", 2)
        self.change(deployment, "/spec/replicas", 4)
        self.job_run(name)
        self.change(deployment, "/spec/replicas", 3)
        self.record.delete(self.client, namespace, functools.partial(
            self.wait, "namespace deletion", NAMESPACE, namespace, lambda item: item is None))

    def wait(self, what: str, kind: Kind, entry: Entry, done: Callable[[Any], bool]) -> None:
        """Waits until a controller has acted on the last write. It only reads the cache."""
        cache, began = self.workload.caches[kind], time.monotonic()
        while cache.version < entry.version or not done(cache.items.get(entry.uid)):
            assert time.monotonic() - began < STUCK_S, (
                f"the {what} of {entry} is stuck; at version {cache.version} it is "
                f"{cache.items.get(entry.uid)}")
            self.run.sleep(0.25)
        self.run.took(what, began)

    def widget_create(self, namespace: str) -> Entry:
        return self.record.create(self.client, WIDGET, namespace, next(self.names),
                                  spec={"data": widget_data()})

    def deploy(self, namespace: str, name: str, replicas: int) -> Entry:
        spec = {"replicas": replicas, "revisionHistoryLimit": 1,
                "selector": {"matchLabels": {"app": name}}, "template": template(name, "Always")}
        entry = self.record.create(self.client, DEPLOYMENT, namespace, name, spec=spec)
        self.wait("rollout", DEPLOYMENT, entry, lambda item: item and is_rolled_out(item))
        return entry

    def change(self, entry: Entry, field: str, value: Any) -> None:
        self.record.update(self.client, entry, field, value)
        self.wait("rollout", DEPLOYMENT, entry, lambda item: item and is_rolled_out(item))

    def roll(self, entry: Entry) -> None:
        self.change(entry, "/spec/template/spec/containers/0/image",
                    f"example.invalid/app:{entry.serial + 1}")

    def job_run(self, namespace: str) -> None:
        spec = {"completions": 4, "parallelism": 2, "template": template("job", "Never")}
        entry = self.record.create(self.client, JOB, namespace, "job", spec=spec)
        self.wait("Job", JOB, entry, lambda item: item and is_true(item, "Complete"))
