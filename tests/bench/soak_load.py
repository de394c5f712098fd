"""A mixed load at fixed rates, measured in windows: the workload of soak.py.

The live data has a constant size, but most key names are used only once. Anything that grows with
the number of requests, keys, leases or connections therefore shows as a rising figure.

Three nodes with the etcd API run five workloads at once. The latency of each counts from its
scheduled start. The first three connect again every minute, and the last two keep their
connections.

- 1,000 puts and 1,000 linearizable gets a second at the leader.
- 50 puts a second that reach 100 watchers on a follower.
- 20 locks a second, each acquired and released.
- 20 times a second: a new lease with one key, 10 new keys with a TTL, and a page of 100 such keys.
  All of them expire after 30 s.
- 20 times a second, through the etcd API: five new jobs of 4,000 bytes replace those in a queue,
  and its head is read. Nobody calls Compact.
"""

import contextlib
import itertools
import os
import sys
import time
from collections.abc import Callable, Generator, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import load
from etcd_api import DraxEtcdApi
from storage_clients import EtcdClient
from storage_rows import VALUE, names
from wire import Client, NoAnswer, RpcError

Window = dict[str, float]

STEPS_PER_S = 20
TTL_MS = 30_000
TTL_KEYS = 10  # in each step
JOBS, JOB_BYTES = 5, 4000  # in each step
PAGE = 100


def expiring_steps(client: Client) -> Iterator[None]:
    """Each step writes keys with a TTL and a key on a new lease, and lists a page of them."""
    for step in itertools.count():
        lease = client.call("lease_grant", TTL_MS)["lease"]
        puts = [[key, VALUE, {"ttl_ms": TTL_MS}] for key in names(f"ttl/{step}", TTL_KEYS)]
        puts.append([f"leased/{step}", VALUE, {"lease": lease}])
        client.call("txn", [], [["put", put] for put in puts], [])
        client.call("range", "ttl/", "ttl0", limit=PAGE)
        yield


def queue_steps(client: EtcdClient) -> Iterator[None]:
    """Each step replaces the jobs of a queue, and reads its head."""
    done: list[bytes] = []
    for step in itertools.count():
        jobs = names(f"queue/{step:010}", JOBS)
        client.write(jobs, os.urandom(JOB_BYTES), done)
        assert jobs[0] in client.range(b"queue/", b"queue0", 1)
        done = jobs
        yield


def steps_run(steps: Iterator[None], seconds: float) -> Window:
    """A step's latency counts from its scheduled start."""
    begin, times = time.monotonic(), []
    for number in range(round(seconds * STEPS_PER_S)):
        due = begin + number / STEPS_PER_S
        time.sleep(max(0, due - time.monotonic()))
        next(steps)
        times.append((time.monotonic() - due) * 1e6)
    times.sort()
    return {"p50_us": times[len(times) // 2], "p99_us": times[len(times) * 99 // 100]}


def bench_run(addr: str, workload: str, seconds: float, **flags: int) -> Window:
    found = load.bench(addr, workload, duration=f"{seconds}s", **flags)
    latency = found["deliveries" if workload == "watch" else "latency_ns"]
    return {"p50_us": latency["p50"] / 1000, "p99_us": latency["p99"] / 1000}


def window_run(works: dict[str, Callable[[float], Window]], seconds: float) -> Window:
    """Runs all workloads at once. A workload that fails is reported and counted."""
    with ThreadPoolExecutor(len(works)) as pool:
        running = {name: pool.submit(work, seconds) for name, work in works.items()}
    window: Window = {"failed": 0}
    for name, future in running.items():
        try:
            window |= {f"{name}_{figure}": value for figure, value in future.result().items()}
        except (AssertionError, OSError, NoAnswer, RpcError, StopIteration) as problem:
            print(f"{name} failed: {problem!r}", file=sys.stderr)
            window["failed"] += 1
    return window


def windows(keys: int, rate: int, seconds: float) -> Generator[Window, None, None]:
    """Starts three nodes, and yields the figures of one window after the other."""
    with contextlib.ExitStack() as stack:
        store = stack.enter_context(contextlib.closing(DraxEtcdApi("")))
        leader = store.cluster.leader().addr
        first, second = (node.addr for node in store.cluster.followers())
        load.bench(leader, "put", count=1, keys=keys, prefill=True)
        native = stack.enter_context(Client(second))
        etcd = stack.enter_context(contextlib.closing(EtcdClient(store.target())))
        shared = {"clients": 256, "connections": 4}
        works: dict[str, Callable[[float], Window]] = {
            "mixed": partial(bench_run, leader, "mixed", rate=rate, keys=keys, reads=50, **shared),
            # Keys of other lengths keep these two apart from the puts and gets.
            "watch": partial(bench_run, first, "watch", rate=50, key_size=20, **shared),
            "lock": partial(bench_run, second, "lock", rate=20, key_size=24, **shared),
            "expiring": partial(steps_run, expiring_steps(native)),
            "queue": partial(steps_run, queue_steps(etcd)),
        }
        while True:
            cpu_s = store.cpu_s()
            window = window_run(works, seconds)
            window["cpu_percent"] = (store.cpu_s() - cpu_s) / seconds * 100
            window["descriptors"] = sum(len(os.listdir(f"/proc/{pid}/fd")) for pid in store.pids())
            yield window | {"memory_mb": store.memory_mb(), "disk_mb": store.disk_mb()}
