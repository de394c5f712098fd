"""A whole control plane works while the store's nodes are killed, paused and replaced: two
kube-apiservers, the controller manager, the scheduler and simulated nodes. It needs root, because
it enters a network namespace that has only loopback.

DRAX_PLANE_STORE     drax (default) or etcd, which is the program in DRAX_TEST_ETCD
DRAX_PLANE_SECONDS   how long the faults go on (default 120)
DRAX_PLANE_NODES     the number of simulated nodes (default 30); the workload grows with it
DRAX_PLANE_LOGS      a folder that gets the logs of all programs (default: none)
DRAX_TEST_SEED       the choice of faults"""

import collections
import itertools
import json
import os
import pathlib
import random
import time
from collections.abc import Callable
from typing import Any

import kernel
from etcd_harness import Secrets
from faults import Crash, Freeze
from harness import Process, log_tail, ports_find, session_pids
from kube_apiserver import HEADERS, certificate, server_prepare
from plane.api import STUCK_S, Run, Servers
from plane.kubelets import Kubelets, is_true
from plane.record import POD, WIDGET, Record, uid_of
from plane.stores import STORES, Store
from plane.tenants import Workload
from plane.usage import Usage
from programs import ProgramTestCase, fetch
from workload import SEED

STORE = os.environ.get("DRAX_PLANE_STORE", "drax")
SECONDS = float(os.environ.get("DRAX_PLANE_SECONDS", "120"))
NODES = int(os.environ.get("DRAX_PLANE_NODES", "30"))
LOGS = os.environ.get("DRAX_PLANE_LOGS")
NODES_PER_TENANT = 10
SERVERS = 2
# The compaction interval and the Events' TTL. A short run must see both take effect too.
RETENTION = "5m" if SECONDS >= 600 else "30s"
FAULTS = "kill", "pause", "replacement"
FAULT_EVERY_S, CALM_S = 30, 10
LASTS_S = (2, 12)
# Every tenth fault lasts until kube-apiserver has given up its connections to a silent node.
LONG_EVERY, LONG_S = 10, 45
LOG_LINES = 200  # of each Kubernetes program, in memory
LOST_ELECTION = "leaderelection lost", "Leaderelection lost", "failed to renew lease"


