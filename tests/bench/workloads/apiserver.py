"""kube-apiserver as the load of a store: it creates ConfigMaps, and then updates each one."""

import base64
import contextlib
import http.client
import json
import os
import shutil
import ssl
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

from harness import Process, ports_find, wait_until
from kube_apiserver import HEADERS, certificate, server_prepare
from store import Trial
from tools import Figures

NAMESPACE = "/api/v1/namespaces/default"
CLIENTS = 32
TIMEOUT_S = 120


class Client:
    """One HTTPS connection to kube-apiserver."""

    def __init__(self, folder: str, port: int) -> None:
        context = ssl.create_default_context(cafile=certificate(folder))
        self.connection = http.client.HTTPSConnection("127.0.0.1", port, timeout=TIMEOUT_S,
                                                      context=context)

    def close(self) -> None:
        self.connection.close()

    def call(self, method: str, path: str, body: object = None) -> None:
        self.connection.request(method, path, json.dumps(body) if body else None,
                                {"Content-Type": "application/json", **HEADERS})
        response = self.connection.getresponse()
        text = response.read()
        assert response.status in (200, 201), f"{method} {path}: {response.status} {text[:200]!r}"


def serves(folder: str, port: int) -> bool:
    with contextlib.suppress(OSError, AssertionError, http.client.HTTPException):
        with contextlib.closing(Client(folder, port)) as client:
            client.call("GET", "/readyz")
            client.call("GET", NAMESPACE)
            return True
    return False


def config_map(name: str, size: int) -> object:
    text = base64.b64encode(os.urandom(size * 3 // 4)).decode()
    return {"metadata": {"name": name}, "data": {"text": text}}


def objects_write(folder: str, port: int, numbers: range, size: int) -> None:
    names = [f"bench-{number}" for number in numbers]
    with contextlib.closing(Client(folder, port)) as client:
        for name in names:
            client.call("POST", f"{NAMESPACE}/configmaps", config_map(name, size))
        for name in names:
            client.call("PUT", f"{NAMESPACE}/configmaps/{name}", config_map(name, size))


def objects(trial: Trial, count: int, size: int) -> Figures:
    """The peak memory is the sum of the peak resident sizes of a server's processes."""
    assert shutil.which("kube-apiserver"), "kube-apiserver is missing; ./run interop installs it"
    store, port = trial.start(), ports_find(1)[0]
    folder = trial.enter_context(tempfile.TemporaryDirectory(prefix="drax-bench-"))
    pool = trial.enter_context(ThreadPoolExecutor(CLIENTS))  # its clients end with the server
    trial.own(Process(server_prepare(folder, map(store.url, store.nodes), port)))
    wait_until(lambda: serves(folder, port), TIMEOUT_S, "kube-apiserver", 0.2)
    store.usage.quiet_wait()
    begin, cpu_s = time.monotonic(), store.usage.cpu_s()
    shares = (range(first, count, CLIENTS) for first in range(CLIENTS))
    list(pool.map(lambda share: objects_write(folder, port, share, size), shares))
    return {
        "took_s": time.monotonic() - begin,
        "cpu_s": store.usage.cpu_s() - cpu_s,
        "peak_mb": store.usage.memory_mb("status", "VmHWM:"),
        "with_cache_mb": store.usage.with_cache_mb(),
    }
