"""A long scan waits for a flush, which a busy disk can delay beyond the timeout of a request."""

import os

import slow_syncs
from etcd_harness import EtcdTestCase
from grpc_client import GrpcClient, prefix

SYNC_MS = 6000  # more than LIMIT_REQUEST_TIMEOUT_MS


class SlowFlush(EtcdTestCase):
    def test_an_etcd_client_waits_for_its_scan(self) -> None:
        delay = os.path.join(self.directory(), "delay")
        only_state = {"DRAX_SLOW_FILES": "/node/state/"}
        node = self.etcd_node(env=slow_syncs.environment(delay) | only_state)
        etcd = GrpcClient(self, node)
        pairs = {b"%d" % number: os.urandom(1_000_000) for number in range(10)}
        slow_syncs.delay_set(delay, SYNC_MS)
        for key, value in pairs.items():
            etcd.put(key, value)
        txn = etcd.start("Txn", success=[{"request_range": prefix(key)} for key in pairs])
        node.log_wait("slow request: method=txn", "result=UNAVAILABLE")
        slow_syncs.delay_set(delay, 0)
        values = [each.response_range.kvs[0].value for each in txn.result().responses]
        self.assertTrue(values == list(pairs.values()), "the values differ")