class ControlPlane(ProgramTestCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        kernel.require("network-namespaces", kernel.network_enter)

    def drax_start(self) -> Any:
        self.shared_run = Run()
        self.addCleanup(self.shared_run.join)
        self.programs: dict[str, Process] = {}
        self.commands: dict[str, list[str]] = {}
        self.secrets = Secrets()
        self.addCleanup(self.secrets.close)
        self.store: Store = STORES[STORE](self, self.secrets, self.supervise)
        return self.store

    def setUp(self) -> None:
        print(f"\nDRAX_TEST_SEED={SEED}", flush=True)
        super().setUp()
        self.say, self.problem = self.shared_run.say, self.shared_run.problem
        self.random = random.Random(SEED)
        self.faults: collections.Counter[str] = collections.Counter()
        self.record = Record(self.shared_run)
        self.usage = Usage(self.shared_run, self.store.nodes, self.programs)

    def program_start(self, name: str, *argv: str) -> None:
        self.commands[name] = list(argv)
        self.programs[name] = self.start(*argv)

    def servers_start(self) -> Servers:
        """The servers share a folder, and so the certificate that the first one creates."""
        ports, user = ports_find(SERVERS), self.store.user
        commands = [server_prepare(self.folder, self.urls, port) for port in ports]
        for number, command in enumerate(commands):
            self.program_start(f"kube-apiserver-{number}", *command,
                               f"--etcd-cafile={self.secrets.ca}", f"--etcd-certfile={user.cert}",
                               f"--etcd-keyfile={user.key}", f"--event-ttl={RETENTION}",
                               f"--etcd-compaction-interval={RETENTION}")
            self.served_wait(ports[number], "/readyz")
        return Servers(self.shared_run, ports, certificate(self.folder))

    def served_wait(self, port: int, path: str) -> None:
        self.wait(f"kube-apiserver serves {path}", lambda: fetch(
            f"https://127.0.0.1:{port}{path}", headers=HEADERS,
            ca_file=certificate(self.folder)).ok)

    def controller_start(self, name: str, port: int, *flags: str) -> None:
        cluster = {"server": f"https://127.0.0.1:{port}",
                   "certificate-authority": certificate(self.folder)}
        config = self.file_write(f"{name}.conf", json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "test", "user": {"token": HEADERS["Authorization"].split()[1]}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}))
        self.program_start(name, name, f"--kubeconfig={config}", "--secure-port=0",
                           "--kube-api-qps=200", "--kube-api-burst=400", *flags)

    def plane_start(self) -> None:
        servers = self.servers_start()
        self.workload = Workload(servers, self.record, max(NODES // NODES_PER_TENANT, 1))
        self.workload.define()
        for port in servers.ports:
            self.served_wait(port, WIDGET.path())
        self.controller_start("kube-controller-manager", servers.ports[0],
                              f"--service-account-private-key-file={self.folder}/sa.key",
                              f"--root-ca-file={certificate(self.folder)}",
                              f"--flex-volume-plugin-dir={self.folder}/plugins")
        self.controller_start("kube-scheduler", servers.ports[1])
        self.kubelets = Kubelets(servers, self.record, NODES)
        self.wait("all nodes are ready", lambda: self.kubelets.ready() == NODES)
        self.say(f"{NODES} nodes are ready")
        self.workload.start()
        self.wait("the first Pods run", lambda: self.shared_run.problems
                  or len(self.workload.settled) == self.workload.count)
        self.assertEqual(self.shared_run.problems, [])
        self.say(f"{self.workload.pods} Pods are running")

    def log_save(self, name: str, lines: list[str]) -> None:
        if LOGS and lines:
            os.makedirs(LOGS, exist_ok=True)
            with pathlib.Path(LOGS, f"{name}.log").open("a", encoding="utf-8") as file:
                file.writelines(f"{line}\n" for line in lines)

    def supervise(self) -> None:
        """Restarts programs as a kubelet would, and keeps their logs short."""
        for name, process in self.programs.items():
            with process.changed:
                self.log_save(name, process.log[:-LOG_LINES])
                del process.log[:-LOG_LINES]
            if process.popen.poll() is None:
                continue
            process.close()
            self.log_save(name, process.log)
            if any(mark in line for line in process.log for mark in LOST_ELECTION):
                self.shared_run.count(f"lost elections of {name}")
                self.say(f"{name} has lost its election")
            else:
                self.problem(f"{name} has ended:\n{log_tail(process.log, 20)}")
                self.assertGreater(time.monotonic() - process.started, 5, f"{name} cannot start")
            self.program_start(name, *self.commands[name])

    def wait(self, what: str, condition: Callable[[], Any], timeout: float = STUCK_S) -> None:
        deadline = time.monotonic() + timeout
        while not condition():
            self.assertLess(time.monotonic(), deadline, f"not within {timeout} s: {what}")
            self.supervise()
            time.sleep(0.25)

    def wait_for(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        self.wait("time passes", lambda: time.monotonic() >= end)

    def victim(self, fault: str, leader: Any) -> Any:
        """The first node is only paused, so that a leak in it would show."""
        nodes = self.store.nodes if fault == "pause" else self.store.nodes[1:]
        wants_leader, other = self.random.random() < 0.5, self.random.choice(nodes)
        if leader in nodes and (wants_leader or leader is self.store.nodes[0]):
            return leader
        return other

    def fault_run(self, fault: str, seconds: float) -> None:
        leader = self.store.leader()
        node = self.victim(fault, leader)
        member = self.store.member_id(node)
        self.usage.sample()
        if fault == "replacement":
            node.crash()
            self.wait_for(seconds)
            self.store.replace(node, member)
        else:
            with (Crash if fault == "kill" else Freeze)(None, node=node):
                self.wait_for(seconds)
        self.store.whole_wait(self.store.nodes)
        if fault != "pause":
            self.pids[node.name] = session_pids(node.pid)
        what = f"{fault} of {'the leader' if node is leader else 'a follower'}"
        self.faults[what] += 1
        self.compare(node)
        self.say(f"{what} ({node.name}, {seconds:.0f} s); revision {self.store.revision(node)}, "
                 f"{self.shared_run.counts['rounds']} rounds, {self.usage.now_text()}, "
                 f"{len(self.shared_run.problems)} problems")

    def compare(self, node: Any) -> None:
        self.record.compare(node.name, lambda prefix: self.store.read(node, prefix))

    def processes_check(self) -> None:
        for node in self.store.nodes:
            if not set(self.pids[node.name]) <= set(session_pids(node.pid)):
                self.problem(f"a process of {node.name} has ended:\n{log_tail(node.log, 20)}")
                if not node.alive():
                    node.start()
                self.pids[node.name] = session_pids(node.pid)

    def faults_run(self) -> None:
        self.pids = {node.name: session_pids(node.pid) for node in self.store.nodes}
        due = time.monotonic() + CALM_S
        end = time.monotonic() + SECONDS
        for number, fault in enumerate(itertools.cycle(FAULTS), 1):
            self.wait_for(min(due, end) - time.monotonic())
            self.processes_check()
            if due >= end:
                return
            self.fault_run(fault, self.random.uniform(*LASTS_S) if number % LONG_EVERY else LONG_S)
            due = max(due + FAULT_EVERY_S, time.monotonic() + CALM_S)

    def end_check(self) -> None:
        self.workload.finish.set()
        self.wait("the last rounds end", lambda: not any(
            thread.is_alive() for thread in self.workload.threads), 4 * STUCK_S)
        self.say("every tenant has done a round after the last fault")
        deleted = self.kubelets.pods.deleted.copy()
        revision = self.store.revision(self.store.nodes[0])
        contents = [self.store.read(node, "/registry/", revision) for node in self.store.nodes]
        if any(content != contents[0] for content in contents):
            self.problem(f"the nodes differ at revision {revision}")
        for pair in contents[0]:
            if pair.key.startswith(POD.prefix) and uid_of(pair) in deleted:
                self.problem(f"the store has {pair.key} again after its deletion")
        self.say(f"{len(contents[0])} keys, with "
                 f"{sum(len(pair.value) for pair in contents[0]) / 1e6:.1f} MB of values")
        for node in self.store.nodes:
            self.compare(node)
        self.processes_check()
        self.wait("all nodes are ready", lambda: self.kubelets.ready() == NODES)
        self.wait("exactly the Deployments' Pods are left", lambda: [
            is_true(pod, "Ready") for pod in list(self.kubelets.pods.items.values())
        ] == [True] * self.workload.pods)

    def figures_print(self) -> None:
        run = self.shared_run
        print(f"{STORE}: {NODES} nodes, {self.workload.count} tenants, {self.workload.pods} Pods",
              self.usage.table(), self.usage.figures(), sep="\n")
        for title, counts in ("faults", self.faults), ("operations", run.counts):
            print(f"{title}:", ", ".join(f"{what} {n}" for what, n in sorted(counts.items())))
        print("longest:", ", ".join(f"{what} {seconds:.1f} s"
                                    for what, seconds in sorted(run.longest.items())), flush=True)

    def logs_save(self) -> None:
        for name, process in self.programs.items():
            self.log_save(name, process.log[:])
        for node in self.store.nodes:
            self.log_save(node.name, node.log[:])

    def test_control_plane(self) -> None:
        run = self.shared_run
        try:
            self.plane_start()
            self.measured_run()
        finally:
            run.ended.set()
            self.logs_save()
        self.assertFalse(run.problems, "\n".join(run.problems))

    def measured_run(self) -> None:
        run, first = self.shared_run, self.store.revision(self.store.nodes[0])
        run.longest.clear()
        run.last_write = time.monotonic()
        self.usage.sample()
        run.spawn(self.usage.follow)
        self.workload.go.set()
        try:
            self.faults_run()
            self.usage.stop()
            self.say(f"{self.store.revision(self.store.nodes[0]) - first} revisions "
                     f"in {self.usage.seconds():.0f} s")
            self.usage.level_check()
            self.end_check()
        finally:
            self.figures_print()
