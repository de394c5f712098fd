"""All benchmarks, with their goals, and the suites that select from them.

A figure that has an aim but no must only has to stay as good as it was: see `./run bench against`.
"""

from typing import Any

import guard
from harness import ACTORS
from row import Line, Plan, Row
from workloads import (
    apiserver,
    calls,
    conditions,
    fleets,
    footprint,
    kubernetes,
    large,
    native,
    replicas,
    soak,
    storage,
    workers,
    written,
)

KEYS = 100_000
TIMED: Plan = {"seconds": 5}
# Drax flushes its last writes seconds later. That cost belongs to them, and not to the next load.
FLUSHED: Plan = {"rest_s": guard.FLUSHED_S}
USUAL: Plan = {"keys": KEYS, **TIMED}
WORKS = {"put": "put", "get": "linearizable get", "sget": "stale get", "mix": "90% gets, 10% puts"}


def loads(works: str, *clients: int, **more: Any) -> Plan:
    """A plan of native.requests."""
    return {"works": works.split(), "clients": list(clients), **USUAL, **more}


def request_row(work: str, clients: int, must: float = 0, aim: float = 0) -> Row:
    title = f"native {WORKS[work]}, {{clients[0]:,}} client{'s' * (clients > 1)}"
    first = ("rate", title) if clients > 1 else ("p50_us", f"{title}: p50")
    return Row(f"{work}{clients}", native.requests, loads(work, clients),
               [Line(*first, must, aim), Line("cpu_us", f"{title}: CPU time per request")],
               threads=clients == 1)


def large_row(name: str, work: str, keys: int, *goals: Any) -> Row:
    return Row(name, native.requests, loads(work, 1, keys=keys, size=1_000_000),
               [Line("rate", f"native {work} of 1 MB, 1 client, {{keys}} values", *goals)])


def line_row(name: str, rtt_ms: int, mbit: int) -> Row:
    works = {"put": "put", "far_put": "put at a follower", "get": "linearizable get",
             "far_get": "linearizable get at a follower", "large": "put of 16 kB"}
    return Row(name, native.line, {"rtt_ms": rtt_ms, "mbit": mbit, "count": 1000, **TIMED}, [
        Line(f"{work}_rate", f"{rtt_ms} ms, {mbit:,} Mbit/s: native {title}", 0.97)
        for work, title in works.items()])


def calls_row(name: str, language: str, works: str, lines: list[Line], **more: Any) -> Row:
    plan = {"language": language, "works": works.split(), "count": 1000, "seconds": 1, **more}
    rival = "dqlite" if language == "Go" else "SQLite"
    return Row(name, calls.timed, plan, lines, etcd=False, rival=rival)


def replicas_row(name: str, language: str, lines: list[Line], store: str = "drax",
                 **compared: Any) -> Row:
    figures = [line.figure for line in lines]
    plan = {"language": language, "store": store, "figures": figures, "seconds": 1}
    return Row(name, replicas.timed, plan, lines, etcd=False, **compared)


def workers_row(name: str, lines: list[Line]) -> Row:
    plan = {"figures": [line.figure for line in lines], "workers": 4, "seconds": 0.5}
    return Row(name, workers.timed, plan, lines, etcd=False, rival="Redis")


def embedded_row(name: str, count: int, runs: dict[str, str], *more: Line) -> Row:
    figures = {"memory": "memory", "state": "data on disk", "journal": "Raft log",
               "reserve": "reserve"}
    lines = [Line(f"{run}_{figure}_mib", f"{data}: {title}")
             for run, data in runs.items() for figure, title in figures.items()]
    return Row(name, footprint.embedded, {"runs": list(runs), "count": count, **FLUSHED},
               [*lines, *more], etcd=False)


