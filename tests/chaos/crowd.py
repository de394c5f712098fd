"""Hundreds of instances of one application, behind a real name server.

They share the network of this program, which must have one of its own (network.enter). Each has an
address there that is not on loopback, so the defaults of a deployed fleet apply.

Owns: dnsmasq, the instances and their files. Must not know: what the instances should survive.
"""

import contextlib
import functools
import json
import os
import shutil
import signal
import subprocess
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, TypeVar

import kernel
from embedded_host import LIBRARIES
from fleet import HERE, NAME, PORT, TOP, Folder, Status, application_environment, output
from harness import cli_run, wait_until
from wire import Client

NETWORK = "10.66"
PATIENCE_S = 240  # only keeps a failing test from hanging
STATUS_S = 30
# Each instance is killed with this program, and asks only its name server.
WRAPPER = ["setpriv", "--pdeathsig", "KILL", "unshare", "--mount", "sh", "-c",
           'mount --bind "$0" /etc/resolv.conf && exec "$@"']
T = TypeVar("T")


class Busy:
    """An instance. By default it runs instance/busy.c, whose lines are in `said`."""

    def __init__(self, folder: Path, number: int) -> None:
        self.host = f"{NETWORK}.{number // 250}.{number % 250 + 1}"
        self.addr = f"{self.host}:{PORT}"
        self.home = folder / str(number)
        self.out, self.log = folder / f"{number}.out", folder / f"{number}.log"
        self.process: subprocess.Popen[bytes]

    def said(self, word: str) -> list[list[str]]:
        """The other words of each whole line that begins with `word`."""
        lines = self.out.read_text(encoding="utf-8").split("\n")[:-1]
        return [line.split()[1:] for line in lines if line.split()[0] == word]

    def status(self) -> Status:
        with Client(f"ipc://{self.home}/run/admin.ipc") as client:
            status: Status = client.call("status", timeout=STATUS_S)
            return status

    def cli(self, *words: str) -> Any:
        """Returns the lines that drax-cli prints, as JSON."""
        flags = "--endpoints", str(self.home), "--timeout", "60s", "-o", "json"
        code, printed, error = cli_run(*flags, *words)
        assert code == 0, error
        return [json.loads(line) for line in printed.splitlines()]

    def cpu_s(self) -> float:
        """Of its present threads, whose counters are finer than the process's."""
        total_ns = 0
        for thread in Path(f"/proc/{self.process.pid}/task").glob("*/schedstat"):
            with contextlib.suppress(OSError):
                total_ns += int(thread.read_text(encoding="ascii").split()[0])
        return total_ns / 1e9


