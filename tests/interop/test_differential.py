"""Sends the same random requests and watches to etcd and to three Drax nodes, and compares every
field of every response. differences.py has the differences that are allowed.

DRAX_TEST_SEEDS=FIRST,COUNT chooses other seeds, and DRAX_TEST_ETCD names another etcd program.
"""

import contextlib
import copy
import os
from collections.abc import Callable
from typing import Any

import differences
from api_client import Client, Leases, Message, WatchStream
from etcd_harness import EtcdTestCase
from etcd_member import EtcdMember
from programs import etcd_addrs, fetch
from random_requests import BULK_KEYS, FEW_KEYS, MANY_KEYS, TXN_OPERATIONS_MAX, Requests

FIRST_SEED, SEEDS = map(int, os.environ.get("DRAX_TEST_SEEDS", "1,1").split(","))
NODES = 3
REPORTS_MAX = 10
HISTORY_BYTES = 24 << 20  # only Run.trim writes this much
FILLER_BYTES = 512 << 10


def brief(value: Any) -> Any:
    """Shortens long values for a report."""
    if isinstance(value, dict):
        return {name: brief(inner) for name, inner in value.items()}
    if isinstance(value, list):
        return [brief(inner) for inner in value]
    return value[:8] + b"..." if isinstance(value, bytes) and len(value) > 16 else value


def first_difference(etcd: Any, drax: Any, path: str = "response") -> str | None:
    if etcd == drax:
        return None
    if isinstance(etcd, dict) and isinstance(drax, dict) and ("code" in etcd) == ("code" in drax):
        name = next(name for name in {**etcd, **drax} if etcd.get(name) != drax.get(name))
        return first_difference(etcd.get(name), drax.get(name), f"{path}.{name}")
    if isinstance(etcd, list) and isinstance(drax, list):
        for index, (left, right) in enumerate(zip(etcd, drax)):
            if left != right:
                return first_difference(left, right, f"{path}[{index}]")
        path += f" ({len(etcd)} and {len(drax)} items)"
    return f"{path}\n    etcd: {brief(etcd)!s:.800}\n    Drax: {brief(drax)!s:.800}"


class Store:
    """A client and a watch stream for each node of one store."""

    def __init__(self, addrs: list[str], stack: contextlib.ExitStack, cluster: Any = None) -> None:
        self.addrs, self.cluster, self.leases = addrs, cluster, Leases()
        self.connections = stack.enter_context(contextlib.ExitStack())
        self.connect()

    def connect(self) -> None:
        keep = self.connections.enter_context
        self.clients = [keep(contextlib.closing(Client(addr, self.leases))) for addr in self.addrs]
        self.streams = [keep(contextlib.closing(WatchStream(client))) for client in self.clients]

    def restart(self) -> None:
        self.connections.close()
        for node in self.cluster.nodes:
            node.restart()
        self.cluster.leader()
        self.connect()


