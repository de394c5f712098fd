"""A real etcd with one member, as the source of an import. DRAX_TEST_ETCD names another program."""

import os
import subprocess

from etcd_harness import ETCDCTL_ENV, Secrets
from harness import DraxTestCase, Process, ports_find, wait_until


class RealEtcd:
    """With `tls`, every client needs a certificate. It ends with the test."""

    def __init__(self, test: DraxTestCase, tls: bool = False) -> None:
        client, peer = (f"127.0.0.1:{port}" for port in ports_find(2))
        self.etcd, self.tls = client, tls  # as in an EtcdNode, for GrpcClient
        self.url = f"{'https' if tls else 'http'}://{client}"
        self.secrets = Secrets()
        test.addCleanup(self.secrets.close)
        self.ctl_flags = [f"--endpoints={self.url}", "--command-timeout=60s"]
        flags = [f"--listen-client-urls={self.url}", f"--advertise-client-urls={self.url}",
                 f"--listen-peer-urls=http://{peer}", f"--initial-cluster=default=http://{peer}",
                 f"--initial-advertise-peer-urls=http://{peer}", f"--data-dir={test.directory()}",
                 "--unsafe-no-fsync", "--bcrypt-cost=4"]
        if tls:
            self.ca = self.secrets.ca
            self.cert, self.key = self.secrets.certificate("client")
            self.ctl_flags += [f"--cacert={self.ca}", f"--cert={self.cert}", f"--key={self.key}"]
            flags += [f"--cert-file={self.secrets.server_cert}", f"--trusted-ca-file={self.ca}",
                      f"--key-file={self.secrets.server_key}", "--client-cert-auth"]
        self.process = Process([os.environ.get("DRAX_TEST_ETCD", "etcd"), *flags],
                               {"no_proxy": "*"})
        test.addCleanup(self.process.close)
        wait_until(lambda: self.ctl_run("endpoint", "health").returncode == 0, 60, "etcd", 0.2)

    def ctl_run(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(["etcdctl", *self.ctl_flags, *arguments], env=ETCDCTL_ENV, text=True,
                              capture_output=True, timeout=90, check=False)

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
