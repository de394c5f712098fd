"""Counters, and compare-and-swap on a key with a TTL."""

import asyncio
import concurrent.futures
import dataclasses
import re

import drax
from drax import txn
from test_open import PATIENCE_S, OpenCase

LONG_S = 3600


class Counters(OpenCase):
    def setUp(self) -> None:
        super().setUp()
        self.db = self.open()

    def assert_expire_together(self, *keys: str) -> None:
        (ttl,) = {pair.ttl for pair in self.db.txn(then=map(txn.pair, keys)).results}
        self.assertTrue(ttl and LONG_S / 2 < ttl <= LONG_S, ttl)

    def test_only_a_key_without_a_deadline_gets_the_ttl(self) -> None:
        db = self.db
        self.assertEqual((db.incr("new", ttl=LONG_S), db.incr("plain", -5)), (1, -5))
        self.assertEqual((db.incr("new", 2, ttl=1), db.incr("new"), db.incr("plain")), (3, 4, -4))
        self.assert_expire_together("new")
        self.assertIsNone(db.pair("plain").ttl)
        self.assertEqual(db.incr("plain", ttl=LONG_S), -3)
        self.assert_expire_together("plain")
        lease = db.lease(LONG_S)
        db.put("leased", "41\n", lease=lease)
        self.assertEqual((db.incr("leased", ttl=1), db.pair("leased").lease), (42, lease.id))

    def test_24_clients_lose_nothing_and_keep_the_deadline(self) -> None:
        def count(key: str) -> list[int]:
            with drax.connect(self.home, timeout=PATIENCE_S) as db:
                return [db.incr(key, ttl=LONG_S) for _ in range(5)]

        self.db.txn(then=[txn.put(key, "0", ttl=LONG_S) for key in ("hits", "idle")])
        with concurrent.futures.ThreadPoolExecutor(24) as pool:
            for key in "hits", "missing":
                self.assertEqual(sorted(sum(pool.map(count, [key] * 24), [])), [*range(1, 121)])
        self.assert_expire_together("hits", "idle")

    def test_bad_input_changes_nothing(self) -> None:
        db = self.db
        for value in b"", b"x", b"1.5", b"1_0", b"9" * 5000, b"%d" % 2**63, b"%d" % (2**63 - 1):
            db.put("n", value)
            self.assertRaisesRegex(drax.InvalidArgument, "64.bit", db.incr, "n")
            self.assertEqual(db.get("n"), value)
        db.put("n", "1")
        self.assertRaises(TypeError, db.incr, "n", 1.5)
        self.assertRaises(drax.Usage, db.incr, "n", ttl=0)
        self.assertRaises(drax.Usage, db.incr, "n", 2**63)
        for key in "n", "missing":
            self.assertRaises(drax.LockLost, db.incr, key, fence=drax.Fence("lock", 1))
        self.assertEqual(db.list(), [db.pair("n")])
        self.assertEqual(db.get("n"), b"1")

    def test_a_busy_counter_takes_one_request_for_each_call(self) -> None:
        async def main() -> list[int]:
            async with drax.aio.connect(self.home, timeout=PATIENCE_S) as db:
                return await asyncio.gather(*(db.incr("n") for _ in range(24)))

        self.assertEqual(sorted(asyncio.run(main())), [*range(1, 25)])
        counts = re.findall(r'method="(get|add|txn)",code="OK"} ([1-9].*)', self.db.metrics())
        self.assertEqual(counts, [("add", "24")])

    def test_a_transaction_counts(self) -> None:
        db, parts = self.db, [txn.incr("a", ttl=LONG_S), txn.incr("b", -(2**63), ttl=LONG_S)]
        self.assertEqual(db.txn(then=[*parts, txn.incr("a", 2)]).results, [1, -(2**63), 3])
        self.assertRaises(drax.InvalidArgument, db.txn, then=parts)
        self.assertEqual(db.get("a"), b"3")
        self.assert_expire_together("a", "b")

    def test_compare_and_swap_keeps_the_deadline(self) -> None:
        db = self.db
        old = db.txn(then=[txn.put(key, "0", ttl=LONG_S) for key in ("k", "idle")]).revision
        new = db.put("k", "1", if_index=old, keep_lease=True, ttl=2 * LONG_S)
        for error, key, index in (
            (drax.KeyModified, "k", old),
            (drax.KeyModified, "missing", old),
            (drax.KeyExists, "k", 0),
        ):
            self.assertRaises(error, db.put, key, "2", if_index=index, keep_lease=True)
        db.put("new", "1", if_index=0, keep_lease=True, ttl=LONG_S)
        self.assertIsNotNone(db.pair("new").ttl)
        self.assertRaisesRegex(drax.Usage, "txn.index", txn.put, "k", "", if_index=1, keep_lease=1)
        self.assertEqual(db.pair("k"), drax.Pair("k", b"1", new))
        self.assert_expire_together("k", "idle")

    def test_the_ttl_of_a_pair(self) -> None:
        db = self.db
        plain = drax.Pair("k", b"v", db.put("k", "v", ttl=LONG_S))
        for pair in db.pair("k"), db.pair("k", full=True):
            self.assertTrue(pair.ttl and LONG_S / 2 < pair.ttl <= LONG_S)
            self.assertEqual((pair, hash(pair), repr(pair)), (plain, hash(plain), repr(plain)))
        self.assertEqual(dataclasses.astuple(db.pair("k"))[3:], (None, None, None))
        self.assertIsNone(db.list()[0].ttl)
