"""A small stand-in for a container engine, with a bridge and a name server.

A container is an empty root with only the files under test, /proc and three devices. It has its
own host name, network and process namespace, and runs as the image's user. Volumes are plain
directories in that root, and that user can write nowhere else, as with a read-only root.

The caller must have a network and a process namespace of its own; `./run dist test` sees to that.
"""

import functools
import json
import os
import re
import shlex
import shutil
import signal
import stat
import subprocess
import tempfile
import time
import unittest
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

TOP = Path(__file__).resolve().parents[2]
DIST = Path(os.environ["DRAX_DIST"])
GATEWAY = "10.88.0.1"
DEVICES = {"null": 3, "zero": 5, "urandom": 9}
TIMEOUT_S = 120


def run(*argv: str | Path) -> str:
    done = subprocess.run(argv, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
    assert done.returncode == 0, f"{argv}: {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout


def wait_for(condition: Callable[[], object], what: str) -> None:
    deadline = time.monotonic() + TIMEOUT_S
    while not condition():
        assert time.monotonic() < deadline, f"timed out while waiting for {what}"
        time.sleep(0.1)


def documented(command: str) -> list[str]:
    """The words of a command, which must be in the manual."""
    pages = (TOP / "docs/reference/INSTALL.md", TOP / "docs/reference/CONTAINERS.md")
    texts = (re.sub(r"\\\n *", "", page.read_text()) for page in pages)
    assert any(command in text for text in texts), f"not in the manual: {command}"
    return shlex.split(command)


@functools.cache
def bridge_create() -> None:
    assert os.getpid() == 1, "run this with ./run dist test"
    run("ip", "link", "set", "lo", "up")
    # A bridge without an address of its own takes the lowest one of its ports. When that changes,
    # the containers cannot reach the name server until their ARP entries expire.
    run("ip", "link", "add", "bridge0", "address", "02:00:0a:58:00:01", "up", "type", "bridge")
    run("ip", "address", "add", f"{GATEWAY}/16", "dev", "bridge0")


class Network:
    """Gives out addresses, and answers for their names. An address is never used twice."""

    hosts = 1

    def __init__(self, folder: Path) -> None:
        bridge_create()
        self.names: dict[str, str] = {}
        self.file = folder / "hosts"
        self.file.touch()
        (folder / "dnsmasq.conf").touch()
        # dnsmasq changes the owner of its log file, so that must never be a shared device.
        with (folder / "dnsmasq.log").open("wb") as log:
            self.server = subprocess.Popen(
                ["dnsmasq", "--no-daemon", f"--conf-file={folder}/dnsmasq.conf", "--log-facility=-"]
                + ["--no-resolv", "--no-hosts", "--local=/#/", f"--addn-hosts={self.file}"],
                stderr=log,
            )
        wait_for(lambda: run("ss", "-Hlun", "sport = :53"), "the name server")

    def connect(self, pid: int, name: str) -> str:
        """Connects the network namespace of a process, and returns its address."""
        Network.hosts += 1
        link, address = f"veth{Network.hosts}", f"10.88.0.{Network.hosts}"
        run("ip", "link", "add", link, "type", "veth", "peer", "name", "eth0", "netns", str(pid))
        run("ip", "link", "set", link, "up", "master", "bridge0")
        for command in ("link set lo up", "link set eth0 up", f"address add {address}/16 dev eth0"):
            run("nsenter", f"--target={pid}", "--net", "ip", *command.split())
        self.names[name] = address
        self.publish()
        return address

    def publish(self) -> None:
        self.file.write_text("".join(f"{ip} {host}\n" for host, ip in self.names.items()))
        self.server.send_signal(signal.SIGHUP)

    def forget(self, name: str) -> None:
        if self.names.pop(name, None):
            self.publish()

    def close(self) -> None:
        self.server.kill()
        self.server.wait()


class Container:
    def __init__(self, root: Path, network: Network, name: str, search: Sequence[str]) -> None:
        """`name` is the name in DNS, and `search` the domains in which short names are tried."""
        self.root, self.network, self.name = root, network, name
        self.environment: dict[str, str] = {}
        self.user, self.directory = "900:900", "/"
        self.process: subprocess.Popen[bytes] | None = None
        self.log = root.with_name(f"{root.name}.log")
        for folder in ("dev", "proc", "etc"):
            (root / folder).mkdir(exist_ok=True)
        for device, minor in DEVICES.items():
            os.mknod(root / "dev" / device, stat.S_IFCHR, os.makedev(1, minor))
            (root / "dev" / device).chmod(0o666)
        (root / "etc/resolv.conf").write_text(
            f"nameserver {GATEWAY}\nsearch {' '.join(search)}\noptions ndots:5\n"
        )
        self.sandbox_create()

    def sandbox_create(self) -> None:
        """The sandbox is a process that only holds the namespaces, like a pod's pause container."""
        script = f"hostname {self.name.split('.')[0]} && echo && exec sleep infinity"
        self.sandbox = subprocess.Popen(
            ["unshare", "--net", "--uts", "sh", "-c", script], stdout=subprocess.PIPE
        )
        assert self.sandbox.stdout
        with self.sandbox.stdout as ready:
            assert ready.readline()
        self.address = self.network.connect(self.sandbox.pid, self.name)

    def volume(self, path: str) -> Path:
        """An empty directory as Kubernetes makes it for fsGroup."""
        folder = self.root / path.lstrip("/")
        folder.mkdir(parents=True, exist_ok=True)
        os.chown(folder, 0, int(self.user.split(":")[1]))
        folder.chmod(0o2775)
        return folder

    def volume_take(self, path: str, other: "Container") -> None:
        """Moves a volume from a container that does not need it meanwhile."""
        here = self.root / path.lstrip("/")
        if here.exists():
            here.rmdir()
        (other.root / path.lstrip("/")).rename(here)

    def program_add(self, name: str) -> None:
        """Copies a program of this machine, with its libraries."""
        program = str(shutil.which(name))
        needs = subprocess.run(["ldd", program], capture_output=True, text=True, check=False).stdout
        run("cp", "--parents", "--dereference", program, *re.findall(r"/\S+", needs), self.root)
        self.environment["PATH"] += f":{os.path.dirname(program)}"

    def command(self, argv: Iterable[str]) -> list[str]:
        uid, gid = self.user.split(":")
        enter = [str(shutil.which("nsenter")), f"--target={self.sandbox.pid}", "--net", "--uts"]
        apart = [str(shutil.which("unshare")), "--pid", "--fork", "--mount-proc"]
        inside = [f"--root={self.root}", f"--wd={self.directory}", "-S", uid, "-G", gid]
        return [*enter, *apart, *inside, *argv]

    def attempt(self, *argv: str, stdin: bytes = b"") -> "subprocess.CompletedProcess[bytes]":
        return subprocess.run(
            self.command(argv),
            env=self.environment,
            input=stdin,
            capture_output=True,
            timeout=TIMEOUT_S,
            check=False,
        )

    def exec(self, *argv: str, stdin: bytes = b"") -> str:
        """Runs a command that must succeed, and returns its output."""
        done = self.attempt(*argv, stdin=stdin)
        assert done.returncode == 0, f"{argv}: {done.returncode}\n{done.stderr.decode()}"
        return done.stdout.decode()

    def start(self, *argv: str, stdin: int = subprocess.DEVNULL) -> None:
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(
                self.command(argv), env=self.environment, stdin=stdin, stderr=log
            )

    def pid(self) -> int:
        """The container's process 1."""
        assert self.process
        return children(self.process.pid)[0]

    def ready_wait(self) -> None:
        def ready() -> bool:
            assert self.process and self.process.poll() is None, self.log.read_text()
            return "ready addr=" in self.log.read_text()

        wait_for(ready, self.name)

    def stop(self, number: int = signal.SIGTERM) -> int:
        """Ends process 1, the sandbox and its name in DNS, and returns the exit code."""
        code = 0
        if self.process:
            if self.process.poll() is None:
                os.kill(self.pid(), number)
            code = self.process.wait(TIMEOUT_S)
            if self.process.stdin:
                self.process.stdin.close()
        self.process = None
        self.network.forget(self.name)
        self.sandbox.kill()
        self.sandbox.wait()
        return code

    def recreate(self, *argv: str) -> None:
        """Starts the container again with its volumes, at a new IP address."""
        assert self.stop() == 0, self.log.read_text()
        self.log.unlink()
        self.sandbox_create()
        self.start(*argv)


def children(pid: int) -> list[int]:
    listing = subprocess.run(["pgrep", "-P", str(pid)], stdout=subprocess.PIPE, check=False)
    return [int(word) for word in listing.stdout.split()]


def roles(container: Container, cli: str = "drax-cli") -> list[str]:
    """The members' roles, or nothing if the node does not answer."""
    lines = container.attempt(cli, "member", "list").stdout.decode().splitlines()
    return [line.split("\t")[1] for line in lines]


class ContainerTestCase(unittest.TestCase):
    def setUp(self) -> None:
        self.work = Path(tempfile.mkdtemp(prefix="drax-test-"))
        self.addCleanup(run, "rm", "-rf", "--one-file-system", self.work)
        self.network = Network(self.work)
        self.addCleanup(self.network.close)

    def container(self, root: Path, name: str, search: Sequence[str] = ()) -> Container:
        container = Container(root, self.network, name, search)
        self.addCleanup(container.stop, signal.SIGKILL)
        return container

    @functools.cached_property
    def image(self) -> Mapping[str, Any]:
        """The image's configuration. It is unpacked by skopeo and umoci, which verify it."""
        (file,) = DIST.glob("*.oci.tar")
        run("tar", "-xf", file, "--one-top-level=layout", "-C", self.work)
        (tag,) = run("umoci", "list", "--layout", self.work / "layout").split()
        run("umoci", "unpack", "--image", f"{self.work}/layout:{tag}", self.work / "bundle")
        config = json.loads(run("skopeo", "inspect", "--config", f"oci-archive:{file}"))
        return {**config["config"], "Name": f"drax:{tag}"}

    def from_image(self, name: str, search: Sequence[str] = ()) -> Container:
        config, root = self.image, self.work / name
        run("cp", "-a", self.work / "bundle/rootfs", root)
        container = self.container(root, name, search)
        container.environment = dict(variable.split("=", 1) for variable in config["Env"])
        container.user, container.directory = config["User"], config["WorkingDir"]
        return container