KUBERNETES = [
    Row("pods", kubernetes.pods, {"count": 150_000, "churn_s": 90}, [
        Line("load_s", "create and replace {count:,} Pods: time", 0.8, 0.4),
        Line("load_cpu_s", "create and replace {count:,} Pods: CPU time", 0.7, 0.3),
        Line("written_gb", "create and replace {count:,} Pods: written to disk", 1.3, 0.6),
        Line("all_written_gb", "{count:,} Pods, with churn and compaction: written to disk"),
        Line("list10000_s", "list {count:,} Pods in pages of 10,000", 0.6, 0.2),
        Line("list500_s", "list {count:,} Pods in pages of 500", 0.6, 0.2),
        Line("lease_p99_us", "p99 of Lease updates, beside a compaction and two lists", 0.2, 0.03),
        Line("peak_mb", "{count:,} Pods: peak memory, without the page cache", 0.1, 0.02),
        Line("with_cache_mb", "{count:,} Pods: memory at the end, with the page cache"),
        Line("disk_mb", "{count:,} Pods: disk space after the compaction"),
        Line("restart_s", "restart of a follower, until its first write", 0.15, 0.02),
    ], limit_s=1800),
    Row("apiserver", apiserver.objects, {"count": 10_000, "size": 4000}, [
        Line("took_s", "kube-apiserver creates and updates {count:,} objects: time", 0.95, 0.7),
        Line("cpu_s", "kube-apiserver creates and updates {count:,} objects: CPU time", 0.8, 0.4),
        Line("peak_mb", "under kube-apiserver: peak memory, without the page cache", 0.5, 0.25),
        Line("with_cache_mb", "under kube-apiserver: memory at the end, with the page cache"),
    ], limit_s=1800),
    Row("requests", kubernetes.requests, {"count": 20_000, **TIMED}, [
        Line("kube_cpu_us", "550 Kubernetes writes a second: CPU time per write", aim=0.4),
        Line("kube_p50_us", "550 Kubernetes writes a second: p50", aim=0.5),
        Line("put64_rate", "etcd API: put, 64 clients", aim=4),
        Line("get64_rate", "etcd API: linearizable get, 64 clients", aim=3),
        Line("put1_p50_us", "etcd API: a single put, p50", aim=0.7),
        Line("get1_p50_us", "etcd API: a single linearizable get, p50", aim=0.7)], threads=True),
    Row("one_node", kubernetes.one_node, {"count": 20_000, "seconds": 2}, [
        Line("put1_p50_us", "etcd API, one server: a single put, p50", 1.6, 0.7),
        Line("get1_p50_us", "etcd API, one server: a single linearizable get, p50", 1.6, 0.7),
    ], threads=True),
    Row("as_etcd", kubernetes.as_etcd, {"count": 20_000, "seconds": 2}, [
        Line("put1_p50_us", "three servers started as `etcd` (threads): a single put, p50",
             0.7, 0.4),
        Line("get1_p50_us",
             "three servers started as `etcd` (threads): a single linearizable get, p50",
             0.7, 0.4)]),
    Row("one_cpu", kubernetes.one_cpu, {"count": 20_000, "seconds": 2}, [
        Line("put1_p50_us", "etcd API, all on one CPU: a single put, p50", aim=0.7),
        Line("get1_p50_us", "etcd API, all on one CPU: a single linearizable get, p50", aim=0.7)]),
    Row("idle", footprint.idle, {"phase_s": 10}, [
        Line("start_s", "first start of a server, until its first write"),
        Line("restart_s", "restart of a server, until its first write"),
        Line("memory_mb", "idle: memory, without the page cache"),
        Line("disk_mb", "idle: disk space"),
        Line("idle_cpu_percent", "idle: share of one CPU"),
        Line("idle_wake_ups", "idle: wake-ups"),
        Line("puts_cpu_percent", "10 puts a second: share of one CPU")]),
]

