"""Responses and requests that are larger than the memory of the etcd port, alone and together."""

import random
from typing import Any

import grpc
from control_group import memory_reported
from etcd_harness import EtcdNode, EtcdTestCase, b64, call, unb64
from grpc_client import GrpcClient, error_of, prefix
from harness import wait_until

MIB = 1 << 20
TIMEOUT_S = 60
# drax-etcd may use 24 MiB, and has 12 MiB for its clients. The sanitizer's allocator must give
# freed memory back, as malloc_trim does for the real one.
SMALL_NODE = memory_reported(
    128 * MIB, "quarantine_size_mb=0:allocator_release_to_os_interval_ms=0")


def fill(etcd: GrpcClient, directory: bytes, count: int, size: int) -> dict[bytes, bytes]:
    """Writes values of up to `size` bytes, in random order."""
    rng = random.Random(count)
    keys = [b"%s%04d" % (directory, number) for number in range(count)]
    pairs = {key: rng.randbytes(rng.choice([0, 200, size // 2, size, size, size])) for key in keys}
    for put in [etcd.start("Put", key=key, value=pairs[key]) for key in rng.sample(keys, count)]:
        put.result()
    return pairs


def pairs_of(kvs: Any) -> list[tuple[bytes, bytes]]:
    return [(pair.key, pair.value) for pair in kvs]


class LargeTestCase(EtcdTestCase):
    def same(self, got: list[Any], wanted: list[Any]) -> None:
        """assertEqual would print megabytes."""
        self.assertEqual([pair[0] for pair in got], [pair[0] for pair in wanted])
        self.assertTrue(got == wanted, "the values differ")


class SmallNode(LargeTestCase):
    served: EtcdNode
    pid: int

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.served = cls.class_etcd_node(env=SMALL_NODE)
        cls.pid = cls.served.etcd_pid()

    def setUp(self) -> None:
        super().setUp()
        self.etcd = GrpcClient(self, self.served)

    def tearDown(self) -> None:
        self.assertEqual(self.served.etcd_pid(), self.pid, "drax-etcd was restarted")

    def vitals(self) -> dict[str, int]:
        return self.served.status()["vitals"]["etcd"]

    def test_a_range_of_any_size_in_every_form(self) -> None:
        pairs = list(fill(self.etcd, b"r/", 500, 100_000).items())
        whole = self.etcd.call("Range", **prefix(b"r/"))
        self.same(pairs_of(whole.kvs), pairs)
        self.assertEqual((whole.count, whole.more), (500, False))

        since = sorted(pair.mod_revision for pair in whole.kvs)[400]
        recent = [(pair.key, pair.value) for pair in whole.kvs if pair.mod_revision >= since]
        cases: list[tuple[dict[str, Any], list[tuple[bytes, bytes]], bool]] = [
            ({"limit": 70}, pairs[:70], True),
            ({"limit": 70, "sort_order": "DESCEND"}, pairs[:-71:-1], True),
            ({"min_mod_revision": since}, recent, False),
            ({"min_mod_revision": since, "limit": 60}, recent[:60], True),
            ({"min_mod_revision": since, "limit": 100}, recent, False),
            ({"min_mod_revision": since, "keys_only": True}, [(k, b"") for k, _ in recent], False),
        ]
        for fields, wanted, more in cases:
            response = self.etcd.call("Range", **prefix(b"r/"), **fields)
            self.same(pairs_of(response.kvs), wanted)
            self.assertEqual((response.count, response.more), (500, more), fields)

        json = call(self.served, "kv/range", key=b64("r/"), range_end=b64("r0"), limit=200)
        self.same([(unb64(kv["key"]), unb64(kv.get("value", ""))) for kv in json["kvs"]],
                  pairs[:200])
        self.assertEqual((json["count"], json["more"]), ("500", True))

        by_time = {"sort_target": "MOD", "sort_order": "ASCEND"}
        response = self.etcd.call("Range", **prefix(b"r/"), **by_time, max_mod_revision=since - 350)
        self.same(pairs_of(response.kvs),
                  pairs_of(sorted(whole.kvs, key=lambda pair: pair.mod_revision)[:51]))
        refused = self.vitals()["refused"]
        self.assertIn("RESOURCE_EXHAUSTED drax: the result is too large",
                      error_of(self.etcd.call, "Range", **prefix(b"r/"), **by_time))
        self.assertEqual(self.vitals()["refused"], refused + 1)

    def test_a_slow_reader_keeps_its_revision(self) -> None:
        pairs = fill(self.etcd, b"s/", 200, 100_000)
        stream = GrpcClient(self, self.served).stream("RangeStream")
        stream.send(**prefix(b"s/"))
        stream.end_requests()
        parts = [stream.next().range_response]
        revision = self.etcd.call("DeleteRange", **prefix(b"s/")).header.revision
        self.etcd.call("Compact", revision=self.etcd.put(b"s/new"))
        self.assertIn("compacted",
                      error_of(self.etcd.call, "Range", **prefix(b"s/"), revision=revision - 1))
        parts += [response.range_response for response in stream.call]
        self.same([pair for part in parts for pair in pairs_of(part.kvs)], list(pairs.items()))
        self.assertEqual([(part.header.revision, part.count) for part in parts],
                         [(0, 0)] * (len(parts) - 1) + [(revision - 1, 200)])

    def test_a_large_deletion_returns_its_pairs(self) -> None:
        pairs = fill(self.etcd, b"d/", 400, 100_000)
        response = self.etcd.call("DeleteRange", **prefix(b"d/"), prev_kv=True)
        self.same(pairs_of(response.prev_kvs), list(pairs.items()))
        self.assertEqual((response.deleted, response.header.revision + 1),
                         (400, self.etcd.put(b"after")))
        self.assertEqual(self.etcd.keys(**prefix(b"d/")), [])

    def test_many_large_writes_and_reads_at_once(self) -> None:
        value = bytes(500_000)
        clients = [GrpcClient(self, self.served) for _ in range(4)]
        keys = [b"w/%d" % number for number in range(60)]
        puts = [clients[i % 4].start("Put", key=key, value=value) for i, key in enumerate(keys)]
        for put in puts:
            put.result()
        for get in [clients[i % 4].start("Range", key=key) for i, key in enumerate(keys)]:
            self.assertEqual(len(get.result().kvs[0].value), len(value))
        # Their responses do not all fit, and are fetched again without a second write.
        for put in [self.etcd.start("Put", key=key, prev_kv=True) for key in keys]:
            self.assertEqual(len(put.result().prev_kv.value), len(value))
        self.assertEqual({pair.version for pair in self.etcd.call("Range", **prefix(b"w/")).kvs},
                         {2})

    def test_a_txn_that_would_return_too_much_changes_nothing(self) -> None:
        pairs = fill(self.etcd, b"t/", 200, 100_000)
        self.assertIn("RESOURCE_EXHAUSTED", error_of(self.etcd.call, "Txn", success=[
            {"request_delete_range": {**prefix(b"t/"), "prev_kv": True}}]))
        self.assertEqual(self.etcd.keys(**prefix(b"t/"), keys_only=True), list(pairs))

    def test_events_that_are_filtered_out_hold_no_memory(self) -> None:
        stream = self.etcd.stream()
        stream.create(key=b"f", filters=["NOPUT"])
        self.etcd.put(b"f", bytes(MIB))
        stream.send(progress_request={})
        stream.next()
        self.assertLess(self.vitals()["buffered_bytes"], MIB)

    def test_watchers_wait_and_one_that_has_stopped_may_resume(self) -> None:
        pairs = fill(self.etcd, b"e/", 150, 10_000)
        streams = [GrpcClient(self, self.served).stream() for _ in range(14)]
        for stream in streams:
            stream.create(**prefix(b"e/"), prev_kv=True)
        evictions = self.vitals()["evictions"]
        revision = self.etcd.call("DeleteRange", **prefix(b"e/")).header.revision
        wait_until(lambda: self.vitals()["evictions"] > evictions, TIMEOUT_S, "an eviction")
        cut_off = 0
        for stream in streams:
            try:
                events = stream.events(150)
            except grpc.RpcError as error:
                self.assertEqual(error.code(), grpc.StatusCode.UNAVAILABLE)
                cut_off += 1
                stream = self.etcd.stream()
                stream.create(**prefix(b"e/"), prev_kv=True, start_revision=revision)
                events = stream.events(150)
            self.same([(event.kv.key, event.prev_kv.value) for event in events],
                      list(pairs.items()))
        self.assertTrue(0 < cut_off < len(streams), cut_off)


class LargeNode(LargeTestCase):
    def test_a_range_ends_within_or_beyond_what_is_held_back(self) -> None:
        """Each pair is a page. The sixth is read, but exceeds the 8 MiB, and is read again."""
        etcd = GrpcClient(self, self.etcd_node())
        pairs = [(b"h/%d" % number, bytes([number]) * 1_450_000) for number in range(7)]
        for key, value in pairs:
            etcd.put(key, value)
        for limit in (5, 6, 7):
            response = etcd.call("Range", **prefix(b"h/"), limit=limit)
            self.same(pairs_of(response.kvs), pairs[:limit])
            self.assertEqual((response.count, response.more), (7, limit < 7))

    def test_a_deletion_that_just_does_not_fit_into_one_native_message(self) -> None:
        """A native pair has two ids for a lease whose id the client chose."""
        etcd = GrpcClient(self, self.etcd_node())
        etcd.call("LeaseGrant", ID=2 ** 40, TTL=600)
        count = 1024
        value = bytes(16 * MIB // count - 60)
        for start in range(0, count, 64):
            etcd.call("Txn", success=[
                {"request_put": {"key": b"d/%04d" % number, "value": value, "lease": 2 ** 40}}
                for number in range(start, start + 64)])
        response = etcd.call("DeleteRange", **prefix(b"d/"), prev_kv=True)
        self.assertEqual(len(response.prev_kvs), count)


class LittleHistory(LargeTestCase):
    def test_a_deletion_returns_more_than_the_history_may_keep(self) -> None:
        etcd = GrpcClient(self, self.etcd_node(flags=["--history-size", "1MiB"]))
        pairs = fill(etcd, b"d/", 300, 100_000)
        response = etcd.call("DeleteRange", **prefix(b"d/"), prev_kv=True)
        self.same(pairs_of(response.prev_kvs), list(pairs.items()))

    def test_nothing_is_deleted_whose_pairs_cannot_be_returned(self) -> None:
        etcd = GrpcClient(self, self.etcd_node(flags=["--quota", "64MiB"]))
        pairs = list(fill(etcd, b"d/", 400, 100_000).items())
        self.assertIn("RESOURCE_EXHAUSTED",
                      error_of(etcd.call, "DeleteRange", **prefix(b"d/"), prev_kv=True))
        response = etcd.call("DeleteRange", key=b"d/", range_end=b"d/0200", prev_kv=True)
        self.same(pairs_of(response.prev_kvs), pairs[:200])
        self.assertEqual(len(etcd.keys(**prefix(b"d/"), keys_only=True)), 200)

    def test_large_deletions_wait_for_room_in_the_history(self) -> None:
        etcd = GrpcClient(self, self.etcd_node(env=SMALL_NODE, flags=["--quota", "128MiB"]))
        pairs = [fill(etcd, b"%d/" % number, 110, 100_000) for number in range(10)]
        for wanted, deletion in [
            (wanted, etcd.start("DeleteRange", **prefix(b"%d/" % number), prev_kv=True))
            for number, wanted in enumerate(pairs)
        ]:
            self.same(pairs_of(deletion.result().prev_kvs), list(wanted.items()))
