"""Instances of an application under one host name, and what an orchestrator can do to them.

Each instance has a host of a Network, a data directory, and its own answers for the name (names.c).
It is the program in instance/, in Python or in Go. Call network.enter() first.

Owns: the instances, their addresses and their files. Must not know: clients, or which faults a
fleet survives.

Invariants:
1. Only the main thread changes a Fleet. Other threads may read `running`, which is replaced and
   never changed.
2. Nothing stays behind, even if this program is killed.
3. All statuses that were ever seen name one cluster, and one leader for each term.
"""

import contextlib
import fcntl
import functools
import json
import math
import os
import random
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any, TypeVar

from embedded_host import BUILD, LIBRARIES, SANITIZED
from harness import DRAXD, Node, cli_run, log_tail, wait_until
from network import Network
from wire import Client, NoAnswer, RpcError

HERE = Path(__file__).resolve().parent
TOP = HERE.parents[1]
NAME, PORT = "app.test", 2380
HOSTS = 20
MEMBERS_MAX = 16
PATIENCE_S = 120  # only keeps a failing test from hanging
STATUS_S = 2
GRACE_S = 30  # from SIGTERM to SIGKILL, as in Kubernetes
LOGS = os.environ.get("DRAX_FLEET_LOGS")

Status = dict[str, Any]
T = TypeVar("T")