CONDITIONS = [
    Row("sync10", conditions.sync10, {"count": 2000, **TIMED}, [
        Line("write_p50_us", "syncs of 10 ms, 300 writes a second: write, p50", 0.7, 0.4),
        Line("get_p50_us", "syncs of 10 ms, 300 writes a second: linearizable get, p50"),
        Line("sget_p50_us", "syncs of 10 ms, 300 writes a second: serializable get, p50"),
        Line("renewal_p50_us", "syncs of 10 ms, 300 writes a second: lease renewal, p50"),
        Line("renew_rate", "syncs of 10 ms: renewals of {count:,} leases on one stream"),
        Line("flood_p50_us", "syncs of 10 ms, 200 writers of 8 kB: p50", 1, 0.5)]),
    Row("volume", conditions.volume, TIMED, [
        Line("write_p50_us", "volumes with 500 IOPS, 500 writes a second: p50", 0.3, 0.15)]),
    Row("stall", conditions.stall, TIMED, [
        Line("p50_us", "one follower's disk hangs, 500 writes of 8 kB a second: p50", 1, 0.5)]),
    *(Row(f"sick_{role}", conditions.sick, {"role": role, "rate": 100, "run_s": 30}, [
        Line("failed_calls", "a {role}'s disk hangs for {run_s:g} s: failed puts"),
    ], threads=True) for role in ("follower", "leader")),
    Row("distant", conditions.distant, {"rtt_ms": 30, **TIMED}, [
        Line("p50_us", "30 ms apart, on volumes of 5 ms, 400 puts a second: p50", 0.7, 0.5)]),
    Row("regions", conditions.regions, {"rtt_ms": 30, "count": 2000, "seconds": 3}, [
        Line("write_p50_us", "30 ms apart, 300 writes a second: write, p50"),
        Line("renewal_p50_us", "30 ms apart, 300 writes a second: lease renewal, p50"),
        Line("save_s", "30 ms apart: `etcdctl snapshot save` of {count:,} Pods and leases", 4, 1)]),
    Row("list", conditions.lists, {"count": 10_000, **FLUSHED}, [
        Line(f"page{page}_{figure}", f"list {{count:,}} Pods in pages of {page:,}: {title}", must)
        for page in conditions.PAGE_SIZES
        for figure, title, must in (("p50_us", "time", 1), ("cpu_us", "CPU time", 1.2))
    ], threads=True),
    Row("watchers", conditions.watchers, {"count": 10_000}, [
        Line("create_cpu_us", "create {count:,} watches: CPU time for each", 1.5, 0.7),
        Line("small_cpu_us", "an event of 100 bytes for {count:,} watchers: CPU time", 1, 0.3),
        Line("large_cpu_us", "an event of 8 kB for {count:,} watchers: CPU time", 1, 0.3)]),
    Row("replay", conditions.replay, {"count": 100_000, **FLUSHED}, [
        Line("replay_cpu_us", "watch {count:,} keys from the first revision: CPU time", 2, 1),
        Line("save_cpu_s", "`etcdctl snapshot save` of {count:,} keys: CPU time", 2.5, 1)]),
    Row("snapshot", conditions.snapshot, {"count": 10_000, **FLUSHED}, [
        Line("save_cpu_s", "`etcdctl snapshot save` of {count:,} Pods: CPU time", 2.5, 1)]),
]

WRITTEN = [
    Row("written", written.busy, {"count": 20_000, **FLUSHED}, [
        Line("put_kb", "a put of 256 bytes, with 64 clients"),
        Line("pod_kb", "a Kubernetes write of 8 kB, with 32 clients")]),
    Row("small_values", written.small_values, {"count": 500_000, **FLUSHED}, [
        Line("written_kb", "a value of 256 bytes, when {count:,} are written in txns of 100")]),
    Row("written_idle", written.light, {"puts_s": 10, "lease_s": 36, **FLUSHED}, [
        Line("puts_mb_per_hour", "one server: 10 puts a second"),
        Line("lease_mb_per_hour", "one server: idle with a lease of an hour")]),
]

