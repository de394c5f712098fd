"""A mixed load at fixed rates, which shows whether the costs level off.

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

import itertools
import math
import os
import statistics
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import grpc
from kv_client import KvClient
from store import Trial, drax_start
from tools import Figures, merge
from wire import Client, NoAnswer, RpcError
from workloads.storage import VALUE, names

WINDOW_S = 60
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


def queue_steps(client: KvClient) -> Iterator[None]:
    """Each step replaces the jobs of a queue, and reads its head."""
    done: list[bytes] = []
    for step in itertools.count():
        jobs = names(f"queue/{step:010}", JOBS)
        client.replace(done, jobs, os.urandom(JOB_BYTES))
        assert client.head(b"queue") == jobs[0]
        done = jobs
        yield


def steps_run(steps: Iterator[None], seconds: float) -> Figures:
    """A step's latency counts from its scheduled start."""
    begin, times = time.monotonic(), []
    for number in range(math.ceil(seconds * STEPS_PER_S)):
        due = begin + number / STEPS_PER_S
        time.sleep(max(0, due - time.monotonic()))
        next(steps)
        times.append((time.monotonic() - due) * 1e6)
    times.sort()
    return {"p50_us": times[len(times) // 2], "p99_us": times[len(times) * 99 // 100]}


def window_run(works: dict[str, Callable[[float], Figures]], seconds: float) -> Figures:
    """Runs all workloads at once. A workload that fails is reported and counted."""
    with ThreadPoolExecutor(len(works)) as pool:
        running = {name: pool.submit(work, seconds) for name, work in works.items()}
    window: Figures = {"failed": 0}
    for name, future in running.items():
        try:
            merge(window, future.result(), f"{name}_")
        except (AssertionError, OSError, NoAnswer, RpcError, grpc.RpcError, StopIteration) as error:
            print(f"{name} failed: {error!r}", file=sys.stderr)
            window["failed"] += 1
    return window


def soak(trial: Trial, keys: int, rate: int, run_s: float) -> Figures:
    """Prints each minute. The figures are those of the first and the last sixth of the run: the
    median of each latency, and the highest sample of each size."""
    store = drax_start(trial, native=False)
    leader, first, second = store.ranked()
    store.bench(leader, "put", count=1, keys=keys, prefill=True)
    bench = partial(store.bench, clients=256, connections=4)
    works: dict[str, Callable[[float], Figures]] = {
        "mixed": partial(bench, leader, "mixed", rate=rate, keys=keys, reads=50),
        # Keys of other lengths keep these two apart from the puts and gets.
        "watch": partial(bench, first, "watch", rate=50, key_size=20),
        "lock": partial(bench, second, "lock", rate=20, key_size=24),
        "expiring": partial(steps_run, expiring_steps(trial.own(second.client()))),
        "queue": partial(steps_run, queue_steps(trial.own(KvClient(leader.etcd)))),
    }
    windows = []
    for minute in range(math.ceil(run_s / WINDOW_S)):
        window = window_run(works, min(run_s, WINDOW_S))
        window |= {"memory_mb": store.usage.memory_mb(), "disk_mb": store.usage.disk_mb()}
        window["files"] = sum(len(os.listdir(f"/proc/{pid}/fd")) for pid in store.usage.pids())
        rounded = {name: round(value) for name, value in window.items()}
        print(f"  minute {minute + 1}: {rounded}", file=sys.stderr)
        windows.append(window)
    found, sixth = {"failed": sum(each["failed"] for each in windows)}, math.ceil(len(windows) / 6)
    for prefix, period in (("first_", windows[:sixth]), ("last_", windows[-sixth:])):
        for name in {name for each in period for name in each}:
            values = [each[name] for each in period if name in each]
            found[prefix + name] = (statistics.median(values) if name.endswith("_us")
                                    else max(values))
    return found
