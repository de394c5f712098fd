"""The release that DRAX_COMPAT_RELEASE names, and nodes of the present build on its data.

Each test works in a fresh copy of the data, which is its working directory."""

import ast
import functools
import json
import os
import re
import shutil
import socket
import subprocess
import urllib.error
import urllib.request
from pathlib import Path
from typing import Any
from unittest import mock

import keyed
from checker import project
from harness import DRAXD, PATIENCE_S, DraxTestCase, Node, cli_run, environment, ports_find
from harness import wait_until
from wire import Client, RpcError

Facts = dict[str, Any]


def expected_read(folder: Path) -> Facts:
    path = folder / "expected.txt"
    return ast.literal_eval(path.read_text(encoding="utf-8")) if path.exists() else {}


FOLDER = Path(__file__).resolve().parents[1] / "releases" / os.environ["DRAX_COMPAT_RELEASE"]
EXPECTED = expected_read(FOLDER)
FIRST_CLUSTER: str = next(iter(EXPECTED["clusters"]))
HOST = "127.0.0.1"
RAFT_OFFSET, HTTP_OFFSET, GRPC_OFFSET, ETCD_OFFSET = 1, 2, 4, 5  # from a node's first port
TURN_TIMEOUT_S = 600


def version(folder: Path) -> list[int]:
    return [int(part) for part in folder.name.split(".")]


@functools.cache
def items(folder: Path = FOLDER) -> list[tuple[str, str, str]]:
    """The kind, the name and the detail of each line of interface.txt."""
    found = []
    for line in (folder / "interface.txt").read_text(encoding="utf-8").splitlines():
        if line and not line.startswith("#"):
            kind, _, rest = line.partition(" ")
            name, _, detail = rest.partition(" | ")
            found.append((kind, name, detail))
    return found


def names_so_far(kind: str) -> list[str]:
    """The names of this kind, in the lists of all releases up to this one."""
    folders = sorted(FOLDER.parent.iterdir(), key=version)
    listed = [item for folder in folders[: folders.index(FOLDER) + 1] for item in items(folder)]
    return list(dict.fromkeys(name for its_kind, name, _ in listed if its_kind == kind))


@functools.cache
def recorded() -> Facts:
    return expected_read(Path.cwd())


def facts_of(cluster: str) -> Facts:
    """What the release recorded in its archive, and what its folder adds."""
    own = EXPECTED["clusters"][cluster]
    return {**EXPECTED["all"], **recorded().get(own.get("recorded", cluster), {}), **own}


def member_copy(source: str, home: str) -> None:
    """Makes a data directory from the folder member/ alone, as a runbook for etcd does."""
    shutil.copytree(f"{source}/member", f"{home}/member", symlinks=True,
                    ignore=shutil.ignore_patterns("*.ipc"))


def draxd_run(*words: str, **variables: str) -> tuple[int, str]:
    """The exit code and the output of a draxd that does not start a node."""
    done = subprocess.run([DRAXD, *words], env=environment(variables), capture_output=True,
                          text=True, timeout=PATIENCE_S, check=False)
    return done.returncode, done.stdout or done.stderr


def listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((HOST, port)) == 0


