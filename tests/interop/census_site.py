"""Replays one setup of the census with etcd's own tools. Each member has a network namespace."""

import json
import os
import shutil
import socket
import subprocess
import time
from collections import defaultdict
from collections.abc import Callable
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any

from as_etcd import LINK
from census_setups import Setup
from etcd_harness import ETCDCTL_ENV, Secrets
from etcd_member import ETCD
from harness import Process, wait_until

ETCDUTL = str(Path(ETCD).with_name("etcdutl"))
PATIENCE_S = 30
ADDRESSES = [f"192.0.2.{number}" for number in range(11, 15)]
TLS_KEYS = "cert-file", "key-file", "trusted-ca-file", "client-cert-auth", "auto-tls"
TEMPORARY_ERRORS = "Unavailable", "Deadline", "in sync", "not enough"


class Broken(Exception):
    """The project would not get past this step."""


def run(*argv: str, check: bool = False, **options: Any) -> subprocess.CompletedProcess[str]:
    return subprocess.run(argv, env=ETCDCTL_ENV, capture_output=True, text=True, timeout=60,
                          check=check, **options)


def yaml_text(settings: dict[str, str]) -> str:
    sections: dict[str, str] = defaultdict(str)
    for name, value in settings.items():
        key = name.removeprefix("peer-")
        side = "client" if key == name else "peer"
        if key in TLS_KEYS:
            sections[f"{side}-transport-security:\n"] += f"  {key}: {value}\n"
        else:
            sections[""] += f"{name}: {value}\n"
    return "".join(head + body for head, body in sections.items())


