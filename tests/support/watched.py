"""Nodes with --http, and disks of a known size: what the tests here share."""

import http.client
import json
import tempfile
import urllib.parse
from collections.abc import Callable
from typing import Any, NamedTuple

import kernel
from harness import Cluster, DraxTestCase, Node, ports_find, wait_until


class Answer(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    text: str


def with_http(_: int = 0) -> dict[str, list[str]]:
    """Options of a node."""
    return {"flags": ["--http", f"127.0.0.1:{ports_find(1)[0]}"]}


def http_addr(node: Node) -> str:
    return str(node.flags[node.flags.index("--http") + 1])


def fetch(addr: str, path: str, method: str = "GET", **headers: str) -> Answer:
    """Status 0: nobody answers."""
    connection = http.client.HTTPConnection(addr, timeout=30)
    try:
        connection.request(method, path, headers=headers)
        response = connection.getresponse()
        return Answer(response.status, response.headers, response.read().decode())
    except ConnectionError:
        return Answer(0, http.client.HTTPMessage(), "")
    finally:
        connection.close()


def api(addr: str, path: str, **arguments: str | bytes) -> Any:
    return json.loads(fetch(addr, f"/api/{path}?{urllib.parse.urlencode(arguments)}").text or "{}")


def metrics(node: Node) -> dict[str, float]:
    lines = fetch(http_addr(node), "/metrics").text.splitlines()
    pairs = (line.removeprefix("drax_").split() for line in lines if line[0] != "#")
    return {name: float(value) for name, value in pairs}


def start_identified(node: Node) -> None:
    """Starts the node, and waits for its id, which status lacks while storage is starting."""
    node.start(wait=False)
    wait_until(lambda: node.status(60)["node"], 60, "the node's id")


def fleet_start(
    test: DraxTestCase, count: int, each: Callable[[int], dict[str, Any]] = with_http
) -> Cluster:
    """Nodes with --voters 3, and by default --http. Returns when the nodes that do not vote are
    spares."""
    fleet: Cluster = test.own(Cluster(count, each=each))
    for node in fleet.nodes:
        node.peers = fleet.addrs()
        node.flags += ["--voters", "3"]
        node.start(wait=False)
    for node in fleet.nodes:
        node.ready_wait()
    spares_wait(fleet)
    return fleet


def spares_wait(fleet: Cluster) -> list[Node]:
    """Waits until three of the running nodes vote and the others are spares, and returns those."""

    def settled() -> list[list[Node]]:
        members = fleet.leader().status()["members"]
        voters = [member["addr"] for member in members if member["role"] == "voter"]
        spares = [member["addr"] for member in members if member.get("spare")]
        running = [node.addr for node in fleet.nodes if node.alive()]
        if len(voters) != 3 or sorted(voters + spares) != sorted(running):
            return []
        return [[node for node in fleet.nodes if node.addr in spares]]

    return list(wait_until(settled, 60, "three voters, and spares", 0.1)[0])


def disk(test: DraxTestCase, size: str) -> str:
    """A folder on its own file system, which is fast whatever else the machine does. The caller
    must have called kernel.mounts_enter."""
    top = test.directory()
    kernel.command("mount", "-t", "tmpfs", "-o", f"size={size}", "tmpfs", top)
    test.addCleanup(kernel.command, "umount", "--lazy", top)
    return tempfile.mkdtemp(dir=top)
