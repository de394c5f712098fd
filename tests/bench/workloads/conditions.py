"""Slow disks, distance, a sick member, lists, watches and snapshots, with etcd's Go client."""

import os
import tempfile
import time
from typing import Any

import hardware
import load
from store import Store, Trial
from tools import Figures, merge, program

POD_BYTES = 8000
PAGE_SIZES = (10_000, 500)  # those of kube-apiserver and of kubectl


def slow_start(trial: Trial, kind: str, *speed: int,
               rtt_ms: int = 0) -> tuple[Store, dict[Any, hardware.Disk]]:
    """Returns the store, and each server's disk. `speed` has the arguments of Disk.set."""
    program("etcdload")  # so that it is not compiled while a disk hangs
    places = hardware.hosts(trial, rtt_ms)
    disks = [hardware.Disk(trial, kind, place) for place in places]
    store = trial.start(places)
    store.usage.quiet_wait()
    for disk in disks:
        disk.set(*speed)
        trial.callback(disk.set, 0)  # so that the servers end quickly
    return store, dict(zip(store.nodes, disks))


def snapshot_save(store: Store) -> Figures:
    leader = store.leader()
    store.usage.quiet_wait()
    with tempfile.TemporaryDirectory(prefix="drax-bench-") as folder:
        begin, cpu_s = time.monotonic(), store.usage.cpu_s()
        load.program(["etcdctl", "--endpoints", leader.etcd, "snapshot", "save", f"{folder}/db"],
                     env={"PATH": os.environ["PATH"]})
        took_s = time.monotonic() - begin
    store.usage.quiet_wait()
    return {"save_s": took_s, "save_cpu_s": store.usage.cpu_s() - cpu_s}


def stall(trial: Trial, seconds: float) -> Figures:
    """A sync takes 5 ms, but the disk of a follower without clients hangs."""
    store, disks = slow_start(trial, "sync", 5)
    leader, _, sick = store.ranked()
    disks[sick].set(round(seconds + 10) * 1000)
    return store.etcdload("creates", [leader], rate=500, size=POD_BYTES, seconds=seconds)


def sick(trial: Trial, role: str, rate: int, run_s: float) -> Figures:
    """One server's disk hangs under a client that uses all servers. Failures are expected."""
    store, disks = slow_start(trial, "sync", 1)
    leader, follower, _ = store.ranked()
    disks[leader if role == "leader" else follower].set(round(run_s + 10) * 1000)
    found = store.etcdload("balanced", store.nodes, connections=0, rate=rate, seconds=run_s)
    assert found["failed"] or not trial.is_etcd, "the disk did not hang"
    return {"failed_calls": found["failed"]}


def distant(trial: Trial, rtt_ms: int, seconds: float) -> Figures:
    store, _ = slow_start(trial, "volume", 5, rtt_ms=rtt_ms)
    time.sleep(min(seconds, 3))  # the nodes measure their disks
    return store.etcdload("puts", store.ranked(), rate=400, size=8, seconds=seconds)


def sync10(trial: Trial, count: int, seconds: float) -> Figures:
    store, _ = slow_start(trial, "sync", 10)
    nodes = store.ranked()
    found = store.etcdload("busy", nodes, rate=300, size=2000, seconds=seconds)
    merge(found, store.etcdload("flood", nodes[:1], clients=200, size=POD_BYTES, count=count))
    merge(found, store.etcdload("renew", nodes, count=count))
    return found


def volume(trial: Trial, seconds: float) -> Figures:
    store, _ = slow_start(trial, "volume", 2, 500, 100_000_000)
    return store.etcdload("busy", store.ranked(), rate=500, size=2000, seconds=seconds)


def regions(trial: Trial, rtt_ms: int, count: int, seconds: float) -> Figures:
    store, _ = slow_start(trial, "sync", 1, rtt_ms=rtt_ms)
    nodes = store.ranked()
    found = store.etcdload("busy", nodes, rate=300, size=2000, seconds=seconds)
    merge(found, store.etcdload("renew", nodes, count=count))
    merge(found, store.etcdload("flood", nodes[1:2], clients=200, size=POD_BYTES, count=count))
    return found | snapshot_save(store)


def lists(trial: Trial, count: int, rest_s: float) -> Figures:
    store = trial.start()
    store.fill(count, POD_BYTES)
    time.sleep(rest_s)
    store.usage.quiet_wait()
    found: Figures = {}
    for page in PAGE_SIZES:
        listed = store.etcdload("list", [store.leader()], settle=True, count=count, batch=page)
        merge(found, listed, f"page{page}_")
    return found


def watchers(trial: Trial, count: int) -> Figures:
    store = trial.start()
    store.usage.quiet_wait()
    return store.etcdload("watchers", store.ranked(), settle=True, count=count, clients=60,
                          connections=30)


def replay(trial: Trial, count: int, rest_s: float) -> Figures:
    store = trial.start()
    store.fill(count, batch=125)
    time.sleep(rest_s)
    store.usage.quiet_wait()
    found = store.etcdload("replay", [store.leader()], settle=True, count=count)
    return found | snapshot_save(store)


def snapshot(trial: Trial, count: int, rest_s: float) -> Figures:
    store = trial.start()
    found = store.etcdload("flood", store.ranked(), clients=64, size=POD_BYTES, count=count)
    time.sleep(rest_s)
    return found | snapshot_save(store)
