"""Members of a real etcd. DRAX_TEST_ETCD names another program than `etcd`."""

import os
from collections.abc import Sequence
from typing import Any

from harness import Node

ETCD = os.environ.get("DRAX_TEST_ETCD", "etcd")


class EtcdMember(Node):
    """It starts, stops and closes like a Node, and is alone unless `cluster` is changed. `tls` and
    `peer_tls` only choose the schemes of its URLs, so `flags` must name the certificates."""

    process: Any  # None only before the first start

    def __init__(self, name: str = "default", program: str = ETCD, tls: bool = False,
                 peer_tls: bool = False, **options: Any) -> None:
        super().__init__(name, **options)
        self.program = program
        self.env |= {"no_proxy": "*", "NO_PROXY": "*"}
        self.etcd, self.tls = self.addr, tls  # as in an EtcdNode, for the clients of the etcd API
        self.url = f"{'https' if tls else 'http'}://{self.addr}"
        self.peer_url = f"{'https' if peer_tls else 'http'}://{self.raft_addr}"
        self.cluster: Sequence[EtcdMember] = [self]
        self.joins = False  # whether the cluster exists already, and has added this member

    def argv(self, *command: str) -> list[str]:
        members = ",".join(f"{member.name}={member.peer_url}" for member in self.cluster)
        return [self.program, f"--name={self.name}", f"--data-dir={self.home}",
                f"--listen-client-urls={self.url}", f"--advertise-client-urls={self.url}",
                f"--listen-peer-urls={self.peer_url}",
                f"--initial-advertise-peer-urls={self.peer_url}", f"--initial-cluster={members}",
                f"--initial-cluster-state={'existing' if self.joins else 'new'}", *self.flags]

    def is_ready_line(self, line: str) -> bool:
        """etcd listens long before it serves. It logs this line at the level `info`."""
        return "ready to serve client requests" in line


def members_start(members: Sequence[EtcdMember]) -> None:
    """Starts a new cluster, and waits until all members serve."""
    for member in members:
        member.cluster = members
        member.start(wait=False)
    for member in members:
        member.ready_wait()
