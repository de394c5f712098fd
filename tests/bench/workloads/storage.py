"""What deleted keys, long reads and mass expiry cost."""

import contextlib
import itertools
import math
import os
import statistics
import sys
import time
import timeit
from collections.abc import Iterator

from burst import SERVED, Burst, Request, Target, request
from harness import wait_until
from kv_client import KvClient
from small_puts import SmallPuts
from store import Trial, drax_start
from tools import Figures
from usage import Usage
from wire import Client, RpcError

VALUE = os.urandom(256)
BATCH = 50  # keys in one txn; etcd allows 128 operations
PAGE = 500
HEAD_READS = 500
EXPIRY_TIMEOUT_S = 600


def names(directory: str, count: int) -> list[bytes]:
    return [f"{directory}/{number:010}".encode() for number in range(count)]


def batches(keys: list[bytes], size: int) -> Iterator[list[bytes]]:
    return (keys[first : first + size] for first in range(0, len(keys), size))


def random_fill(client: Client, keys: list[bytes], size: int) -> None:
    """With values that cannot be compressed."""
    for batch in batches(keys, max(1, min(1000, 1_000_000 // size))):
        client.call("txn", [], [["put", [key, os.urandom(size)]] for key in batch], [])


def queue(trial: Trial, count: int) -> Figures:
    """Jobs pass through a queue that holds 50 at a time, and the store is compacted."""
    store, jobs = trial.start(), list(batches(names("queue", count), BATCH))
    client = trial.own(KvClient(store.leader().etcd))

    def head_us() -> float:
        assert client.head(b"queue") == jobs[-1][0]
        times = timeit.repeat(lambda: client.head(b"queue"), number=1, repeat=HEAD_READS)
        return statistics.median(times) * 1e6

    client.replace([], jobs[0], VALUE)
    for done, new in itertools.pairwise(jobs):
        client.replace(done, new, VALUE)
    client.compact(store.put_wait(store.leader()), physical=True)
    at_once_us = head_us()
    store.usage.quiet_wait()
    return {"at_once_us": at_once_us, "at_rest_us": head_us()}


def pages(trial: Trial, count: int) -> Figures:
    store = trial.start()
    client = trial.own(KvClient(store.leader().etcd))
    for batch in batches(names("paged", count), 2 * BATCH):
        client.replace([], batch, VALUE)
    store.usage.quiet_wait()
    return {"took_s": client.list_s(b"paged", count, PAGE)}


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


def put_p99_s(addr: str, reads: list[Request], seconds: float, window: int) -> tuple[float, int]:
    """The p99 of puts beside the reads, and how many reads were served. A put that fails counts as
    infinitely slow."""
    addrs = [addr] * 3
    with (
        contextlib.closing(SmallPuts(addrs, {})) as writer,
        contextlib.closing(Burst(Target(addrs, {}, {}, []), "", seconds)) as burst,
    ):
        burst.flood(itertools.cycle(reads), connections=1, window=window)
        times = sorted(math.inf if put.error else put.seconds for put in writer.finish())
    served = sum(count for (_, outcome), count in burst.outcomes.items() if outcome == SERVED)
    return times[len(times) * 99 // 100], served


def heavy(trial: Trial, count: int, seconds: float) -> Figures:
    """One client keeps up to 200 heavy reads outstanding, while another sends 150 puts a second to
    the same node. The figure is that of the worst kind of read."""
    small, large = names("small", count), names("large", math.ceil(count / 1000))
    store, worst_s = drax_start(trial), 0.0
    client = trial.own(store.leader().client())
    random_fill(client, small, len(VALUE))
    random_fill(client, names("medium", count // 100), 60_000)
    random_fill(client, large, 1_000_000)
    for kind, reads in heavy_reads(small, large).items():
        store.usage.quiet_wait()
        p99_s, served = put_p99_s(store.leader().addr, reads, seconds, min(200, 2 * len(large)))
        print(f"  beside {kind}: {p99_s * 1000:.1f} ms; {served} served", file=sys.stderr)
        worst_s = max(worst_s, p99_s)
    return {"p99_us": worst_s * 1e6}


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


def leases(trial: Trial, count: int) -> Figures:
    """Each lease has one key, and all TTLs are chosen to end at the same moment."""
    keys, client = names("due", count), trial.own(drax_start(trial).leader().client())
    due = time.monotonic() + 2 + count / 3000
    for batch in batches(keys, 100):
        asked = [client.send("lease_grant", ttl_ms(due)) for _ in batch]
        granted = [{"lease": client.answer(msgid)["lease"]} for msgid in asked]
        client.call("txn", [], [["put", [k, VALUE, g]] for k, g in zip(batch, granted)], [])
    return {"late_s": lateness_s(client, keys, due)}


def ttl(trial: Trial, count: int) -> Figures:
    """All TTLs are chosen to end at the same moment."""
    keys, client = names("due", count), trial.own(drax_start(trial).leader().client())
    due = time.monotonic() + 2 + count / 12_000
    for batch in batches(keys, 1000):
        options = {"ttl_ms": ttl_ms(due)}
        client.call("txn", [], [["put", [key, VALUE, options]] for key in batch], [])
    return {"late_s": lateness_s(client, keys, due)}


def space(trial: Trial, count: int, rest_s: float) -> Figures:
    """One delete_tree removes random values, and nothing is written afterwards."""
    store = drax_start(trial)
    random_fill(trial.own(store.leader().client()), names("old", count), 4000)
    store.usage.quiet_wait()
    store.cli([store.leader()], "rmtree", "old")
    time.sleep(rest_s)
    return {"state_mb": max(Usage([node]).disk_mb("state") for node in store.nodes)}
