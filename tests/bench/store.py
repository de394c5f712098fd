"""Drax and etcd behind one interface, so that a measurement is written once for both.

A Trial is one round of one row on one store. It owns all that the round starts, and only one exists
at a time. Both stores have default settings, except that etcd's quota is raised to 8 GiB.
"""

import contextlib
import json
import os
import ssl
import subprocess
import tempfile
import time
import unittest.mock
import urllib.request
from typing import Any, TypeVar

import keyed
import load
import tools
from etcd_harness import Secrets
from etcd_member import EtcdMember
from harness import Cluster, Node, environment, ports_find, wait_until
from tools import Figures
from usage import Usage

TIMEOUT_S = 120  # for a server to start or to stop
FILL_TIMEOUT_S = 3600
Place = dict[str, Any]  # the options of a Node that say where it runs
T = TypeVar("T")


class Trial(contextlib.ExitStack):
    """`program` is etcd's, or the folder of draxd and drax-cli. `flags` are for the servers."""

    def __init__(self, is_etcd: bool, program: str, flags: tuple[str, ...] = ()) -> None:
        super().__init__()
        self.is_etcd, self.program, self.flags = is_etcd, program, flags

    def own(self, thing: T) -> T:
        self.callback(getattr(thing, "close"))
        return thing

    def start(self, places: int | list[Place] = 3, native: bool = False,
              secure: bool = False, as_etcd: bool = False) -> "Store":
        """With `native`, Drax has no etcd API, and gets its load from drax-cli. With `as_etcd`,
        it is started under etcd's name and with etcd's flags."""
        drax = DraxAsEtcd if as_etcd else NativeDrax if native else Drax
        kind = Etcd if self.is_etcd else drax
        store = kind(self, self.own(Secrets()) if secure else None)
        for place in [{}] * places if isinstance(places, int) else places:
            store.nodes.append(self.own(store.node_make(place)))
        store.start()
        return store


