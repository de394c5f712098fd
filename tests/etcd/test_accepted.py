"""What etcd accepts although few clients send it, and the settings that some programs need."""

import contextlib
import http.client
import json
from typing import Any

import grpc

from etcd_harness import EtcdNode, EtcdTestCase, b64, call
from grpc_client import MESSAGES, TIMEOUT_S, GrpcClient, error_of
from harness import ports_find

OPERATIONS = 1024
KEYS = [b"many/%04d" % number for number in range(OPERATIONS)]
TOO_MANY = "INVALID_ARGUMENT etcdserver: too many operations in txn request"
SERVING, SERVICE_UNKNOWN, OTHER_SERVICE = b"\x08\x01", b"\x08\x03", b"\x0a\x03abc"


def puts(keys: list[bytes], **fields: Any) -> list[Any]:
    return [{"request_put": {"key": key, "value": key, **fields}} for key in keys]


class Accepted(EtcdTestCase):
    addresses: list[str]
    served: EtcdNode

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.addresses = [f"127.0.0.1:{port}" for port in ports_find(2)]
        cls.served = cls.class_etcd_node(flags=[
            "--etcd", ",".join(cls.addresses), "--max-txn-ops", str(OPERATIONS),
            "--etcd-progress-interval", "100ms"])
        cls.served.etcd = cls.addresses[1]

    def setUp(self) -> None:
        super().setUp()
        self.etcd = GrpcClient(self, self.served)

    def fetch(self, method: str, path: str, body: str | None = None, address: str = "",
              **headers: str) -> tuple[int, bytes]:
        connection = http.client.HTTPConnection(address or self.served.etcd, timeout=TIMEOUT_S)
        with contextlib.closing(connection):
            connection.request(method, path, body, headers)
            response = connection.getresponse()
            return response.status, response.read()

    def test_every_address_is_served_and_the_first_is_advertised(self) -> None:
        for address in self.addresses:
            status, body = self.fetch("POST", "/v3/cluster/member/list", address=address)
            self.assertEqual((status, json.loads(body)["members"][0]["clientURLs"]),
                             (200, [f"http://{self.addresses[0]}"]))

    def test_json_under_any_host_name(self) -> None:
        body = json.dumps({"key": b64("named")})
        self.assertEqual(self.fetch("POST", "/v3/kv/put", body, Host="etcd.svc:2379")[0], 200)

    def test_health_checks_with_head_and_options(self) -> None:
        for path in "/health", "/livez", "/readyz", "/version":
            self.assertEqual(self.fetch("HEAD", path), (200, b""))
            self.assertEqual(self.fetch("OPTIONS", path), (200, self.fetch("GET", path)[1]))
        for path in "/", "*", "/v3/kv/put", "/etcdserverpb.KV/Put":
            self.assertEqual(self.fetch("OPTIONS", path), (200, b""))
            self.assertEqual(self.fetch("OPTIONS", path, Origin="http://page.example")[0], 403)

    def test_grpc_health(self) -> None:
        service, channel = "/grpc.health.v1.Health/", self.etcd.channel
        check = channel.unary_unary(service + "Check")
        self.assertEqual(check(b"", TIMEOUT_S), SERVING)
        self.assertEqual(error_of(check, OTHER_SERVICE, TIMEOUT_S), "NOT_FOUND unknown service")
        self.assertEqual(channel.unary_unary(service + "List")(b"", TIMEOUT_S),
                         b"\x0a\x04\x12\x02" + SERVING)
        for request, status in (b"", SERVING), (OTHER_SERVICE, SERVICE_UNKNOWN):
            watch = channel.unary_stream(service + "Watch")(request, TIMEOUT_S)
            self.assertEqual(next(watch), status)
            check(b"", TIMEOUT_S)
            self.assertTrue(watch.cancel(), "the stream has ended")

    def test_a_stop_does_not_wait_for_a_health_watch(self) -> None:
        node = self.etcd_node()
        start = GrpcClient(self, node).channel.unary_stream("/grpc.health.v1.Health/Watch")
        watch = start(b"", TIMEOUT_S)
        next(watch)
        node.stop()
        self.assertIn("UNAVAILABLE", error_of(next, watch))
        self.assertNotIn("unanswered", "".join(node.log))

    def test_gzip_and_unknown_fields(self) -> None:
        value = b"compressible" * 100000
        request = MESSAGES["etcd.PutRequest"](key=b"zip", value=value).SerializeToString()
        put = self.etcd.channel.unary_unary("/etcdserverpb.KV/Put")
        put(request + b"\xf8\x01\x01", TIMEOUT_S, compression=grpc.Compression.Gzip)
        self.assertEqual(self.etcd.call("Range", key=b"zip").kvs[0].value, value)
        self.assertEqual(error_of(put, request, TIMEOUT_S, compression=grpc.Compression.Deflate),
                         "UNIMPLEMENTED drax: a request can be compressed only with gzip")

    def test_the_largest_transaction(self) -> None:
        self.etcd.call("Txn", success=puts(KEYS))
        revision = self.etcd.call("Txn", success=puts(KEYS)).header.revision
        compares = [{"key": key, "range_end": key + b"\0", "target": "MOD", "result": "GREATER",
                     "mod_revision": revision - 1} for key in KEYS]
        ranges: list[Any] = [{"request_range": {
            "key": key, "range_end": key + b"\0", "limit": 5, "sort_order": "DESCEND",
            "keys_only": True, "serializable": True, "min_mod_revision": 1,
            "min_create_revision": 1, "max_mod_revision": 2**40, "max_create_revision": 2**40}}
            for key in KEYS]
        request = {"compare": compares, "failure": ranges,
                   "success": puts(KEYS, prev_kv=True, lease=self.etcd.grant())}
        written = self.etcd.call("Txn", **request).responses
        self.assertEqual([one.response_put.prev_kv.value for one in written], KEYS)
        compares[-1]["mod_revision"] = 2**40
        read = self.etcd.call("Txn", **request).responses
        self.assertEqual([one.response_range.kvs[0].key for one in read], KEYS)
        in_json = [{"request_range": {**one["request_range"], "key": b64("many/0000"),
                                      "range_end": ""}} for one in ranges]
        response = call(self.served, "kv/txn", success=in_json, failure=in_json)
        self.assertEqual(len(response["responses"]), OPERATIONS)

    def test_the_limits_of_a_large_transaction(self) -> None:
        self.assertEqual(error_of(self.etcd.call, "Txn", success=puts([b"more", *KEYS])), TOO_MANY)
        self.assertIn("duplicate key",
                      error_of(self.etcd.call, "Txn", success=puts([KEYS[-1], *KEYS[1:]])))
        self.assertIn("more than 40960 fields",
                      error_of(self.etcd.call, "Txn", compare=[{}] * 50000))
        unequal = [{"key": b"none", "target": "VALUE", "result": "NOT_EQUAL"}] * (OPERATIONS // 2)
        self.assertFalse(self.etcd.call("Txn", compare=unequal).succeeded)
        self.assertEqual(error_of(self.etcd.call, "Txn", compare=[*unequal, {"key": b"k"}]),
                         TOO_MANY)

    def test_progress_notifications_at_a_short_interval(self) -> None:
        stream = self.etcd.stream(timeout_s=60)  # too short for ten at the default interval
        stream.create(key=b"quiet")
        stream.create(key=b"quiet", progress_notify=True)
        revision = self.etcd.put(b"elsewhere")
        notices = [stream.next() for _ in range(10)]
        self.assertEqual({(notice.watch_id, len(notice.events)) for notice in notices}, {(1, 0)})
        while notices[-1].header.revision < revision:
            notices.append(stream.next())
        self.assertEqual(notices[-1].header.revision, revision)
