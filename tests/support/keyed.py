"""Clusters with authentication and their users, for the tests of docs/reference/SECURITY.md."""

import itertools
import os
import pathlib
import re
import shutil
import signal
import tempfile
from typing import Any

import zmq
import zmq.utils.z85

from harness import ACTORS, Cluster, DraxTestCase, Node, cli_run, wait_until
from wire import Client

NAMES = (f"user{number}" for number in itertools.count())


def cli(*words: str, endpoints: str | None = None) -> str:
    """Runs drax-cli, which must succeed, and returns its output."""
    code, out, err = cli_run(*words, endpoints=endpoints)
    assert code == 0, f"drax-cli {' '.join(words)}: {code}: {err}"
    return str(out.decode())


def pair_read(key_file: str, name: str) -> list[bytes]:
    """[public, secret] of the first pair of that name."""
    found = re.findall(f'^{name} = "(.*)"$', pathlib.Path(key_file).read_text(), re.MULTILINE)
    return [key.encode() for key in found[0].split()]


def curve(server: bytes, public: bytes, secret: bytes) -> dict[str, bytes]:
    return {"CURVE_SERVERKEY": server, "CURVE_PUBLICKEY": public, "CURVE_SECRETKEY": secret}


def key_give(node: Node, key_file: str) -> Node:
    """Gives the node the cluster secret file, and makes the harness authenticate with it."""
    node.flags += ["--key", key_file]
    node.keys = curve(pair_read(key_file, "server")[0], *pair_read(key_file, "node"))
    return node


def keys_reload(node: Node) -> None:
    def count() -> int:
        return sum("cluster secrets reloaded" in line for line in node.log)
    before = count()
    node.kill("supervisor", signal.SIGHUP)
    wait_until(lambda: count() == before + len(ACTORS), 30, "that all actors read the keys")


class User:
    """A named key pair that the cluster does not know yet."""

    def __init__(self, key_file: str) -> None:
        public, secret = zmq.curve_keypair()
        self.name = next(NAMES)
        self.hex = zmq.utils.z85.decode(public).hex()
        self.keys = curve(pair_read(key_file, "server")[0], public, secret)


class KeyedTestCase(DraxTestCase):
    """Creates a cluster secret file, a folder for the class, and `count` nodes with that file."""

    count = 1
    folder: str
    key_file: str
    all: Cluster
    first: Node
    shared: Any

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.folder = tempfile.mkdtemp(prefix="drax-test-")
        cls.addClassCleanup(shutil.rmtree, cls.folder)
        cls.key_file = cls.key_new("cluster.key")
        if cls.count:
            cls.all = Cluster(cls.count)
            cls.addClassCleanup(cls.all.close)
            cls.shared = [key_give(node, cls.key_file) for node in cls.all.nodes]
            cls.first = cls.all.start().nodes[0]

    @classmethod
    def key_new(cls, name: str) -> str:
        path = os.path.join(cls.folder, name)
        cli("key", "new", path)
        return path

    def user(self, **rights: Any) -> User:
        user = User(self.key_file)
        self.first.call("user_add", user.name, keys=[user.hex], **rights)
        return user

    def connect(self, user: User, node: Node | None = None, **options: Any) -> Client:
        client: Client = self.client(node or self.first, **user.keys, **options)
        return client

    def credentials(self, node: Node, *rights: str) -> tuple[str, str]:
        """Adds a user through the node's local socket, and returns (name, credentials file)."""
        name = next(NAMES)
        path = os.path.join(self.folder, name + ".drax")
        cli("user", "add", name, "--file", path, *rights, endpoints=node.home)
        return name, path

    def denied(self, client: Client, method: str, /, *params: Any, **options: Any) -> str:
        return str(self.fails("PERMISSION_DENIED", client.call, method, *params, **options).text)
