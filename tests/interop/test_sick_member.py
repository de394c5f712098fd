"""kube-apiserver, Patroni and a native client work on three members while one of them is sick.

Each row of FAULTS runs for a follower and for the leader, and each node has a real file system of
its own. The sick member is the one that Patroni uses. In a last row, `all_frozen`, all disks stall.
It needs root, and a process of its own. DRAX_SICK_FAULTS selects rows, separated by commas."""

import contextlib
import itertools
import os
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import disk
import kernel
import network
from apiserver import MAPS, ApiServerTestCase
from etcd_harness import EtcdCluster, EtcdTestCase
from grpc_client import GrpcClient
from harness import PATIENCE_S, cli_run, put_until_done
from postgres import PatroniTestCase

GRACE_S = 15  # calls that begin this soon after a fault may fail
OBSERVED_S = 8
STALL_S, RECOVERY_S = 30, 3
ASIDE = ("not_member", "storage_down", "left_behind")
CALL_INTERVAL_S = 0.03
FILL_INTERVAL_S = 0.01
DISK_BYTES = 1 << 30
# The narrow link stands for a large store: catching up on the ballast takes more than 10 s.
BALLAST_MB, NARROW_LINK = 24, "16mbit"


class Clients:
    """Begins calls at a fixed rate, and never repeats one."""

    def __init__(self, test: Any, sick: Any) -> None:
        self.test = test
        self.endpoints = ",".join(dict.fromkeys([sick.addr, *test.drax.addrs()]))
        self.results: list[tuple[float, Any]] = []  # each call's start, and its future error or ""
        self.successes: list[tuple[float, Any]] = []  # when a call succeeded, and its kind
        self.ended = threading.Event()
        self.thread = threading.Thread(target=self.run)
        self.thread.start()

    def kubernetes(self, *request: Any) -> str:
        response = self.test.api(*request)
        return "" if response.ok else f"{request}: {response}"

    def native(self, *words: str) -> str:
        code, _, error = cli_run(*words, endpoints=self.endpoints)
        return f"{words}: {error}" if code else ""

    def call(self, function: Any, *words: Any) -> str:
        error = function(*words)
        if not error:
            self.successes.append((time.monotonic(), words[0]))
        return error

    def run(self) -> None:
        calls: Iterator[Any] = itertools.cycle([
            (self.kubernetes, MAPS, "POST", {"metadata": {"generateName": "sick-"}}),
            (self.kubernetes, "/api/v1/namespaces/default"),
            (self.kubernetes, f"{MAPS}?limit=1"),  # this needs kube-apiserver's watch to be current
            (self.native, "put", "native", "v"),
            (self.native, "get", "native"),
        ])
        with ThreadPoolExecutor(256) as pool:
            while not self.ended.wait(CALL_INTERVAL_S):
                self.results.append((time.monotonic(), pool.submit(self.call, *next(calls))))

    def close(self) -> None:
        self.ended.set()
        self.thread.join()

    def failures(self) -> list[tuple[float, str]]:
        return [(began, call.result()) for began, call in self.results if call.result()]


def setUpModule() -> None:
    """Before any test starts ZeroMQ's threads, which would stay in the old network namespace."""
    network.enter()
    disk.enter()


