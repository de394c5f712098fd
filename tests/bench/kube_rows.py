"""The measurements of kube.py. Each function measures one round of a row, on new servers.

Both stores have default settings, and get the same requests from the same program. CPU time,
memory and bytes written are those of all processes of the servers. Bytes written are what the
kernel charges to them (write_bytes in /proc/PID/io). Memory is the proportional set size, in which
shared pages count once, except in `apiserver`.
"""

import contextlib
import pathlib
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

import grpc
import kubeload
from etcd3 import etcdrpc
from etcd_api import ApiStore, DraxEtcdApi, UnpackedEtcd, post, put_wait, restart_s
from kubeload import Figures
from kubernetes_load import kubernetes_load
from store import quiet_wait

Round = dict[str, Figures]  # by store

STORES = ("drax", "etcd")
PODS, PODS_END = "/registry/pods/", "/registry/pods0"
PAGE_TIMEOUT_S = 120
LEASE_TTL_S = 3600


@contextlib.contextmanager
def started(name: str, etcd: str, servers: int = 3, quota: int = 0) -> Iterator[ApiStore]:
    """A new store, each of whose servers has accepted a write. A quota of 0 is etcd's default."""
    flags = ["--quota-backend-bytes", str(quota)]
    store: ApiStore = (
        DraxEtcdApi("", servers) if name == "drax" else UnpackedEtcd(etcd, servers, flags)
    )
    with contextlib.closing(store):
        for endpoint in endpoints(store):
            put_wait(endpoint)
        yield store


def in_turns(etcd: str, work: Callable[[ApiStore], Figures], quota: int = 0) -> Round:
    """Only one store runs at a time."""
    found = {}
    kubeload.program()
    for name in STORES:
        with started(name, etcd, quota=quota) as store:
            quiet_wait([store])
            found[name] = work(store)
        rounded = {figure: round(value, 2) for figure, value in found[name].items()}
        print(f"  {name}: {rounded}", file=sys.stderr)
    return found


def endpoints(store: ApiStore) -> list[str]:
    return [store.endpoint(i) for i in range(store.servers)]


def counted(store: ApiStore, files: str, label: str) -> int:
    """The sum of the numbers after `label` in the given files under each process's /proc/PID."""
    total = 0
    for pid in store.pids():
        for path in pathlib.Path(f"/proc/{pid}").glob(files):
            with contextlib.suppress(OSError):  # a thread can end at any time
                lines = (line.split() for line in path.read_text(encoding="ascii").splitlines())
                total += sum(int(words[1]) for words in lines if words[0] == label)
    return total


def written_bytes(store: ApiStore) -> int:
    return counted(store, "io", "write_bytes:")


def memory_mb(store: ApiStore) -> float:
    return counted(store, "smaps_rollup", "Pss:") * 1024 / 1e6 / store.servers


# ---- pods ----


@contextlib.contextmanager
def memory_sampled(store: ApiStore, found: Figures) -> Iterator[None]:
    """Samples the memory every second, and adds the highest sample to `found`."""
    ended = threading.Event()

    def peak_mb() -> float:
        peak = memory_mb(store)
        while not ended.wait(1):
            peak = max(peak, memory_mb(store))
        return peak

    with ThreadPoolExecutor(1) as pool:
        sampling = pool.submit(peak_mb)
        try:
            yield
        finally:
            ended.set()
        found["peak_mb"] = sampling.result()


@contextlib.contextmanager
def optional(what: str) -> Iterator[None]:
    """A step that fails leaves its figure out, so that the figures of the others are not lost."""
    try:
        yield
    except (AssertionError, OSError, grpc.RpcError) as problem:
        print(f"  {what} failed: {problem}", file=sys.stderr)


def list_s(endpoint: str, count: int, limit: int) -> float:
    """The time to read and decode all Pods at one revision."""
    options = [("grpc.max_receive_message_length", -1), ("grpc.enable_http_proxy", 0)]
    request = etcdrpc.RangeRequest(key=PODS.encode(), range_end=PODS_END.encode(), limit=limit)
    with grpc.insecure_channel(endpoint, options) as channel:
        begin = time.monotonic()
        while count > 0:
            page = etcdrpc.KVStub(channel).Range(request, PAGE_TIMEOUT_S)
            assert page.kvs, f"{count} Pods are missing"
            request.key = page.kvs[-1].key + b"\0"
            request.revision = request.revision or page.header.revision
            count -= len(page.kvs)
        return time.monotonic() - begin


def lists_under_churn(store: ApiStore, count: int, seconds: float, found: Figures) -> None:
    leases = f"-c 32 -r 500 -s 500 -k 5000 -n {500 * seconds:.0f} -p /registry/leases/"
    jobs = f"-c 16 -r 100 -s 8000 -k 3000 -n {100 * seconds:.0f} -p /registry/jobs/"
    with (
        kubeload.running(endpoints(store), leases) as leases_result,
        kubeload.running(endpoints(store), jobs) as jobs_result,
    ):
        time.sleep(seconds / 6)
        for limit in (10_000, 500):
            with optional(f"the list in pages of {limit}"):
                found[f"list{limit}_s"] = list_s(store.target(), count, limit)
        with optional("the updates"):
            updates = leases_result()
            found["failed"] += updates["failed"] + jobs_result()["failed"]
            found["lease_p99_us"] = updates["p99_us"]


