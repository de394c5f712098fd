"""A machine with Docker and a kubelet, in namespaces of its own. machine.sh has its invariants.

Its disk is a file without a name, and it ends when this process does, so even a kill leaves
nothing behind. While it runs, the calling thread and its new threads are in the machine's network.
"""

import os
import shutil
import subprocess
import tempfile
from pathlib import Path

import kernel

HERE = Path(__file__).resolve().parent
DISK_BYTES = 32 << 30  # sparse; the test writes about 4 GiB
LIFE_S = 3600
COMMAND_S = 600
VARIABLES = {"PATH": "/usr/local/bin:/usr/sbin:/usr/bin:/opt/drax/bin", "HOME": "/root",
             "KUBECONFIG": "/etc/kubernetes/admin.conf"}


def host_state() -> dict[str, str]:
    """What a kubelet, kube-proxy or Docker would change if it ran on the host."""
    sysctls = ("vm/overcommit_memory", "vm/panic_on_oom", "kernel/panic", "kernel/panic_on_oops",
               "kernel/keys/root_maxkeys", "kernel/keys/root_maxbytes", "kernel/hostname",
               "net/ipv4/ip_forward", "net/ipv4/conf/all/route_localnet")
    return {"links": kernel.command("ip", "-brief", "link"),
            "routes": kernel.command("ip", "route"),
            "rules": kernel.command("nft", "--stateless", "list", "ruleset"),
            **{name: Path("/proc/sys", name).read_text() for name in sysctls}}


def disk_create(root: Path) -> tuple[int, str]:
    with tempfile.TemporaryFile(dir=root.parent) as file:
        file.truncate(DISK_BYTES)
        kernel.command("mkfs.ext4", "-q", "-E", "assume_storage_prezeroed=1", "-d", root,
                       f"/proc/{os.getpid()}/fd/{file.fileno()}")
        device: tuple[int, str] = kernel.loop_attach(file.fileno())
        return device


class Machine:
    def __init__(self, root: Path, logs: Path) -> None:
        """`logs` gets the logs of all programs and Pods at the end."""
        self.logs = logs
        self.before = host_state()
        descriptor, self.device = disk_create(root)
        # In a session of its own, so that it can clean up after a kill of our process group.
        self.keeper = subprocess.Popen([HERE / "machine.sh", self.device, str(LIFE_S)], text=True,
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                       start_new_session=True)
        assert self.keeper.stdout
        self.pid = self.keeper.stdout.readline().strip()
        os.close(descriptor)
        assert self.pid, "the machine did not start, for the reason that machine.sh has printed"
        self.root = Path(f"/proc/{self.pid}/root")
        self.outside = open("/proc/thread-self/ns/net", "rb")
        with open(f"/proc/{self.pid}/ns/net", "rb") as inside:
            kernel.call_check(kernel.LIBC.setns(inside.fileno(), kernel.CLONE_NEWNET), "setns")

    def close(self) -> None:
        try:
            shutil.rmtree(self.logs, ignore_errors=True)
            shutil.copytree(self.root / "var/log/kept", self.logs)
        finally:
            with self.outside:
                kernel.LIBC.setns(self.outside.fileno(), kernel.CLONE_NEWNET)
            self.keeper.communicate(timeout=COMMAND_S)
        left = list(Path("/sys/fs/cgroup").rglob(f"drax-kubelet-{self.keeper.pid}"))
        assert not left, f"cgroups are left: {left}"
        assert host_state() == self.before, f"the host was {self.before}, and is {host_state()}"

    def attempt(self, script: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        """Runs commands in /root, until one of them fails."""
        assert self.keeper.poll() is None, "the machine has ended, so its pid may be another's"
        enter = "nsenter", f"--target={self.pid}", "--all", "--root", "--wdns=/root"
        return subprocess.run([*enter, "bash", "-eo", "pipefail", "-c", script], input=stdin,
                              env=VARIABLES, capture_output=True, text=True, timeout=COMMAND_S)

    def run(self, script: str, stdin: str = "") -> str:
        done = self.attempt(script, stdin)
        assert done.returncode == 0, f"{script}\nsays\n{done.stdout}{done.stderr}"
        return done.stdout