class SickMember(ApiServerTestCase, PatroniTestCase):
    def drax_start(self) -> Any:
        cluster = EtcdCluster(3)
        self.disks = {}
        for node in cluster.nodes:
            self.disks[node] = disk.Disk(DISK_BYTES)
            self.addCleanup(self.disks[node].close)
            node.home = os.path.join(self.disks[node].path, "home")
        self.nodes += cluster.nodes
        self.addCleanup(cluster.close)
        cluster.start()
        for node in cluster.nodes:
            node.peers = cluster.addrs()
        return cluster

    def other(self, node: Any) -> Any:
        return next(other for other in self.drax.nodes if other is not node)

    def ballast_write(self, node: Any, megabytes: int = BALLAST_MB) -> None:
        for number in range(megabytes):
            put_until_done(node, f"ballast/{number}", os.urandom(1_000_000), PATIENCE_S)

    def start_slowly(self, node: Any) -> None:
        port = node.raft_addr.split(":")[1]
        for words in ("qdisc add dev lo root handle 1: htb",
                      f"class add dev lo parent 1: classid 1:1 htb rate {NARROW_LINK}",
                      f"filter add dev lo parent 1: protocol ip u32 match ip dport {port} 0xffff "
                      "flowid 1:1"):
            kernel.command("tc", *words.split())
        try:
            began = time.monotonic()
            node.start()
            put_until_done(node, "native", "v", PATIENCE_S)
            self.assertGreater(time.monotonic() - began, 7, "no call could have timed out")
        finally:
            kernel.command("tc", "qdisc", "del", "dev", "lo", "root")

    # Each fault begins, yields, and is then repaired.

    def killed(self, node: Any) -> Iterator[None]:
        node.crash()
        yield
        node.start()

    def replaced(self, node: Any) -> Iterator[None]:
        node.stop()
        node.wipe()
        self.start_slowly(node)
        yield

    def far_behind(self, node: Any) -> Iterator[None]:
        node.stop()
        self.ballast_write(self.other(node))
        self.start_slowly(node)
        yield

    def removed(self, node: Any) -> Iterator[None]:
        self.other(node).call("member_remove", node.status()["node"])
        yield
        node.stop()
        node.wipe()
        node.start()

    def full(self, node: Any) -> Iterator[None]:
        """Another program keeps writing. Otherwise the node could free enough space to catch up."""
        def fill() -> None:
            while not ended.wait(FILL_INTERVAL_S):
                self.disks[node].fill()

        def lags() -> bool:
            self.ballast_write(self.other(node), 8)
            return self.other(node).status()["applied"] > node.status()["applied"] + 30

        ended = threading.Event()
        self.disks[node].fill()
        with ThreadPoolExecutor(1) as pool:
            filler = pool.submit(fill)
            try:
                self.eventually("the node has used up its reserve", lags)
                yield
            finally:
                ended.set()
        filler.result()
        self.disks[node].drain()

    def read_only(self, node: Any) -> Iterator[None]:
        kernel.command("mount", "-o", "remount,abort", self.disks[node].path)
        yield
        node.stop()
        node.ended_wait(PATIENCE_S)
        self.disks[node].repower()
        node.start()

    def frozen(self, node: Any) -> Iterator[None]:
        kernel.command("fsfreeze", "--freeze", self.disks[node].path)
        try:
            yield
        finally:
            kernel.command("fsfreeze", "--unfreeze", self.disks[node].path)

    # The fault, for how long calls may fail, and whether the node must then be aside.
    FAULTS = [
        (killed, GRACE_S, False),
        (replaced, 0, False),
        (far_behind, 0, False),
        (removed, GRACE_S, True),
        (full, GRACE_S, True),
        (read_only, GRACE_S, True),
        (frozen, GRACE_S, True),
    ]

    def connected_wait(self) -> None:
        """Until every node serves and has its share of kube-apiserver's connections."""
        def connected() -> bool:
            found = [node.status() for node in self.drax.nodes]
            sockets = kernel.command("ss", "-Htnp", "state", "established").splitlines()
            peers = [line.split()[3] for line in sockets if f"pid={self.server.pid}," in line]
            counts = [peers.count(node.etcd) for node in self.drax.nodes]
            return (all(status["availability"] == "serving" for status in found) and
                    min(counts) == max(counts) > 0)

        self.drax.voters_wait(3)
        self.eventually("kube-apiserver uses all members", connected)

    def row_run(self, role: str, fault: Any, grace_s: int, steps_aside: bool) -> None:
        self.role_wait(0, "primary")
        demotions = len(self.demotions())
        node = self.eventually("Patroni has chosen a node", self.endpoint)
        leader = node if role == "leader" else self.other(node)
        self.eventually(f"{leader.name} leads", lambda: self.leadership_move(leader))
        with contextlib.closing(Clients(self, node)) as clients:
            with contextlib.contextmanager(fault)(self, node):
                struck = time.monotonic()
                if grace_s:
                    time.sleep(grace_s + OBSERVED_S)
                ended = any("actors ended with" in line for line in node.log[-10:])  # as threads
                aside = node.alive() and (ended or node.status()["availability"] in ASIDE)
            self.connected_wait()
        failures = [(round(began - struck, 1), error) for began, error in clients.failures()]
        print(f"{fault.__name__} {role}: {len(failures)} of {len(clients.results)} calls failed",
              f"(the last began after {failures[-1][0]} s: {failures[-1][1]})" if failures else "",
              flush=True)
        self.assertFalse([each for each in failures if not grace_s or each[0] > grace_s])
        self.assertTrue(aside or not steps_aside, "the fault had no effect")
        self.assertFalse(self.demotions()[demotions:], "\n".join(self.primary.lines()[-150:]))

    def all_frozen(self) -> None:
        """Patroni cannot renew its lease, so it demotes its primary until the stall is over."""
        logged = {node: len(node.log) for node in self.drax.nodes}
        with contextlib.closing(Clients(self, self.drax.leader())) as clients:
            with contextlib.ExitStack() as stall:
                for node in [*self.drax.followers(), self.drax.leader()]:
                    stall.enter_context(contextlib.contextmanager(self.frozen)(node))
                time.sleep(STALL_S)
            ended = time.monotonic()
            time.sleep(RECOVERY_S + OBSERVED_S)
        first = {kind: at - ended for at, kind in reversed(clients.successes) if at > ended}
        last_s = max(began for began, _ in clients.failures()) - ended
        print(f"all_frozen: each kind of call succeeded within {max(first.values()):.1f} s of the",
              f"end, and the last that failed began at {last_s:+.1f} s", flush=True)
        self.assertEqual(len(first), 5)
        self.assertLess(max(last_s, *first.values()), RECOVERY_S)
        for node, count in logged.items():
            self.assertNotRegex("\n".join(node.log[count:]), "stepping aside|killing it")
        self.role_wait(0, "primary")

    def test_clients_go_on(self) -> None:
        self.ballast_write(self.drax.nodes[0])
        self.drax.nodes[0].call("put", "native", "v")
        self.primary = self.member_start(0)
        self.server_start()
        self.role_wait(0, "primary")
        self.connected_wait()
        chosen = os.environ.get("DRAX_SICK_FAULTS")
        rows = [row for row in self.FAULTS if not chosen or row[0].__name__ in chosen.split(",")]
        stalls = not chosen or "all_frozen" in chosen.split(",")
        self.assertTrue(rows or stalls)
        for row, role in itertools.product(rows, ("follower", "leader")):
            with self.subTest(fault=row[0].__name__, role=role):
                self.row_run(role, *row)
        if stalls:
            self.all_frozen()