class Run:
    """One seed's steps. Each step sends one request to etcd and to a random node of Drax."""

    def __init__(self, requests: Requests, etcd: Store, drax: Store, etcd_version: str) -> None:
        self.requests = requests
        self.etcd, self.drax = etcd, drax
        self.etcd_version = etcd_version
        self.node = 0
        self.step = 0
        self.watches: dict[tuple[int, int], Message] = {}  # by node and watch id
        self.reports: list[str] = []

    def play(self, steps: int, compacts: bool = True) -> None:
        requests = self.requests
        weights: dict[Callable[[], object], int] = {
            lambda: self.call("Put", requests.put()): 24,
            lambda: self.call("Range", requests.range()): 25,
            lambda: self.call("DeleteRange", requests.delete_range()): 5,
            lambda: self.call("Txn", requests.txn()): 28,
            lambda: self.call("Txn", requests.overlapping_txn()): 6,
            self.lease_grant: 2,
            lambda: self.call("LeaseRevoke", {"ID": requests.lease()}): 1,
            lambda: self.call("LeaseKeepAlive", {"ID": requests.lease()}): 1,
            lambda: self.call("LeaseTimeToLive", requests.time_to_live()): 3,
            lambda: self.call("LeaseLeases", {}): 1,
            self.compact: int(compacts),
            self.watch_create: 4,
            self.watch_cancel: 2,
            self.progress_request: 1,
        }
        for self.step in range(steps):
            self.node = requests.random.randrange(NODES)
            requests.random.choices(list(weights), list(weights.values()))[0]()
        self.events_compare()

    def compare(self, what: str, etcd: Message, drax: Message) -> None:
        found = first_difference(differences.response_normalize(etcd),
                                 differences.response_normalize(drax))
        if found:
            self.reports.append(f"step {self.step}, node {self.node}, revision "
                                f"{self.requests.revision}: {what:.1200}\n  {found}")
            assert len(self.reports) < REPORTS_MAX, "too many differences"

    def node_catch_up(self) -> None:
        """Needed before a request that a node answers from its own state, which may be behind."""
        response = self.drax.clients[self.node].call("Range", {"key": b"a", "count_only": True})
        assert response["header"]["revision"] == self.requests.revision, "the stores have diverged"

    def call(self, method: str, request: Message) -> Message:
        """Compares the two responses, and returns etcd's."""
        if method.startswith("Lease") or "serializable" in str(request):
            self.node_catch_up()
        as_json = self.requests.chance(0.25)
        adapted = differences.request_adapt(copy.deepcopy(request))
        etcd = self.etcd.clients[self.node].call(method, adapted, as_json)
        drax = self.drax.clients[self.node].call(method, request, as_json)
        if not differences.another_error_of_the_same_txn(request, etcd, drax):
            self.compare(f"{method} {'as JSON ' * as_json}{brief(request)}", etcd, drax)
        if "header" in etcd:
            self.requests.revision = etcd["header"]["revision"]
        if etcd != drax:
            self.node_catch_up()
        return etcd

    def fill(self, keys: list[bytes], **options: Any) -> None:
        for first in range(0, len(keys), TXN_OPERATIONS_MAX):
            some = keys[first:first + TXN_OPERATIONS_MAX]
            self.call("Txn", self.requests.bulk_put(some, **options))

    def lease_grant(self) -> None:
        response = self.call("LeaseGrant", self.requests.lease_grant())
        if "ID" in response:
            self.requests.leases.append(response["ID"])

    def compact(self, **fields: int) -> None:
        self.events_compare()  # because a compaction cancels the watches that are behind
        request = self.requests.compaction() | fields
        if "header" in self.call("Compact", request):
            self.requests.compacted = request["revision"]

    # ---- watches ----

    def stream_call(self, what: str, call: Callable[[WatchStream], Message]) -> Message:
        self.node_catch_up()
        etcd, drax = (call(store.streams[self.node]) for store in (self.etcd, self.drax))
        self.compare(what, etcd, drax)
        return etcd

    def watch_create(self, chosen: Message | None = None) -> None:
        request = chosen or self.requests.watch()
        if 0 < request.get("start_revision", 0) < self.requests.compacted:
            self.compacted_watch_create(request)
            return
        response = self.stream_call(f"watch {request}", lambda stream: stream.create(request))
        if "canceled" not in response:
            start = {"start_revision": self.requests.revision + 1}
            self.watches[self.node, response.get("watch_id", 0)] = start | request

    def compacted_watch_create(self, request: Message) -> None:
        """Uses a new stream, because etcd 3.5 reports no progress on a stream with such a watch."""
        self.node_catch_up()
        results = []
        for store in (self.etcd, self.drax):
            with contextlib.closing(WatchStream(store.clients[self.node])) as stream:
                first = stream.create(request)
                results.append({"first": first, "second": "canceled" in first or stream.control()})
        self.compare(f"watch {request}", *results)

    def watch_cancel(self) -> None:
        if self.watches:
            self.events_compare()
            self.node, watch_id = self.requests.pick(*self.watches)
            del self.watches[self.node, watch_id]
            self.stream_call(f"cancel watch {watch_id}", lambda stream: stream.cancel(watch_id))

    def progress_request(self) -> None:
        """etcd 3.5 answers only if the stream has watches, and all of them have caught up."""
        self.events_compare()
        starts = [w["start_revision"] for (node, _), w in self.watches.items() if node == self.node]
        if starts and max(starts) < self.requests.revision:
            self.stream_call("progress request", WatchStream.progress)

    def events_compare(self) -> None:
        """Puts and deletes a key of each watch, so that it is known which event comes last."""
        keys = sorted({watch["key"] or b"\0" for watch in self.watches.values()})
        self.call("Txn", self.requests.bulk_put(keys))
        self.call("Txn", {"success": [{"request_delete_range": {"key": key}} for key in keys]})
        for (node, watch_id), watch in self.watches.items():
            last = self.requests.revision - (watch.get("filters") == ["NODELETE"])
            awaited = last if watch["start_revision"] <= last else 0
            etcd, drax = (store.streams[node].events_take(watch_id, awaited)
                          for store in (self.etcd, self.drax))
            if self.etcd_version.startswith("3.4."):
                etcd, drax = (differences.deletions_at_compaction(events, self.requests.compacted)
                              for events in (etcd, drax))
            differences.key_changed_twice(etcd, drax)
            self.compare(f"events of watch {watch}", {"events": etcd}, {"events": drax})

    # ---- the history of large deletions ----

    def history_play(self) -> None:
        """Deletes most keys in each way, in a random order. Then reads and watches the revisions
        around each deletion, before and after compacting up to them, and while they are trimmed."""
        requests = self.requests
        deletions = []
        for delete in requests.random.sample([self.range_delete, self.lease_delete], 2):
            delete()
            deletions.append(requests.revision)
            self.fill(requests.random.sample(MANY_KEYS, 100))  # while Drax clears the deleted keys
            self.history_compare(deletions[-1] - 1)
            self.play(8, compacts=False)
        for revision in deletions[0] - 1, deletions[0], deletions[1] + 1:
            self.compact(revision=revision)
            self.history_compare(revision)
        requests.pick(self.range_delete, self.lease_delete)()
        self.drax.restart()  # or else the ranges above would pin their revisions for a minute
        self.trim(requests.revision)

    def range_delete(self) -> None:
        self.fill(MANY_KEYS)
        request = self.requests.most_keys() | self.requests.flags(prev_kv=0.5)
        assert self.call("DeleteRange", request)["deleted"] > BULK_KEYS

    def lease_delete(self) -> None:
        lease = self.call("LeaseGrant", {"TTL": 3600})["ID"]
        self.fill(self.requests.random.sample(MANY_KEYS, BULK_KEYS + 50), lease=lease)
        self.call("LeaseRevoke", {"ID": lease})

    def history_compare(self, revision: int) -> None:
        """Reads at this revision and its two neighbors, and resumes watches from it."""
        for near in revision - 1, revision, revision + 1:
            self.node = self.requests.random.randrange(NODES)
            request = self.requests.most_keys() | {"revision": near}
            self.call("Range", request | {"count_only": True})
            self.pages_read(request | self.requests.flags(keys_only=0.5))
        for previous in False, True:
            self.node = self.requests.random.randrange(NODES)
            options = {"start_revision": revision, "prev_kv": previous}
            self.watch_create(self.requests.some_keys() | options)
        while self.watches:
            self.watch_cancel()

    def pages_read(self, request: Message) -> None:
        """Lists a range as Kubernetes does, while keys are written between the pages."""
        request["limit"] = self.requests.random.randint(200, 600)
        while (page := self.call("Range", request)).get("more"):
            request["key"] = page["kvs"][-1]["key"] + b"\0"
            self.fill(self.requests.random.sample(MANY_KEYS, 3))

    def trim(self, revision: int) -> None:
        """Writes another key until Drax has trimmed `revision` away. Meanwhile, it compares what is
        left at the oldest revision."""
        oldest, compared = self.requests.compacted, 0
        for _ in range(4 * HISTORY_BYTES // FILLER_BYTES):
            self.call("Put", {"key": b"filler", "value": bytes(FILLER_BYTES)})
            before, client = oldest, self.drax.clients[self.node]
            while differences.trimmed(client.call("Range", {"key": b"a", "revision": oldest})):
                oldest += 1
            if oldest > before:
                compared += self.oldest_compare(oldest)
            if oldest > revision and compared:
                return
        raise AssertionError(f"the history still starts at revision {oldest}")

    def oldest_compare(self, oldest: int) -> bool:
        """Reads at the oldest revision, and watches from the next. Returns False if Drax has
        trimmed further in the meantime."""
        keys = self.requests.some_keys()
        self.fill([keys["key"]])  # the last event
        results = []
        for store in self.etcd, self.drax:
            client = store.clients[self.node]
            read = client.call("Range", keys | {"revision": oldest})
            with contextlib.closing(WatchStream(client)) as stream:
                stream.create(keys | {"start_revision": oldest + 1, "prev_kv": True})
                stream.events_wait(0, self.requests.revision)
            if any(map(differences.trimmed, [read, *stream.controls])):
                return False
            results.append({"read": read, "events": stream.events[0], "others": stream.controls})
        self.compare(f"{keys} at the oldest revision, {oldest}", *results)
        return True


class Differential(EtcdTestCase):
    def seed_play(self, seed: int, keys: list[bytes], play: Callable[[Run], None],
                  *flags: str) -> None:
        with self.subTest(seed=seed), contextlib.ExitStack() as stack:
            etcd = EtcdMember(flags=["--unsafe-no-fsync"])
            stack.callback(etcd.close)
            etcd.start(wait=False)
            cluster = self.etcd_cluster(NODES, flags=flags)
            stack.callback(cluster.close)
            etcd.ready_wait()
            drax = Store(etcd_addrs(cluster.nodes), stack, cluster)
            version = fetch(f"{etcd.url}/version").json()["etcdserver"]
            run = Run(Requests(seed, keys), Store([etcd.addr] * NODES, stack), drax, version)
            try:
                play(run)
            except AssertionError as error:
                run.reports.append(f"step {run.step}: {error}")
            if run.reports:
                self.fail("\n".join([f"replay with DRAX_TEST_SEEDS={seed},1", *run.reports]))

    def test_few_keys(self) -> None:
        for seed in range(FIRST_SEED, FIRST_SEED + SEEDS):
            self.seed_play(seed, FEW_KEYS, lambda run: run.play(1000))

    def test_ranges_of_several_pages(self) -> None:
        def play(run: Run) -> None:
            run.fill(MANY_KEYS)
            run.play(40)

        for seed in range(FIRST_SEED, FIRST_SEED + SEEDS):
            self.seed_play(seed, MANY_KEYS, play)

    def test_history_of_large_deletions(self) -> None:
        for seed in range(FIRST_SEED, FIRST_SEED + SEEDS):
            self.seed_play(seed, MANY_KEYS, Run.history_play, f"--history-size={HISTORY_BYTES}")
