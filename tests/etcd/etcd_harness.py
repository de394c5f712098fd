"""Real nodes with --etcd, and two ways to talk to them: the JSON API and etcdctl.

It builds on tests/cluster/harness.py, which owns the processes and the ports."""

import base64
import http.client
import json
import os
import subprocess
from typing import Any

from harness import Cluster, DraxTestCase, Node, pid_argv, ports_find, session_pids, wait_until


class EtcdError(Exception):
    """An error response of the JSON API. `status` is HTTP's, and `code` is gRPC's."""

    def __init__(self, status: int, body: dict[str, Any]) -> None:
        super().__init__(f"HTTP {status}: {body}")
        self.status = status
        self.code = body.get("code")
        self.message = body.get("message")


class EtcdNode(Node):
    """`etcd` is the address of its etcd API. Set it to "" to start the node without --etcd."""

    process: Any  # None only before the first start

    def __init__(self, name: str = "node", **options: Any) -> None:
        super().__init__(name, **options)
        self.etcd = f"127.0.0.1:{ports_find(1)[0]}"

    @property
    def etcd_url(self) -> str:
        return f"http://{self.etcd}"

    def argv(self, *command: str) -> list[str]:
        return super().argv(*command) + (["--etcd", self.etcd] if self.etcd else [])

    def etcd_pid(self, timeout: float = 30) -> int:
        """Waits until the process drax-etcd exists. It may not be listening yet."""

        def found() -> list[int]:
            return [pid for pid in session_pids(self.pid) if pid_argv(pid)[:1] == ["drax-etcd"]]

        return wait_until(found, timeout, f"{self.name}'s drax-etcd")[0]


class EtcdCluster(Cluster):
    nodes: list[Any]

    def __init__(self, count: int, **options: Any) -> None:
        super().__init__(0)
        self.nodes = [EtcdNode(f"node{i}", **options) for i in range(count)]
        for node in self.nodes[1:]:
            node.peers = [self.nodes[0].addr]


class EtcdTestCase(DraxTestCase):
    shared: Any  # the nodes of the whole class

    @classmethod
    def class_etcd_node(cls, name: str = "node", **options: Any) -> EtcdNode:
        node = EtcdNode(name, **options)
        cls.shared.append(node)
        cls.addClassCleanup(node.close)
        return node.start()

    @classmethod
    def class_etcd_cluster(cls, count: int, **options: Any) -> EtcdCluster:
        cluster = EtcdCluster(count, **options)
        cls.shared += cluster.nodes
        cls.addClassCleanup(cluster.close)
        return cluster.start()

    def etcd_node(self, name: str = "node", start: bool = True, **options: Any) -> EtcdNode:
        node = EtcdNode(name, **options)
        self.nodes.append(node)
        self.addCleanup(node.close)
        return node.start() if start else node

    def etcd_cluster(self, count: int, **options: Any) -> EtcdCluster:
        cluster = EtcdCluster(count, **options)
        self.nodes += cluster.nodes
        self.addCleanup(cluster.close)
        return cluster.start()


def b64(data: str | bytes) -> str:
    return base64.b64encode(data.encode() if isinstance(data, str) else data).decode()


def unb64(text: str) -> bytes:
    return base64.b64decode(text)


def call(node: EtcdNode, path: str, /, **fields: Any) -> Any:
    """Posts the fields to /v3/PATH on a new connection, and returns the decoded response."""
    connection = http.client.HTTPConnection(node.etcd, timeout=30)
    try:
        connection.request("POST", f"/v3/{path}", json.dumps(fields))
        response = connection.getresponse()
        body = json.loads(response.read())
    finally:
        connection.close()
    if response.status != 200:
        raise EtcdError(response.status, body)
    return body


def etcdctl(nodes: EtcdNode | list[EtcdNode], *arguments: str, stdin: str = "") -> str:
    """Runs etcdctl, which must succeed, and returns its output."""
    endpoints = ",".join(node.etcd for node in (nodes if isinstance(nodes, list) else [nodes]))
    timeouts = ["--dial-timeout=30s", "--command-timeout=30s"]
    done = subprocess.run(
        ["etcdctl", f"--endpoints={endpoints}", *timeouts, *arguments],
        input=stdin,
        env={"PATH": os.environ["PATH"], "ETCDCTL_API": "3"},
        capture_output=True,
        text=True,
        timeout=90,
        check=False,
    )
    assert done.returncode == 0, f"etcdctl {arguments}: {done.stdout}{done.stderr}"
    return done.stdout