class AllAreSlow(EtcdTestCase):
    def test_slow_disks_close_no_connection(self) -> None:
        folder = Path(self.directory())
        source = Path(disk.__file__).with_name("slow_disk.c")
        kernel.command("cc", "-shared", "-fPIC", "-D_GNU_SOURCE", "-o", f"{folder}/shim", source)
        cluster = self.etcd_cluster(
            3, env={"LD_PRELOAD": f"{folder}/shim", "DRAX_SLOW_DISK": f"{folder}/delay"})
        clients = [GrpcClient(self, node) for node in cluster.nodes]
        clients[0].put(b"k")
        (folder / "delay").write_text("7000")
        puts = []
        for client in clients * 100:
            puts.append(client.start("Put", key=b"k"))
            time.sleep(0.15)
        (folder / "delay").unlink()
        self.assertTrue([put for put in puts if put.exception()], "the disks were not slow")
        for node in cluster.nodes:
            self.assertFalse([line for line in node.log if "stepping aside" in line])

    def test_overload_closes_no_connection(self) -> None:
        cluster = self.etcd_cluster(3)
        watches = [GrpcClient(self, node).stream(timeout_s=600) for node in cluster.nodes]
        for watch in watches:
            watch.create(key=b"k")

        def flood(node: Any, size: str) -> Any:
            words = ["bench", "put", "--clients", "512", "--connections", "8", "--keys", "2000",
                     "--value-size", size, "--duration", "30s"]
            return cli_run(*words, endpoints=node.addr, timeout=300)

        with ThreadPoolExecutor(6) as pool:
            runs = list(pool.map(flood, cluster.nodes * 2, ["100"] * 3 + ["200000"] * 3))
        print(*(output.decode() + errors for _, output, errors in runs), sep="\n")
        put_until_done(cluster.nodes[0], "k", "v", PATIENCE_S)
        for node, watch in zip(cluster.nodes, watches):
            self.assertEqual(len(watch.events(1)), 1)
            self.assertFalse([line for line in node.log if "stepping aside" in line])
        self.assertTrue([line for node in cluster.nodes for line in node.log
                         if "slow request" in line], "the nodes were not overloaded")
