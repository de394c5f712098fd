"""kubeadm's etcd phases create one control plane, join two and remove one, with Drax as `etcd`.

The test plays the kubelet: it runs each static Pod that kubeadm writes, and registers the Pod and
its Node, from which kubeadm finds the members. Only the first machine runs kube-apiserver.
"""

import contextlib
import json
import os
import re
import shutil
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace
from typing import Any

import network
from apiserver import MAPS
from harness import BIN, Process
from kube_apiserver import HEADERS
from kubeadm_machines import API_VERSION, COUNT, PKI, Machine
from manual import DOCS
from programs import ProgramTestCase, Response, fetch, stop

SYSTEM = "/api/v1/namespaces/kube-system"
SHARED_FILES = ("ca.crt", "ca.key", "etcd/ca.crt", "etcd/ca.key", "etcd/drax.key")


def settings() -> str:
    """The manual's lines for the ClusterConfiguration."""
    page = (DOCS / "reference/ETCD.md").read_text(encoding="utf-8")
    (lines,) = re.findall(r"```text\n(etcd:\n.*?)```", page, re.S)
    return f"controlPlaneEndpoint: m1\n{lines}"


def manifest(machine: Machine, name: str) -> str:
    path = machine.root / f"etc/kubernetes/manifests/{name}.yaml"
    return path.read_text(encoding="utf-8") if path.exists() else ""


class KubeadmMembers(ProgramTestCase):
    def drax_start(self) -> Any:
        return SimpleNamespace(nodes=[])

    def setUp(self) -> None:
        network.enter()
        super().setUp()
        hosts = network.Network(COUNT)
        self.addCleanup(hosts.close)
        self.machines = [Machine(self, hosts, number) for number in range(COUNT)]
        self.first = self.machines[0]
        self.written: set[str] = set()

    def api(self, path: str, body: Any = None) -> Response:
        return fetch(f"https://{self.first.host}:6443{path}", "POST" if body else "GET", body,
                     HEADERS, self.first.moved(f"{PKI}/ca.crt"))

    def create(self, path: str, metadata: dict[str, Any], **fields: Any) -> str:
        response = self.api(path, {"metadata": metadata, **fields})
        self.assertEqual(response.status, 201, response.text)
        return str(response.json()["metadata"]["name"])

    def etcd_start(self, machine: Machine) -> Process:
        self.eventually("kubeadm writes the Pod", lambda: "status:" in manifest(machine, "etcd"))
        (key,) = re.findall(r"- name: DRAX_KEY\n +value: (\S+)", manifest(machine, "etcd"))
        pod = self.start(*machine.enter, "etcd", *map(machine.moved, machine.pod_flags("etcd")),
                         env={"PATH": f"{BIN}/../as-etcd:{os.environ['PATH']}",
                              "DRAX_KEY": machine.moved(key)})
        self.eventually("the Pod is ready", lambda: machine.attempt(
            "curl", "-fsm5", "http://127.0.0.1:2381/readyz") == "ok\n")
        return pod

    def register(self, machine: Machine) -> None:
        socket = {"kubeadm.alpha.kubernetes.io/cri-socket": "unix:///none"}
        self.create("/api/v1/nodes", {"name": machine.name, "annotations": socket})
        for name in "etcd", "kube-apiserver":
            notes = dict(re.findall(r"(kubeadm.kubernetes.io/\S+): (\S+)", manifest(machine, name)))
            metadata = {"name": f"{name}-{machine.name}",
                        "annotations": {**notes, "kubernetes.io/config.mirror": "test"},
                        "labels": {"component": name, "tier": "control-plane"}}
            spec = {"nodeName": machine.name, "containers": [{"name": name, "image": name}]}
            self.create(f"{SYSTEM}/pods", metadata, spec=spec)

    def prepare(self, machine: Machine) -> None:
        for phase in "certs all", "kubeconfig all", "control-plane apiserver":
            machine.kubeadm(f"init phase {phase}", settings())

    def init(self) -> Process:
        first = self.first
        first.run(f"drax-cli key new {PKI}/etcd/drax.key")
        self.prepare(first)
        first.kubeadm("init phase etcd local", settings())
        pod = self.etcd_start(first)
        tokens = self.file_write("tokens", "secret,admin,1,system:masters\n")
        first.start("kube-apiserver", *first.pod_flags("kube-apiserver"),
                    f"--token-auth-file={tokens}")
        for path in "/readyz", SYSTEM, "/api/v1/namespaces/default":
            self.eventually(f"kube-apiserver serves {path}", lambda: self.api(path).ok)
        self.register(first)
        first.kubeadm("init phase upload-config all", settings())
        first.kubeadm("init phase bootstrap-token", settings())
        return pod

    def join(self, machine: Machine) -> None:
        for name in SHARED_FILES:
            shutil.copy(self.first.moved(f"{PKI}/{name}"), machine.moved(f"{PKI}/{name}"))
        self.prepare(machine)
        (machine.root / "join.yaml").write_text(
            f"{API_VERSION}\nkind: JoinConfiguration\n"
            "discovery: {file: {kubeConfigPath: /etc/kubernetes/admin.conf}}\n"
            f"controlPlane: {{localAPIEndpoint: {{advertiseAddress: {machine.host}}}}}\n"
            f"nodeRegistration: {{name: {machine.name}, criSocket: 'unix:///none'}}\n",
            encoding="utf-8")
        kubeadm = machine.start("kubeadm", f"--rootfs={machine.root}", "join", "phase",
                                "etcd-join", "--config=/join.yaml", "-v=1")
        self.etcd_start(machine)
        self.finish(kubeadm)
        self.register(machine)

    @contextlib.contextmanager
    def writing(self) -> Iterator[None]:
        """No request to kube-apiserver may fail meanwhile."""
        done = threading.Event()

        def write() -> None:
            while not done.wait(0.1):
                self.written.add(self.create(MAPS, {"generateName": "written-"}))

        with ThreadPoolExecutor(1) as pool:
            writer = pool.submit(write)
            try:
                yield
            finally:
                done.set()
            writer.result()

    def members_are(self, machines: list[Machine]) -> None:
        wanted = [(each.name, [each.variables["PEER_URL"]], None) for each in machines]
        for machine in machines:
            listed = json.loads(machine.run("etcdctl member list -w json").splitlines()[-1])
            self.assertCountEqual([(each["name"], each["peerURLs"], each.get("isLearner"))
                                   for each in listed["members"]], wanted)
            keys = machine.run("etcdctl get --prefix --keys-only /registry/configmaps/default/")
            self.assertEqual(set(re.findall(r"written-\w+", keys)), self.written)

    def test_init_join_and_reset(self) -> None:
        pod = self.init()
        first, second, third = self.machines
        with self.writing():
            self.join(second)
            self.join(third)
        self.assertTrue(self.written)
        self.members_are(self.machines)
        first.run("etcdctl put private not-for-strangers")
        self.assertEqual(first.leaks("private", "not-for-strangers"), set())

        stop(pod)  # its flags list only itself, and kube-apiserver keeps calling it
        shutil.rmtree(first.moved("/var/lib/etcd"))
        self.etcd_start(first)
        self.members_are(self.machines)
        self.eventually("kube-apiserver is back", lambda: self.api(MAPS).ok)

        with self.writing():
            said = third.run(f"kubeadm --rootfs {third.root} reset phase remove-etcd-member")
        self.assertNotRegex(said, "(?i)failed to remove|unable to fetch")
        self.members_are([first, second])
