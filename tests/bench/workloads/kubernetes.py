"""The store of a Kubernetes cluster. Both stores get their writes from kubeload.c."""

import contextlib
import math
import os
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from kv_client import KvClient
from store import Store, Trial
from tools import Figures, kubeload, kubeload_running, merge

KUBE_RATE = 550  # the writes a second of a real kube-apiserver on two CPUs


@contextlib.contextmanager
def memory_sampled(store: Store, found: Figures) -> Iterator[None]:
    """Samples the memory every second, and adds the highest sample to `found`."""
    ended = threading.Event()

    def peak_mb() -> float:
        peak = store.usage.memory_mb()
        while not ended.wait(1):
            peak = max(peak, store.usage.memory_mb())
        return peak

    with ThreadPoolExecutor(1) as pool:
        sampling = pool.submit(peak_mb)
        try:
            yield
        finally:
            ended.set()
        found["peak_mb"] = sampling.result()


def churn(store: Store, count: int, seconds: float) -> Figures:
    """Node Leases and other objects keep changing, and the p99 covers all of that time.

    Meanwhile a client compacts as kube-apiserver does, without waiting for the work to be done.
    Then it lists the Pods, as kube-apiserver does when it starts, and then as kubectl does."""
    leases = f"-c 32 -r 500 -s 500 -k 5000 -n {math.ceil(500 * seconds)} -p /registry/leases/"
    jobs = f"-c 16 -r 100 -s 8000 -k 3000 -n {math.ceil(100 * seconds)} -p /registry/jobs/"
    leader, found = store.leader(), {}
    client, revision = store.trial.own(KvClient(leader.etcd)), store.put_wait(leader)
    with (
        kubeload_running(store.endpoints(), leases) as leases_result,
        kubeload_running(store.endpoints(), jobs) as jobs_result,
    ):
        client.compact(revision, physical=False)
        time.sleep(seconds / 6)
        for limit in (10_000, 500):
            found[f"list{limit}_s"] = client.list_s(b"/registry/pods", count, limit)
        merge(found, leases_result(), "lease_")
        merge(found, jobs_result(), "job_")
    return found


def pods(trial: Trial, count: int, churn_s: float) -> Figures:
    store = trial.start()
    usage = store.usage
    usage.quiet_wait()
    found: Figures = {}
    with memory_sampled(store, found):
        written, begin, cpu_s = usage.written_bytes(), time.monotonic(), usage.cpu_s()
        flags = f"-c 32 -s 8000 -k {count} -n {2 * count} -p /registry/pods/"
        merge(found, kubeload(store.endpoints(), flags))
        found["load_s"] = time.monotonic() - begin
        found["load_cpu_s"] = usage.cpu_s() - cpu_s
        found["written_gb"] = (usage.written_bytes() - written) / 1e9
        merge(found, churn(store, count, churn_s))
    found["all_written_gb"] = (usage.written_bytes() - written) / 1e9
    found |= {"with_cache_mb": usage.with_cache_mb(), "disk_mb": usage.disk_mb()}
    return found | {"restart_s": store.restart_s(store.ranked()[1])}


def costed(store: Store, endpoints: list[str], flags: str) -> Figures:
    """A load with the CPU time of one request, which includes the background work that follows."""
    usage = store.usage
    usage.quiet_wait()
    cpu_s = usage.cpu_s()
    found = kubeload(endpoints, flags)
    usage.quiet_wait()
    found["cpu_us"] = (usage.cpu_s() - cpu_s) * 1e6 / found["count"]
    return found


def small_requests(store: Store, clients: list[int], keys: int, seconds: float) -> Figures:
    """Puts and then linearizable gets, on one connection to the leader."""
    found: Figures = {}
    for method in ("put", "get"):
        if method == "get":
            fill = f"-w put -c 256 -n {keys} -s 256 -k {keys}"
            merge(found, kubeload([store.leader().etcd], fill), "fill_")
            store.reads_prepare()
        for count in clients:
            flags = f"-w {method} -c {count} -t {seconds} -s 256 -k {keys}"
            merge(found, costed(store, [store.leader().etcd], flags), f"{method}{count}_")
    return found


def requests(trial: Trial, count: int, seconds: float) -> Figures:
    """The Kubernetes writes start at random times, and their latency counts from then."""
    store, writes = trial.start(), math.ceil(KUBE_RATE * seconds)
    flags = f"-c 32 -r {KUBE_RATE} -k {max(writes // 2, 256)} -n {writes} -p /registry/kube/"
    kube = costed(store, store.endpoints(), flags)
    found = small_requests(store, [1, 64], count, seconds)
    merge(found, kube, "kube_")
    return found


def one_node(trial: Trial, count: int, seconds: float) -> Figures:
    return small_requests(trial.start(1), [1], count, seconds)


def as_etcd(trial: Trial, count: int, seconds: float) -> Figures:
    store = trial.start(as_etcd=True)
    store.usage.quiet_wait()
    return small_requests(store, [1], count, seconds)


def one_cpu(trial: Trial, count: int, seconds: float) -> Figures:
    """The servers and the client share one CPU, so no request has to wake an idle CPU."""
    cpus = os.sched_getaffinity(0)
    trial.callback(os.sched_setaffinity, 0, cpus)
    os.sched_setaffinity(0, {min(cpus)})
    return small_requests(trial.start(), [1], count, seconds)
