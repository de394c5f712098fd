"""The bytes that reach the device, once the servers' logs have reached their size."""

import math
import os
import time
from collections.abc import Callable

from kv_client import KvClient
from store import Store, Trial
from tools import Figures, kubeload, merge

LOG_MB = 200  # both stores get this much first; Drax keeps 64 MiB and what is not flushed yet


def grown_start(trial: Trial, servers: int, rest_s: float) -> Store:
    """Until Drax can reuse old segments of its log, it fills each new one with zeros first."""
    store = trial.start(servers)
    client = trial.own(KvClient(store.leader().etcd))
    for _ in range(LOG_MB):
        client.put_in_vain(os.urandom(1_000_000))
    time.sleep(rest_s)
    store.usage.quiet_wait()
    return store


def written_by(store: Store, rest_s: float, work: Callable[[], object]) -> float:
    """Includes the background work that follows."""
    before = store.usage.written_bytes()
    work()
    time.sleep(rest_s)
    store.usage.quiet_wait()
    return store.usage.written_bytes() - before


def small_values(trial: Trial, count: int, rest_s: float) -> Figures:
    """With many puts in one sync, the bytes are mostly those of the storage engine."""
    store = grown_start(trial, 3, rest_s)
    written = written_by(store, rest_s, lambda: store.fill(count, batch=100))
    return {"written_kb": written / 1e3 / count}


def busy(trial: Trial, count: int, rest_s: float) -> Figures:
    """Each key is created, and then replaced once."""
    store = grown_start(trial, 3, rest_s)
    found: Figures = {}

    def each_kb(endpoints: list[str], flags: str) -> float:
        flags += f" -k {count} -n {2 * count}"
        written = written_by(store, rest_s, lambda: merge(found, kubeload(endpoints, flags)))
        return written / 1e3 / (2 * count)

    found["put_kb"] = each_kb([store.leader().etcd], "-w put -c 64 -s 256")
    found["pod_kb"] = each_kb(store.endpoints(), "-c 32 -s 8000 -p /registry/pods/")
    return found


def light(trial: Trial, puts_s: float, lease_s: float, rest_s: float) -> Figures:
    """For a lease of an hour, Drax records the time every 36 s. `lease_s` should be a multiple."""
    store, puts = grown_start(trial, 1, rest_s), math.ceil(10 * puts_s)
    found: Figures = {}
    flags = f"-w put -c 4 -r 10 -s 256 -k 100 -n {puts}"
    written = written_by(store, rest_s, lambda: merge(found, kubeload(store.endpoints(), flags)))
    found["puts_mb_per_hour"] = written / 1e6 * 3600 * 10 / puts
    store.post(store.nodes[0], "lease/grant", TTL=3600)
    time.sleep(rest_s)
    found["lease_mb_per_hour"] = written_by(store, lease_s, lambda: None) / 1e6 * 3600 / lease_s
    return found
