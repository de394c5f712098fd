"""Drax as a store (store.py) that gets its load through the etcd API, from etcd's own Go client."""

import os

from harness import ports_find
from peers import Etcd, GoLoad
from store import Drax


class DraxEtcdApi(GoLoad, Drax):
    def __init__(self, programs: str) -> None:
        self.program = os.path.join(programs, Etcd.program)
        self.endpoints = [f"127.0.0.1:{port}" for port in ports_find(self.servers)]
        super().__init__()

    def start(self) -> None:
        for node, endpoint in zip(self.cluster.nodes, self.endpoints):
            node.flags += ["--etcd", endpoint]
        super().start()

    def endpoint(self, i: int) -> str:
        return self.endpoints[i]

    def target(self) -> str:
        return self.endpoint(self.asked())
