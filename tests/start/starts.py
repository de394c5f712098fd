"""The commands that use a data directory, and the kinds of directory that they can meet."""

import json
import os
import re
import shutil
import signal
import socket
import stat
import subprocess
import zlib
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any, NamedTuple

import embedded_host
from etcd_harness import EtcdError, Secrets, b64, call
from etcd_member import ETCD
from harness import (CLI, DRAXD, PATIENCE_S, SANITIZER_MARKS, DraxTestCase, Process, ports_find,
                     wait_until)
from takeover import QUICK

# What the log of a command that does not exit says.
SIGNS = {"serves": "ready addr=|ready to serve", "opens": "(?m)^stored",
         "restarts for ever": "(?s)starting it again.*starting it again",
         "waits": "waiting for 127|waiting: no"}
ERROR = re.compile(r"(?:(?i:error)\W+\w+:|^draxd:|^drax-cli:|^failed:) (.*)", re.M)
ORDINARY_USER = ["setpriv", "--bounding-set=-dac_override,-dac_read_search", "--inh-caps=-all"]

# Gives a store in the place of etcd the layout of release 0.6.0.
FLATTEN = "mv member nested; mv nested/snap/db/* .; mv nested/wal/* member; rm -r nested"

# Each kind is made of another, by a command of Starts.commands and then a shell script.
KINDS = {
    "empty": ("", "", ""),
    "waiting": ("", "draxd, joins", ""),
    "plain": ("", "draxd", ""),
    "secured": ("", "draxd, key", ""),
    "as etcd": ("", "etcd", ""),
    "as etcd, flat": ("as etcd", "", FLATTEN),
    "restored": ("", "restore", ""),
    "no identity": ("secured", "", "rm identity"),
    "bad identity": ("plain", "", ": >identity"),
    "only state": ("plain", "", "rm -r $(ls | grep -vx state)"),
    "a project's": ("", "", "mkdir state; echo Austin >state/texas.csv"),
    "etcd's": ("", "real etcd", "truncate -s 256K member/wal/*.wal; rm -f member/wal/*.tmp"),
    "etcd's and run": ("etcd's", "", "mkdir run"),
    "etcd's parent": ("etcd's", "", "mkdir default; mv member default"),
    "both": ("plain", "", "mkdir -p member/snap; echo etcd >member/snap/db"),
    "half taken": ("etcd's", "etcd", "mv before-drax-1 drax-conversion"),
    "half taken by 0.6.0": ("half taken", "", f"{FLATTEN}; mv drax-conversion drax-takeover; "
                                              "mv journal drax-takeover"),
    "half nested": ("restored", "", "mkdir -p member/snap/db; mv state member/snap/db"),
}


class Outcome(NamedTuple):
    how: str  # a name in SIGNS, or the exit code
    errors: list[str]

    @property
    def refused(self) -> bool:
        return self.how.startswith("exit") and self.how != "exit 0"


