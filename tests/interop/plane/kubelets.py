"""Simulated nodes. Each has a thread that does what the control plane sees of a kubelet: it renews
a Lease, reports its Node as ready and its Pods as running, finishes Jobs' Pods, and confirms
deletions. It acts on the newest known state, so a repeated or late request does no harm."""

import contextlib
import datetime
import functools
import queue
import time
from typing import Any

from plane.api import MERGE, RETRY_S, Cache, Client, Servers, is_transient
from plane.record import NODE, POD, Record

LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
RENEW_S, LEASE_S = 10, 40
CAPACITY = {"cpu": "32", "memory": "128Gi", "pods": "110"}


def now() -> str:
    return datetime.datetime.now(datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


def is_true(item: Any, condition: str) -> bool:
    return any(found["type"] == condition and found["status"] == "True"
               for found in item.get("status", {}).get("conditions") or [])


def node_status() -> dict[str, Any]:
    ready = {"type": "Ready", "status": "True", "reason": "KubeletReady",
             "lastHeartbeatTime": now(), "lastTransitionTime": now()}
    return {"capacity": CAPACITY, "allocatable": CAPACITY, "conditions": [ready]}


def pod_status(pod: Any, phase: str) -> dict[str, Any]:
    running = phase == "Running"
    state: Any = {"running": {"startedAt": now()}}
    if not running:
        state = {"terminated": {"exitCode": 0, "finishedAt": now()}}
    conditions = {"PodScheduled": True, "Initialized": True, "ContainersReady": running,
                  "Ready": running}
    return {
        "phase": phase, "startTime": pod["status"].get("startTime", now()),
        "conditions": [{"type": name, "status": str(value), "lastTransitionTime": now()}
                       for name, value in conditions.items()],
        "containerStatuses": [
            {"name": container["name"], "image": container["image"], "imageID": "",
             "ready": running, "restartCount": 0, "state": state}
            for container in pod["spec"]["containers"]],
    }


def next_phase(pod: Any) -> str | None:
    phase = pod["status"]["phase"]
    if phase == "Running" and pod["spec"]["restartPolicy"] == "Never":
        return "Succeeded"
    # The controller manager marks Pods as not ready when their node's Lease is late.
    return "Running" if phase in ("Pending", "Running") and not is_true(pod, "Ready") else None


class Kubelets:
    def __init__(self, servers: Servers, record: Record, count: int) -> None:
        self.servers = servers
        self.run = servers.run
        self.record = record
        self.began = time.monotonic()
        self.queues: dict[str, queue.SimpleQueue[str]] = {
            f"node-{number}": queue.SimpleQueue() for number in range(count)}
        self.nodes = Cache(servers, NODE.path(),
                           lambda node: self.notify(node["metadata"]["name"], node))
        self.pods = Cache(servers, POD.path(),
                          lambda pod: self.notify(pod["spec"].get("nodeName"), pod))
        for cache in self.nodes, self.pods:
            self.run.spawn(cache.follow)
        for number, name in enumerate(self.queues):
            self.run.spawn(functools.partial(self.serve, number, name))

    def notify(self, name: str | None, item: Any) -> None:
        if name:
            self.queues[name].put(item["metadata"]["uid"])

    def ready(self) -> int:
        return sum(is_true(node, "Ready") and not node["spec"].get("taints")
                   for node in list(self.nodes.items.values()))

    def serve(self, number: int, name: str) -> None:
        # Renewals are spread evenly, so that some node always wants to write.
        due = self.began + RENEW_S * number / len(self.queues)
        self.run.sleep(due - time.monotonic())
        with contextlib.closing(Client(self.servers, number)) as client:
            self.record.create(client, NODE, "", name, status=node_status())
            lease = {"holderIdentity": name, "leaseDurationSeconds": LEASE_S, "renewTime": now()}
            client.request("POST", LEASES, {"metadata": {"name": name}, "spec": lease})
            while not self.run.ended.is_set():
                left = due - time.monotonic()
                if left <= 0:
                    self.renew(client, name)
                    due += RENEW_S * (1 + (time.monotonic() - due) // RENEW_S)
                    continue
                with contextlib.suppress(queue.Empty):
                    uid = self.queues[name].get(timeout=min(left, 2))
                    if not self.reconcile(client, uid):
                        self.queues[name].put(uid)
                        self.run.sleep(RETRY_S)

    def renew(self, client: Client, name: str) -> None:
        response, _ = client.request("PATCH", f"{LEASES}/{name}", {"spec": {"renewTime": now()}},
                                     MERGE)
        assert response.ok, f"cannot renew the Lease of {name}: {response}"
        self.run.count("Lease renewals")

    def reconcile(self, client: Client, uid: str) -> bool:
        """Returns False if it must be repeated. After a conflict, the watch brings a new state."""
        node, pod = self.nodes.items.get(uid), self.pods.items.get(uid)
        if node and not is_true(node, "Ready"):
            return self.status_write(client, NODE.path(), node, node_status(), "Nodes ready again")
        if not pod:
            return True
        metadata = pod["metadata"]
        path = POD.path(metadata["namespace"])
        if metadata.get("deletionGracePeriodSeconds"):
            options = {"gracePeriodSeconds": 0, "preconditions": {"uid": uid}}
            return not is_transient(client.attempt("DELETE", f"{path}/{metadata['name']}", options))
        phase = next_phase(pod)
        if not phase or "deletionTimestamp" in metadata:
            return True
        return self.status_write(client, path, pod, pod_status(pod, phase), f"Pods {phase.lower()}")

    def status_write(self, client: Client, path: str, item: Any, status: Any, what: str) -> bool:
        metadata = item["metadata"]
        patch = {"metadata": {"resourceVersion": metadata["resourceVersion"]}, "status": status}
        response = client.attempt("PATCH", f"{path}/{metadata['name']}/status", patch, MERGE)
        if response.ok:
            self.run.count(what)
        elif response.status not in (404, 409) and not is_transient(response):
            self.run.problem(f"cannot report the status of {metadata['name']}: {response}")
        return not is_transient(response)
