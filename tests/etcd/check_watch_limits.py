"""The parts of the Watch service that take long to reach: its limit, and idle notifications."""

from etcd_harness import EtcdTestCase
from grpc_client import GrpcClient

WATCHES_OF_A_STREAM = 16384


class WatchLimits(EtcdTestCase):
    def test_the_limit_of_a_stream_and_progress_notifications(self) -> None:
        node = self.etcd_node()
        etcd = GrpcClient(self, node)
        idle, full = etcd.stream(timeout_s=500), etcd.stream(timeout_s=500)
        revision = etcd.put(b"elsewhere")
        idle.create(key=b"quiet")
        idle.create(key=b"quiet", progress_notify=True)
        for number in range(WATCHES_OF_A_STREAM + 1):
            full.send(create_request={"key": b"%d" % number})
        self.assertFalse(any(full.next().canceled for _ in range(WATCHES_OF_A_STREAM)))
        self.assertIn("too many watches", full.next().cancel_reason)
        full.send(progress_request={})
        self.assertEqual(full.next().header.revision, revision)
        notice = idle.next()
        self.assertEqual((notice.watch_id, notice.header.revision, len(notice.events)),
                         (1, revision, 0))