NATIVE = [
    request_row("put", 1, 0.6, 0.4),
    request_row("put", 64, aim=6),
    request_row("put", 256, aim=8),
    request_row("put", 1000, 5.5, 8),
    request_row("get", 1, 0.7, 0.4),
    request_row("get", 64, aim=8),
    request_row("get", 256, aim=10),
    request_row("sget", 256),
    request_row("mix", 256),
    large_row("put1m", "put", 20),
    large_row("get1m", "get", 20, 4, 6),
    large_row("get1m_many", "get", 200),
    Row("watch", native.watch, {"rate": 500, "count": 100, "connections": 10, **USUAL}, [
        Line("p50_us", "500 puts a second to {count} native watchers: p50", 0.4, 0.25),
        Line("cpu_us", "500 puts a second to {count} native watchers: CPU time", 0.4, 0.3)]),
    Row("watch1", native.watch, {"rate": 500, "count": 100, "connections": 1, **USUAL}, [
        Line("p50_us", "{count} native watchers on one connection: p50"),
        Line("cpu_us", "{count} native watchers on one connection: CPU time per put")]),
    Row("fanout", native.watch, {"rate": 1, "count": 10_000, "connections": 10, **USUAL}, [
        Line("max_us", "a put to {count:,} native watchers: slowest delivery", 0.5, 0.2)]),
    Row("failover", native.failover, {"signal_name": "SIGKILL", "keys": KEYS}, [
        Line("took_s", "kill -9 of the leader to the next native write", 0.1, absolute=True)]),
    Row("freeze", native.failover, {"signal_name": "SIGSTOP", "keys": KEYS}, [
        Line("took_s", "SIGSTOP of the leader to the next native write", 0.8, 0.25)]),
    Row("api", native.requests, loads("put get", 1, 256, native=False), [
        Line("put1_p50_us", "etcd's Go client: put, 1 client, p50", 1, 0.7),
        Line("put256_rate", "etcd's Go client: put, 256 clients", 1.5, 3),
        Line("put256_cpu_us", "etcd's Go client: put, 256 clients: CPU time", 0.5, 0.25),
        Line("get256_rate", "etcd's Go client: linearizable get, 256 clients", 1.5, 3)]),
    Row("threads", native.requests, loads("put get", 1, threads=True, seconds=2), [
        Line("put1_p50_us", "`--actors threads`: native put, 1 client, p50"),
        Line("get1_p50_us", "`--actors threads`: native linearizable get, 1 client, p50"),
    ], etcd=False, base={"threads": False}),
    *(Row(what, native.beside_idle, {"what": what, "count": 10_000, **USUAL}, [
        Line("rate", "native put, 256 clients, with {count:,} idle {what}", 0.9),
    ], etcd=False, base={"count": 0}) for what in ("watches", "clients")),
    Row("five", native.requests, loads("put", 256, servers=5), [
        Line("rate", "native put, 256 clients, five nodes instead of three", 0.7, 0.8),
    ], etcd=False, base={"servers": 3}),
    Row("tree", native.tree, {"count": 100_000, "rest_s": 4}, [
        Line("longest_us", "slowest put while {count:,} keys are deleted", 20_000, 5000, True),
    ], etcd=False),
]

LONG = [
    Row("steady", native.steady, {"keys": KEYS, "rate": 5000, "run_s": 1800}, [
        Line("tail", "{rate:,} puts a second for {run_s:g} s: p99.9 divided by p50", 10, 5, True),
    ], etcd=False, rounds=1),
    Row("secure", native.requests, loads("put get", 64, 256, secure=True), [
        Line(f"{work}{clients}_rate", f"encrypted native {work}, {clients} clients", 0.7)
        for work in ("put", "get") for clients in (64, 256)], base={"secure": False}),
    *(line_row(f"line{rtt_ms}", rtt_ms, 1000) for rtt_ms in (1, 10, 50, 150)),
    *(line_row(f"line{mbit}m", 10, mbit) for mbit in (100, 10)),
    Row("catch_up", native.catch_up, {"count": 250_000, "size": 4000, "rate": 1000}, [
        Line("took_s", "a new server catches up with {count:,} values of 4 kB, under load", 1, 0.5),
    ], limit_s=3600),
    Row("million", native.million, {"count": 1_000_000, "rest_s": 6}, [
        Line("took_s", "{count:,} keys: from a restart to the first read", 0.3, 0.1, True),
        Line("disk_mb", "{count:,} keys: disk space", 375, 300, True),
        Line("memory_mb", "{count:,} keys: memory, without the page cache", 120, 80, True)]),
    Row("keys", native.requests, loads("put", 256, keys=100 * KEYS), [
        Line("rate", "native put, 256 clients, with as many as {keys:,} keys", 0.9, 1),
    ], etcd=False, base={"keys": KEYS}, rounds=1, limit_s=3600),
]

