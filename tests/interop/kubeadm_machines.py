"""Control plane machines with kubeadm's certificates and its stacked etcd, and with Drax installed.

A machine is a network namespace, so all programs have their usual ports, and a directory that
stands for its root. In a command, addresses replace the names m1 to m3, and the paths under /etc
and /var move into that directory. The test starts the programs in place of systemd and the kubelet.
"""

import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor

from etcd_harness import b64
from etcd_member import ETCD
from harness import BIN, CLI, DRAXD, Process, environment
from manual import DOCS
from network import Network
from programs import ENVIRONMENT, ProgramTestCase
from real_etcd import ETCDUTL

COUNT = 3
PKI = "/etc/kubernetes/pki"
API_VERSION = "apiVersion: kubeadm.k8s.io/v1beta4"
# The manual uses ssh only for `bundle install`, and scp only to copy one file to a machine.
REMOTE_COMMANDS = """
ssh() { $(<"$MACHINES/$1/enter") "${@:2}" --config "$MACHINES/$1/etc/drax/drax.conf"; }
scp() { cp "$1" "$MACHINES/${2/:/}"; }
"""


class Machine:
    def __init__(self, test: ProgramTestCase, network: Network, number: int) -> None:
        self.test, self.network = test, network
        self.name, self.host = f"member{number}", network.host(number)
        self.enter: list[str] = network.prefix(number)
        self.root = pathlib.Path(test.folder, self.host)
        for directory in ("etc/drax", "etc/kubernetes/pki/etcd", "var/lib/drax"):
            (self.root / directory).mkdir(parents=True)
        (self.root / "enter").write_text(" ".join(self.enter), encoding="ascii")
        settings = (DOCS.parent / "packaging/drax.conf").read_text(encoding="utf-8")
        (self.root / "etc/drax/drax.conf").write_text(self.moved(settings), encoding="utf-8")
        self.variables = {
            "PATH": f"{BIN}:{os.environ['PATH']}", "MACHINES": test.folder,
            "DRAX_ENDPOINTS": self.moved("/var/lib/drax"),
            "ETCDCTL_ENDPOINTS": "https://127.0.0.1:2379",
            "ETCDCTL_DIAL_TIMEOUT": "30s", "ETCDCTL_COMMAND_TIMEOUT": "60s",
            "ETCDCTL_CACERT": self.moved(f"{PKI}/etcd/ca.crt"),
            "ETCDCTL_CERT": self.moved(f"{PKI}/etcd/healthcheck-client.crt"),
            "ETCDCTL_KEY": self.moved(f"{PKI}/etcd/healthcheck-client.key"),
            "DATA": self.moved("/var/lib/etcd"),
            "NAME": self.name, "PEER_URL": f"https://{self.host}:2380",
            "CLUSTER": ",".join(f"member{each}=https://{network.host(each)}:2380"
                                for each in range(COUNT))}
        self.run("drax-cli key new /etc/drax/drax.key")

    def addressed(self, text: str) -> str:
        return re.sub(r"\bm([1-3])\b", lambda name: self.network.host(int(name[1]) - 1), text)

    def moved(self, text: str) -> str:
        return re.sub(r"(?<![^\s=])(?=/(etc|var)/)", str(self.root), self.addressed(text))

    def start(self, *argv: str) -> Process:
        return self.test.start(*self.enter, *map(self.moved, argv))

    def run(self, commands: str) -> str:
        """All machines have the same working directory, so no snapshot has to be copied."""
        script = REMOTE_COMMANDS + self.moved(commands).replace("etcdutl", shlex.quote(ETCDUTL))
        return self.test.finish(self.test.start(*self.enter, "bash", "-euo", "pipefail", "-c",
                                                script, env=self.variables))

    def kubeadm(self, command: str, settings: str = "") -> str:
        """`settings` are further lines of the ClusterConfiguration."""
        release = self.run("kubeadm version -o short").split()[-1]
        (self.root / "kubeadm.yaml").write_text(
            f"{API_VERSION}\nkind: InitConfiguration\n"
            f"localAPIEndpoint: {{advertiseAddress: {self.host}}}\n"
            f"nodeRegistration: {{name: {self.name}, criSocket: 'unix:///none'}}\n---\n"
            f"{API_VERSION}\nkind: ClusterConfiguration\nkubernetesVersion: {release}\n"
            f"{self.addressed(settings)}", encoding="utf-8")
        return self.run(f"kubeadm --rootfs {self.root} {command} --config /kubeadm.yaml")

    def etcd_install(self, first: "Machine") -> None:
        if first is self:
            self.kubeadm("init phase certs etcd-ca")
        else:
            for name in ("ca.crt", "ca.key"):
                shutil.copy(first.moved(f"{PKI}/etcd/{name}"), self.moved(f"{PKI}/etcd"))
        for name in ("etcd-server", "etcd-peer", "etcd-healthcheck-client",
                     "apiserver-etcd-client"):
            self.kubeadm(f"init phase certs {name}")
        self.kubeadm("init phase etcd local", "etcd: {local: {imageTag: 3.5.30-0}}")

    def pod_flags(self, name: str) -> list[str]:
        manifest = self.root / f"etc/kubernetes/manifests/{name}.yaml"
        return re.findall(r"^ *- (--.*)$", manifest.read_text(encoding="utf-8"), re.M)

    def etcd_start(self, *flags: str) -> Process:
        return self.start(ETCD, *self.pod_flags("etcd"), "--unsafe-no-fsync",
                          f"--initial-cluster={self.variables['CLUSTER']}", *flags)

    def drax_start(self, *flags: str) -> Process:
        return self.start(DRAXD, *(flags or ("--config", "/etc/drax/drax.conf")))

    def attempt(self, *argv: str) -> str:
        """What a command prints that gets no credentials, and may fail."""
        return subprocess.run([*self.enter, *argv], env=environment(ENVIRONMENT), timeout=60,
                              capture_output=True, text=True, errors="replace", check=False).stdout

    def leaks(self, key: str, value: str) -> set[str]:
        """Asks for the key on every port in every protocol, and returns those that reveal it."""
        ca = self.variables["ETCDCTL_CACERT"]
        curl = ["curl", "-s", "--max-time", "2", "--cacert", ca]
        attempts = {}
        for line in self.attempt("ss", "-Hltn").splitlines():
            address = line.split()[3].replace("0.0.0.0", self.host)
            attempts[f"native {address}"] = [
                CLI, "--endpoints", address, "--timeout", "2s", "get", key]
            attempts[f"web {address}"] = [*curl, f"http://{address}/api/value?key={key}"]
            for url in (f"http://{address}", f"https://{address}"):
                attempts[f"JSON {url}"] = [
                    *curl, f"{url}/v3/kv/range", "-d", json.dumps({"key": b64(key)})]
                attempts[f"gRPC {url}"] = ["etcdctl", f"--endpoints={url}", f"--cacert={ca}",
                                           "--command-timeout=2s", "get", key]
        with ThreadPoolExecutor(len(attempts) or 1) as pool:
            printed = pool.map(lambda argv: self.attempt(*argv), attempts.values())
        return {way for way, text in zip(attempts, printed) if value in text or b64(value) in text}
