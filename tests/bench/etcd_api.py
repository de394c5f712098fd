"""Drax and etcd as stores (store.py) that get their load through the etcd API."""

import contextlib
import json
import os
import signal
import time
import urllib.request
from collections.abc import Sequence

from harness import ports_find, wait_until
from peers import Etcd, GoLoad
from storage_clients import EtcdClient
from store import Drax

HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))
TIMEOUT_S = 120  # for a server to start or to stop


def post(endpoint: str, path: str, body: object) -> bool:
    """Whether a request to the JSON gateway succeeds."""
    try:
        with HTTP.open(f"http://{endpoint}/v3/{path}", json.dumps(body).encode(), 5):
            return True
    except OSError:
        return False


def put_wait(endpoint: str) -> None:
    pair = {"key": "eA==", "value": "eA=="}
    wait_until(lambda: post(endpoint, "kv/put", pair), TIMEOUT_S, f"a put at {endpoint}", 0.01)


class DraxEtcdApi(GoLoad, Drax):
    """`programs` is the folder of the load generator that uses etcd's own Go client."""

    def __init__(self, programs: str, servers: int = 3) -> None:
        self.program = os.path.join(programs, Etcd.program)
        self.endpoints = [f"127.0.0.1:{port}" for port in ports_find(servers)]
        super().__init__(servers)

    def start(self) -> None:
        for node, endpoint in zip(self.cluster.nodes, self.endpoints):
            node.flags += ["--etcd", endpoint]
        super().start()

    def endpoint(self, i: int) -> str:
        return self.endpoints[i]

    def target(self) -> str:
        return self.endpoint(self.asked())

    def stop(self, i: int) -> None:
        self.cluster.nodes[i].stop(TIMEOUT_S)

    def start_again(self, i: int) -> None:
        self.cluster.nodes[i].start(wait=False)


class UnpackedEtcd(Etcd):
    """etcd from a program that is not installed, and without the load generator in go/."""

    def __init__(self, executable: str, servers: int = 3, flags: Sequence[str] = ()) -> None:
        self.executable, self.servers, self.flags = executable, servers, flags
        super().__init__("")

    def argv(self, i: int) -> list[str]:
        return [*super().argv(i), *self.flags]

    def leads(self, i: int) -> bool:
        with contextlib.closing(EtcdClient(self.endpoint(i))) as client:
            return client.status()[0]

    def stop(self, i: int) -> None:
        self.processes[i].signal(signal.SIGTERM)
        self.processes[i].wait(TIMEOUT_S)

    def reads_prepare(self) -> None:
        """After writes, etcd reads slowly until it is restarted."""
        for step in (self.stop, self.start_again, lambda i: put_wait(self.endpoint(i))):
            for i in range(self.servers):
                step(i)


ApiStore = DraxEtcdApi | UnpackedEtcd


def restart_s(store: ApiStore, i: int) -> float:
    """Stops a server with SIGTERM. Returns the time from its next start to its first write."""
    store.stop(i)
    begin = time.monotonic()
    store.start_again(i)
    put_wait(store.endpoint(i))
    return time.monotonic() - begin
