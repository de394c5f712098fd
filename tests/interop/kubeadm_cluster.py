"""Three control planes whose stacked etcd kubeadm manages.

The test plays the kubelet: it runs each static Pod that kubeadm writes, and registers the Pod and
its Node, from which kubeadm finds the members. Only the first machine runs kube-apiserver.
"""

import contextlib
import json
import re
import shutil
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import network
from apiserver import MAPS
from as_etcd import LINK
from etcd_member import ETCD
from harness import Process
from kube_apiserver import HEADERS
from kubeadm_machines import API_VERSION, COUNT, PKI, Machine
from manual import page_blocks
from programs import ProgramTestCase, Response, fetch

SYSTEM = "/api/v1/namespaces/kube-system"
KEY = f"{PKI}/etcd/drax.key"
SHARED_FILES = ("ca.crt", "ca.key", "etcd/ca.crt", "etcd/ca.key")
COMPONENTS = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
ENDPOINT = "controlPlaneEndpoint: m1\n"
DOCKERFILE, DRAX_SETTINGS, NEVER_NEW = page_blocks("## Drop-in mode with kubeadm", "KUBERNETES.md")
DRAX_IMAGE = "registry.example.org/drax/etcd:3.5.30-0"


def manifest_path(machine: Machine, name: str) -> Path:
    return machine.root / f"etc/kubernetes/manifests/{name}.yaml"


def manifest(machine: Machine, name: str) -> str:
    path = manifest_path(machine, name)
    return path.read_text(encoding="utf-8") if path.exists() else ""


class KubeadmTestCase(ProgramTestCase):
    settings = ENDPOINT + DRAX_SETTINGS  # lines of the ClusterConfiguration

    def drax_start(self) -> Any:
        return SimpleNamespace(nodes=[])

    def setUp(self) -> None:
        network.enter()
        super().setUp()
        hosts = network.Network(COUNT)
        self.addCleanup(hosts.close)
        self.machines = [Machine(self, hosts, number) for number in range(COUNT)]
        self.first = self.machines[0]
        self.pods: dict[Machine, Process] = {}
        self.written: set[str] = set()

    def api(self, path: str, body: Any = None) -> Response:
        return fetch(f"https://{self.first.host}:6443{path}", "POST" if body else "GET", body,
                     HEADERS, self.first.moved(f"{PKI}/ca.crt"))

    def create(self, path: str, metadata: dict[str, Any], **fields: Any) -> str:
        response = self.api(path, {"metadata": metadata, **fields})
        self.assertEqual(response.status, 201, response.text)
        return str(response.json()["metadata"]["name"])

    def pod_patch(self, path: str, changes: dict[str, Any]) -> None:
        response = fetch(f"https://{self.first.host}:6443{SYSTEM}/pods/{path}", "PATCH", changes,
                         {**HEADERS, "Content-Type": "application/merge-patch+json"},
                         self.first.moved(f"{PKI}/ca.crt"))
        self.assertTrue(response.ok, response.text)

    def pod_launch(self, machine: Machine) -> Process:
        """The Pod's image decides whether Drax or etcd runs."""
        self.eventually("kubeadm writes the Pod", lambda: "status:" in manifest(machine, "etcd"))
        text = manifest(machine, "etcd")
        variables = re.findall(r"- name: (DRAX_\w+)\n +value: (\S+)", text)
        self.pods[machine] = self.start(
            *machine.enter, LINK if DRAX_IMAGE in text else ETCD,
            *map(machine.moved, machine.pod_flags("etcd")),
            env={name: machine.moved(value) for name, value in variables})
        return self.pods[machine]

    def etcd_start(self, *machines: Machine) -> None:
        for machine in machines:
            self.pod_launch(machine)
        self.eventually("the Pods are ready", lambda: all(
            machine.attempt("curl", "-fsm5", "http://127.0.0.1:2381/readyz") == "ok\n"
            for machine in machines))

    def apiserver_start(self) -> None:
        tokens = self.file_write("tokens", "secret,admin,1,system:masters\n")
        self.server = self.first.start("kube-apiserver", *self.first.pod_flags("kube-apiserver"),
                                       f"--token-auth-file={tokens}")
        for path in "/readyz", SYSTEM, "/api/v1/namespaces/default":
            self.eventually(f"kube-apiserver serves {path}", lambda: self.api(path).ok)

    def register(self, machine: Machine) -> None:
        socket = {"kubeadm.alpha.kubernetes.io/cri-socket": "unix:///none"}
        self.create("/api/v1/nodes", {"name": machine.name, "annotations": socket})
        for name in COMPONENTS:
            notes = dict(re.findall(r"(kubeadm.kubernetes.io/\S+): (\S+)", manifest(machine, name)))
            metadata = {"name": f"{name}-{machine.name}",
                        "annotations": {**notes, "kubernetes.io/config.mirror": "test"},
                        "labels": {"component": name, "tier": "control-plane"}}
            spec = {"nodeName": machine.name, "containers": [{"name": name, "image": name}]}
            self.create(f"{SYSTEM}/pods", metadata, spec=spec)
            self.pod_patch(f"{name}-{machine.name}/status", {"status": {"phase": "Running"}})

    def prepare(self, machine: Machine) -> None:
        for phase in "certs all", "kubeconfig all", "control-plane all":
            machine.kubeadm(f"init phase {phase}", self.settings)

    def init(self) -> None:
        first = self.first
        self.prepare(first)
        first.kubeadm("init phase etcd local", self.settings)
        self.etcd_start(first)
        self.apiserver_start()
        self.register(first)
        first.kubeadm("init phase upload-config all", self.settings)
        first.kubeadm("init phase bootstrap-token", self.settings)

    def join(self, machine: Machine) -> None:
        for name in SHARED_FILES:
            shutil.copy(self.first.moved(f"{PKI}/{name}"), machine.moved(f"{PKI}/{name}"))
        if KEY in self.settings:
            shutil.copy(self.first.moved(KEY), machine.moved(KEY))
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
