"""A new server joins a store that is under load. The time ends with its first linearizable read."""

import contextlib
import json
import shutil
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import load
from harness import Node, Process, ports_find, wait_until
from peers import Etcd
from store import Drax, cli_run

TIMEOUT_S = 600
LOAD_RUN_S = 5  # the load consists of runs of this length


class RoomyEtcd(Etcd):
    """A gigabyte of values can exceed etcd's default quota of 2 GiB."""

    def argv(self, i: int) -> list[str]:
        return [*super().argv(i), "--quota-backend-bytes", str(8 << 30)]


@contextlib.contextmanager
def steady_puts(store: Drax | Etcd, rate: int) -> Iterator[None]:
    """The watch workload is the one that sends puts at a fixed rate to every kind of store."""
    ended = threading.Event()

    def work() -> None:
        while not ended.is_set():
            store.watch_run(rate=rate, watchers=1, connections=1, seconds=LOAD_RUN_S)

    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(work)
        try:
            yield
        finally:
            ended.set()
        running.result()


def drax_join(store: Drax, rate: int) -> float:
    with contextlib.closing(Node("new", [store.target()], store.flags)) as node:
        with steady_puts(store, rate):
            begin = time.monotonic()
            node.start(wait=False).ready_wait(TIMEOUT_S)
            cli_run(node.addr, "get", "bench/0000000001")
            took_s = time.monotonic() - begin
        cli_run(store.target(), "member", "remove", node.addr)
    return took_s


def retried(*argv: str) -> bytes:
    """Runs a program until it succeeds, and returns its output. etcd refuses membership changes for
    some seconds after a server has connected, and the load generator does not wait for long."""
    def attempt() -> list[bytes]:
        with contextlib.suppress(AssertionError):
            return [load.program(argv)[0]]
        return []
    return wait_until(attempt, TIMEOUT_S, " ".join(argv))[0]


def etcd_member(store: Etcd, *argv: str) -> bytes:
    return retried("etcdctl", "--endpoints", store.target(), "-w", "json", "member", *argv)


def etcd_join(store: Etcd, rate: int) -> float:
    new = store.servers
    with contextlib.ExitStack() as stack:
        store.ports.append(ports_find(3))
        stack.callback(store.ports.pop)
        url = f"http://{store.hosts.host(new)}:{store.ports[new][1]}"
        member = json.loads(etcd_member(store, "add", f"n{new}", "--peer-urls", url))["member"]
        folder = store.folder / f"n{new}"
        stack.callback(shutil.rmtree, folder, ignore_errors=True)
        with steady_puts(store, rate):
            begin = time.monotonic()
            stack.callback(Process([*store.argv(new), "--initial-cluster-state", "existing"]).close)
            retried(store.program, "-op", "ready", "-endpoints", store.endpoint(new))
            took_s = time.monotonic() - begin
        etcd_member(store, "remove", f"{member['ID']:x}")
    return took_s


def catch_up(store: Drax | Etcd, rate: int) -> dict[str, float]:
    """The new server is removed again afterwards."""
    return {"took_s": drax_join(store, rate) if isinstance(store, Drax) else etcd_join(store, rate)}
