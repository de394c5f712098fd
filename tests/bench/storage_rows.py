"""The measurements of the storage benchmarks. Each row starts clusters of its own.

A row returns {line: {store: figure}}, in seconds or bytes. storage.py names the lines and judges.

Each cluster has three servers on loopback with default settings, and clients ask the leader. Both
stores get the same requests (storage_clients.py). Values have 256 bytes unless a row says
otherwise.
"""

import collections
import contextlib
import dataclasses
import itertools
import math
import os
import pathlib
import statistics
import sys
import time
from collections.abc import Callable, Iterator

from burst import SERVED, Burst, Request, Target, request
from etcd_api import UnpackedEtcd
from harness import wait_until
from peers import Etcd
from small_puts import SmallPuts
from storage_clients import DraxClient, EtcdClient, StoreClient
from store import Drax, quiet_wait
from wire import Client, RpcError

Figures = dict[str, dict[str, float]]

VALUE = os.urandom(256)
BATCH = 50  # keys in one txn; etcd allows 128 operations
PAGE = 500
PAGE_ROUNDS = 3
HEAD_ROUNDS = 15  # a round takes only 0.1 s, and rounds differ by a third
AT_ONCE_ROUNDS = 5
HEAD_READS = 100
HEAVY_ROUNDS = 3  # one stall of the disk decides the p99 of a round
HEAVY_S = 5.0  # for each kind of heavy read
HEAVY_WINDOW = 200  # heavy reads outstanding
EXPIRY_TIMEOUT_S = 600


@dataclasses.dataclass
class Plan:
    scale: float = 1
    etcd: str | None = None  # its program; None: Drax alone

    def count(self, full: int) -> int:
        return max(BATCH, round(full * self.scale))

    def seconds(self, full: float) -> float:
        """Waiting times shrink for a small trial, but do not grow."""
        return full * min(1.0, self.scale * 10)


@contextlib.contextmanager
def compared(plan: Plan) -> Iterator[dict[Drax | Etcd, StoreClient]]:
    """Drax, and etcd if the plan has it, each with a client of its leader."""
    with contextlib.ExitStack() as stack:
        drax = stack.enter_context(contextlib.closing(Drax()))
        clients: dict[Drax | Etcd, StoreClient] = {drax: DraxClient(drax.target())}
        if plan.etcd:
            etcd = stack.enter_context(contextlib.closing(UnpackedEtcd(plan.etcd)))
            clients[etcd] = EtcdClient(etcd.target())
        for client in clients.values():
            stack.callback(client.close)
        yield clients


@contextlib.contextmanager
def drax_alone() -> Iterator[tuple[Drax, Client]]:
    with contextlib.closing(Drax()) as drax, Client(drax.target()) as client:
        yield drax, client


def names(directory: str, count: int) -> list[bytes]:
    return [f"{directory}/{number:010}".encode() for number in range(count)]


def batches(keys: list[bytes], size: int) -> Iterator[list[bytes]]:
    return (keys[first : first + size] for first in range(0, len(keys), size))


def in_turns(
    clients: dict[Drax | Etcd, StoreClient],
    rounds: int,
    measure: Callable[[StoreClient], float],
    rest: bool = True,
) -> dict[str, float]:
    """The median of several rounds, in which the stores take turns. With `rest`, each turn waits
    until all servers are idle."""
    found = collections.defaultdict(list)
    for _, (store, client) in itertools.product(range(rounds), clients.items()):
        if rest:
            quiet_wait(clients)
        found[store.name].append(measure(client))
    return {name: statistics.median(figures) for name, figures in found.items()}


