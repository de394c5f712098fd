"""An arena whose nodes serve the etcd API, so that faults strike drax-etcd too."""

from typing import Any

from arena import Arena
from etcd_harness import EtcdNode
from harness import Cluster, pid_argv, session_pids


class ArenaNode(EtcdNode):
    def __init__(self, name: str, host: str = "127.0.0.1", **options: Any) -> None:
        super().__init__(name, host=host, **options)
        self.etcd = f"{host}:{self.etcd.rpartition(':')[2]}"

    def actors(self) -> dict[str, int]:
        """Includes drax-etcd, as the kind "etcd"."""
        etcd = {"etcd": pid for pid in session_pids(self.pid) if pid_argv(pid)[:1] == ["drax-etcd"]}
        return super().actors() | etcd


class EtcdArena(Arena):
    cluster: Any

    def cluster_new(self, count: int) -> Cluster:
        cluster = Cluster(0)
        for number in range(count):
            peers = cluster.addrs()[:1]
            cluster.nodes.append(ArenaNode(f"node{number}", peers=peers, **self.options(number)))
        return cluster
