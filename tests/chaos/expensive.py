"""The kinds of expensive but legal requests. Each is a function that fills one Burst.

Owns: the requests and the data that they work on, all below the directory TOP.
Every kind overwrites or removes what it wrote, so the amount of data stays bounded.
"""

import functools
import itertools
import random
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from burst import MSGID, Burst, Request, request

TOP = "load"

# The limits of docs/reference/PROTOCOL.md.
KEY_BYTES = 4096
VALUE_BYTES = 1_500_000  # nearly the default of --max-request
TXN_OPERATIONS = 1024
TXN_KEYS = 100_000
TXN_LEVELS = 14
LEASE_KEYS = 100_000
WAITERS = 65_536
CONNECTION_PENDING = 8192
CONNECTION_WATCHES = 16_384

# Random bytes, because they cannot be compressed.
LARGE = random.Random(0).randbytes(VALUE_BYTES)
MEDIUM = LARGE[:60_000]  # in the value log, and just small enough to be cached
SMALL = LARGE[:100]

# What every kind may read and none changes: directory, number of keys, value.
STOCK = {"small": (TXN_KEYS - 1000, SMALL), "medium": (500, MEDIUM), "large": (48, LARGE)}

Kind = Callable[[Burst], None]
Operation = list[Any]
KINDS: dict[str, Kind] = {}
SEQUENCE = itertools.count(1)


def kind(function: Kind) -> Kind:
    KINDS[function.__name__] = function
    return function


# ---- building requests ----


@functools.cache
def keys(directory: str, count: int, length: int = 0) -> list[str]:
    return [f"{TOP}/{directory}/{number:06}".ljust(length, "k") for number in range(count)]


def stock(directory: str) -> list[str]:
    return keys(directory, STOCK[directory][0])


def bounds(directory: str) -> list[str]:
    """The start and the end of a range that covers a directory."""
    return [f"{TOP}/{directory}/", f"{TOP}/{directory}0"]


def txn(operations: list[Operation], compares: Iterable[Operation] = (), **options: Any) -> Request:
    return request("txn", list(compares), operations, [], **options)


def as_write(operations: list[Operation]) -> list[Operation]:
    """Adds a put, so that the txn must go through the log."""
    return [*operations[: TXN_OPERATIONS - 1], ["put", [f"{TOP}/written", ""]]]