class Crowd:
    def __init__(self, pause_ms: int) -> None:
        """`pause_ms` is the argument of instance/busy.c."""
        self.running: list[Busy] = []
        self.stopping: list[Busy] = []
        self.all: list[Busy] = []
        with contextlib.ExitStack() as stack:
            self.folder = stack.enter_context(contextlib.closing(Folder())).path
            self.command = [self.program_build(), str(pause_ms)]
            self.environment = os.environ | application_environment(self.folder)
            self.settings = [f"peer={NAME}:{PORT}", "voters=3", f"key={self.folder}/drax.key"]
            assert cli_run("key", "new", f"{self.folder}/drax.key")[0] == 0
            kernel.command("ip", "route", "replace", "local", f"{NETWORK}.0.0/16", "dev", "lo")
            self.name_server = self.name_server_start()
            stack.callback(self.processes_kill)
            self.stack = stack.pop_all()

    def close(self) -> None:
        self.stack.close()

    def program_build(self) -> str:
        flags = [f"-I{TOP}/include", *(f"-L{each.parent}" for each in LIBRARIES)]
        output("cc", "-std=c23", "-D_GNU_SOURCE", "-O1", HERE / "instance/busy.c",
               "-o", self.folder / "busy", *flags, "-ldrax_node", "-ldrax")
        return f"{self.folder}/busy"

    def name_server_start(self) -> subprocess.Popen[bytes]:
        (self.folder / "resolv.conf").write_text("nameserver 127.0.0.1\n", encoding="ascii")
        (self.folder / "hosts").touch()
        program = shutil.which("dnsmasq", path=f"{os.environ['PATH']}:/usr/sbin")
        assert program, "dnsmasq is missing: install dnsmasq-base"
        # It keeps its user and group, or it would outlive a killed parent.
        return subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", program, "--keep-in-foreground", "--user=",
             "--group=", "--pid-file=", "--log-facility=-", "--conf-file=/dev/null", "--no-resolv",
             "--no-hosts", f"--addn-hosts={self.folder}/hosts", "--local=/test/",
             "--listen-address=127.0.0.1", "--bind-interfaces"], stderr=subprocess.DEVNULL)

    def processes_kill(self) -> None:
        processes = [self.name_server, *(each.process for each in self.running + self.stopping)]
        for process in processes:
            process.kill()
        for process in processes:
            process.communicate()
        if logs := os.environ.get("DRAX_FLEET_LOGS"):
            os.makedirs(logs, exist_ok=True)
            for path in [*self.folder.glob("*.log"), *self.folder.glob("*.out")]:
                shutil.copy(path, logs)

    def publish(self, instances: Sequence[Busy],
                others: Mapping[str, Sequence[Busy]] | None = None) -> None:
        names = {NAME: instances, **(others or {})}
        lines = "".join(f"{each.host} {name}\n" for name in names for each in names[name])
        (self.folder / "hosts.new").write_text(lines, encoding="ascii")
        (self.folder / "hosts.new").replace(self.folder / "hosts")
        self.wait(self.takes_sighup, "the name server", turns=False)
        self.name_server.send_signal(signal.SIGHUP)

    def takes_sighup(self) -> bool:
        status = Path(f"/proc/{self.name_server.pid}/status").read_text(encoding="ascii")
        return bool(int(status.split("SigCgt:")[1].split()[0], 16) >> (signal.SIGHUP - 1) & 1)

    def resolving(self, command: Sequence[str]) -> list[str]:
        """The name server would get next to no time beside thousands of threads of its own
        priority. But a few instances must not give way to other tests."""
        niceness = min(len(self.all) // 14, 14)
        return ["nice", "-n", str(niceness), *WRAPPER, f"{self.folder}/resolv.conf", *command]

    def start(self, count: int, command: Sequence[str] = ()) -> list[Busy]:
        """The name lists them at once, as a headless Service with publishNotReadyAddresses does."""
        new = [Busy(self.folder, len(self.all) + number) for number in range(count)]
        self.all += new
        self.publish(self.running + self.stopping + new)
        for each in new:
            words = [*(command or self.command), f"home={each.home}", f"addr={each.addr}"]
            with open(each.out, "wb") as out, open(each.log, "wb") as log:
                each.process = subprocess.Popen(
                    self.resolving([*words, *self.settings]), stdin=subprocess.PIPE, bufsize=0,
                    stdout=out, stderr=log, env=self.environment)
            self.running.append(each)
        return new

    def stop(self, instances: Sequence[Busy]) -> None:
        """Does not wait."""
        self.running = [each for each in self.running if each not in instances]
        self.stopping += instances
        for each in instances:
            each.process.terminate()

    def turn(self) -> None:
        """An instance that has stopped loses its disk, and leaves the name."""
        for each in self.running:
            assert each.process.poll() is None, f"{each.addr} has ended: {each.log.read_text()}"
        ended = [each for each in self.stopping if each.process.poll() is not None]
        for each in ended:
            assert each.process.returncode == -signal.SIGTERM, each.log.read_text()[-2000:]
            self.stopping.remove(each)
            each.process.communicate()
            shutil.rmtree(each.home)
        if ended:
            self.publish(self.running + self.stopping)

    def wait(self, reached: Callable[[], T], what: str, interval_s: float = 0.1,
             turns: bool = True) -> T:
        def turn() -> T:
            if turns:
                self.turn()
            return reached()
        return wait_until(turn, PATIENCE_S, what, interval_s)

    def sleep(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        self.wait(lambda: time.monotonic() >= end, "time to pass")

    def served_wait(self, instances: Sequence[Busy]) -> None:
        """Waits until each has had a write acknowledged."""
        for each in instances:
            try:
                self.wait(functools.partial(each.said, "wrote"), f"a write at {each.addr}")
            except AssertionError as error:
                error.add_note(each.out.read_text()[-1000:] + each.log.read_text()[-4000:])
                raise

    def stopped_wait(self) -> None:
        self.wait(lambda: not self.stopping, "the end of the stopping instances")

    def by_standing(self) -> dict[str, list[Busy]]:
        """The running instances. The leader is under "leader" instead of "voter"."""
        found: dict[str, list[Busy]] = {"leader": [], "voter": [], "spare": [], "client": []}
        for each in self.running:
            status = each.status()
            leads = status["role"] == "leader"
            found.setdefault("leader" if leads else status["standing"], []).append(each)
        return found

    def settled_wait(self, members: int) -> dict[str, list[Busy]]:
        """Waits until three instances vote, and all others are spares or client instances."""
        def settled() -> dict[str, list[Busy]]:
            found = self.by_standing()
            counts = [len(each) for each in found.values()]
            return found if counts == [1, 2, members - 3, len(self.running) - members] else {}
        return self.wait(settled, f"{members} members", 0.5)
