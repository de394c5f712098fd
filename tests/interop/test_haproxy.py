"""The manual's configuration for HAProxy keeps clients away from a member that cannot serve."""

import copy
from pathlib import Path
from typing import Any

from grpc_client import GrpcClient
from harness import ports_find
from manual import page_blocks
from programs import ProgramTestCase


class HAProxy(ProgramTestCase):
    def drax_start(self) -> Any:
        return self.etcd_cluster(3, tls=True, key=True)

    def test_a_removed_member_gets_no_clients(self) -> None:
        user = self.drax.user_add("app", admin=True)
        front = copy.copy(self.drax.nodes[0])
        front.etcd = f"127.0.0.1:{ports_find(1)[0]}"
        self.file_write("ca.pem", Path(front.secrets.ca).read_text())
        self.file_write("check.pem", Path(user.cert).read_text() + Path(user.key).read_text())
        (text,) = page_blocks("## Behind a load balancer", "reference/ETCD.md")
        for number, addr in enumerate(self.addrs, 1):
            text = text.replace(f"m{number}:2379", addr)
        text = text.replace(" :2379", f" {front.etcd}").replace("/etc/haproxy", self.folder)
        haproxy = self.start("haproxy", "-n", "100", "-f", self.file_write("haproxy.cfg", text))

        def put() -> Any:
            return GrpcClient(self, front, user).start("Put", key=b"k")

        def members_reached() -> set[int]:
            return {put().result().header.member_id for _ in range(9)}

        ids = [node.status()["node"] for node in self.drax.nodes]
        self.eventually("HAProxy serves", lambda: not put().exception())
        self.eventually("it uses all members", lambda: members_reached() == set(ids))
        self.drax.nodes[0].call("member_remove", ids[2])
        self.eventually("it has noticed", lambda: any(
            "drax/m3 is DOWN" in line for line in haproxy.lines()))
        self.eventually("it uses the others", lambda: members_reached() == set(ids[:2]))
