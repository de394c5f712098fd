"""A real etcd with one member, to move data from or to. DRAX_TEST_ETCD names another program."""

import os
import shutil
import subprocess
from collections.abc import Sequence

from etcd_harness import ETCDCTL_ENV, Secrets
from harness import DraxTestCase, Process, ports_find, wait_until

ETCD = os.environ.get("DRAX_TEST_ETCD", "etcd")
# The tool for snapshot files that belongs to that etcd. Before 3.5 it was part of etcdctl.
ETCDUTL = shutil.which(f"{ETCD}utl") or "etcdctl"


def etcdutl(*arguments: str) -> str:
    done = subprocess.run([ETCDUTL, *arguments], env=ETCDCTL_ENV, text=True, capture_output=True,
                          timeout=600, check=False)
    assert done.returncode == 0, f"etcdutl {arguments}: {done.stdout}{done.stderr}"
    return done.stdout


class RealEtcd:
    """With `tls`, every client needs a certificate. It ends with the test. It starts from the file
    `snapshot`, or with the data directory `data`."""

    def __init__(self, test: DraxTestCase, tls: bool = False, snapshot: str | None = None,
                 data: str | None = None, secrets: Secrets | None = None,
                 flags: Sequence[str] = ()) -> None:
        self.data = data or f"{test.directory()}/etcd"
        if snapshot:
            etcdutl("snapshot", "restore", snapshot, f"--data-dir={self.data}")
        client, peer = (f"127.0.0.1:{port}" for port in ports_find(2))
        self.etcd, self.tls = client, tls  # as in an EtcdNode, for GrpcClient
        self.url = f"{'https' if tls else 'http'}://{client}"
        self.peer_url = f"http://{peer}"
        self.secrets = secrets or Secrets()
        test.addCleanup(self.secrets.close)
        self.ctl_flags = [f"--endpoints={self.url}", "--command-timeout=60s"]
        flags = [f"--listen-client-urls={self.url}", f"--advertise-client-urls={self.url}",
                 f"--listen-peer-urls=http://{peer}", f"--initial-cluster=default=http://{peer}",
                 f"--initial-advertise-peer-urls=http://{peer}", f"--data-dir={self.data}",
                 "--unsafe-no-fsync", "--bcrypt-cost=4", f"--quota-backend-bytes={8 << 30}",
                 "--heartbeat-interval=20", "--election-timeout=200", *flags]
        if tls:
            self.ca = self.secrets.ca
            self.cert, self.key = self.secrets.certificate("client")
            self.ctl_flags += [f"--cacert={self.ca}", f"--cert={self.cert}", f"--key={self.key}"]
            flags += [f"--cert-file={self.secrets.server_cert}", f"--trusted-ca-file={self.ca}",
                      f"--key-file={self.secrets.server_key}", "--client-cert-auth"]
        self.process = Process([ETCD, *flags], {"no_proxy": "*"})
        test.addCleanup(self.process.close)
        wait_until(self.serves, 120, "etcd", 0.1)

    def serves(self) -> bool:
        """It listens long before it serves, and a snapshot may have enabled authentication."""
        assert self.process.popen.poll() is None, self.process.lines()
        return any("ready to serve client requests" in line for line in self.process.lines())

    def ctl_run(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(["etcdctl", *self.ctl_flags, *arguments], env=ETCDCTL_ENV, text=True,
                              capture_output=True, timeout=600, check=False)

    def ctl(self, *arguments: str) -> str:
        """Runs etcdctl, which must succeed, and returns its output."""
        done = self.ctl_run(*arguments)
        assert done.returncode == 0, f"etcdctl {arguments}: {done.stdout}{done.stderr}"
        return done.stdout

    def login_require(self, name: str, password: str, prefix: str) -> None:
        """Enables authentication, with a user who may use only the keys with this prefix."""
        self.ctl("user", "add", "root:root")
        self.ctl("user", "grant-role", "root", "root")
        self.ctl("role", "add", name)
        self.ctl("role", "grant-permission", name, "--prefix", "readwrite", prefix)
        self.ctl("user", "add", f"{name}:{password}")
        self.ctl("user", "grant-role", name, name)
        self.ctl("auth", "enable")
        self.ctl_flags.append("--user=root:root")