def puts(names: list[str], value: bytes, options: Callable[[], Any] = dict) -> Iterator[Request]:
    """Txns that write the keys, each as large as a request may be."""
    step = max(1, min(TXN_OPERATIONS, VALUE_BYTES // (len(names[0]) + len(value) + 50)))
    for first in range(0, len(names), step):
        shared = options()
        yield txn([["put", [name, value, shared]] for name in names[first : first + step]])


def repeat(burst: Burst, requests: list[Request], count: int) -> list[Request]:
    """Each request once, then a random choice of them."""
    return requests + burst.random.choices(requests, k=max(0, count - len(requests)))


def stock_requests() -> Iterator[Request]:
    for directory, (_, value) in STOCK.items():
        yield from puts(stock(directory), value)


# ---- reads ----


@kind
def counts(burst: Burst) -> None:
    ranges = [
        request("range", *bounds("small"), count_only=True),
        request("range", *bounds("small"), limit=1),
        request("range", *bounds("small"), limit=1, reverse=True, stale=True),
    ]
    burst.flood(repeat(burst, ranges, 600), window=200)


@kind
def keys_only(burst: Burst) -> None:
    reads = [request("exists", name) for name in stock("large")[:4]]
    for directory in STOCK:
        reads.append(request("list", f"{TOP}/{directory}", keys_only=True, lives=True))
        reads.append(request("range", *bounds(directory), keys_only=True))
    reads.append(request("list", TOP, shallow=True, full=True))
    burst.flood(repeat(burst, reads, 600), window=100)


@kind
def full_pages(burst: Burst) -> None:
    reads = []
    for directory in STOCK:
        for after in burst.random.sample(stock(directory)[:-1], 8):
            reads.append(request("list", f"{TOP}/{directory}", after=after))
            reads.append(request("range", after, bounds(directory)[1], reverse=True))
    burst.flood(repeat(burst, reads, 300), window=50)


@kind
def large_gets(burst: Burst) -> None:
    gets = [request("get", name, stale=burst.random.random() < 0.5) for name in stock("large")]
    burst.flood(repeat(burst, gets, 400), connections=20, window=20)


# ---- txns that read much: each as a read-only txn and as a write ----


def txns_flood(
    burst: Burst, count: int, operations: list[Operation], compares: Iterable[Operation] = ()
) -> None:
    both = [txn(operations, compares), txn(as_write(operations), compares)]
    burst.flood(repeat(burst, both, count), window=count // 3)


@kind
def txn_counts(burst: Burst) -> None:
    txns_flood(burst, 4000, [["range", [*bounds("small"), {"limit": 1}]]])


@kind
def txn_many_ranges(burst: Burst) -> None:
    names = stock("small")
    firsts = [burst.random.randrange(len(names) - 90) for _ in range(TXN_OPERATIONS)]
    options = {"count_only": True}
    txns_flood(burst, 90, [["range", [names[n], names[n + 90], options]] for n in firsts])


@kind
def txn_keys_only(burst: Burst) -> None:
    lists = [["list", [f"{TOP}/{name}", {"keys_only": True}]] for name in ("medium", "large")]
    exists = [["exists", [name]] for name in stock("large")]
    txns_flood(burst, 60, lists * 150 + exists * 10)


@kind
def txn_large_gets(burst: Burst) -> None:
    txns_flood(burst, 30, [["get", [name]] for name in burst.random.sample(stock("large"), 11)])


@kind
def txn_value_compares(burst: Burst) -> None:
    names = burst.random.choices(stock("large"), k=TXN_OPERATIONS)
    txns_flood(burst, 12, [], [[name, "value", "!=", SMALL] for name in names])


@kind
def txn_index_compares(burst: Burst) -> None:
    names = burst.random.choices(stock("large") + stock("medium")[:50], k=TXN_OPERATIONS)
    txns_flood(burst, 300, [], [[name, "index", ">", 0] for name in names])


@kind
def txn_range_compares(burst: Burst) -> None:
    """Each list of compares holds, and counts as nearly all the keys that a txn may visit."""
    choices: list[list[Operation]] = [
        [[*bounds("small"), "value", "=", SMALL]],
        [[*bounds("medium"), "index", ">", 0], [*bounds("large"), "version", ">", 0]] * 140,
        [[stock("large")[0], stock("large")[16], "value", "!=", SMALL]],
    ]
    txns_flood(burst, 90, [], burst.random.choice(choices))


@kind
def nested_txns(burst: Burst) -> None:
    """As many operations as fit into a request, as deeply nested as they may be."""
    names = burst.random.choices(stock("large") + stock("medium"), k=TXN_OPERATIONS)
    operations: list[Operation] = [["txn", [[], [["exists", [name]] for name in names], []]]] * 10
    scans = [["range", [name, name + "0", {"keys_only": True}]] for name in names[:750]]
    operations += [["txn", [[], scans, []]]] * 2
    for _ in range(TXN_LEVELS - 2):
        operations = [["txn", [[], operations, []]]]
    txns_flood(burst, 60, operations)


# ---- writes and deletions ----


@kind
def large_puts(burst: Burst) -> None:
    writes = [request("put", name, LARGE) for name in keys("rewritten", 8)]
    burst.flood(repeat(burst, writes, 120), connections=12, window=10)


@kind
def long_keys(burst: Burst) -> None:
    burst.flood(puts(keys("long", 10_000, KEY_BYTES), SMALL))
    burst.flood([request("range", *bounds("long"), keys_only=True)] * 60, window=20)
    burst.call("delete_tree", f"{TOP}/long")


@kind
def atomic_writes(burst: Burst) -> None:
    for name in keys("atomic", 4, KEY_BYTES):
        made = burst.call("atomic_put", name, LARGE, None)
        swapped = burst.call("atomic_put", name, LARGE, made.get("index", 1))
        burst.call("atomic_delete", name, swapped.get("index", 1))
        burst.call("delete", name)
    losers = [request("atomic_delete", name, 2**50) for name in stock("large")]
    burst.flood(repeat(burst, losers, 3000), window=1000)


@kind
def deleted_range(burst: Burst) -> None:
    """Reads the head of an emptied queue, and deletes directories that lie just before it."""
    names = keys("queue/jobs", TXN_KEYS)
    burst.flood(puts(names, SMALL))
    if burst.random.random() < 0.5:
        batches = (names[n : n + TXN_OPERATIONS] for n in range(0, len(names), TXN_OPERATIONS))
        burst.flood(txn([["delete", [name]] for name in batch]) for batch in batches)
    burst.call("delete_tree", f"{TOP}/queue/jobs")
    before = f"{TOP}/queue/a"
    requests = [
        request("range", *bounds("queue"), limit=1),
        request("range", *bounds("queue"), limit=1, reverse=True),
        request("delete_tree", before),
        request("delete_range", before, before + "z", previous=True),
        txn([["put", [before + "/x", ""]], ["delete_tree", [before]]] * 500),
    ]
    burst.flood(repeat(burst, requests, 600), window=200)


@kind
def txn_delete_tree(burst: Burst) -> None:
    count, value = burst.random.choice([(TXN_KEYS - 1, SMALL), (5000, MEDIUM), (300, LARGE)])
    burst.flood(puts(keys("tree", count), value))
    burst.call("txn", [], [["delete_tree", [f"{TOP}/tree"]]], [])
    burst.call("delete_tree", f"{TOP}/tree")


@kind
def counters(burst: Burst) -> None:
    """Adds to one key, alone and in the largest txn."""
    name = f"{TOP}/counter"
    adds = [request("add", name, "1")] * 20 + [txn([["add", [name, "1"]]] * TXN_OPERATIONS)]
    burst.flood(repeat(burst, adds, 1000), window=200)


# ---- stored answers ----


@kind
def repeated_seq(burst: Burst) -> None:
    """Txns with large answers, under a client id and a sequence number, each sent five times."""
    get = [["get", [burst.random.choice(stock("large"))]]]
    requests = []
    for operations in [get, as_write(get)] * 20:
        requests += [txn(operations, client="repeater", seq=next(SEQUENCE))] * 5
    burst.flood(requests, window=30)


@kind
def short_lived_clients(burst: Burst) -> None:
    ids = (burst.random.randbytes(32) for _ in range(10_000))
    burst.flood((request("put", f"{TOP}/once", "", client=id_, seq=1) for id_ in ids), window=1000)


# ---- locks ----


@kind
def large_locks(burst: Burst) -> None:
    """Locks keys that have large values, and queues waiters that bring large values."""
    name = f"{TOP}/locks/large"
    burst.call("put", name, LARGE)
    for _ in range(5):
        burst.call("unlock", name, burst.call("lock", name, ttl_ms=500, wait_ms=0).get("token", 1))
    tries = [request("lock", name, ttl_ms=100, wait_ms=0), request("unlock", name, 1)]
    burst.flood(repeat(burst, tries, 3000), window=1000)
    waiter = request("lock", name, ttl_ms=100, wait_ms=1000, value=LARGE)
    burst.flood([waiter, request("lock_list", name, False)] * 60, connections=6, window=20)


@kind
def many_waiters(burst: Burst) -> None:
    name = f"{TOP}/locks/{burst.random.getrandbits(64)}"
    wait_ms = int(burst.seconds * 1000)
    burst.call("lock", name, ttl_ms=wait_ms + 2000, wait_ms=0)
    waiter = request("lock", name, ttl_ms=1000, wait_ms=wait_ms)
    listed = [waiter] * 1000 + [request("lock_list", *bounds("locks"))]
    burst.flood(listed * (WAITERS // 1000 + 2), connections=9, window=CONNECTION_PENDING)
    burst.stall([waiter] * 1000 + [request("lock_cancel", MSGID)], connections=3)
    burst.linger()


# ---- leases and expiry ----


def due_together(burst: Burst) -> Callable[[], dict[str, int]]:
    """Gives the `ttl_ms` that makes everything expire at the same moment."""
    due = time.monotonic() + burst.seconds / 2
    return lambda: {"ttl_ms": max(1, int((due - time.monotonic()) * 1000))}


@kind
def full_lease(burst: Burst) -> None:
    lease = burst.call("lease_grant", int(burst.seconds * 2000) + 5000).get("lease", 1)
    burst.flood(puts(keys("leased", LEASE_KEYS), SMALL, lambda: {"lease": lease}))
    uses = [request("lease_get", lease), request("lease_keepalive", lease)]
    uses.append(request("lease_get", lease, with_keys=True, limit=1000))
    burst.flood(repeat(burst, uses, 600), window=200)
    if burst.random.random() < 0.5:  # the full lease is left to expire
        lease = burst.call("lease_grant", 5000).get("lease", 1)
    burst.call("lease_revoke", lease)


@kind
def lease_expiry(burst: Burst) -> None:
    ttl = due_together(burst)
    burst.flood((request("lease_grant", ttl()["ttl_ms"]) for _ in range(20_000)), window=1000)


@kind
def key_expiry(burst: Burst) -> None:
    count, value = burst.random.choice([(200_000, SMALL), (200_000, SMALL), (100, LARGE)])
    burst.flood(puts(keys("expiring", count), value, due_together(burst)))


# ---- watches and history ----


@kind
def many_watchers(burst: Burst) -> None:
    name = f"{TOP}/watched"
    burst.call("put", name, "")
    burst.flood([request("watch", name)] * 2000, connections=100, window=20)
    burst.call("put", name, LARGE[:100_000])
    burst.linger()


@kind
def stalled_watches(burst: Burst) -> None:
    """Watches that never take their first pairs or their events."""
    burst.stall([request("watch_tree", f"{TOP}/{name}") for name in STOCK], connections=24)
    burst.stall([request("watch", f"{TOP}/written")] * CONNECTION_WATCHES, connections=1)
    revision = burst.call("exists", TOP).get("revision", 1)
    burst.stall([request("watch_tree", TOP, **{"from": revision})] * 20, connections=12)
    burst.linger()


@kind
def history(burst: Burst) -> None:
    """Searches all of the history that is kept, for every key and for a key without changes."""
    unchanged = f"{TOP}/unchanged"
    start = {"from": burst.call("history", unchanged).get("first", 1)}
    reads = [
        request("history", unchanged),
        request("history_tree", TOP),
        request("watch", unchanged, wait_ms=100, **start),
        request("watch_tree", TOP, wait_ms=100, **start),
        request("watch_range", *bounds("unchanged"), wait_ms=100, full=True, **start),
        request("watch_progress", []),
    ]
    burst.flood(repeat(burst, reads, 300), window=100)
    burst.call("watch_cancel", burst.call("watch", unchanged).get("watch", 1))


# ---- connections ----


@kind
def many_connections(burst: Burst) -> None:
    methods = ("ping", "status", "cluster_changes", "whoami", "member_list")
    cheap = [request(method) for method in methods]
    burst.flood(repeat(burst, cheap, 3000), connections=1000, window=3)
    burst.linger()


@kind
def abandoned_lists(burst: Burst) -> None:
    """Takes the first page from more views than a node has, and never asks for the second."""
    lists = [request("list", f"{TOP}/{name}", view=0) for name in STOCK]
    lists += [request("range", *bounds(name), view=0, reverse=True) for name in STOCK]
    burst.flood(repeat(burst, lists, 40), connections=4, window=10)


@kind
def deaf_clients(burst: Burst) -> None:
    """Clients that ask for large answers and do not read them."""
    reads = [request("get", name) for name in stock("large")] + [request("list", f"{TOP}/medium")]
    burst.stall(burst.random.sample(reads, len(reads)), connections=30)
    burst.linger()


# ---- methods for administrators ----


@kind
def snapshots(burst: Burst) -> None:
    """Reads a snapshot while there is time, and leaves others unfinished."""
    burst.keys = burst.target.administrator
    deadline = time.monotonic() + burst.seconds
    chunk = burst.call("snapshot", 0, 0)
    while chunk and not chunk["last"] and time.monotonic() < deadline:
        chunk = burst.call("snapshot", chunk["snapshot"], chunk["chunk"] + 1)
    burst.flood([request("snapshot", 0, 0)] * 12, connections=12, window=1)


@kind
def verifications(burst: Burst) -> None:
    """Has the whole state checked, by many clients at once."""
    burst.keys = burst.target.administrator
    burst.flood([request("verify", 0, 0)] * 100, connections=10, window=1)


@kind
def large_users(burst: Burst) -> None:
    """Users with as many public keys and grants as a user may have, and the largest role."""
    burst.keys = burst.target.administrator
    names = [f"large-{number}" for number in range(100)]
    grants = keys("granted", 64, 512)

    def public_keys() -> list[str]:
        return [burst.random.randbytes(32).hex() for _ in range(32)]

    burst.flood(request("user_add", name, keys=public_keys(), read=grants) for name in names)
    burst.flood([request("user_list"), request("lease_list"), request("user_get", names[0])] * 30)
    burst.call("user_rekey", names[0], keys=public_keys())
    if burst.call("user_grant", names[0], write=grants):
        burst.call("user_revoke", names[0], read=grants)
    burst.call("user_password", names[0])
    role = f"large-{burst.random.getrandbits(32)}"  # another burst of this kind may be running
    first, *starts = keys("granted", 256, 1024)
    burst.call("role_add", role)
    burst.flood(request("role_grant", role, start, False, right="read") for start in starts)
    granted = burst.call("role_grant", role, first, False, right="read")
    burst.flood(request("user_grant", name, roles=[role]) for name in names)
    burst.flood([request("role_list"), request("role_get", role)] * 10)
    if granted:
        burst.call("role_revoke", role, first, False)
    burst.call("role_remove", role)
    burst.flood(request("user_remove", name) for name in names)


@kind
def membership(burst: Burst) -> None:
    """Adds and removes a learner that never answers, and transfers the leadership."""
    burst.keys = burst.target.administrator
    burst.call("etcd_logins_off")
    burst.call("key_on")
    burst.call("metrics")
    burst.call("key_reload")
    burst.call("upgrade_finish")
    burst.call("compact", 1)  # no further, because other kinds search the whole history
    burst.call("revision_raise", burst.call("ping").get("revision", 0) + 1000)
    burst.call("member_advertise", "")
    burst.call("member_reserve", burst.target.spare_addrs[0])
    burst.call("member_add", *burst.target.spare_addrs, {"ticket": 1})
    for member in burst.call("member_list").get("members", []):
        if member["addr"] == burst.target.spare_addrs[0]:
            burst.call("member_promote", member["id"])
            burst.call("member_remove", member["id"])
    burst.call("leader_transfer", None)