class OldNode(Node):
    """A node on one of the data directories. `who` is a user, whose credentials are in WHO.drax."""

    def __init__(self, name: str, etcd: bool) -> None:
        super().__init__(name)
        self.home = os.path.abspath(name)
        self.port = EXPECTED["ports"].get(name) or ports_find(1, ETCD_OFFSET + 1)[0]
        self.addr, self.raft_addr = self.address(0), self.address(RAFT_OFFSET)
        self.flags += ["--http", self.address(HTTP_OFFSET)]
        if etcd:
            self.flags += ["--etcd", self.address(ETCD_OFFSET)]
        self.keyed = os.path.exists("drax.key")
        if self.keyed:
            self.flags += ["--key", "drax.key"]
        self.keys = self.keys_of("admin")
        ports = range(self.port, self.port + ETCD_OFFSET + 1)
        wait_until(lambda: not any(map(listens, ports)), TURN_TIMEOUT_S, f"free ports {ports}")

    def address(self, offset: int) -> str:
        return f"{HOST}:{self.port + offset}"

    def keys_of(self, who: str) -> dict[str, bytes]:
        if not self.keyed:
            return {}
        names = "server-key", "public-key", "secret-key"
        return keyed.curve(*(keyed.pair_read(f"{who}.drax", name)[0] for name in names))

    def refusal(self, method: str, *params: Any) -> str:
        """The error with which the node answers, or "" if the call succeeds."""
        try:
            self.call(method, *params)
        except RpcError as error:
            return str(error)
        return ""

    def endpoints(self) -> str:
        return f"./admin.drax,{self.addr}" if self.keyed else self.addr

    def cli(self, *words: str) -> tuple[int, bytes, str]:
        return cli_run("--endpoints", self.endpoints(), "--timeout", "30s", *words)

    def export(self) -> list[bytes]:
        """The lines that `export` printed up to 0.9.0, which had the held locks and no TTLs."""
        code, out, err = self.cli("export")
        assert code == 0, err
        lines = out.splitlines(keepends=True)
        pairs: list[dict[str, Any]] = []
        page: dict[str, Any] = {"more": True}
        while page["more"]:
            page = self.call("list", "", lives=True, after=pairs[-1]["key"] if pairs else None)
            pairs += page["pairs"]
        for at, pair in enumerate(pairs):
            if pair.get("lock"):
                record = {"key": pair["key"], "value": pair["value"].decode()}
                lines.insert(at, json.dumps(record, ensure_ascii=False).encode() + b"\n")
            elif "ttl_ms" in pair:
                lines[at], found = re.subn(rb', "ttl_ms": \d+}$', b"}", lines[at])
                assert found, f"{lines[at]!r} lacks its TTL"
        return lines

    def http(self, offset: int, path: str, body: bytes | None = None, **headers: str) -> Any:
        """The open response, whatever its status."""
        request = urllib.request.Request(f"http://{self.address(offset)}{path}", body, headers)
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            return opener.open(request, timeout=PATIENCE_S)
        except urllib.error.HTTPError as error:
            return error


class LocalNode(OldNode):
    """Every native call goes through the socket in the data directory, whoever makes it."""

    def keys_of(self, who: str) -> dict[str, bytes]:
        return {}

    def client(self, **_: Any) -> Client:
        return Client(f"ipc://{self.home}/run/{'admin' if self.keyed else 'local'}.ipc")

    def endpoints(self) -> str:
        return self.home

    def is_ready_line(self, line: str) -> bool:
        return "ready addr=" in line


class EmbeddedNode(LocalNode):
    def __init__(self, name: str, etcd: bool) -> None:
        super().__init__(name, etcd)
        self.keyed = False

    def argv(self, *_: str) -> list[str]:
        return [str(project.program("drax::node_static")), self.home]


class AsEtcdNode(LocalNode):
    """Starts through the installed link, and finds its data directory by its name."""

    def __init__(self, name: str, etcd: bool) -> None:
        super().__init__(name, etcd)
        self.env.update(ETCD_MAX_TXN_OPS="2", ETCD_PORT="set by Kubernetes")

    def argv(self, *_: str) -> list[str]:
        url = f"http://{self.address(ETCD_OFFSET)}"
        return [str(project.prefix() / "libexec/drax/as-etcd/etcd"),
                "-name", self.name.removesuffix(".etcd"),
                f"--listen-client-urls={url}", "--advertise-client-urls", url,
                "--listen-metrics-urls", f"http://{self.address(HTTP_OFFSET)}"]


class PythonNode(EmbeddedNode):
    def __init__(self, name: str, etcd: bool) -> None:
        super().__init__(name, etcd)
        self.env.update(project.python_variables())

    def argv(self, *_: str) -> list[str]:
        return project.python_command("python_node.py", self.home)


class SharedNode(PythonNode):
    task = "serve"

    def argv(self, *_: str) -> list[str]:
        return project.python_command("python_shared.py", self.task, self.home)


class TakenOverNode(LocalNode):
    """Starts with the configuration file of the etcd that wrote the directory."""

    def __init__(self, name: str, etcd: bool) -> None:
        super().__init__(name, etcd)
        self.client_socket = Path(f"{name}.sock:0")
        peer_url, grpc_url = f"http://{self.addr}", f"http://{self.address(GRPC_OFFSET)}"
        Path(f"{name}.yml").write_text(
            "name: taken\n"
            f"data-dir: {name}\n"
            f"listen-client-urls: {grpc_url},unix://{self.client_socket}\n"
            f"listen-client-http-urls: http://{self.address(ETCD_OFFSET)}\n"
            f"advertise-client-urls: {grpc_url}\n"
            f"listen-peer-urls: {peer_url}\n"
            f"initial-advertise-peer-urls: {peer_url}\n"
            f"initial-cluster: taken={peer_url}\n"
            "max-txn-ops: 2\n")

    def argv(self, *_: str) -> list[str]:
        return [DRAXD, "etcd", "--config-file", f"{self.name}.yml"]