def output(*command: str | Path, env: dict[str, str] | None = None) -> str:
    done = subprocess.run(command, env=env, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
    return done.stdout.strip()


def go_build(program: Path) -> None:
    """All runs on one build share a GOPATH, because Go's cache depends on the sources' paths."""
    path = BUILD / "fleet"
    path.mkdir(exist_ok=True)
    libraries = [*(f"-L{each.parent}" for each in LIBRARIES), "-ldrax_node", "-ldrax"]
    env = {"GOCACHE": f"{path}/cache", **os.environ}
    env |= {"GO111MODULE": "off", "GOPATH": f"{path}:/usr/share/gocode", "PKG_CONFIG": "true",
            "CGO_CFLAGS": shlex.join([f"-I{TOP}/include"]), "CGO_LDFLAGS": shlex.join(libraries)}
    with open(path / "lock", "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        shutil.rmtree(path / "src", ignore_errors=True)
        shutil.copytree(TOP / "bindings/go", path / "src/drax/bindings/go")
        output("go", "build", "-ldflags=-w", "-o", program, HERE / "instance/main.go", env=env)


class Folder:
    """A temporary directory. A process of its own removes it, so that also happens after a kill."""

    # After a kill, the instances get a moment to end. `setsid -f` hides it from ctest's kill.
    REMOVER = 'read -r _ || sleep 2; rm -rf --one-file-system "$0"'

    def __init__(self) -> None:
        self.path = Path(tempfile.mkdtemp(prefix="drax-fleet-"))
        self.remover = subprocess.Popen(["setsid", "-f", "sh", "-c", self.REMOVER, self.path],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def close(self) -> None:
        self.remover.communicate(b"\n")


class Connection:
    """A client of an instance's application. Its calls are like those of wire.Client."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.socket = socket.socket(socket.AF_UNIX)
        self.responses = self.socket.makefile("rb")
        self.connected = False

    def __enter__(self) -> "Connection":
        return self

    def __exit__(self, *_: object) -> None:
        self.responses.close()
        self.socket.close()

    def call(self, method: str, *params: str | bytes | int | None, timeout: float) -> Any:
        words = [each.decode() if isinstance(each, bytes) else str(each or 0) for each in params]
        self.socket.settimeout(timeout)
        try:
            if not self.connected:
                self.socket.connect(str(self.path))
                self.connected = True
            self.socket.sendall(json.dumps([method, *words]).encode() + b"\n")
            result = json.loads(self.responses.readline())
        except (OSError, ValueError) as error:
            if not self.connected:
                raise RpcError("UNAVAILABLE", repr(error)) from None
            raise NoAnswer(repr(error)) from None
        if result.get("error") == "CLOSED":  # a write that was in flight may still be applied
            raise NoAnswer(result["detail"])
        if "error" in result:
            raise RpcError(result["error"], result["detail"])
        return result | ({"value": result["value"].encode()} if "value" in result else {})


def application_environment(folder: Path | str, *preload: str) -> dict[str, str]:
    """For a program in Python or Go that embeds a node of this build."""
    if SANITIZED:  # Python and Go are not built with the sanitizer, which has to come first
        preload = output("cc", "-print-file-name=libasan.so"), "libstdc++.so.6", *preload
    return {"LD_PRELOAD": ":".join(preload),
            "LD_LIBRARY_PATH": ":".join(str(each.parent) for each in LIBRARIES),
            "ASAN_OPTIONS": "detect_leaks=0:quarantine_size_mb=16:malloc_context_size=5",
            "GODEBUG": "netdns=cgo",  # Go's own resolver would bypass names.c
            "PYTHONPATH": f"{TOP}/bindings/python",
            "PYTHONPYCACHEPREFIX": f"{folder}/bytecode"}


class Instance(Node):
    """`command` is the application. `settings` are its node's, except for `home` and `addr`."""

    EXITS: tuple[int, ...] = 0, -signal.SIGKILL, -signal.SIGTERM  # main.py has no handler
    process: Any

    def __init__(self, name: str, base: Path, command: list[str], settings: dict[str, str],
                 env: dict[str, str]) -> None:
        base.mkdir()
        super().__init__(name, base=str(base), env=env | {"DRAX_NAMES": str(base)})
        self.command, self.settings = command, settings
        self.socket = base / "socket"
        self.host = -1
        self.id = 0  # of its node, once that has been seen in the cluster
        self.ready = False  # since its last start
        self.kill_due = math.inf  # the end of its grace period

    def argv(self, *_: str) -> list[str]:
        settings = self.settings | {"home": self.home}
        if "key" not in settings:  # with a key, the node finds its address
            settings |= {"addr": self.addr, "open": "on"}
        words = [f"{name}={value}" for name, value in settings.items()]
        return [*self.command, str(self.socket), *words]

    def client(self, **options: Any) -> Any:
        """A client of the node itself, as drax-cli on its machine would be."""
        name = "admin" if "key" in self.settings else "local"
        return Client(f"ipc://{self.home}/run/{name}.ipc", **options)

    def connect(self) -> Any:
        """A client of the application."""
        return Connection(self.socket)

    def probe(self) -> bool:
        """A plain probe, which only shows that the application serves."""
        with contextlib.suppress(RpcError, NoAnswer), self.connect() as connection:
            connection.call("ready", timeout=STATUS_S)
            return True
        return False

    def close(self) -> None:
        if LOGS:
            os.makedirs(LOGS, exist_ok=True)
            Path(LOGS, f"{self.name}.log").write_text("\n".join([*self.log, ""]), encoding="utf-8")
        super().close()

    def resolve(self, numbers: list[str]) -> None:
        """From now on, these are its answers for the name."""
        new = Path(self.base, "answers")
        new.write_text("\n".join(numbers), encoding="ascii")
        new.replace(new.with_name(NAME))


class Fleet:
    """An instance is `running` from its start until it is told to stop. It is then `stopping` until
    its process has ended, and keeps its disk until it is deleted."""

    def __init__(self, voters: int, chance: random.Random, lag_s: float = 0,
                 hosts: int = HOSTS) -> None:
        """A running instance sees a change of the name at most `lag_s` later."""
        self.voters, self.random, self.lag_s = voters, chance, lag_s
        self.settings = {"peer": f"{NAME}:{PORT}", "voters": str(voters)}  # of new instances
        self.instances: list[Instance] = []  # all that have a disk
        self.running: list[Instance] = []
        self.stopping: list[Instance] = []
        self.hosts = range(hosts)
        self.free = list(self.hosts)  # the host that was used last comes last
        self.created = 0
        self.lists_stopping = True  # in the name
        self.overdue = 0  # how many were killed at the end of their grace period
        self.lookups: dict[Instance, float] = {}  # when each gets the name's current addresses
        self.cluster = 0
        self.leaders: dict[int, int] = {}  # by term
        self.patience_s: float = PATIENCE_S
        self.meanwhile: Callable[[], None] = lambda: None  # runs during every wait
        with contextlib.ExitStack() as stack:
            self.folder = stack.enter_context(contextlib.closing(Folder())).path
            self.network = stack.enter_context(contextlib.closing(Network(hosts)))
            self.stack = stack.pop_all()

    def close(self) -> None:
        with self.stack:
            for instance in self.instances:
                self.stack.callback(instance.close)

    # ---- instances ----

    @functools.cached_property
    def environment(self) -> dict[str, str]:
        """The optimized build has no test programs, so the resolver is compiled here."""
        resolver = f"{self.folder}/names.so"
        output("cc", "-shared", "-fPIC", "-D_GNU_SOURCE", HERE / "names.c", "-o", resolver)
        return application_environment(self.folder, resolver)

    def command(self, language: str) -> list[str]:
        if language == "python":
            return [sys.executable, f"{HERE}/instance/main.py"]
        if language == "draxd":  # for a subclass of Instance
            return [DRAXD]
        assert language == "go", f"there is no application in {language}"
        program = self.folder / "go"
        if not program.exists():
            go_build(program)
        return [str(program)]

    def key_give(self) -> None:
        """New instances get a cluster secret instead of an address."""
        self.settings["key"] = f"{self.folder}/drax.key"
        code, _, error = cli_run("key", "new", self.settings["key"])
        assert code == 0, error

    def create(self, language: str, kind: type[Instance] = Instance) -> Instance:
        """An instance with an empty disk, which is not started yet."""
        self.created += 1
        name = f"{language}{self.created}"
        instance = kind(name, self.folder / name, self.command(language), dict(self.settings),
                        self.environment)
        self.instances.append(instance)
        return instance

    def place(self, instance: Instance, host: int | None = None) -> None:
        """Gives it a free host, by default the one that has been unused for the longest time."""
        instance.host = self.free[0] if host is None else host
        self.free.remove(instance.host)
        instance.addr = f"{self.network.host(instance.host)}:{PORT}"
        instance.prefix = self.network.prefix(instance.host)
        self.name_change()

    def start(self, instance: Instance) -> None:
        """It must have been placed."""
        self.lookup(instance)
        instance.socket.unlink(missing_ok=True)
        instance.ready = False
        instance.start(wait=False)
        self.running = [*self.running, instance]

    def launch(self, instances: list[Instance]) -> list[Instance]:
        """Starts them on unused hosts. Each sees all of them in the name."""
        for instance in instances:
            self.place(instance)
        for instance in instances:
            self.start(instance)
        return instances

    def stop(self, instances: Iterable[Instance], number: int = signal.SIGTERM,
             grace_s: float = GRACE_S) -> None:
        """Does not wait."""
        for instance in instances:
            self.running = [each for each in self.running if each is not instance]
            self.stopping.append(instance)
            instance.kill_due = time.monotonic() + grace_s
            instance.kill(number=number)
        if not self.lists_stopping:
            self.name_change()

    def stopped_wait(self) -> None:
        self.wait(lambda: not self.stopping, "the end of the stopping instances")

    def delete(self, instance: Instance) -> None:
        assert instance not in self.running + self.stopping
        self.instances.remove(instance)
        instance.close()

    # ---- the name ----

    def name_change(self) -> None:
        for instance in self.running + self.stopping:
            self.lookups.setdefault(instance, time.monotonic() + self.random.uniform(0, self.lag_s))

    def lookup(self, instance: Instance) -> None:
        """By default, the name has every used host, as a headless Service with
        publishNotReadyAddresses has."""
        unlisted = self.free + [each.host for each in self.stopping if not self.lists_stopping]
        numbers = [self.network.host(host) for host in self.hosts if host not in unlisted]
        instance.resolve(self.random.sample(numbers, len(numbers)))
        self.lookups.pop(instance, None)

    # ---- waiting ----

    def turn(self) -> None:
        """Does what an orchestrator does in the background."""
        for instance in self.running:
            assert instance.alive(), f"{instance.name} has ended:\n{log_tail(instance.log)}"
        for instance in self.stopping:
            if instance.kill_due < time.monotonic() and instance.alive():
                self.overdue += 1
                instance.kill()
        for instance in [each for each in self.stopping if not each.alive()]:
            code = instance.process.wait(0)
            assert code in instance.EXITS, f"{instance.name} has ended with {code}"
            self.stopping.remove(instance)
            self.lookups.pop(instance, None)
            self.free.append(instance.host)
            self.name_change()
        for instance, due in list(self.lookups.items()):
            if due <= time.monotonic():
                self.lookup(instance)

    def wait(self, reached: Callable[[], T], what: str, interval_s: float = 0.1) -> T:
        def turn() -> T:
            self.turn()
            self.meanwhile()
            return reached()
        return wait_until(turn, self.patience_s, what, interval_s)

    def sleep(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        while (left := end - time.monotonic()) > 0:
            self.turn()
            time.sleep(min(left, 0.1))

    # ---- what the nodes say ----

    def status(self, instance: Instance) -> Status | None:
        """None unless the node answers, and is in a cluster."""
        try:
            status: Status = instance.status(STATUS_S)
        except (RpcError, NoAnswer):
            return None
        if not status["cluster"]:
            return None
        self.cluster = self.cluster or status["cluster"]
        assert status["cluster"] == self.cluster, f"{instance.name} is in a second cluster"
        instance.id = instance.id or status["node"]
        assert status["node"] == instance.id, f"{instance.name} has changed its id"
        if status["role"] == "leader":
            leader = self.leaders.setdefault(status["term"], instance.id)
            assert leader == instance.id, f"term {status['term']} has two leaders"
        return status

    def is_ready(self, instance: Instance) -> bool:
        """Whether it has passed the readiness probe since its start."""
        instance.ready = instance.ready or (instance.probe() and bool(self.status(instance)))
        return instance.ready

    def leader_status(self) -> Status | None:
        """Asks only instances that have been ready, because a starting one may not answer."""
        ready = [each for each in self.running if self.is_ready(each)]
        status = self.status(self.random.choice(ready)) if ready else None
        leaders = [each for each in ready if status and each.id == status["leader"]]
        status = self.status(leaders[0]) if leaders else None
        return status if status and status["role"] == "leader" else None

    def settled(self) -> Status | None:
        """The leader's status, if all running instances are ready members and the wanted number of
        them are the voters. Learners that have ended may still be members."""
        if not all(map(self.is_ready, self.running)) or not (status := self.leader_status()):
            return None
        running, voters = {each.id for each in self.running}, voter_ids(status)
        whole = voters <= running <= member_ids(status) and len(voters) == self.voters
        return status if whole and status["commit"] >= status["members_index"] else None

    def settled_wait(self) -> Status:
        self.stopped_wait()
        status = self.wait(self.settled, f"{self.voters} voters, and all instances to be ready")
        assert status
        return status

    def instance(self, node_id: int) -> Instance:
        return next(each for each in self.instances if each.id == node_id)


def member_ids(status: Status) -> set[int]:
    return {member["id"] for member in status["members"]}


def voter_ids(status: Status) -> set[int]:
    return {member["id"] for member in status["members"] if member["role"] == "voter"}
