"""The test's own record of the objects that it has written, and its comparison with the store.

Names are never used twice, and one thread writes each object. A label counts the object's updates,
and each update requires the previous count. So an attempt that arrives late changes nothing, with
one exception: a late creation can succeed after the deletion, and gives an object with a new uid.
"""

import dataclasses
import re
from collections.abc import Callable
from typing import Any, NamedTuple

from plane.api import JSON_PATCH, Client, Run, version_of
from plane.stores import Pair

# These find the values in JSON and in protobuf. An object's own uid precedes any other.
UID = re.compile(rb"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")
SERIAL = re.compile(rb"serial-(\d+)-end")


class Kind(NamedTuple):
    name: str
    api: str
    plural: str
    prefix: str  # of its keys in the store

    def path(self, namespace: str = "") -> str:
        root = "/apis" if "/" in self.api else "/api"
        scope = f"/namespaces/{namespace}" if namespace else ""
        return f"{root}/{self.api}{scope}/{self.plural}"


NAMESPACE = Kind("Namespace", "v1", "namespaces", "/registry/namespaces/")
NODE = Kind("Node", "v1", "nodes", "/registry/minions/")
POD = Kind("Pod", "v1", "pods", "/registry/pods/")
DEPLOYMENT = Kind("Deployment", "apps/v1", "deployments", "/registry/deployments/")
JOB = Kind("Job", "batch/v1", "jobs", "/registry/jobs/")
DEFINITION = Kind("CustomResourceDefinition", "apiextensions.k8s.io/v1",
                  "customresourcedefinitions", "/registry/apiextensions.k8s.io/")
WIDGET = Kind("Widget", "example.com/v1", "widgets", "/registry/example.com/widgets/")
RECORDED = NAMESPACE, NODE, DEPLOYMENT, JOB, DEFINITION, WIDGET


@dataclasses.dataclass
class Entry:
    """What has been acknowledged about an object."""

    path: str
    namespace: str
    uid: str
    version: int
    serial: int = 0
    deleting: bool = False


def label(serial: int) -> str:
    return f"serial-{serial}-end"


def uid_of(pair: Pair) -> str:
    found = UID.search(pair.value)
    return found[0].decode() if found else ""


class Record:
    def __init__(self, run: Run) -> None:
        self.run = run
        self.entries: dict[str, Entry] = {}  # by uid
        self.deleted: set[str] = set()

    def create(self, client: Client, kind: Kind, namespace: str, name: str, **fields: Any) -> Entry:
        path = f"{kind.path(namespace)}/{name}"
        body = {"apiVersion": kind.api, "kind": kind.name,
                "metadata": {"name": name, "labels": {"serial": label(0)}}, **fields}
        response, repeated = client.request("POST", kind.path(namespace), body)
        if repeated and response.status == 409:
            response, _ = client.request("GET", path)
        assert response.ok, f"cannot create {path}: {response}"
        item = response.json()
        entry = Entry(path, namespace, item["metadata"]["uid"], version_of(item))
        self.entries[entry.uid] = entry
        self.run.count("recorded creations")
        return entry

    def update(self, client: Client, entry: Entry, field: str, value: Any) -> None:
        serial = "/metadata/labels/serial"
        patch = [{"op": "test", "path": serial, "value": label(entry.serial)},
                 {"op": "replace", "path": serial, "value": label(entry.serial + 1)},
                 {"op": "replace", "path": field, "value": value}]
        response, repeated = client.request("PATCH", entry.path, patch, JSON_PATCH)
        if repeated and response.status == 422:
            response, _ = client.request("GET", entry.path)
        assert response.ok, f"cannot update {entry}: {response}"
        item = response.json()
        found = item["metadata"]["uid"], item["metadata"]["labels"]["serial"]
        assert found == (entry.uid, label(entry.serial + 1)), f"{entry} has become {found}"
        entry.version, entry.serial = version_of(item), entry.serial + 1
        self.run.count("recorded updates")

    def delete(self, client: Client, entry: Entry,
               finish: Callable[[], None] = lambda: None) -> None:
        """Deletes an object, or a namespace with its objects. `finish` waits for finalizers."""
        inside = [other for other in list(self.entries.values())
                  if entry.path == f"{NAMESPACE.path()}/{other.namespace}"]
        for doomed in entry, *inside:
            doomed.deleting = True
        response, repeated = client.request("DELETE", entry.path)
        assert response.ok or (repeated and response.status in (404, 409)), \
            f"cannot delete {entry}: {response}"
        finish()
        for doomed in entry, *inside:
            self.deleted.add(doomed.uid)
            del self.entries[doomed.uid]
            self.run.count("recorded deletions")

    def compare(self, name: str, read: Callable[[str], list[Pair]]) -> None:
        """Reads a member directly, because kube-apiserver's caches could hide a loss. Writes may
        go on: the member must have at least what was acknowledged before the read."""
        expected = [(entry, entry.version, entry.serial) for entry in list(self.entries.values())]
        deleted = self.deleted.copy()
        stored = {uid_of(pair): pair for kind in RECORDED for pair in read(kind.prefix)}
        for uid in deleted.intersection(stored):
            self.run.problem(f"{name} has {stored[uid].key} again after its deletion")
        for entry, version, serial in expected:
            pair = stored.get(entry.uid)
            if not pair:
                if not entry.deleting:
                    self.run.problem(f"{name} has lost {entry.path}")
            elif pair.revision < version or int(SERIAL.findall(pair.value)[0]) < serial:
                self.run.problem(f"{name} has lost update {serial} of {entry.path}")
        self.run.count("comparisons with the record")
