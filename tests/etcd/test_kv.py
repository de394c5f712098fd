"""The KV service: ranges, transactions, compaction and etcd's error texts."""

import random
from typing import Any

from etcd_harness import EtcdNode, EtcdTestCase
from grpc_client import GrpcClient, GrpcTestCase, error_of, prefix
from harness import wait_until

DEACTIVATE = 2
COMPACTED = "OUT_OF_RANGE etcdserver: mvcc: required revision has been compacted"
FUTURE = "OUT_OF_RANGE etcdserver: mvcc: required revision is a future revision"


def put(key: bytes, **fields: Any) -> dict[str, Any]:
    return {"request_put": {"key": key, **fields}}


def get(key: bytes, **fields: Any) -> dict[str, Any]:
    return {"request_range": {"key": key, **fields}}


def delete(key: bytes, **fields: Any) -> dict[str, Any]:
    return {"request_delete_range": {"key": key, **fields}}


def nested(*operations: dict[str, Any], levels: int = 1, **fields: Any) -> dict[str, Any]:
    txn = {"request_txn": {"success": list(operations), **fields}}
    return txn if levels == 1 else nested(txn, levels=levels - 1)


class Kv(GrpcTestCase):
    def test_sorting_and_filters_apply_to_all_pages(self) -> None:
        keys = [b"page/%03d" % i for i in range(300)]  # 3 MB, so three native pages
        self.etcd.put_all(keys, b"v" * 10000)
        first, second = self.etcd.put(keys[299], b"a"), self.etcd.put(keys[5], b"z")
        span = prefix(b"page/")
        cases: list[tuple[dict[str, Any], list[bytes], bool]] = [
            ({}, keys, False),
            ({"sort_order": "DESCEND"}, keys[::-1], False),
            ({"limit": 250}, keys[:250], True),
            ({"limit": 300}, keys, False),
            ({"limit": 250, "sort_order": "DESCEND"}, keys[:49:-1], True),
            ({"limit": 2, "sort_order": "DESCEND", "sort_target": "MOD"}, keys[5::294], True),
            ({"limit": 2, "sort_order": "DESCEND", "sort_target": "CREATE"}, keys[200:202], True),
            ({"limit": 1, "sort_target": "VALUE", "keys_only": True}, [keys[299]], True),
            ({"limit": 1, "min_mod_revision": first}, [keys[5]], True),
            ({"limit": 1, "min_mod_revision": second}, [keys[5]], False),
            ({"max_create_revision": first - 3}, keys[:100], False),
            ({"count_only": True, "limit": 1}, [], False),
        ]
        for fields, wanted, more in cases:
            with self.subTest(**fields):
                got = self.etcd.call("Range", **span, **fields)
                self.assertEqual(([pair.key for pair in got.kvs], got.more, got.count),
                                 (wanted, more, 300))
                self.assertTrue(all(bool(pair.value) != fields.get("keys_only", False)
                                    for pair in got.kvs))
                in_txn = self.etcd.call("Txn", success=[{"request_range": {**span, **fields}}])
                self.assertEqual(list(in_txn.responses[0].response_range.kvs), list(got.kvs))

    def test_the_pages_of_a_range_are_of_one_revision(self) -> None:
        self.etcd.put_all([b"snap/m%03d" % i for i in range(300)], b"v" * 10000)
        both = [put(b"snap/a"), put(b"snap/z")]
        self.etcd.call("Txn", success=both)
        for _ in range(10):
            read = self.etcd.start("Range", **prefix(b"snap/"))
            while not read.done():
                self.etcd.call("Txn", success=both)
            pairs = read.result().kvs
            self.assertEqual(pairs[0].mod_revision, pairs[-1].mod_revision)

    def test_keys_and_bounds_beyond_the_longest_key(self) -> None:
        longest = b"long/" + b"\xff" * 4091
        self.etcd.put_all([longest, b"long0"])
        self.assertIn("INVALID_ARGUMENT drax: a key", error_of(self.etcd.put, longest + b"x"))
        self.assertEqual(self.etcd.keys(key=longest + b"x"), [])
        self.assertEqual(self.etcd.keys(key=b"long/", range_end=longest + b"\0"), [longest])
        self.assertEqual(self.etcd.keys(key=longest + b"\0", range_end=b"long1"), [b"long0"])
        self.assertEqual(self.etcd.keys(key=b"\xff" * 5000, range_end=b"\0"), [])
        self.assertEqual(self.etcd.call("DeleteRange", key=longest + b"x").deleted, 0)
        self.assertTrue(self.etcd.call("Txn", compare=[{"key": longest + b"x"}]).succeeded)

    def test_every_key_can_be_deleted(self) -> None:
        """Drax's own protocol refuses a deletion with two empty ends."""
        etcd = GrpcClient(self, self.etcd_node())
        everything: dict[str, Any] = {"key": b"\0", "range_end": b"\0"}
        etcd.put_all([b"\0", b"/", b"\xff"])
        self.assertEqual(etcd.call("DeleteRange", **everything).deleted, 3)
        etcd.put(b"k")
        etcd.call("Txn", success=[delete(**everything)])
        self.assertEqual(etcd.keys(**everything), [])

    def test_comparisons(self) -> None:
        lease = self.etcd.grant()
        revision = self.etcd.put(b"compared", b"m", lease=lease)
        cases: list[tuple[bytes, str, str, dict[str, Any], bool]] = [
            (b"compared", "CREATE", "EQUAL", {"create_revision": revision}, True),
            (b"compared", "MOD", "LESS", {"mod_revision": 2 ** 62}, True),
            (b"compared", "LEASE", "EQUAL", {"lease": lease}, True),
            (b"compared", "VERSION", "EQUAL", {"mod_revision": 1}, False),
            (b"compared", "VALUE", "GREATER", {"value": b"a"}, True),
            (b"missing", "VALUE", "NOT_EQUAL", {"value": b"a"}, False),
            (b"missing", "VERSION", "GREATER", {"version": -1}, True),
            (b"missing", "VERSION", "EQUAL", {"version": -1}, False),
        ]
        for key, target, result, operand, holds in cases:
            with self.subTest(key=key, target=target, result=result):
                compare = {"key": key, "target": target, "result": result, **operand}
                self.assertEqual(self.etcd.call("Txn", compare=[compare]).succeeded, holds)

    def test_a_transaction_returns_previous_pairs_and_the_past(self) -> None:
        old = self.etcd.put(b"t/a", b"1")
        self.etcd.put(b"t/a", b"2")
        before = self.etcd.put(b"t/b", b"3")
        done = self.etcd.call("Txn", success=[
            delete(b"t/none"), put(b"t/a", ignore_value=True, prev_kv=True),
            get(b"t/a", revision=old), delete(b"t/b", prev_kv=True), get(**prefix(b"t/"))])
        results = [getattr(each, each.WhichOneof("response")) for each in done.responses]
        self.assertEqual([each.header.revision for each in results], [before] + [before + 1] * 4)
        self.assertEqual((results[0].deleted, results[1].prev_kv.value, results[2].kvs[0].value,
                          results[3].prev_kvs[0].value), (0, b"2", b"1", b"3"))
        self.assertEqual([(pair.value, pair.version) for pair in results[4].kvs], [(b"2", 3)])

    def test_an_unreadable_revision_fails_only_its_branch(self) -> None:
        old, floor = self.etcd.put(b"c"), self.etcd.put(b"c")
        self.etcd.call("Compact", revision=floor)
        self.assertEqual(error_of(self.etcd.call, "Compact", revision=floor), COMPACTED)
        self.assertEqual(error_of(self.etcd.call, "Compact", revision=2 ** 60), FUTURE)
        for revision, error in (old, COMPACTED), (2 ** 60, FUTURE):
            branch = [put(b"unwritten"), get(b"c", revision=revision)]
            self.assertEqual(error_of(self.etcd.keys, key=b"c", revision=revision), error)
            self.assertEqual(error_of(self.etcd.call, "Txn", success=branch), error)
            self.assertTrue(self.etcd.call("Txn", failure=branch).succeeded)
            inner = nested(branch[1], failure=[get(b"c", revision=2 ** 60 + old - revision)])
            self.assertEqual(error_of(self.etcd.call, "Txn", success=[branch[0], inner]), error)
        self.assertEqual(self.etcd.keys(key=b"unwritten"), [])
        self.assertEqual(self.etcd.keys(key=b"c", revision=floor), [b"c"])

    def test_nested_transactions_at_their_limits(self) -> None:
        wide = [nested(*(put(b"wide/%d/%d" % (i, j)) for j in range(64))) for i in range(64)]
        revision = self.etcd.call("Txn", success=wide).header.revision
        unchanged = {**prefix(b"wide/"), "target": "MOD", "mod_revision": revision}
        deep = nested(get(**prefix(b"wide/"), limit=1), levels=13, compare=[unchanged])
        response = self.etcd.call("Txn", success=[put(b"wide/new"), deep])
        for _ in range(13):
            response = response.responses[-1].response_txn
        self.assertTrue(response.succeeded)
        self.assertEqual(response.responses[0].response_range.count, 64 * 64 + 1)

    def test_refusals(self) -> None:
        invalid = "INVALID_ARGUMENT etcdserver: "
        cases: list[tuple[str, dict[str, Any], str]] = [
            ("Range", {}, invalid + "key is not provided"),
            ("DeleteRange", {}, invalid + "key is not provided"),
            ("Put", {"key": b"r", "ignore_value": True}, invalid + "key not found"),
            ("Put", {"key": b"r", "value": b"v", "ignore_value": True}, invalid + "value is"),
            ("Put", {"key": b"r", "lease": 1, "ignore_lease": True}, invalid + "lease is"),
            ("Put", {"key": b"r", "value": bytes(1572850)}, invalid + "request is too large"),
            ("Put", {"key": b"r", "lease": -7}, "NOT_FOUND etcdserver: requested lease not found"),
            ("Txn", {"failure": [get(b"r")] * 129}, invalid + "too many operations in txn request"),
            ("Txn", {"failure": [put(b"r"), put(b"r")]}, invalid + "duplicate key given in txn"),
            ("Txn", {"success": [put(b"r"), delete(b"q", range_end=b"s")]}, invalid + "duplicate"),
            ("Txn", {"success": [put(b"r"), nested(put(b"r"))]}, invalid + "duplicate"),
            ("Txn", {"success": [nested(delete(b"r")), nested(put(b"r"))]}, invalid + "duplicate"),
            ("Txn", {"success": [nested(*[get(b"r")] * 128)]}, invalid + "too many operations"),
            ("Txn", {"success": [nested(levels=14)]}, "INVALID_ARGUMENT drax: transactions can be"),
            ("LeaseGrant", {"TTL": 9000000001}, "OUT_OF_RANGE etcdserver: too large lease TTL"),
            ("Alarm", {"action": "ACTIVATE"}, "UNIMPLEMENTED drax: "),
        ]
        for method, fields, wanted in cases:
            with self.subTest(method=method, wanted=wanted):
                self.assertIn(wanted, error_of(self.etcd.call, method, **fields))
        self.assertEqual(len(self.etcd.call("Txn", success=[get(b"r")] * 128).responses), 128)

    def test_a_native_lock_protects_its_key(self) -> None:
        self.server.call("lock", "held", ttl_ms=600000)
        self.assertIn("FAILED_PRECONDITION drax: ", error_of(self.etcd.put, b"held"))

    def test_more_writes_at_once_than_a_connection_carries(self) -> None:
        clients = [GrpcClient(self, self.server) for _ in range(7)]  # two share a native connection
        writes = [client.start("Put", key=b"many") for client in (clients[0], clients[6]) * 800]
        self.assertEqual(len({write.result().header.revision for write in writes}), 1600)
        self.assertEqual(self.etcd.call("Range", key=b"many").kvs[0].version, 1600)