class Site(ExitStack):
    """Members are numbered from 0."""

    def __init__(self, setup: Setup) -> None:
        super().__init__()
        self.setup, self.members, self.writes = setup, list(range(setup.members)), 0
        self.secrets = self.enter_context(closing(Secrets(",".join(ADDRESSES))))
        self.folder = Path(self.secrets.folder)
        self.hosts: dict[int, list[str]] = {}
        self.running: dict[int, Process] = {}
        self.notified: dict[int, socket.socket] = {}
        self.clusters: dict[int, str] = {}  # each member's --initial-cluster
        self.changes: dict[str, str] = {}
        self.login: list[str] = []
        run("ip", "link", "add", "hub", "up", "type", "bridge", check=True)
        self.callback(run, "ip", "link", "delete", "hub")

    def host(self, at: int) -> list[str]:
        """Runs a command on a member's machine. Members with loopback URLs share one."""
        at = at if "{ip}" in self.setup.settings else 0
        if at in self.hosts:
            return self.hosts[at]
        pid = self.enter_context(closing(Process(["unshare", "-n", "sleep", "900"]))).pid
        wait_until(lambda: os.readlink(f"/proc/{pid}/ns/net") != os.readlink("/proc/self/ns/net"),
                   PATIENCE_S, "a network namespace")
        host = self.hosts[at] = ["nsenter", "-t", str(pid), "-n"]
        run(*f"ip link add v{pid} up master hub type veth peer eth0 netns {pid}".split(),
            check=True)
        run(*host, "ip", "-batch", "-", check=True,
            input=f"link set lo up\naddr add {ADDRESSES[at]}/24 dev eth0\nlink set eth0 up\n")
        if ports := self.setup.open_ports:
            run(*host, "nft", "add table t; add chain t c { type filter hook input priority 0; };"
                f"add rule t c iif eth0 tcp flags == syn tcp dport != {ports} drop", check=True)
        return host

    def home(self, at: int) -> Path:
        return self.folder / f"d{at}"

    def fill(self, text: str, at: int) -> str:
        return text.format(name=f"m{at}", ip=ADDRESSES[at], dir=self.home(at), n=at + 1,
                           crt=self.secrets.server_cert, key=self.secrets.server_key,
                           ca=self.secrets.ca, client=2379 + 2 * at, peer=2380 + 2 * at,
                           cluster=self.clusters.get(at, ""))

    def settings(self, at: int) -> dict[str, str]:
        given = dict(word.split("=", 1) for word in self.setup.settings.split()) | self.changes
        if at >= self.setup.members:
            given["initial-cluster-state"] = "existing"
        return {name: self.fill(value, at) for name, value in given.items() if value != "-"}

    def peer_url(self, at: int) -> str:
        return self.settings(at).get("initial-advertise-peer-urls", "http://localhost:2380")

    def cluster(self) -> str:
        return ",".join(f"m{at}={self.peer_url(at)}" for at in self.members)

    def url(self, at: int) -> str:
        urls = self.settings(at).get("listen-client-urls", "http://localhost:2379")
        return urls.split(",")[0].replace("0.0.0.0", "127.0.0.1")

    def with_tls(self, url: str) -> list[str]:
        """The URL, and the flags that etcdctl and curl need for it."""
        if not url.startswith("https"):
            return [url]
        cert, key = self.secrets.certificate("root")
        return [url, "--cacert", self.secrets.ca, "--cert", cert, "--key", key]

    def etcdctl(self, command: str, at: int) -> subprocess.CompletedProcess[str]:
        return run(*self.host(at), "etcdctl", "--endpoints", *self.with_tls(self.url(at)),
                   "--command-timeout=15s", *self.login, *command.split())

    def until(self, what: str, reached: Callable[[], Any]) -> Any:
        end = time.monotonic() + PATIENCE_S
        while not (found := reached()):
            for process in self.running.values():
                if process.popen.poll() is not None:
                    raise Broken(f"a member has exited: {process.lines()[-3:]}")
            if time.monotonic() > end:
                raise Broken(f"timed out: {what}")
            time.sleep(0.2)
        return found

    def ctl(self, command: str, at: int = 0) -> str:
        """Like the projects, it repeats a call whose error may pass."""
        def attempt() -> list[str]:
            done = self.etcdctl(command, at)
            if done.returncode and not any(text in done.stderr for text in TEMPORARY_ERRORS):
                raise Broken(f"{command}: {done.stderr}")
            return [] if done.returncode else [done.stdout]
        return str(self.until(command, attempt)[0])

    def launch(self, at: int) -> None:
        self.clusters.setdefault(at, self.cluster())
        given, flags, env = self.settings(at), [], {"XDG_STATE_HOME": str(self.folder)}
        several = self.setup.members > 1
        if ("{ca}" in self.setup.settings) if several else ("add " in self.setup.steps):
            env["DRAX_KEY"] = self.secrets.key_file
        if self.setup.passed_as == "file":
            (self.folder / f"m{at}.yml").write_text(yaml_text(given))
            given = {"config-file": f"m{at}.yml"}
        for name, value in given.items():
            if self.setup.passed_as == "variables" or name.isupper():
                env["ETCD_" + name.upper().replace("-", "_")] = value
            else:
                flags.append(f"--{name}={value}")
        if "notify" in self.setup.probes:
            env["NOTIFY_SOCKET"] = f"{self.folder}/notify{time.monotonic_ns()}"
            self.notified[at] = self.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
            self.notified[at].bind(env["NOTIFY_SOCKET"])
        self.home(at).mkdir(0o700, exist_ok=True)
        process = Process([*self.host(at), LINK, *flags], env, cwd=str(self.folder))
        self.running[at] = self.enter_context(closing(process))

    def passes(self, probe: str, at: int) -> bool:
        kind, _, rest = self.fill(probe, at).partition(" ")
        if kind == "notify":
            try:
                return b"READY=1" in self.notified[at].recv(4096, socket.MSG_DONTWAIT)
            except BlockingIOError:
                return False
        if kind == "log":
            return any(rest in line for line in self.running[at].lines())
        if kind == "etcdctl":
            return self.etcdctl(rest, at).returncode == 0
        url = self.url(at) + rest if rest.startswith("/") else rest
        body = ["-d", "{}"] if kind == "POST" else []
        curl = ["curl", "--noproxy", "*", "-sfm5", *self.with_tls(url), *body]
        return run(*self.host(at), *curl).returncode == 0

    def probe(self, at: int) -> None:
        for probe in self.setup.probes.split(", "):
            self.until(f"'{probe}' of member {at}", lambda: self.passes(probe, at))

    def data_check(self) -> None:
        self.writes += 1
        self.ctl(f"put census/{self.writes} x")
        for at in self.members:
            if self.ctl("get census/ --prefix --keys-only", at).count("census/") != self.writes:
                raise Broken(f"member {at} has other keys than it should")

    def listed(self) -> Any:
        return json.loads(self.ctl("member list -wjson"))["members"]

    def stop(self) -> None:
        while self.running:
            _, process = self.running.popitem()
            process.popen.terminate()
            process.wait(PATIENCE_S)

    # ---- the steps ----

    def start(self) -> None:
        for at in self.members:
            self.launch(at)
        for at in self.members:
            self.probe(at)
        self.data_check()

    def restart(self) -> None:
        self.stop()
        self.start()

    def change(self, *words: str) -> None:
        """Other settings from the next start on. Without words, it undoes all changes."""
        self.changes = dict(word.split("=", 1) for word in words)

    def option(self, flag: str) -> None:
        printed = run(LINK, flag, check=True).stdout
        if flag == "--version" and not printed.startswith("etcd Version: 3."):
            raise Broken(printed)

    def finds(self, by: str, at: int = 0) -> int:
        """Looks a member up by its peer `url`, or by `both` that and its name."""
        for member in self.listed():
            named = by == "url" or member.get("name") == f"m{at}"
            if named and member["peerURLs"] == [self.peer_url(at)]:
                return int(member["ID"])
        raise Broken(f"member {at} is not among {self.listed()}")

    def add(self, role: str) -> None:
        """Announces a `voter` or a `learner`, and starts it with the list from the answer."""
        at = len(self.members)
        answer = json.loads(self.ctl(f"member add m{at} --peer-urls={self.peer_url(at)} "
                                     f"--learner={role == 'learner'} -wjson"))
        number = answer["member"]["ID"]
        self.clusters[at] = ",".join(f"{member.get('name', f'm{at}')}={member['peerURLs'][0]}"
                                     for member in answer["members"])
        self.members.append(at)
        self.launch(at)
        self.until("the new member's name",
                   lambda: any(one["ID"] == number and one.get("name") for one in self.listed()))
        if role == "learner":
            self.ctl(f"member promote {number:x}")
        self.probe(at)
        self.data_check()

    def remove(self) -> None:
        at = self.members.pop()
        process = self.running.pop(at)
        self.ctl(f"member remove {self.finds('url', at):x}")
        process.close()
        self.data_check()
        if len(self.listed()) != len(self.members):
            raise Broken("the removed member is still listed")

    def logins(self, by: str) -> None:
        """Turns logins on, with a `password` or with a `certificate` for root."""
        self.ctl("user add root:secret" if by == "password" else "user add root --no-password")
        self.ctl("user grant-role root root")
        self.ctl("auth enable")
        self.login = ["--user=root:secret"] if by == "password" else []

    def restore(self, on: str) -> None:
        """Saves a snapshot, and restores it with etcdutl on `one` member or on `all`."""
        self.ctl(f"snapshot save {self.folder}/saved.db")
        self.ctl("put census/after-the-snapshot x")
        self.stop()
        self.members, self.clusters = self.members[:1] if on == "one" else self.members, {}
        for at in self.members:
            shutil.rmtree(self.home(at))
            run(ETCDUTL, "snapshot", "restore", f"{self.folder}/saved.db", f"--name=m{at}",
                f"--data-dir={self.home(at)}", f"--initial-cluster={self.cluster()}",
                f"--initial-advertise-peer-urls={self.peer_url(at)}", check=True)
        self.start()

    def reads(self, path: str) -> None:
        if not (self.home(0) / path).is_file():
            raise Broken(f"the project opens the file {path} in the data directory")