def pods(etcd: str, count: int, churn_s: float) -> Round:
    """The store of a large cluster. etcd's quota is raised to 8 GiB, and nothing is compacted.

    32 clients create the Pods of 8 kB through all servers, and replace each once. Then, for
    `churn_s`, 5,000 node Leases change 500 times a second and other objects of 8 kB 100 times. The
    p99 covers all of that time. After a sixth of it, a client lists the Pods at the leader, first
    as kube-apiserver does when it starts (pages of 10,000) and then as kubectl does (pages of 500).
    Last, a follower is restarted."""

    def work(store: ApiStore) -> Figures:
        found: Figures = {}
        with memory_sampled(store, found):
            begin, cpu_s, written = time.monotonic(), store.cpu_s(), written_bytes(store)
            flags = f"-c 32 -s 8000 -k {count} -n {2 * count} -p {PODS}"
            found["failed"] = kubeload.run(endpoints(store), flags)["failed"]
            found["load_s"] = time.monotonic() - begin
            found["load_cpu_s"] = store.cpu_s() - cpu_s
            found["written_gb"] = (written_bytes(store) - written) / 1e9
            lists_under_churn(store, count, churn_s, found)
        with optional("the restart"):
            found["restart_s"] = restart_s(store, (store.leader() + 1) % store.servers)
        return found

    return in_turns(etcd, work, quota=8 << 30)


# ---- apiserver ----


def apiserver(etcd: str, objects: int, size: int) -> Round:
    """See kubernetes_load.py. Memory is the sum of the peak resident sizes of the processes."""
    return in_turns(etcd, lambda store: kubernetes_load(store, objects, size))


# ---- requests ----


def requests(etcd: str, keys: int, seconds: float) -> Round:
    """Five loads of `seconds` each, on the same servers.

    `kube` sends kube-apiserver's transactions with values of 4 kB to all servers, 550 a second at
    random times, which is the pace of a real kube-apiserver on two CPUs. Its latency counts from
    the scheduled start, and its CPU time includes the background work that follows. The puts and
    the linearizable gets have values of 256 bytes, and go to the leader on one connection."""

    def work(store: ApiStore) -> Figures:
        count, small = round(550 * seconds), f"-s 256 -k {keys}"
        flags = f"-c 32 -r 550 -k {count // 2} -n {count} -p /registry/kube/"
        cpu_s = store.cpu_s()
        runs = {"kube": kubeload.run(endpoints(store), flags)}
        quiet_wait([store])
        found = {"kube_cpu_us": (store.cpu_s() - cpu_s) * 1e6 / count}
        for method in ("put", "get"):
            if method == "get":
                runs["fill"] = kubeload.run([store.target()], f"-w put -c 256 -n {keys} {small}")
                store.reads_prepare()
            for clients in (1, 64):
                leader, flags = store.target(), f"-w {method} -c {clients} -t {seconds} {small}"
                quiet_wait([store])
                runs[f"{method}{clients}"] = kubeload.run([leader], flags)
        found |= {f"{name}_p50_us": runs[name]["p50_us"] for name in ("kube", "put1", "get1")}
        found |= {f"{name}_rate": runs[name]["rate"] for name in ("put64", "get64")}
        return found | {"failed": sum(run["failed"] for run in runs.values())}

    return in_turns(etcd, work)


# ---- idle ----


@contextlib.contextmanager
def costs(phase: str, stores: dict[str, ApiStore], found: Round) -> Iterator[None]:
    """Adds what each store uses while the body runs to `found`, as PHASE_cpu_percent and so on."""

    def totals(store: ApiStore) -> Figures:
        """Scaled so that their growth per second has the unit in their name."""
        return {
            "cpu_percent": store.cpu_s() * 100,
            "wake_ups": counted(store, "task/*/status", "voluntary_ctxt_switches:"),
            "mb_per_hour": written_bytes(store) * 3600 / 1e6,
        }

    begin, before = time.monotonic(), {name: totals(store) for name, store in stores.items()}
    yield
    took_s = time.monotonic() - begin
    for name, store in stores.items():
        for figure, total in totals(store).items():
            found[name][f"{phase}_{figure}"] = (total - before[name][figure]) / took_s


def idle(etcd: str, seconds: float, lease_s: float) -> Round:
    """One server of each store, side by side. Each is started and restarted. Then it has no work
    for `seconds`, gets 10 puts a second for as long, and holds a lease of an hour for `lease_s`.
    Drax records the time every 36 s for such a lease, so `lease_s` should be a multiple of that."""
    found: Round = {}
    stores = {}
    kubeload.program()
    with contextlib.ExitStack() as stack:
        for name in STORES:
            begin = time.monotonic()
            stores[name] = stack.enter_context(started(name, etcd, servers=1))
            found[name] = {"start_s": time.monotonic() - begin}
            found[name]["restart_s"] = restart_s(stores[name], 0)
        time.sleep(seconds / 4)
        with costs("idle", stores, found):
            time.sleep(seconds)
        for name, store in stores.items():
            found[name] |= {"memory_mb": memory_mb(store), "disk_mb": store.disk_mb()}
        with costs("puts", stores, found):
            flags = f"-w put -c 4 -r 10 -s 256 -k 100 -n {10 * seconds:.0f}"
            loads = {name: kubeload.running(endpoints(stores[name]), flags) for name in stores}
            results = {name: stack.enter_context(each) for name, each in loads.items()}
            for name, result in results.items():
                found[name]["failed"] = result()["failed"]
        for name, store in stores.items():
            assert post(store.endpoint(0), "lease/grant", {"TTL": LEASE_TTL_S}), f"{name}: no lease"
        time.sleep(seconds / 6)
        with costs("lease", stores, found):
            time.sleep(lease_s)
    return found


MEASURES: dict[str, Callable[..., Round]] = {
    measure.__name__: measure for measure in (pods, apiserver, requests, idle)
}
