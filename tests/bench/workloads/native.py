"""Throughput, latency and failover. Drax gets its load from drax-cli, and etcd from its Go client.

The latency of a watch event counts from the time at which the put was scheduled (Drax) or actually
sent (etcd). The time until a first write or read includes the start of the client.
"""

import signal
import statistics
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import hardware
from harness import PATIENCE_S, Node, Process, pid_signal
from store import FILL_TIMEOUT_S, Store, Trial, drax_start
from tools import HERE, Figures, merge
from usage import family

CONNECTIONS = {1: 1, 64: 16, 256: 32}  # by the number of clients; more clients share 64
FILL_BATCH = 100
FAILURES = 3  # in one round, because election timeouts are random
IDLE_PROCESSES = 4  # one process has too few descriptors for all idle clients


def warm_load(store: Store, work: str, clients: int, keys: int, seconds: float,
              size: int = 256) -> Figures:
    """Measures after a while of the same work that does not count."""
    flags = {"clients": clients, "connections": CONNECTIONS.get(clients, 64), "size": size}
    store.usage.quiet_wait()
    store.load(work, count=keys, seconds=min(seconds, 1), **flags)
    return store.load(work, count=keys, seconds=seconds, **flags)


def requests(trial: Trial, works: list[str], clients: list[int], keys: int, seconds: float,
             size: int = 256, servers: int = 3, native: bool = True, secure: bool = False,
             threads: bool = False) -> Figures:
    """Each work with each number of clients. If there are several such loads, a figure's name
    begins with its load, as in put64_rate."""
    trial.flags += ("--actors", "threads") if threads else ()
    store = trial.start(servers, native, secure)
    store.fill(keys, size, FILL_BATCH if size < 10_000 else 1)
    found: Figures = {}
    for work in works:
        if work in ("get", "sget"):
            store.reads_prepare()
        for count in clients:
            prefix = f"{work}{count}_" if len(works) * len(clients) > 1 else ""
            merge(found, warm_load(store, work, count, keys, seconds, size), prefix)
    return found


def line(trial: Trial, rtt_ms: int, mbit: int, count: int, seconds: float) -> Figures:
    store = trial.start(hardware.hosts(trial, rtt_ms, mbit), native=True)
    store.fill(count)
    found: Figures = {}
    for work in ("put", "get"):
        for store.asked, where in ((1, "far_"), (0, "")):
            merge(found, warm_load(store, work, 64, count, seconds), f"{where}{work}_")
    merge(found, warm_load(store, "put", 64, count, seconds, 16_000), "large_")
    return found


def beside_idle(trial: Trial, what: str, count: int, keys: int, seconds: float) -> Figures:
    """Puts at a leader that has idle clients or watches."""
    store = drax_start(trial)
    store.fill(keys)
    argv = [sys.executable, "-B", f"{HERE}/idle.py", what, store.leader().addr]
    for _ in range(IDLE_PROCESSES if count else 0):
        process = trial.own(Process([*argv, str(max(100, count // IDLE_PROCESSES))]))
        process.line_wait(lambda text: text == "ready", PATIENCE_S)
    return warm_load(store, "put", 256, keys, seconds)


def watch(trial: Trial, keys: int, **flags: float) -> Figures:
    store = trial.start(native=True)
    store.fill(keys, batch=FILL_BATCH)
    store.usage.quiet_wait()
    return store.load("watch", clients=64, **flags)


def failover(trial: Trial, signal_name: str, keys: int) -> Figures:
    """SIGSTOP, unlike SIGKILL, leaves the leader's connections open."""
    store, times = trial.start(native=True), []
    store.fill(keys, batch=FILL_BATCH)
    for _ in range(FAILURES):
        store.usage.quiet_wait()
        leader, *others = store.ranked()
        pids = family(leader.pid)
        for pid in pids:
            pid_signal(pid, signal.Signals[signal_name])
        begin = time.monotonic()
        store.first("put", others)
        times.append(time.monotonic() - begin)
        if signal_name == "SIGSTOP":
            for pid in pids:
                pid_signal(pid, signal.SIGCONT)
        else:
            leader.process.wait(PATIENCE_S)
            leader.start(wait=False)
        store.first("get", [leader])
    return {"took_s": statistics.median(times)}


def first_read_s(store: Store, node: Node) -> float:
    begin = time.monotonic()
    node.start(wait=False)
    if not store.trial.is_etcd:  # or the client's pauses between its attempts would be measured
        node.ready_wait(FILL_TIMEOUT_S)
    store.first("get", [node])
    return time.monotonic() - begin


def catch_up(trial: Trial, count: int, size: int, rate: int) -> Figures:
    store, ended = trial.start(native=True), threading.Event()
    store.fill(count, size)
    store.usage.quiet_wait()
    node = store.newcomer()

    def puts() -> None:
        """The work `watch` is the one that sends puts at a fixed rate to both stores."""
        while not ended.is_set():
            store.load("watch", rate=rate, count=1, clients=64, seconds=2)

    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(puts)
        try:
            return {"took_s": first_read_s(store, node)}
        finally:
            ended.set()
            running.result()


def million(trial: Trial, count: int, rest_s: float) -> Figures:
    store = trial.start(native=True)
    store.fill(count)
    time.sleep(rest_s)  # a timer starts the last flush, and then space is returned
    store.usage.quiet_wait()
    found = {"disk_mb": store.usage.disk_mb(), "memory_mb": store.usage.memory_mb()}
    follower = store.ranked()[1]
    follower.crash()
    return found | {"took_s": first_read_s(store, follower)}


def steady(trial: Trial, keys: int, rate: int, run_s: float) -> Figures:
    store = drax_start(trial)
    store.fill(keys)
    store.usage.quiet_wait()
    found = store.load("put", count=keys, rate=rate, seconds=run_s, clients=256, connections=4)
    return {"tail": found["p999_us"] / found["p50_us"]}


def tree(trial: Trial, count: int, rest_s: float) -> Figures:
    """Puts continue for a second after the deletion's response, while its keys are cleared away."""
    store = drax_start(trial)
    store.fill(count)
    time.sleep(rest_s)  # a timer starts the last flush
    store.usage.quiet_wait()
    with store.leader().client() as client, ThreadPoolExecutor(1) as pool:
        client.call("put", "lone", "v")
        deletion = pool.submit(store.cli, [store.leader()], "rmtree", "bench")
        longest, end = 0.0, time.monotonic() + 1
        while (begin := time.monotonic()) < end:
            client.call("put", "lone", "v")
            longest = max(longest, time.monotonic() - begin)
            if not deletion.done():
                end = time.monotonic() + 1
        deletion.result()
    return {"longest_us": longest * 1e6}
