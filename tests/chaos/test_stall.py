"""A volume that all members share stalls for longer than a process may hang. All clusters of this
test are on that volume, so that they wait at the same time."""

import contextlib
import http.client
import time
from typing import Any

import disk
import kernel
from etcd_harness import EtcdCluster, EtcdTestCase
from grpc_client import HAS_LEADER, GrpcClient
from harness import PATIENCE_S, ports_find, put_until_done, wait_until

STALL_S = 20  # more than SUPERVISOR_HUNG_MS


def status_of(addr: str, path: str) -> int:
    with contextlib.closing(http.client.HTTPConnection(addr, timeout=PATIENCE_S)) as connection:
        connection.request("GET", path)
        return connection.getresponse().status


def setUpModule() -> None:
    disk.enter()


class Stall(EtcdTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.volume = disk.Disk(1 << 30)
        self.addCleanup(self.volume.close)
        self.web: dict[Any, str] = {}

    def cluster_start(self, size: int, actors: str) -> Any:
        cluster = EtcdCluster(size)
        for node, port in zip(cluster.nodes, ports_find(size)):
            self.web[node] = f"127.0.0.1:{port}"
            node.home = f"{self.volume.path}/{port}"
            node.flags = [*node.flags, "--actors", actors, "--http", self.web[node]]
        self.nodes += cluster.nodes
        self.addCleanup(cluster.close)
        cluster.start()
        return cluster.leader()

    def test_clients_stay_and_nothing_is_restarted(self) -> None:
        leaders = [self.cluster_start(*each)
                   for each in ((3, "processes"), (3, "threads"), (1, "processes"))]
        clients = {node: GrpcClient(self, node) for node in self.web}
        watches = [client.stream(metadata=HAS_LEADER) for client in clients.values()]
        for watch in watches:
            watch.create(key=b"k")
        kernel.command("fsfreeze", "--freeze", self.volume.path)
        try:
            puts = [clients[leader].start("Put", key=b"stuck") for leader in leaders]
            end = time.monotonic() + STALL_S
            while time.monotonic() < end:
                time.sleep(1)
                for node, web in self.web.items():
                    self.assertEqual(status_of(node.etcd, "/livez"), 200)
                    self.assertEqual(status_of(web, "/livez"), 200)
            self.assertTrue(all(put.exception() for put in puts))
            for node, web in self.web.items():
                wait_until(lambda: node.status()["availability"] == "stalled" and
                           status_of(web, "/readyz") == 503, PATIENCE_S, "the stall is reported")
        finally:
            kernel.command("fsfreeze", "--unfreeze", self.volume.path)
        for leader in leaders:
            put_until_done(leader, "k", "v", PATIENCE_S)
        for node, watch in zip(clients, watches):
            self.assertTrue(watch.events(1))
            self.assertNotRegex("\n".join(node.log), "stepping aside|killing it")