class Quota(EtcdTestCase):
    def fill(self, etcd: GrpcClient) -> None:
        value = random.Random(1).randbytes(100000)

        def put_all() -> None:
            for number in range(1000):
                etcd.put(b"data/%d" % number, value)

        self.assertEqual(error_of(put_all),
                         "RESOURCE_EXHAUSTED etcdserver: mvcc: database space exceeded")

    def runbook_check(self, nodes: list[EtcdNode]) -> None:
        """What etcd's manual says to do about a full quota, without a pause between the steps."""
        members = [GrpcClient(self, node) for node in nodes]
        etcd = members[0]
        self.fill(etcd)
        deletion = etcd.call("DeleteRange", **prefix(b"data/"))
        self.assertGreater(deletion.deleted, 0)
        etcd.call("Compact", revision=deletion.header.revision)
        for member in members:
            member.call("Defragment")
            self.assertEqual(list(member.call("Alarm", action=DEACTIVATE).alarms), [])
            member.put(b"again")

    def test_the_runbook_for_a_full_store(self) -> None:
        self.runbook_check([self.etcd_node(flags=["--quota", "16MiB"])])

    def test_the_runbook_for_a_full_cluster(self) -> None:
        self.runbook_check(self.etcd_cluster(3, flags=["--quota", "16MiB"]).nodes)

    def test_defragment_succeeds_if_nothing_can_be_freed(self) -> None:
        node = self.etcd_node(flags=["--quota", "32MiB"])
        self.fill(GrpcClient(self, node))
        node.flags = ["--quota", "16MiB"]
        node.restart()
        wait_until(lambda: not node.status()["vitals"]["freeing"] and node.status()["no_space"],
                   60, "the end of storage's work")
        etcd = GrpcClient(self, node)
        etcd.call("Defragment")
        self.assertEqual(len(etcd.call("Alarm").alarms), 1)
