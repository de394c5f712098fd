"""The kinds of expensive but legal etcd calls. Each checks its results, and raises an exception
if a result is wrong or a call is refused.

    etcd_expensive.py KIND SEED ADDRESS...

A burst is a process of its own, so that it reads its responses promptly whatever the others do.
It writes only below its own directory, and removes that. DRAX_EXPENSIVE_SCALE multiplies all
numbers of keys and clients.
"""

import contextlib
import functools
import http.client
import json
import os
import random
import subprocess
import sys
import time
import types
import unittest
import zlib
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import grpc

from etcd_harness import b64, http_connection, unb64
from grpc_client import MESSAGES, TIMEOUT_S, GrpcClient, prefix

SCALE = float(os.environ.get("DRAX_EXPENSIVE_SCALE", "1"))
# Random bytes, because they cannot be compressed.
NOISE = random.Random(0).randbytes(3_000_000)
REQUEST_BYTES = 1_450_000  # nearly the default of --max-request
TXN_OPERATIONS = 128
DEAF_S = 10
# Among 100 threads, one can wait over 3 s for Python's interpreter lock, and the node then
# cuts it off as stalled (BOUND_STALL_MS).
WATCHERS_PER_PROCESS = 10

Pair = tuple[bytes, bytes]


def scaled(count: int) -> int:
    return max(2, round(count * SCALE))


