"""The command of the static Pod that kubeadm writes for etcd starts Drax, with no flag changed."""

import os
import re
from types import SimpleNamespace
from typing import Any

import network
from apiserver import SECRETS, ApiServerTestCase
from harness import BIN, CLI, Process
from kubeadm_machines import PKI, Machine
from programs import stop


class KubeadmPod(ApiServerTestCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        network.enter()

    def drax_start(self) -> Any:
        return SimpleNamespace(nodes=[])

    def pod_start(self, machine: Machine) -> Process:
        """Runs the Pod's command, and waits for its probes."""
        manifest = (machine.root / "etc/kubernetes/manifests/etcd.yaml").read_text(encoding="utf-8")
        (program,) = re.findall(r"- command:\n +- (\S+)", manifest)
        (port,) = re.findall(r"containerPort: (\d+)", manifest)
        probes = re.findall(r"httpGet:\n +host: (\S+)\n +path: (\S+)", manifest)
        self.assertEqual(len(probes), 3)
        pod = self.start(*machine.enter, program, *map(machine.moved, machine.pod_flags("etcd")),
                         env={"PATH": f"{BIN}/../as-etcd:{os.environ['PATH']}"})
        pod.line_wait(lambda line: "runs in the place of etcd" in line, 60)
        for host, path in probes:
            self.eventually(f"the probe {path} passes", lambda: machine.attempt(
                "curl", "-fsm5", f"http://{host}:{port}{path}") == "ok\n")
        return pod

    def test_kube_apiserver_works_and_strangers_get_nothing(self) -> None:
        hosts = network.Network(1)
        self.addCleanup(hosts.close)
        machine = Machine(self, hosts, 0)
        machine.etcd_install(machine)
        pod = self.pod_start(machine)
        machine.kubeadm("init phase control-plane apiserver")
        self.urls = [f"https://{machine.host}:2379"]
        self.server_start(*(machine.moved(flag) for flag in machine.pod_flags("kube-apiserver")
                            if flag.startswith("--etcd-") and PKI in flag))
        secret = self.api(SECRETS, "POST", {"metadata": {"name": "a"}, "stringData": {"b": "c"}})
        self.assertEqual(secret.status, 201)
        machine.run("etcdctl put private not-for-strangers")
        self.assertEqual(machine.leaks("private", "not-for-strangers"), set())
        stop(pod)
        self.pod_start(machine)
        self.eventually("the secret is read", lambda: self.api(f"{SECRETS}/a").text == secret.text)

    def test_logins_without_tls_on_all_addresses(self) -> None:
        """The flags of a Compose file. Only a private network may have such a port."""
        url = "http://0.0.0.0:2379"
        argv = [f"{BIN}/../as-etcd/etcd", f"--listen-client-urls={url}",
                f"--advertise-client-urls={url}"]
        member = self.start(*argv)
        member.line_wait(lambda line: "ready to serve client requests" in line, 60)
        self.finish(self.start("etcdctl", "snapshot", "save", "db"))
        stop(member)
        self.finish(self.start(CLI, "snapshot", "restore", "db", "restored", "localhost:2380"))
        member = self.start(*argv, "--data-dir=restored")  # whose logins must still be off
        member.line_wait(lambda line: "ready to serve client requests" in line, 60)
        for command in "user add root:pw", "user grant-role root root", "auth enable":
            self.finish(self.start("etcdctl", *command.split()))
        self.assertNotEqual(self.start("etcdctl", "put", "k", "v").wait(60), 0)
        self.finish(self.start("etcdctl", "--user=root:pw", "put", "k", "v"))