STORAGE = [
    Row("queue", storage.queue, {"count": 200_000}, [
        Line("at_once_us", "etcd API: head of a queue right after {count:,} jobs", 1, 0.5),
        Line("at_rest_us", "etcd API: head of that queue once the servers are idle", 1, 0.5)]),
    Row("pages", storage.pages, {"count": 200_000}, [
        Line("took_s", "etcd API: {count:,} keys in pages of 500", 1, 0.3)]),
    Row("heavy", storage.heavy, {"count": 100_000, **TIMED}, [
        Line("p99_us", "p99 of puts beside heavy reads", 50_000, 10_000, True)], etcd=False),
    Row("leases", storage.leases, {"count": 20_000}, [
        Line("late_s", "{count:,} leases expire: delay of the last", 0.5, 0.1, True)], etcd=False),
    Row("ttl", storage.ttl, {"count": 200_000}, [
        Line("late_s", "{count:,} keys expire: delay of the last", 2, 0.5, True)], etcd=False),
    Row("space", storage.space, {"count": 75_000, "rest_s": 60}, [
        Line("state_mb", "the state {rest_s:g} s after deleting {count:,} x 4 kB", 30, 5, True),
    ], etcd=False, rounds=1),
]

# A put must be no slower than in 0.6.0. Its must is that release's ratio, which varies by machine.
CALLS = [
    calls_row("calls_c", "C", "get list put", [
        Line("get_p50_us", "C: linearizable get, p50", 1, 0.3),
        Line("list_p50_us", "C: list of {count:,} keys, p50", 4, 1),
        Line("put_p50_us", "C: put, p50", 3.2, 1.2)]),
    calls_row("calls_cluster", "C", "sget", [
        Line("sget_p50_us", "C, three nodes: stale get, p50", 1, 0.3)], nodes=3),
    calls_row("calls_readers", "C", "readers", [
        Line("readers_rate", "C, eight readers beside a writer: linearizable gets"),
        Line("writer_p50_us", "C, eight readers beside a writer: put, p50"),
        Line("writer_p99_us", "C, eight readers beside a writer: put, p99")], seconds=2),
    calls_row("calls_million", "C", "get", [
        Line("get_p50_us", "C, {count:,} keys: linearizable get, p50"),
        Line("get_p99_us", "C, {count:,} keys: linearizable get, p99"),
    ], count=1_000_000, seconds=2),
    calls_row("calls_python", "Python", "get list put", [
        Line("get_p50_us", "Python: linearizable get, p50", 5, 1),
        Line("list_p50_us", "Python: list of {count:,} keys, p50", 10, 2),
        Line("put_p50_us", "Python: put, p50", 5.9, 1.5)]),
    calls_row("calls_go", "Go", "sget list put", [
        Line("sget_p50_us", "Go: stale get, p50", 0.5, 0.1),
        Line("list_p50_us", "Go: list of {count:,} keys, p50", 1, 0.3),
        Line("put_p50_us", "Go: put, p50", 0.9, 0.4)]),
]

REPLICA_CALLS = [
    Line("get_leader_us", "{language}, at the leader: get, p50"),
    Line("put_leader_us", "{language}, at the leader: put, p50"),
    Line("get_leader_32_rate", "{language}, at the leader: gets of 32 threads"),
    Line("put_leader_32_rate", "{language}, at the leader: puts of 32 threads"),
    Line("get_follower_us", "{language}, at a follower: get, p50"),
    Line("put_follower_us", "{language}, at a follower: put, p50"),
]
RIVAL_CALLS = [*REPLICA_CALLS,
               Line("sget_follower_us", "{language}, at a follower: stale get, p50"),
               Line("cas_follower_us", "{language}, at a follower: compare-and-swap, p50")]