class HostProgram:
    """The path of embedded_host, which is compiled only if a test runs it."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.path = folder, ""

    def __str__(self) -> str:
        self.path = self.path or embedded_host.build(str(self.folder))
        return self.path


def fingerprint(path: Path) -> tuple[Any, ...]:
    status = path.lstat()
    content: Any = os.readlink(path) if path.is_symlink() else None
    if stat.S_ISREG(status.st_mode):
        content = status.st_mtime_ns, zlib.crc32(path.read_bytes())
    return status.st_ino, status.st_mode, status.st_uid, status.st_gid, content


def fingerprints(top: Path) -> dict[str, tuple[Any, ...]]:
    return {str(path.relative_to(top)): fingerprint(path) for path in top.rglob("*")}


class Starts(DraxTestCase):
    """All commands use the directory `home`, and the same ports."""

    def setUp(self) -> None:
        super().setUp()
        self.top = Path(self.directory())
        self.home = self.top / "home"
        self.secrets = Secrets()
        self.addCleanup(self.secrets.close)
        [first] = ports_find(1, adjacent=4)
        self.etcd, self.addr, self.raft_addr, self.absent = (
            f"127.0.0.1:{first + offset}" for offset in range(4))
        self.port: Any = SimpleNamespace(etcd=self.etcd, tls=False)  # as a node, for `call`
        self.commands = self.native_commands() | self.etcd_commands()
        self.reset("plain")  # which also saves the snapshot

    def native_commands(self) -> dict[str, list[Any]]:
        flags = ["--home", self.home, "--addr", self.addr, "--etcd", self.etcd]
        key, new_key = ["--key", self.secrets.key_file], ["--key", self.home / "new.key"]
        return {
            "check": [DRAXD, "check-config", *flags],
            "check, new key": [DRAXD, "check-config", *flags, *new_key],
            "draxd": [DRAXD, *flags],
            "draxd, processes": [DRAXD, *flags, "--actors=processes"],
            "draxd, key": [DRAXD, *flags, *key],
            "draxd, new key": [DRAXD, *flags, *new_key],
            "draxd, joins": [DRAXD, *flags, *key, "--peer", self.absent],
            "embedded": [HostProgram(self.top), 0, "home", self.home],
            "restore": [CLI, "snapshot", "restore", self.top / "saved", self.home, self.addr],
            "set-aside": [DRAXD, "set-aside", "--home", self.home],
        }

    def etcd_commands(self) -> dict[str, list[Any]]:
        url, peer = f"http://{self.etcd}", f"http://{self.addr}"
        settings = {"name": "a", "data-dir": str(self.home), "listen-client-urls": url,
                    "advertise-client-urls": url, "listen-peer-urls": peer,
                    "initial-advertise-peer-urls": peer, "initial-cluster": f"a={peer}"}
        flags = [f"--{name}={value}" for name, value in settings.items()]
        (self.top / "etcd.yml").write_text(json.dumps(settings))
        (self.top / "bad.crt").write_text("no certificate\n")
        single = [DRAXD, "etcd", *flags]
        several = [*single, f"--initial-cluster=a={peer},b=http://{self.absent}"]
        tls = [f"--listen-client-urls=https://{self.etcd}", f"--key-file={self.secrets.server_key}"]
        return {
            "etcd": single,
            "etcd, file": [DRAXD, "etcd", "--config-file", self.top / "etcd.yml"],
            "etcd, existing": [*single, "--initial-cluster-state=existing"],
            "etcd, key": ["env", f"DRAX_KEY={self.secrets.key_file}", *single],
            "etcd, bad TLS": [*single, *tls, f"--cert-file={self.top}/bad.crt"],
            "etcd, several": several,
            "etcd, several, TLS": [*several, *tls, f"--cert-file={self.secrets.server_cert}"],
            "real etcd": [ETCD, *flags, *QUICK],
        }

    def attempt(self, command: str, *more: str,
                serving: Callable[[], str] = lambda: "") -> Outcome:
        """Runs a command until its outcome is clear. What `serving` returns is added to that."""
        process = Process([*map(str, self.commands[command]), *more],
                          {"DRAX_WITNESS_DIR": "none", "DRAX_ACTORS": "threads"})

        def outcome() -> str | None:
            if process.eof:
                return f"exit {process.wait(PATIENCE_S)}"
            text = "\n".join(process.lines())
            return next((name for name, sign in SIGNS.items() if re.search(sign, text)), None)

        try:
            how = wait_until(outcome, PATIENCE_S, f"the outcome of {command}", interval=0.005)
            how += serving() if how == "serves" else ""
            process.signal(signal.SIGTERM)
            process.wait(PATIENCE_S)
        finally:
            process.close()
        text = "\n".join(process.lines())
        self.assertFalse(any(mark in text for mark in SANITIZER_MARKS), text)
        return Outcome(how, ERROR.findall(text.replace(f"{self.top}/", "")))

    def served(self) -> str:
        """What a client without a login finds, and whether Raft's port is open."""
        try:
            found = "the key" if "kvs" in call(self.port, "kv/range", key=b64("k")) else "nothing"
        except EtcdError as error:
            self.assertIn("user name is empty", str(error))
            found = "logins"
        with socket.socket() as probe:
            closed = probe.connect_ex(("127.0.0.1", int(self.raft_addr.split(":")[1])))
        return f" {found}" if closed else f" {found} +ports"

    def fill(self) -> str:
        if "logins" not in self.served():
            call(self.port, "kv/put", key=b64("k"), value=b64("v"))
        if not (self.top / "saved").exists():
            subprocess.run([CLI, "--endpoints", self.addr, "snapshot", "save", self.top / "saved"],
                           stdout=subprocess.DEVNULL, check=True, timeout=PATIENCE_S)
        return ""

    def reset(self, kind: str) -> None:
        """Makes `home` a new directory of this kind."""
        original = self.top / f"kind {kind}"
        if not kind:
            original.mkdir(0o700, exist_ok=True)
        if not original.exists():
            base, command, script = KINDS[kind]
            self.reset(base)
            if command:
                outcome = self.attempt(command, serving=self.fill)
                self.assertFalse(outcome.refused, outcome)
            subprocess.run(["sh", "-ec", script], cwd=self.home, check=True)
            self.home.rename(original)
        shutil.rmtree(self.home, ignore_errors=True)
        subprocess.run(["cp", "-a", "--sparse=always", original, self.home], check=True)