class Directory:
    """Numbered keys, each with a value of `size` bytes that follows from the key."""

    def __init__(self, name: str, count: int, size: int) -> None:
        self.size = size
        self.keys = [f"{name}/{number:06}".encode() for number in range(scaled(count))]
        self.range = prefix(f"{name}/".encode())

    def value(self, key: bytes) -> bytes:
        start = zlib.crc32(key) % (len(NOISE) - self.size)
        return NOISE[start:start + self.size]

    def txns(self, **fields: Any) -> Iterator[list[Any]]:
        """The operations that write all keys, in txns that are as large as they may be."""
        step = min(TXN_OPERATIONS, REQUEST_BYTES // (self.size + 100))
        for first in range(0, len(self.keys), step):
            yield [{"request_put": {"key": key, "value": self.value(key), **fields}}
                   for key in self.keys[first:first + step]]

    def fill(self, client: GrpcClient) -> None:
        for operations in self.txns():
            client.call("Txn", success=operations)

    def check(self, pairs: Iterable[Pair], keys: list[bytes] | None = None) -> None:
        """The pairs are those of `keys`, or else of the whole directory, in order."""
        for wanted, (key, value) in zip(keys or self.keys, pairs, strict=True):
            assert key == wanted, f"{key!r} instead of {wanted!r}"
            assert value == self.value(key), f"{key!r} has a wrong value"


# What every kind may read and none changes: 200 MB each.
LARGE = Directory("stock/large", 200, 1_000_000)
STOCK = [LARGE, Directory("stock/medium", 20_000, 10_000)]


class Burst:
    def __init__(self, seed: str, addrs: list[str]) -> None:
        self.seed = seed
        self.random = random.Random(seed)
        self.name = f"bursts/{seed}"
        self.cleanups = unittest.TestCase()
        self.nodes: list[Any] = [types.SimpleNamespace(etcd=addr, tls=False) for addr in addrs]
        self.node = self.random.choice(self.nodes)  # one node bears the whole burst
        self.client = self.connect()

    def connect(self) -> GrpcClient:
        return GrpcClient(self.cleanups, self.node)

    def close(self) -> None:
        self.cleanups.doCleanups()


Kind = Callable[[Burst], None]
KINDS: dict[str, Kind] = {}


def kind(function: Kind) -> Kind:
    KINDS[function.__name__] = function
    return function


def at_once(function: Callable[[Any], None], items: list[Any]) -> None:
    with ThreadPoolExecutor(len(items)) as pool:
        list(pool.map(function, items))


def pairs_of(kvs: Iterable[Any]) -> Iterator[Pair]:
    return ((pair.key, pair.value) for pair in kvs)


# ---- ranges ----


def range_check(client: GrpcClient, directory: Directory) -> None:
    response = client.call("Range", **directory.range)
    assert (response.count, response.more) == (len(directory.keys), False)
    directory.check(pairs_of(response.kvs))


def json_range_start(burst: Burst, directory: Directory) -> http.client.HTTPConnection:
    connection = http_connection(burst.node)
    connection.timeout = TIMEOUT_S
    burst.cleanups.addCleanup(connection.close)
    fields = {name: b64(key) for name, key in directory.range.items()}
    connection.request("POST", "/v3/kv/range", json.dumps(fields))
    return connection


def json_range_check(body: bytes, directory: Directory) -> None:
    assert b'"error"' not in body[:100], body[:300]
    response = json.loads(body)
    assert int(response["count"]) == len(directory.keys)
    directory.check((unb64(pair["key"]), unb64(pair["value"])) for pair in response["kvs"])


def part_decode(message: bytes) -> Any:
    """A RangeStreamResponse has one field: a tag, a length and a RangeResponse."""
    length_end = next(at for at in range(1, len(message)) if message[at] < 0x80)
    return MESSAGES["etcd.RangeResponse"].FromString(message[length_end + 1:])


def range_stream(client: GrpcClient, directory: Directory) -> Iterator[Pair]:
    """Starts the call at once, but reads only as the pairs are taken."""
    request = MESSAGES["etcd.RangeRequest"](**directory.range).SerializeToString()
    start = client.channel.unary_stream("/etcdserverpb.KV/RangeStream", None, part_decode)
    return (pair for part in start(request, TIMEOUT_S) for pair in pairs_of(part.kvs))


@kind
def grpc_ranges(burst: Burst) -> None:
    at_once(functools.partial(range_check, burst.client), STOCK * 2)


@kind
def json_ranges(burst: Burst) -> None:
    bodies = {}

    def read(directory: Directory) -> None:
        bodies[directory] = json_range_start(burst, directory).getresponse().read()
    at_once(read, STOCK)
    for directory, body in bodies.items():  # only now, because parsing stops the other threads
        json_range_check(body, directory)


@kind
def range_streams(burst: Burst) -> None:
    at_once(lambda each: each.check(range_stream(burst.connect(), each)), STOCK * 2)


# ---- writes and deletions ----


@kind
def large_puts(burst: Burst) -> None:
    directory = Directory(burst.name, 200, burst.random.choice([500_000, REQUEST_BYTES]))
    clients = [burst.connect() for _ in range(burst.random.choice([1, 20]))]
    puts = [burst.random.choice(clients).start("Put", key=key, value=directory.value(key))
            for key in directory.keys]
    assert len({put.result().header.revision for put in puts}) == len(puts)
    range_check(burst.client, directory)


@kind
def large_txns(burst: Burst) -> None:
    """Txns that write as much as a request may, and txns that return nearly 16 MiB."""
    directory = Directory(burst.name, 30 * TXN_OPERATIONS, 11_000)
    directory.fill(burst.client)
    writes = [burst.client.start("Txn", success=each) for each in directory.txns(prev_kv=True)]
    choices = [burst.random.choices(LARGE.keys, k=15) for _ in range(scaled(10))]
    write = {"request_put": {"key": f"{burst.name}/written".encode()}}
    reads = [burst.client.start("Txn", success=[*({"request_range": {"key": key}} for key in keys),
                                                *[write] * (number % 2)])
             for number, keys in enumerate(choices)]
    directory.check(pairs_of(each.response_put.prev_kv
                             for txn in writes for each in txn.result().responses))
    for keys, txn in zip(choices, reads):
        found = (pair for each in txn.result().responses for pair in each.response_range.kvs)
        LARGE.check(pairs_of(found), keys)


@kind
def large_deletions(burst: Burst) -> None:
    """Returns 100 MB of previous pairs. A range that runs meanwhile sees all keys or none."""
    directory = Directory(burst.name, *burst.random.choice([(100, 1_000_000), (50_000, 2000)]))
    directory.fill(burst.client)
    reading = burst.connect().start("Range", **directory.range)
    deletion = burst.client.call("DeleteRange", prev_kv=True, **directory.range)
    assert deletion.deleted == len(directory.keys)
    directory.check(pairs_of(deletion.prev_kvs))
    if reading.result().header.revision < deletion.header.revision:
        directory.check(pairs_of(reading.result().kvs))
    else:
        assert not reading.result().kvs
    assert not burst.client.keys(**directory.range)


# ---- watches, and clients that do not read ----


def previous_pairs(stream: Any, count: int) -> Iterator[Pair]:
    """Those of the next `count` events."""
    while count > 0:
        response = stream.next()
        assert not response.canceled, (
            f"{count} events are missing, compact_revision={response.compact_revision} "
            f"cancel_reason={response.cancel_reason!r}")
        count -= len(response.events)
        yield from pairs_of(event.prev_kv for event in response.events)


def watched_directory(burst: Burst) -> Directory:
    return Directory(burst.name, 1000, 10_000)


def watchers_start(burst: Burst) -> subprocess.Popen[bytes]:
    program = Path(__file__).with_name("etcd_watchers.py")
    process = burst.cleanups.enterContext(subprocess.Popen(
        [sys.executable, "-B", program, burst.seed, burst.node.etcd], stdout=subprocess.PIPE))
    burst.cleanups.addCleanup(process.kill)
    return process


@kind
def many_watchers(burst: Burst) -> None:
    """100 watchers that read as fast as they can get two revisions with 5 MB of previous values."""
    directory = watched_directory(burst)
    directory.fill(burst.client)
    processes = [watchers_start(burst) for _ in range(scaled(100 // WATCHERS_PER_PROCESS))]
    for process in processes:
        assert process.stdout
        process.stdout.readline()  # a process that fails instead is noticed below
    middle = directory.keys[len(directory.keys) // 2]
    deletions = [burst.client.call("DeleteRange", key=directory.keys[0], range_end=middle),
                 burst.client.call("DeleteRange", **directory.range)]
    revisions = [deletion.header.revision for deletion in deletions]
    for process in processes:
        if process.wait():
            # A traceback would hide the watcher's own.
            sys.exit(f"a watcher failed; the deletions have the revisions {revisions}")


@kind
def deaf_clients(burst: Burst) -> None:
    """Clients that stop reading. When they go on, they get the right data or UNAVAILABLE."""
    directory = Directory(burst.name, 30, 1_000_000)
    directory.fill(burst.client)
    watches = [burst.connect().stream() for _ in range(scaled(20))]
    for watch in watches:
        watch.create(prev_kv=True, fragment=True, **directory.range)
    ranges = [range_stream(burst.connect(), directory) for _ in range(scaled(20))]
    for _ in range(scaled(20)):
        json_range_start(burst, LARGE)
    for key in directory.keys:
        burst.client.put(key, directory.value(key))
    time.sleep(DEAF_S * min(SCALE, 1))
    for pairs in ranges + [previous_pairs(watch, len(directory.keys)) for watch in watches]:
        try:
            directory.check(pairs)
        except grpc.RpcError as error:
            assert error.code() == grpc.StatusCode.UNAVAILABLE, error


def main() -> None:
    with contextlib.closing(Burst(sys.argv[2], sys.argv[3:])) as burst:
        KINDS[sys.argv[1]](burst)
        burst.client.call("DeleteRange", **prefix(f"{burst.name}/".encode()))


if __name__ == "__main__":
    main()