REPLICAS = [
    replicas_row("replicas_c", "C", [
        *REPLICA_CALLS,
        Line("lock_leader_us", "take and release a free lock: at the leader, p50"),
        Line("lock_follower_us", "take and release a free lock: at a follower, p50"),
        Line("handover_leader_us", "from a release until a waiter has the lock: at the leader"),
        Line("handover_follower_us", "from a release until a waiter has the lock: at a follower")]),
    replicas_row("replicas_python", "Python", [
        *(Line(f"get_leader_{callers}_rate", f"Python, gets: {title}")
          for callers, title in ((1, "1 thread"), (8, "8 threads"), (32, "32 threads"))),
        Line("put_leader_1_rate", "Python, puts: 1 thread"),
        Line("put_leader_32_rate", "Python, puts: 32 threads")], base={"language": "C"}),
    replicas_row("replicas_listener", "Go", REPLICA_CALLS, "listener", base={"store": "drax"}),
    replicas_row("replicas_dqlite", "Go", RIVAL_CALLS, rival="dqlite"),
    replicas_row("replicas_nats", "Go", [
        *RIVAL_CALLS,
        Line("watch_follower_us", "{language}, at a follower: put to event, p50")], rival="NATS"),
]

# The must of a put is the ratio of 0.9.0, which varies by machine.
WORKERS = [
    workers_row("workers", [
        Line("get_us", "one worker: get, p50", 3.6, 2),
        Line("list_us", "one worker: list of 100 keys, p50", 3, 2),
        Line("put_us", "one worker: put, p50", 2.2, 1.5),
        Line("get_rate", "{workers} workers: gets", 0.25, 0.5),
        Line("cached_us", "one worker: a read from `db.cache` with `max_stale=1`, p50", 0.15, 0.05),
    ]),
    workers_row("workers_incr", [
        Line("incr_rate", "{workers} workers: `incr` of one key", 0.4, 1)]),
]
COUNTERS = replicas_row("counters", "C", [
    Line("incr_leader_32_rate", "at the leader: `incr` of one key by 32 threads", 0.8, 1),
    Line("lock_leader_us", "at the leader: take and release a free lock, p50", 2.4, 2),
], base={"instead": "put"})

# No call may fail during the deploy.
FLEETS = [
    Row("fleet", fleets.changes, {"instances": 5, "rate": 100, "count": 10}, [
        Line("failed_calls", "a rolling deploy: failed puts"),
        Line("wait_us", "a rolling deploy: slowest put", 250_000, 10_000, True),
        Line("stop_s", "a rolling deploy: the stop of one instance", 1, 0.1, True),
        Line("replaced_s", "kill -9 of a voter, until three voters answer again", 3, 1, True),
        Line("ready_s", "start of a new instance, until it is ready", 2, 0.3, True)], etcd=False),
    Row("renewal", fleets.renewal, {"instances": 5, "rate": 100, "count": 10}, [
        Line("renewed_s", "all instances replaced at once, until the new ones serve the data", 10,
             2, True)], etcd=False),
    Row("spares", fleets.spares, {"members": 9, "seconds": 3}, [
        Line("p50_us", "a single put with {members} members instead of 3, p50", 1.3, 1.1),
    ], etcd=False, base={"members": 3}),
]

LARGE = [
    Row("crowd", large.calls, {"instances": 100, "standing": "spare"}, [
        Line("put_us", "a put at a spare with {instances} instances instead of 16, p50", 1.3, 1.1),
    ], etcd=False, base={"instances": 16}, rounds=2),
    Row("client_calls", large.calls, {"instances": 17, "standing": "client"}, [
        Line("put_us", "a put at a client instance instead of a spare, p50", 2, 1.3),
        Line("get_us", "... a get, p50", 2, 1.3),
    ], etcd=False, base={"standing": "spare"}, rounds=2),
    Row("client", large.client, {"instances": 20, "seconds": 10}, [
        Line("idle_percent", "an idle client instance, as a share of one core", 0.5, 0.1, True),
        Line("ready_s", "start of a client instance in Python, until it is ready", 2, 0.3, True),
    ], etcd=False),
]

