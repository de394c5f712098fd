"""An arena whose nodes serve the etcd API."""

from typing import Any

from arena import Arena
from etcd_harness import EtcdNode
from harness import Cluster


class ArenaNode(EtcdNode):
    def __init__(self, name: str, host: str = "127.0.0.1", **options: Any) -> None:
        super().__init__(name, host=host, **options)
        self.etcd = f"{host}:{self.etcd.rpartition(':')[2]}"


class EtcdArena(Arena):
    cluster: Any

    def cluster_new(self, count: int) -> Cluster:
        cluster = Cluster(0)
        for number in range(count):
            peers = cluster.addrs()[:1]
            cluster.nodes.append(ArenaNode(f"node{number}", peers=peers, **self.options(number)))
        return cluster