def random_fill(client: Client, keys: list[bytes], size: int) -> None:
    """With values that cannot be compressed."""
    for batch in batches(keys, max(1, min(1000, 1_000_000 // size))):
        client.call("txn", [], [["put", [key, os.urandom(size)]] for key in batch], [])


# ---- rows that compare with etcd ----


def queue(plan: Plan) -> Figures:
    """Jobs pass through a queue that holds 50 at a time. The figure is the median time of a range
    with a limit of 1, first as soon as Drax has finished its jobs, and then on idle servers. etcd
    is compacted first, which is not timed."""
    jobs = list(batches(names("queue", plan.count(200_000)), BATCH))

    def head_s(client: StoreClient) -> float:
        times = []
        for _ in range(HEAD_READS):
            begin = time.perf_counter()
            answer = client.range(b"queue/", b"queue0", 1)
            times.append(time.perf_counter() - begin)
            assert jobs[-1][0] in answer
        return statistics.median(times)

    with compared(plan) as clients:
        for client in reversed(clients.values()):  # Drax is last, so it gets no rest
            quiet_wait(clients)
            client.write(jobs[0], VALUE, [])
            for done, new in itertools.pairwise(jobs):
                client.write(new, VALUE, done)
            client.compact()
        at_once = in_turns(clients, AT_ONCE_ROUNDS, head_s, rest=False)
        return {"queue_at_once": at_once, "queue_at_rest": in_turns(clients, HEAD_ROUNDS, head_s)}


def pages(plan: Plan) -> Figures:
    """One client reads all keys, page after page. etcd has no option to leave the count out."""
    keys = names("paged", plan.count(200_000))

    def paging_s(client: StoreClient, count: bool) -> float:
        start, begin = b"paged/", time.perf_counter()
        for page in batches(keys, PAGE):
            answer = client.range(start, b"paged0", PAGE, count)
            assert answer.rfind(page[-1]) > 0
            start = page[-1] + b"\0"
        return time.perf_counter() - begin

    with compared(plan) as clients:
        for client, batch in itertools.product(clients.values(), batches(keys, 2 * BATCH)):
            client.write(batch, VALUE, [])
        return {
            "pages_counted": in_turns(clients, PAGE_ROUNDS, lambda one: paging_s(one, True)),
            "pages_uncounted": in_turns(clients, PAGE_ROUNDS, lambda one: paging_s(one, False)),
        }


# ---- rows of Drax alone ----


def heavy_reads(small: list[bytes], large: list[bytes]) -> dict[str, list[Request]]:
    spans = itertools.cycle(batches(small[:100_000], 97))  # a txn may go over 100,000 keys
    ranges = [["range", [keys[0], keys[-1]]] for keys in itertools.islice(spans, 1024)]
    compares = [[key, "value", "!=", ""] for key in itertools.islice(itertools.cycle(large), 1024)]
    return {
        "counts": [request("range", "small/", "small0", count_only=True)],
        "keys of small values": [request("range", "small/", "small0", keys_only=True)],
        "keys of 60 kB values": [request("range", "medium/", "medium0", keys_only=True)],
        "full pages": [request("range", key, "small0") for key in small[::5000]],
        "txns of ranges": [request("txn", [], [[m, [*p, {"limit": 1}]] for m, p in ranges], [])],
        "large gets": [request("get", key) for key in large],
        "value compares": [request("txn", compares, [], [])],
    }


def put_p99_s(addr: str, reads: list[Request], seconds: float) -> tuple[float, int]:
    """The p99 of puts beside the reads, and how many reads were served. A put that fails counts as
    infinitely slow."""
    addrs = [addr] * 3
    with (
        contextlib.closing(SmallPuts(addrs, {})) as writer,
        contextlib.closing(Burst(Target(addrs, {}, {}, []), "", seconds)) as burst,
    ):
        burst.flood(itertools.cycle(reads), connections=1, window=HEAVY_WINDOW)
        times = sorted(math.inf if put.error else put.seconds for put in writer.finish())
    served = sum(count for (_, outcome), count in burst.outcomes.items() if outcome == SERVED)
    return times[len(times) * 99 // 100], served


def heavy(plan: Plan) -> Figures:
    """One client keeps heavy reads outstanding, while another sends 150 puts a second to the same
    node. The figure is the median of the rounds for the worst kind of read."""
    small, large = names("small", plan.count(100_000)), names("large", plan.count(100))
    with drax_alone() as (drax, client):
        random_fill(client, small, len(VALUE))
        random_fill(client, names("medium", plan.count(1000)), 60_000)
        random_fill(client, large, 1_000_000)
        kinds = heavy_reads(small, large)
        found = collections.defaultdict(list)
        for _, (kind, reads) in itertools.product(range(HEAVY_ROUNDS), kinds.items()):
            quiet_wait([drax])
            p99_s, served = put_p99_s(drax.target(), reads, plan.seconds(HEAVY_S))
            print(f"  beside {kind}: {p99_s * 1000:.1f} ms; {served} served", file=sys.stderr)
            found[kind].append(p99_s)
    return {"heavy": {"drax": max(statistics.median(rounds) for rounds in found.values())}}


def ttl_ms(due: float) -> int:
    left = int((due - time.monotonic()) * 1000)
    assert left > 0, "the keys could not be written before they were due"
    return left


def lateness_s(client: Client, keys: list[bytes], due: float) -> float:
    """How long after `due` the last key goes. It polls a sample of single keys first, because
    listing a directory that is being deleted would slow the expiry down."""

    def empty_at() -> float:
        asked = time.monotonic()
        try:
            client.call("list", "due", limit=1)
        except RpcError as error:
            if error.code != "KEY_NOT_FOUND":
                raise
            return asked
        return 0

    time.sleep(ttl_ms(due) / 1000)
    for key in keys[:: -len(keys) // 20]:
        wait_until(lambda: not client.call("exists", key)["exists"], EXPIRY_TIMEOUT_S, "expiry")
    return float(wait_until(empty_at, EXPIRY_TIMEOUT_S, "expiry") - due)


def leases(plan: Plan) -> Figures:
    """Each lease has one key, and all TTLs are chosen to end at the same moment."""
    keys = names("due", plan.count(20_000))
    with drax_alone() as (_, client):
        due = time.monotonic() + 2 + len(keys) / 3000
        for batch in batches(keys, 100):
            asked = [client.send("lease_grant", ttl_ms(due)) for _ in batch]
            granted = [{"lease": client.answer(msgid)["lease"]} for msgid in asked]
            client.call("txn", [], [["put", [k, VALUE, g]] for k, g in zip(batch, granted)], [])
        return {"leases": {"drax": lateness_s(client, keys, due)}}


def ttl(plan: Plan) -> Figures:
    """All TTLs are chosen to end at the same moment."""
    keys = names("due", plan.count(200_000))
    with drax_alone() as (_, client):
        due = time.monotonic() + 2 + len(keys) / 12_000
        for batch in batches(keys, 1000):
            options = {"ttl_ms": ttl_ms(due)}
            client.call("txn", [], [["put", [key, VALUE, options]] for key in batch], [])
        return {"ttl": {"drax": lateness_s(client, keys, due)}}


def state_bytes(home: str) -> int:
    total = 0
    for path in pathlib.Path(home, "state").rglob("*"):
        with contextlib.suppress(FileNotFoundError):
            total += path.stat().st_blocks * 512
    return total


def tree_delete(client: Client, directory: str) -> int:
    """The number of deleted keys. Retries are safe, because they have the same sequence number."""
    once, begin = {"client": os.urandom(16), "seq": 1}, time.monotonic()

    def attempt() -> int:
        try:
            return int(client.call("delete_tree", directory, **once)["deleted"])
        except RpcError as error:
            if error.code != "TIMEOUT":
                raise
            return 0

    deleted = wait_until(attempt, EXPIRY_TIMEOUT_S, "the deletion")
    print(f"  the deletion took {time.monotonic() - begin:.2f} s", file=sys.stderr)
    return int(deleted)


def space(plan: Plan) -> Figures:
    """One delete_tree removes random values, and nothing is written afterwards. The figure is the
    largest state/ folder of the three nodes. At ten times the data, the deletion times out and is
    retried, as the client libraries would do."""
    keys = names("old", plan.count(75_000))
    with drax_alone() as (drax, client):
        random_fill(client, keys, 4000)
        quiet_wait([drax])
        assert tree_delete(client, "old") == len(keys)
        time.sleep(plan.seconds(60))
        return {"space": {"drax": max(state_bytes(node.home) for node in drax.cluster.nodes)}}


ROWS = {row.__name__: row for row in (queue, pages, heavy, leases, ttl, space)}
