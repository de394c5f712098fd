"""A real etcd with one member, to move data from or to."""

import shutil
import subprocess
from collections.abc import Sequence

from etcd_harness import ETCDCTL_ENV, Secrets
from etcd_member import ETCD, EtcdMember
from harness import DraxTestCase

# The tool for snapshot files that belongs to that etcd. Before 3.5 it was part of etcdctl.
ETCDUTL = shutil.which(f"{ETCD}utl") or "etcdctl"


def etcdutl(*arguments: str) -> str:
    done = subprocess.run([ETCDUTL, *arguments], env=ETCDCTL_ENV, text=True, capture_output=True,
                          timeout=600, check=False)
    assert done.returncode == 0, f"etcdutl {arguments}: {done.stdout}{done.stderr}"
    return done.stdout


def tls_flags(secrets: Secrets) -> list[str]:
    """With these flags, etcd demands a certificate from every client."""
    return [f"--cert-file={secrets.server_cert}", f"--key-file={secrets.server_key}",
            f"--trusted-ca-file={secrets.ca}", "--client-cert-auth"]


class RealEtcd(EtcdMember):
    """With `tls`, every client needs a certificate. It ends with the test. It starts from the file
    `snapshot`, or with the data directory `data`."""

    def __init__(self, test: DraxTestCase, tls: bool = False, snapshot: str | None = None,
                 data: str | None = None, secrets: Secrets | None = None,
                 flags: Sequence[str] = (), program: str = ETCD) -> None:
        super().__init__(program=program, tls=tls)
        test.addCleanup(self.close)
        self.home = self.data = data or f"{self.base}/etcd"
        if snapshot:
            etcdutl("snapshot", "restore", snapshot, f"--data-dir={self.data}")
        self.secrets = secrets or Secrets()
        test.addCleanup(self.secrets.close)
        self.ctl_flags = [f"--endpoints={self.url}", "--command-timeout=60s"]
        self.flags = ["--unsafe-no-fsync", "--bcrypt-cost=4", f"--quota-backend-bytes={8 << 30}",
                      "--heartbeat-interval=20", "--election-timeout=200", *flags]
        if tls:
            self.ca = self.secrets.ca
            self.cert, self.key = self.secrets.certificate("client")
            self.ctl_flags += [f"--cacert={self.ca}", f"--cert={self.cert}", f"--key={self.key}"]
            self.flags += tls_flags(self.secrets)
        self.start(wait=False).ready_wait(120)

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