class Store:
    """Clients ask the leader, or the server at position `asked` of ranked()."""

    def __init__(self, trial: Trial, secrets: Secrets | None) -> None:
        self.trial, self.secrets = trial, secrets
        self.nodes: list[Any] = []
        self.usage = Usage(self.nodes)
        self.asked = 0

    def node_make(self, place: Place) -> Any:
        raise NotImplementedError

    def start(self) -> None:
        raise NotImplementedError

    def leader(self) -> Any:
        raise NotImplementedError

    def newcomer(self) -> Any:
        """A server that joins when it is started."""
        return self.trial.own(self.node_make({}))

    def reads_prepare(self) -> None:
        """Does whatever lets the store read as fast as it can."""

    def ranked(self) -> list[Any]:
        """The servers, with the leader first."""
        leader = self.leader()
        return sorted(self.nodes, key=lambda node: node is not leader)

    def target(self) -> Any:
        return self.ranked()[self.asked]

    def endpoints(self) -> list[str]:
        return [node.etcd for node in self.nodes]

    def url(self, node: Any) -> str:
        return f"{'https' if self.secrets else 'http'}://{node.etcd}"

    def post(self, node: Any, path: str, **fields: object) -> Any:
        """Repeats a request to the JSON gateway until it succeeds."""
        url, body = f"{self.url(node)}/v3/{path}", json.dumps(fields).encode()
        context = ssl.create_default_context(cafile=self.secrets.ca) if self.secrets else None

        def attempt() -> Any:
            assert node.alive(), "\n".join(node.log[-10:])
            with contextlib.suppress(OSError):
                with urllib.request.urlopen(url, body, 5, context=context) as response:
                    return json.load(response)

        return wait_until(attempt, TIMEOUT_S, url, 0.01)

    def put_wait(self, node: Any) -> int:
        """Returns the revision."""
        return int(self.post(node, "kv/put", key="eA==", value="eA==")["header"]["revision"])

    def restart_s(self, node: Any) -> float:
        """Stops a server with SIGTERM. Returns the time from its next start to its first write."""
        node.stop(TIMEOUT_S)
        node.start(wait=False)
        self.put_wait(node)
        return time.monotonic() - node.process.started

    def etcdload(self, work: str, nodes: list[Any], settle: bool = False,
                 **flags: float) -> Figures:
        """Runs a work of etcdload/. Each phase also gets `cpu_us`, the servers' CPU time for one
        operation. With `settle`, that includes the background work that follows."""
        flags.setdefault("connections", len(nodes))
        words = [f"-{flag}={value}" for flag, value in flags.items()]
        argv = [tools.program("etcdload"), *words, work, *map(self.url, nodes)]
        found: Figures = {}
        process = self.trial.enter_context(
            subprocess.Popen(argv, bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        self.trial.callback(process.kill)
        assert process.stdin and process.stdout
        while prefix := process.stdout.readline():
            cpu_s = self.usage.cpu_s()
            process.stdin.write(b"\n")
            if not (line := process.stdout.readline()):
                break
            if settle:
                self.usage.quiet_wait()
            phase = json.loads(line)
            phase["cpu_us"] = (self.usage.cpu_s() - cpu_s) * 1e6 / phase["count"]
            tools.merge(found, phase, json.loads(prefix))
            process.stdin.write(b"\n")
        assert process.wait() == 0, f"etcdload {work} failed"
        return found

    def fill(self, keys: int, size: int = 256, batch: int = 1) -> None:
        """Writes each key once. Transactions of `batch` puts save time through the etcd API."""
        clients = 8 if batch * size > 10_000 else 256
        self.etcdload("fill", [self.leader()], count=keys, size=size, batch=batch, clients=clients)

    def load(self, work: str, **flags: float) -> Figures:
        """`work` is put, get, sget, mix or watch, and the flags are etcdload's."""
        return self.etcdload(work, [self.target()], False, **flags)

    def first(self, method: str, nodes: list[Any]) -> None:
        """Starts a client, and waits until one of these servers has served its put or get."""
        self.etcdload(f"first_{method}", nodes, connections=0)


class Etcd(Store):
    """With TLS, it has no users and asks for no client certificate: less work than Drax does."""

    def node_make(self, place: Place) -> Any:
        flags = ["--logger=zap", "--log-level=error", f"--quota-backend-bytes={8 << 30}"]
        if self.secrets:
            flags += ["--peer-auto-tls", f"--cert-file={self.secrets.server_cert}",
                      f"--key-file={self.secrets.server_key}"]
            trust = unittest.mock.patch.dict(os.environ, SSL_CERT_FILE=self.secrets.ca)
            self.trial.enter_context(trust)
        tls = bool(self.secrets)
        return EtcdMember(f"n{len(self.nodes)}", self.trial.program, tls, tls,
                          flags=[*flags, *self.trial.flags], **place)

    def start(self) -> None:
        for node in self.nodes:
            node.cluster = self.nodes
            node.start(wait=False)
        for node in self.nodes:
            self.put_wait(node)

    def leader(self) -> Any:
        def leads(node: Any) -> bool:
            status = self.post(node, "maintenance/status")
            return status.get("leader") == status["header"]["member_id"]

        return wait_until(lambda: next(filter(leads, self.nodes), None), TIMEOUT_S, "a leader")

    def newcomer(self) -> Any:
        node = super().newcomer()
        node.cluster, node.joins = [*self.nodes, node], True
        self.post(self.leader(), "cluster/member/add", peerURLs=[node.peer_url])
        return node

    def reads_prepare(self) -> None:
        """After writes, etcd copies its last buffer with every read, until it is restarted."""
        for node in reversed(self.ranked()):
            node.crash()
        self.start()


class DraxAsEtcd(Etcd):
    """What a user gets who changes only the program's path."""

    def node_make(self, place: Place) -> Any:
        node = super().node_make(place)
        folder = self.trial.enter_context(tempfile.TemporaryDirectory(prefix="drax-bench-"))
        node.program = f"{folder}/etcd"
        os.symlink(f"{self.trial.program}/draxd", node.program)
        node.flags = [flag for flag in node.flags if flag not in self.trial.flags]  # draxd's own
        node.peer_url = f"http://127.0.0.1:{ports_find(1, adjacent=2)[0]}"
        return node

    def reads_prepare(self) -> None:
        """Drax needs no restart."""


class Drax(Store):
    serves_etcd = True

    def node_make(self, place: Place) -> Any:
        node: Any = Node(f"n{len(self.nodes)}", [first.addr for first in self.nodes[:1]],
                         self.trial.flags, draxd=f"{self.trial.program}/draxd", **place)
        if self.serves_etcd:
            node.etcd = f"{place.get('host', '127.0.0.1')}:{ports_find(1)[0]}"
            node.flags += ["--etcd", node.etcd]
        return keyed.key_give(node, self.secrets.key_file) if self.secrets else node

    def start(self) -> None:
        self.cluster = Cluster(0)
        self.cluster.nodes = self.nodes
        self.cluster.start()
        for node in self.nodes if self.serves_etcd else ():
            self.put_wait(node)

    def leader(self) -> Any:
        return self.cluster.leader()

    def addresses(self, nodes: list[Any]) -> str:
        """The endpoints of drax-cli. With a cluster secret, it logs in as a user with one grant."""
        found = [node.addr for node in nodes]
        if self.secrets:
            add = "user", "add", "bench", "--write", "bench", "--endpoints", self.nodes[0].home
            file = f"{self.secrets.folder}/bench.drax"
            found.insert(0, self.secrets.file("bench.drax", *add, "--file", file))
        return ",".join(found)

    def cli(self, nodes: list[Any], *words: str) -> None:
        flags = ["--endpoints", self.addresses(nodes), "--timeout", "30s"]
        load.program([f"{self.trial.program}/drax-cli", *flags, *words], env=environment())

    def bench(self, node: Any, workload: str, seconds: float = 0, **flags: float) -> Figures:
        """Runs drax-cli bench, and returns the same figures as etcdload."""
        cpu_s, duration = self.usage.cpu_s(), {"duration": f"{seconds:.3f}s"} if seconds else {}
        found = load.bench(self.addresses([node]), workload, FILL_TIMEOUT_S + seconds,
                           cli=f"{self.trial.program}/drax-cli", **duration, **flags)
        cpu_us = (self.usage.cpu_s() - cpu_s) * 1e6 / max(found["operations"], 1)
        times = found["deliveries" if workload == "watch" else "latency_ns"]
        latencies = {f"{name}_us": times[name] / 1000 for name in ("p50", "p99", "p999", "max")}
        return {"rate": found["throughput"], "cpu_us": cpu_us, **latencies}


class NativeDrax(Drax):
    serves_etcd = False

    def fill(self, keys: int, size: int = 256, batch: int = 1) -> None:
        self.bench(self.leader(), "put", count=1, keys=keys, value_size=size, prefill=True)

    def load(self, work: str, **flags: float) -> Figures:
        names = {"count": "watchers" if work == "watch" else "keys", "size": "value_size"}
        flags = {names.get(name, name): value for name, value in flags.items()}
        if work == "sget":
            flags["stale"] = True
        return self.bench(self.target(), {"sget": "get", "mix": "mixed"}.get(work, work), **flags)

    def first(self, method: str, nodes: list[Any]) -> None:
        self.cli(nodes, *(["put", "first", "x"] if method == "put" else ["get", f"bench/{0:010}"]))


def drax_start(trial: Trial, native: bool = True) -> Drax:
    """For a row that does not run on etcd."""
    store = trial.start(native=native)
    assert isinstance(store, Drax)
    return store