class MemberNode(LocalNode):
    """Starts with kubeadm's flags: each member lists the earlier ones and itself."""

    def __init__(self, name: str, etcd: bool) -> None:
        super().__init__(name, etcd)
        self.env.update(DRAX_KEY=os.path.abspath("drax.key"))

    def argv(self, *_: str) -> list[str]:
        peers = EXPECTED["peers"]
        listed = list(peers.values())[: list(peers).index(self.name) + 1]
        name, peer_url = listed[-1].split("=")
        url = f"http://{self.address(ETCD_OFFSET)}"
        return [DRAXD, "etcd", "--name", name, "--data-dir", self.home,
                "--listen-client-urls", url, "--advertise-client-urls", url,
                "--listen-peer-urls", peer_url, "--initial-advertise-peer-urls", peer_url,
                "--initial-cluster", ",".join(listed),
                "--initial-cluster-state", "existing" if len(listed) > 1 else "new"]


KINDS = {None: OldNode, "local": LocalNode, "embedded": EmbeddedNode, "as etcd": AsEtcdNode,
         "python": PythonNode, "shared": SharedNode, "taken over": TakenOverNode,
         "member": MemberNode}


class EtcdClient:
    """Calls the etcd API in JSON, and logs each user in once."""

    def __init__(self, node: OldNode) -> None:
        self.node = node
        self.tokens: dict[str, str] = {}

    def post(self, path: str, body: dict[str, Any], **headers: str) -> Any:
        return self.node.http(ETCD_OFFSET, f"/v3/{path}", json.dumps(body).encode(), **headers)

    def call(self, who: str, path: str, body: dict[str, Any]) -> Any:
        """The open response to the call, or to a login that failed. `who` is NAME:PASSWORD, or a
        name alone for the password of its credentials file. An empty `who` does not log in."""
        if not who:
            return self.post(path, body)
        if who not in self.tokens:
            name, _, password = who.partition(":")
            password = password or keyed.cli("user", "password", f"{name}.drax").strip()
            response = self.post("auth/authenticate", {"name": name, "password": password})
            if response.status != 200:
                return response
            with response:
                self.tokens[who] = json.load(response)["token"]
        return self.post(path, body, Authorization=self.tokens[who])


def start(nodes: list[OldNode]) -> None:
    for node in nodes:
        node.start(wait=False)
    for node in nodes:
        node.ready_wait()
        wait_until(lambda: not node.refusal("exists", "x"), PATIENCE_S, f"service of {node.name}")


def health_wait(node: OldNode) -> None:
    def healthy() -> bool:
        with node.http(ETCD_OFFSET, "/health") as response:
            return response.status == 200

    wait_until(lambda: listens(node.port + ETCD_OFFSET) and healthy(), PATIENCE_S,
               f"a healthy etcd port of {node.name}", 0.1)


def turn_take(lock: socket.socket) -> bool:
    """Members know each other by address, so the data has fixed ports, and checks take turns."""
    try:
        lock.bind("\0drax-compat")
    except OSError:
        return False
    return True


class ReleaseTestCase(DraxTestCase):
    data_folder = FOLDER  # of the release whose archive the test gets

    def setUp(self) -> None:
        super().setUp()
        lock = self.enterContext(socket.socket(socket.AF_UNIX))
        wait_until(lambda: turn_take(lock), TURN_TIMEOUT_S, "the end of another check")
        top = self.directory()
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(top)
        homes = dict.fromkeys(("HOME", "XDG_CONFIG_HOME", "XDG_STATE_HOME"), top)
        self.enterContext(mock.patch.dict(os.environ, homes))
        (archive,) = self.data_folder.glob("data.tar.*")
        folders = expected_read(self.data_folder).get("top_folders", 1)
        options = "--no-same-owner", f"--strip-components={folders}"
        subprocess.run(["tar", "xSpf", archive, *options], check=True)

    def old_node(self, name: str, facts: Facts) -> OldNode:
        """A node that is not started yet."""
        node = KINDS[facts.get("kind")](name, facts["etcd"])
        self.nodes.append(node)
        self.addCleanup(node.close)
        return node

    def old_cluster(self, facts: Facts) -> list[OldNode]:
        nodes = [self.old_node(name, facts) for name in facts["homes"]]
        start(nodes)
        return nodes

    def stop(self, nodes: list[OldNode]) -> None:
        for node in nodes:
            self.assertEqual(node.stop()[0], 0)
