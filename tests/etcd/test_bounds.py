"""Clients that exceed the limits of the etcd port are told so, and other clients are still served.

tests/unit/etcd has the details and the timeouts. These tests add real sockets and a real limit on
the memory."""

import contextlib
import http.client
import json
import re
import socket
import struct
from collections.abc import Iterator
from typing import Any

import grpc
from control_group import memory_reported
from etcd_harness import EtcdError, EtcdNode, EtcdTestCase, b64, call, memory_peak, unb64
from harness import wait_until
from watched import fetch

MIB = 1 << 20
TIMEOUT_S = 60
EVICTION_S = 20  # it takes 3 s, and a request that is not finished ends after 30 s anyway
NODE_BYTES = 512 * MIB
SHARE_BYTES = 96 * MIB  # drax-etcd's share without its loan; half of that is for buffers
MAX_FILES = 1024
MAX_CONNECTIONS = MAX_FILES - 256
MAX_CALLS = 3072 + 2 * MAX_CONNECTIONS
LARGE = bytes(MIB)
HTTP2_GREETING = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0"


def field(number: int, content: bytes) -> bytes:
    """A protobuf field with a size of three bytes."""
    size = len(content)
    return bytes([number << 3 | 2, size & 127 | 128, size >> 7 & 127 | 128, size >> 14]) + content


def frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
    return struct.pack(">I2BI", len(payload), kind, flags, stream)[1:] + payload


def post(path: str, **fields: Any) -> bytes:
    body = json.dumps(fields).encode()
    return f"POST /v3/{path} HTTP/1.1\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body


