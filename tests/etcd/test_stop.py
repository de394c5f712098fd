"""A node that gets SIGTERM first answers the etcd calls that it has accepted."""

import json
import signal
import socket

from etcd_harness import PROCESSES, EtcdNode, EtcdTestCase, EtcdUser, b64, http_connection
from grpc_client import GrpcClient, error_of, prefix
from harness import pid_signal, wait_until
from wire import RpcError


def refuses_connections(node: EtcdNode) -> bool:
    try:
        socket.create_connection(("127.0.0.1", int(node.etcd.rpartition(":")[2])), 30).close()
    except ConnectionError:
        return True
    return False


class Stopping(EtcdTestCase):
    def test_accepted_writes_are_answered_and_streams_end(self) -> None:
        node = self.etcd_node(tls=True, env=PROCESSES)
        user = EtcdUser(node.secrets, "anybody")
        client = GrpcClient(self, node, user)
        client.put(b"first")
        watch = client.stream()
        watch.create(key=b"watched")
        http = http_connection(node, user)
        self.addCleanup(http.close)
        http.connect()
        storage = node.kill("storage", signal.SIGSTOP)  # so no write is answered yet
        put = client.start("Put", key=b"grpc")
        http.request("POST", "/v3/kv/put", json.dumps({"key": b64("json")}))
        client.channel.unary_unary("/grpc.health.v1.Health/Check")(b"", 30)  # follows the put

        node.kill("supervisor", signal.SIGTERM)
        wait_until(lambda: refuses_connections(node), 30, "the end of accepting")
        pid_signal(storage, signal.SIGCONT)
        self.assertGreater(put.result().header.revision, 0)
        response = http.getresponse()
        self.addCleanup(response.close)
        self.assertEqual((response.status, response.getheader("Connection")), (200, "close"))
        self.assertEqual(error_of(watch.next), "UNAVAILABLE etcdserver: server stopped")
        self.assertEqual(node.process.wait(30), 0)

    def test_threads_answer_an_accepted_write_too(self) -> None:
        node = self.etcd_node(flags=["--actors", "threads"])
        body, http = json.dumps({"key": b64("k")}).encode(), http_connection(node)
        self.addCleanup(http.close)
        http.request("POST", "/v3/kv/put", body[:1], {"Content-Length": str(len(body))})
        GrpcClient(self, node).put(b"later")
        node.kill("supervisor", signal.SIGTERM)
        wait_until(lambda: refuses_connections(node), 30, "the end of accepting")
        http.send(body[1:])
        with http.getresponse() as response:
            self.assertEqual(response.status, 200)
        self.assertEqual(node.process.wait(30), 0)

    def test_a_waiter_keeps_its_place(self) -> None:
        """Its client may repeat the call elsewhere at once, so nothing may delete its key."""
        node = self.etcd_node()
        client = GrpcClient(self, node)
        holder = client.call("Lock", name=b"lock", lease=client.grant())
        request = {"name": b"lock", "lease": client.grant()}
        waiter = client.start("Lock", **request)
        wait_until(lambda: len(client.keys(**prefix(b"lock/"))) == 2, 30, "the waiter's key")
        queue = client.call("Range", **prefix(b"lock/")).kvs
        node.restart()
        self.assertEqual(error_of(waiter.result), "UNAVAILABLE etcdserver: server stopped")
        client = GrpcClient(self, node)
        self.assertEqual(client.call("Range", **prefix(b"lock/")).kvs, queue)
        waiter = client.start("Lock", **request)
        client.call("Unlock", key=holder.key)
        self.assertIn(waiter.result().key, [pair.key for pair in queue])

    def test_native_waiters_are_told_after_the_etcd_port_has_closed(self) -> None:
        node = self.etcd_node()
        GrpcClient(self, node).stream().create(key=b"k")
        client = self.client(node)
        client.call("lock", "lock", ttl_ms=60_000)
        waiter = client.send("lock", "lock", {"ttl_ms": 60_000, "wait_ms": 60_000})
        client.call("put", "k", "v")  # follows the waiter
        self.assertEqual(node.stop()[0], 0)
        with self.assertRaisesRegex(RpcError, "the node is stopping"):
            client.answer(waiter)

    def test_a_leader_hands_over_after_a_gateway_that_hangs(self) -> None:
        node = self.etcd_node(env=PROCESSES)
        self.etcd_node("other", peers=[node.addr])
        self.assertEqual(node.status()["role"], "leader")
        node.kill("gateway", signal.SIGSTOP)
        self.assertEqual(node.stop()[0], 0)
        self.assertTrue(node.log_has("role=follower"))