EMBEDDED = [
    embedded_row("embedded", 10_000, {"one": "one key", "few": "{count:,} keys"}),
    embedded_row("embedded_large", 1_000_000,
                 {"many": "{count:,} keys", "limited": "{count:,} keys, with a limit of 128 MiB"},
                 Line("many_threads", "{count:,} keys: threads"),
                 Line("many_files", "{count:,} keys: open files")),
]

SOAK_FIGURES = {"mixed_p50_us": "puts and gets, p50", "mixed_p99_us": "puts and gets, p99",
                "watch_p99_us": "watch events, p99", "lock_p99_us": "lock and unlock, p99",
                "expiring_p99_us": "keys that expire, p99", "queue_p99_us": "queue, p99",
                "memory_mb": "memory", "disk_mb": "disk space", "files": "open files"}
GUARD_COUNTS = [kind + part for kind in ("instructions", "system calls")
                for part in (*(f", {actor}" for actor in ACTORS), "")]
GUARD_COUNTS += ["syncs", "wake-ups", "threads: system calls", "threads: wake-ups"]
GUARD_FIGURES = [f"{work}, window {window}: {name}"
                 for work, window in guard.WORKLOADS for name in GUARD_COUNTS]
SINGLE = [
    Row("soak", soak.soak, {"keys": KEYS, "rate": 2000, "run_s": 7200}, [
        Line(f"{when}_{figure}", f"{title}, in the {when} sixth of {{run_s:g}} s")
        for figure, title in SOAK_FIGURES.items() for when in ("first", "last")
    ], etcd=False, rounds=1),
    Row("thousand", large.load, {"instances": 1000, "seconds": 10}, [
        Line("leader_percent", "{instances:,} idle instances: the leader's share of one core"),
        Line("member_percent", "... a spare's"),
        Line("client_percent", "... a client instance's"),
        Line("took_s", "half of them and 14 members stop, until the cluster is whole"),
        Line("leader_s", "... the leader's CPU time"),
        Line("member_s", "... the remaining spare's")], etcd=False, rounds=1),
    Row("guard", guard.counts, {}, [Line(name, name, 1.05) for name in GUARD_FIGURES],
        etcd=False, rounds=1, limit_s=3600),
]

ROWS = {row.name: row for row in (
    KUBERNETES + CONDITIONS + WRITTEN + NATIVE + LONG + STORAGE + CALLS + REPLICAS + WORKERS
    + [COUNTERS] + FLEETS + LARGE + EMBEDDED + SINGLE)}
ALIASES = {"kubernetes": "apiserver"}
OWN_BUILD_ONLY = ("fleet", "renewal", "guard", "counters", "thousand",
                  *(row.name for row in CALLS + REPLICAS + WORKERS + LARGE + EMBEDDED))

# What the suite `tenfold` changes in a row's plan. A node accepts at most 65,536 watches.
MORE_KEYS: Plan = {"keys": 10 * KEYS}
TENFOLD: dict[str, Plan] = {
    **dict.fromkeys(["put1", "put64", "get1", "get64", "failover", "freeze", "api"], MORE_KEYS),
    **dict.fromkeys(["put256", "get256"], MORE_KEYS | {"clients": [2560]}),
    "fanout": MORE_KEYS | {"count": 65_000},
    "catch_up": {"count": 2_500_000},
    "apiserver": {"count": 100_000},
}

SUITES = {
    "native": NATIVE,
    "against": NATIVE,
    "kubernetes": KUBERNETES,
    "conditions": CONDITIONS,
    "written": WRITTEN,
    "storage": STORAGE,
    "calls": CALLS,
    "replicas": REPLICAS,
    "fleets": FLEETS,
    "large": LARGE,
    "embedded": EMBEDDED,
    "workers": [ROWS["workers"], ROWS["spares"]],
    "counters": [COUNTERS, ROWS["workers_incr"]],
    "tenfold": [ROWS[name] for name in TENFOLD],
    **{row.name: [row] for row in SINGLE},
}