class Bounds(EtcdTestCase):
    served: EtcdNode
    pid: int
    start_bytes: int

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        env = memory_reported(NODE_BYTES, "quarantine_size_mb=1")
        cls.served = cls.class_etcd_node(env=env, prefix=["prlimit", f"--nofile={MAX_FILES}"])
        cls.pid = cls.served.etcd_pid()
        call(cls.served, "kv/put", key=b64("large"), value=b64(LARGE))
        cls.start_bytes = memory_peak(cls.pid)

    def tearDown(self) -> None:
        self.doCleanups()
        wait_until(lambda: self.connections() == 0, TIMEOUT_S, "the end of all connections")
        call(self.served, "kv/put", key=b64("small"))
        self.assertEqual(self.served.etcd_pid(), self.pid, "drax-etcd was restarted")
        self.assertLess(memory_peak(self.pid) - self.start_bytes, SHARE_BYTES)

    def connections(self) -> int:
        return self.served.status()["vitals"]["etcd"]["connections"]

    def connect(self, request: bytes) -> socket.socket:
        """Sends the request on a new connection, for which the kernel buffers little."""
        host, port = self.served.etcd.split(":")
        client = socket.socket()
        self.addCleanup(client.close)
        client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        client.settimeout(TIMEOUT_S)
        client.connect((host, int(port)))
        client.sendall(request)
        return client

    @contextlib.contextmanager
    def refused(self, code: int, text: str) -> Iterator[None]:
        with self.assertRaises((grpc.RpcError, EtcdError)) as caught:
            yield
        error = caught.exception
        if isinstance(error, EtcdError):
            got = (error.code, error.message)
        else:
            got = (error.code().value[0], error.details())
        self.assertEqual(got[0], code, got)
        self.assertIn(text, got[1] or "")

    def grpc_call(self, method: str, request: bytes, **options: Any) -> None:
        with grpc.insecure_channel(self.served.etcd, [("grpc.enable_http_proxy", 0)]) as channel:
            channel.unary_unary(f"/etcdserverpb.KV/{method}")(request, TIMEOUT_S, **options)

    def test_large_requests(self) -> None:
        self.grpc_call("Put", field(1, b"k") + field(2, bytes(1500000)))
        with self.refused(3, "etcdserver: request is too large"):
            self.grpc_call("Put", bytes(8 * MIB))
        for size in (1580000, 4 * MIB):  # the first is known only after it has been decoded
            with self.refused(3, "etcdserver: request is too large"):
                call(self.served, "kv/put", key=b64("k"), value=b64(bytes(size)))

    def test_deep_wide_and_compressed_requests(self) -> None:
        txn = b""
        for _ in range(5000):
            txn = field(2, field(4, txn))
        with self.refused(3, "nested more than 64 levels"):
            self.grpc_call("Txn", txn)
        with self.refused(3, "more than 16384 fields"):
            self.grpc_call("Txn", b"\x0a\x00" * 500000)
        with self.refused(3, "more than 16384 fields"):
            call(self.served, "kv/txn", compare=[{}] * 100000)
        with self.refused(3, "etcdserver: request is too large"):
            self.grpc_call("Put", bytes(64 * MIB), compression=grpc.Compression.Gzip)

    def large_is_served_at_their_cost(self, evictions: int) -> None:
        """No other client is connected, so only those that have stopped can be cut off."""
        wait_until(lambda: self.evictions() > evictions, EVICTION_S, "an eviction")
        call(self.served, "kv/put", key=b64("large"), value=b64(LARGE))
        pairs = call(self.served, "kv/range", key=b64("large"))["kvs"]
        self.assertEqual(unb64(pairs[0]["value"]), LARGE)

    def evictions(self) -> int:
        return self.served.status()["vitals"]["etcd"]["evictions"]

    def test_clients_that_do_not_read(self) -> None:
        evictions = self.evictions()
        for _ in range(40):  # their responses take more than the pool has
            self.connect(post("kv/range", key=b64("large")))
            call(self.served, "kv/range", key=b64("small"))
        self.large_is_served_at_their_cost(evictions)

    def test_a_deletion_whose_response_is_cut_off_is_not_to_be_repeated(self) -> None:
        def codes() -> list[str]:
            text = fetch(self.served.etcd, "/metrics").text
            return re.findall(r'code="(\w+)",grpc_method="DeleteRange".* 1$', text, re.MULTILINE)

        for number in range(8):  # they fit into one native message
            call(self.served, "kv/put", key=b64(f"d/{number}"), value=b64(LARGE))
        client = self.connect(post("kv/deleterange", key=b64("d/"), range_end=b64("d0"),
                                   prev_kv=True))
        self.assertEqual(client.recv(12, socket.MSG_WAITALL), b"HTTP/1.1 200")
        for _ in range(40):
            self.connect(post("kv/range", key=b64("large")))
        self.assertEqual(wait_until(codes, TIMEOUT_S, "the end of the deletion"), ["DataLoss"])

    def test_clients_that_do_not_finish_their_requests(self) -> None:
        evictions = self.evictions()
        for _ in range(20):  # they announce more than the pool has
            self.connect(post("kv/put", key=b64("k"), value=b64(LARGE))[:20000])
            call(self.served, "kv/put", key=b64("small"))
        self.large_is_served_at_their_cost(evictions)

    def test_a_vanished_client_leaves_the_queue_of_a_lock(self) -> None:
        def waiters() -> str:
            return call(self.served, "kv/range", key=b64("q/"), range_end=b64("q0"))["count"]

        leases = [call(self.served, "lease/grant", TTL=600)["ID"] for _ in range(2)]
        call(self.served, "lock/lock", name=b64("q"), lease=leases[0])
        client = self.connect(post("lock/lock", name=b64("q"), lease=leases[1]))
        wait_until(lambda: waiters() == "2", TIMEOUT_S, "the second waiter")
        client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        client.close()
        wait_until(lambda: waiters() == "1", TIMEOUT_S, "the end of the second waiter")

    def is_served(self) -> bool:
        with contextlib.suppress(EtcdError):
            return bool(call(self.served, "kv/range", key=b64("small")))
        return False

    def test_too_many_connections(self) -> None:
        wait_until(lambda: self.connections() == 0, TIMEOUT_S, "the end of earlier connections")
        watch = post("watch", create_request={"key": b64("quiet")})
        clients = [self.connect(watch) for _ in range(MAX_CONNECTIONS)]
        for client in clients:
            self.assertEqual(client.recv(12, socket.MSG_WAITALL), b"HTTP/1.1 200")
        with self.refused(14, f"too many connections; this node allows {MAX_CONNECTIONS}"):
            call(self.served, "kv/range", key=b64("small"))
        with self.refused(14, "too many connections"):
            self.grpc_call("Range", field(1, b"small"))
        clients[0].close()
        wait_until(self.is_served, TIMEOUT_S, "a free connection")

    def test_too_many_calls(self) -> None:
        path = b"/etcdserverpb.Watch/Watch"
        headers = b"\x83\x04%c%s\x0f\x10\x10application/grpc" % (len(path), path)  # in HPACK
        streams = b"".join(frame(1, 4, 2 * i + 1, headers) for i in range(MAX_CALLS // 3))
        ping = frame(6, 0, 0, b"all seen")
        clients = [self.connect(HTTP2_GREETING + streams + ping) for _ in range(3)]
        for client in clients:
            received = b""
            while b"all seen" not in received:  # the ping comes back after the streams are open
                part = client.recv(4096)
                self.assertTrue(part, "the connection was closed")
                received += part
        with self.refused(8, f"too many open calls; this node allows {MAX_CALLS}"):
            call(self.served, "kv/range", key=b64("small"))
        clients[0].close()
        wait_until(self.is_served, TIMEOUT_S, "a free call")

    def test_a_web_page_cannot_write(self) -> None:
        for header in {"Origin": "null"}, {"Host": "page.example", "Origin": "http://page.example"}:
            with contextlib.closing(http.client.HTTPConnection(self.served.etcd)) as connection:
                connection.request("POST", "/v3/kv/put", json.dumps({"key": b64("page")}), header)
                self.assertEqual(connection.getresponse().status, 403)
        self.assertNotIn("kvs", call(self.served, "kv/range", key=b64("page")))
