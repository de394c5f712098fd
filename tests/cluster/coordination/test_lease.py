"""Contract section 2, leases: on one node through REQ and DEALER, on three over the loss of a leader,
and over restarts."""

import time
import unittest

import zmq

from harness import PATIENCE_S, DraxTestCase, Node, ServerTestCase, put_until_done, wait_until
from wire import RpcError, pair_keys


class OneNode(ServerTestCase):
    def short_lease(self, ttl_ms, names):
        """Grants a lease and attaches keys to it in one txn. Returns the times before and after the
        grant, the lease, and the txn's revision.

        One slow fsync can outlast a short lease. If the lease has expired, and not early, this
        starts again.
        """
        for _ in range(20):
            sent = time.monotonic()
            lease = self.c.call("lease_grant", ttl_ms)["lease"]
            granted = time.monotonic()
            puts = [["put", [self.key(name), "v", {"lease": lease}]] for name in names]
            try:
                return sent, granted, lease, self.c.call("txn", [], puts, [])["revision"]
            except RpcError as error:
                self.assertEqual(error.code, "LEASE_NOT_FOUND")
                self.assertGreaterEqual(time.monotonic() - sent, ttl_ms / 1000)
        self.fail(f"no write completed within {ttl_ms} ms of a grant")

    def test_req_and_dealer(self):
        for kind in (zmq.REQ, zmq.DEALER):
            with self.subTest(kind=kind), self.server.client(kind=kind) as c:
                granted = c.call("lease_grant", 60000)
                self.assertEqual(granted["ttl_ms"], 60000)
                lease = granted["lease"]
                self.assertEqual(c.call("lease_get", lease)["lease"], lease)
                self.assertEqual(c.call("lease_keepalive", lease)["lease"], lease)
                self.assertIn("revision", c.call("lease_revoke", lease))

    def test_granting_and_renewing_change_no_revision(self):
        before = self.c.call("ping")["revision"]
        leases = [self.c.call("lease_grant", 60000)["lease"] for _ in range(10)]
        self.assertEqual(len(set(leases)), 10)
        self.assertTrue(all(0 < lease < 2**53 for lease in leases))
        self.c.call("lease_keepalive", leases[0])
        self.c.call("lease_revoke", leases[1])  # without keys
        self.assertEqual(self.c.call("ping")["revision"], before)

    def test_unknown_leases(self):
        lease = self.c.call("lease_grant", 60000)["lease"]
        self.c.call("lease_revoke", lease)
        for method in ("lease_get", "lease_keepalive", "lease_revoke"):
            self.fails("LEASE_NOT_FOUND", self.c.call, method, lease)
            self.fails("LEASE_NOT_FOUND", self.c.call, method, 2**53 - 1)
        self.fails("LEASE_NOT_FOUND", self.c.call, "put", self.key("a"), "v", lease=lease)
        self.fails("LEASE_NOT_FOUND", self.c.call, "atomic_put", self.key("a"), "v", None, lease=lease)
        self.fails("KEY_NOT_FOUND", self.c.call, "get", self.key("a"))

    def test_invalid(self):
        for params in ([], [0], [-1], [1.5], ["1"], [None], [2**53], [1, 1], [1, {"ttl_ms": 1}]):
            self.fails("INVALID_ARGUMENT", self.c.call, "lease_grant", *params)
        for method in ("lease_get", "lease_keepalive", "lease_revoke"):
            for params in ([], [0], ["1"], [2**53], [1, 2]):
                self.fails("INVALID_ARGUMENT", self.c.call, method, *params)
        self.fails("INVALID_ARGUMENT", self.c.call, "put", "k", "v", lease=1, ttl_ms=1)

    def test_a_key_tells_its_lease_and_time(self):
        lease = self.c.call("lease_grant", 60000)["lease"]
        self.c.call("put", self.key("a"), "v", lease=lease)
        got = self.c.call("get", self.key("a"))
        self.assertEqual(got["lease"], lease)
        self.assertTrue(50000 < got["ttl_ms"] <= 60000)
        time.sleep(0.05)
        later = self.c.call("lease_get", lease)["ttl_ms"]
        self.assertLess(later, got["ttl_ms"])
        renewed = time.monotonic()
        self.assertGreaterEqual(self.c.call("lease_keepalive", lease)["ttl_ms"], 59000)
        left_ms = self.c.call("get", self.key("a"))["ttl_ms"]
        self.assertGreaterEqual(left_ms, 59990 - (time.monotonic() - renewed) * 1000)

    def test_writing_without_the_lease_detaches(self):
        lease = self.c.call("lease_grant", 60000)["lease"]
        for name in ("put", "atomic", "ttl", "other", "same"):
            self.c.call("put", self.key(name), "v", lease=lease)
        other = self.c.call("lease_grant", 60000)["lease"]
        self.c.call("put", self.key("put"), "w")
        index = self.c.call("get", self.key("atomic"))["index"]
        self.c.call("atomic_put", self.key("atomic"), "w", index)
        self.c.call("put", self.key("ttl"), "w", ttl_ms=600000)
        self.c.call("put", self.key("other"), "w", lease=other)
        self.c.call("put", self.key("same"), "w", lease=lease)
        self.assertNotIn("lease", self.c.call("get", self.key("put")))
        self.assertNotIn("ttl_ms", self.c.call("get", self.key("put")))
        self.c.call("lease_revoke", lease)
        left = pair_keys(self.c.call("list", self.d, keys_only=True))
        self.assertEqual(left, [self.key(name).encode() for name in ("atomic", "other", "put", "ttl")])
        self.c.call("lease_revoke", other)
        self.fails("KEY_NOT_FOUND", self.c.call, "get", self.key("other"))

    def test_revoking_is_one_change(self):
        lease = self.c.call("lease_grant", 60000)["lease"]
        for msgid in [self.c.send("put", self.key(i), "v", {"lease": lease}) for i in range(3000)]:
            before = self.c.answer(msgid)["revision"]
        self.assertEqual(self.c.call("lease_revoke", lease)["revision"], before + 1)
        self.assertEqual(self.c.call("range", self.key(""), self.d + "0")["count"], 0)

    def test_gone_not_before_and_soon_after(self):
        lives = {ttl_ms: self.short_lease(ttl_ms, [f"{ttl_ms}/{i}" for i in range(5)])
                 for ttl_ms in (100, 400, 900)}
        for ttl_ms in lives:  # each is due after the lease of its name
            self.c.call("put", self.key(f"after/{ttl_ms}"), "v", ttl_ms=ttl_ms + 1)
        deadline = time.monotonic() + PATIENCE_S
        while lives:
            self.assertLess(time.monotonic(), deadline)
            for ttl_ms, (sent, _, lease, _) in list(lives.items()):
                overdue = not self.c.call("exists", self.key(f"after/{ttl_ms}"))["exists"]
                count = self.c.call("range", self.key(f"{ttl_ms}/"), self.key(f"{ttl_ms}0"))["count"]
                answered = time.monotonic()
                self.assertIn(count, (0, 5))
                if count:
                    self.assertFalse(overdue)
                else:
                    self.assertGreaterEqual(answered - sent, ttl_ms / 1000)
                    self.fails("LEASE_NOT_FOUND", self.c.call, "lease_keepalive", lease)
                    del lives[ttl_ms]
            time.sleep(0.01)
        wait_until(lambda: not self.c.call("exists", self.key("after/900"))["exists"], PATIENCE_S,
                   "the last expiry, which would disturb the next test")

    def test_an_expiry_is_one_change(self):
        *_, written = self.short_lease(300, range(10))
        wait_until(lambda: self.c.call("range", self.key(""), self.d + "0")["count"] == 0, 10, "the end")
        self.assertEqual(self.c.call("ping")["revision"], written + 1)

    def test_keepalives_keep_it(self):
        lease = self.c.call("lease_grant", 3000)["lease"]
        self.c.call("put", self.key("a"), "v", lease=lease)
        end = time.monotonic() + 5
        while time.monotonic() < end:
            asked = time.monotonic()
            self.c.call("lease_keepalive", lease)
            self.assertTrue(self.c.call("exists", self.key("a"))["exists"])
            time.sleep(max(0, asked + 0.1 - time.monotonic()))
        wait_until(lambda: not self.c.call("exists", self.key("a"))["exists"], 10, "the end")
        self.assertGreaterEqual(time.monotonic() - asked, 3)

    def test_many_leases(self):
        begin = time.monotonic()
        sent = [self.c.send("lease_grant", 8000) for _ in range(2000)]
        leases = [self.c.answer(msgid)["lease"] for msgid in sent]
        for msgid in [self.c.send("put", self.key(i), "v", {"lease": lease})
                      for i, lease in enumerate(leases)]:
            self.c.answer(msgid)
        while count := self.c.call("range", self.key(""), self.d + "0", count_only=True)["count"]:
            self.assertTrue(count == 2000 or time.monotonic() - begin >= 8)
            self.assertLess(time.monotonic() - begin, PATIENCE_S)
            time.sleep(0.02)

    def test_given_again(self):
        options = {"client": self.d[-32:]}
        first = self.c.call("lease_grant", 60000, **options, seq=1)
        self.assertEqual(self.client(self.server).call("lease_grant", 60000, **options, seq=1), first)
        self.assertNotEqual(self.c.call("lease_grant", 60000, **options, seq=2)["lease"], first["lease"])
        self.fails("INVALID_ARGUMENT", self.c.call, "lease_grant", 60001, **options, seq=1)
        revoked = self.c.call("lease_revoke", first["lease"], **options, seq=3)
        self.assertEqual(self.c.call("lease_revoke", first["lease"], **options, seq=3), revoked)

    def test_over_a_restart(self):
        node = self.node("restarted")
        asked = time.monotonic()
        short, long = (node.call("lease_grant", ttl_ms)["lease"] for ttl_ms in (2500, 600000))
        node.call("put", "short", "v", lease=short)
        node.call("put", "long", "v", lease=long)
        node.crash()
        node.start()
        left_ms = node.call("lease_get", long)["ttl_ms"]
        self.assertTrue(599990 - (time.monotonic() - asked) * 1000 <= left_ms <= 600000)
        self.assertEqual(node.call("get", "long")["lease"], long)
        node.call("put", "after", "v", ttl_ms=2501)

        def gone():
            overdue = not node.call("exists", "after")["exists"]
            exists = node.call("exists", "short")["exists"]
            self.assertFalse(exists and overdue)
            return not exists
        wait_until(gone, PATIENCE_S, "the end of the short one")
        self.assertGreaterEqual(time.monotonic() - asked, 2.49)
        self.assertGreater(node.call("lease_grant", 1000)["lease"], long)


class Rebuilt(DraxTestCase):
    def test_the_ids_of_the_lost_cluster_mean_nothing(self):
        node = self.node()
        lease = node.call("lease_grant", 60000)["lease"]
        token = node.call("lock", "job", ttl_ms=60000)["token"]
        node.stop()
        node.wipe()
        node.start()
        new_lease = node.call("lease_grant", 60000)["lease"]
        new_token = node.call("lock", "job", ttl_ms=60000)["token"]
        self.fails("LEASE_NOT_FOUND", node.call, "lease_keepalive", lease)
        self.fails("LOCK_LOST", node.call, "unlock", "job", token)
        self.assertTrue(token < new_lease < new_token < 2**53)


class ThreeNodes(DraxTestCase):
    def setUp(self):
        super().setUp()
        self.c3 = self.cluster(3)

    def test_over_the_loss_of_the_leader(self):
        leader = self.c3.leader()
        others = self.c3.followers()
        asked = time.monotonic()
        kept, lost = (others[0].call("lease_grant", 5000)["lease"] for _ in range(2))
        others[1].call("put", "kept", "v", lease=kept)
        leader.call("put", "lost", "v", lease=lost)
        leader.crash()
        put_until_done(others[0], "x", "y", PATIENCE_S)
        renewed_at = time.monotonic()
        renewed = others[1].call("lease_keepalive", kept)
        self.assertEqual(renewed["ttl_ms"], 5000)
        wait_until(lambda: not others[0].call("exists", "lost")["exists"], 20, "the end")
        self.assertGreaterEqual(time.monotonic() - asked, 4.99)
        self.assertTrue(others[1].call("exists", "kept")["exists"] or time.monotonic() - renewed_at >= 4.99)
        Node.start(leader)
        wait_until(lambda: not leader.call("exists", "kept")["exists"], 20, "the end of the other")
        self.assertGreaterEqual(time.monotonic() - renewed_at, 4.99)

    def test_an_outage_does_not_use_up_the_ttls(self):
        ttl_ms = 8000
        leader = self.c3.leader()
        away, survivor = self.c3.followers()
        away.stop()
        lease = survivor.call("lease_grant", ttl_ms)["lease"]
        survivor.call("put", "leased", "v", lease=lease)
        survivor.call("lock", "locked", ttl_ms=ttl_ms)
        survivor.call("put", "timed", "v", ttl_ms=ttl_ms)
        leader.crash()
        time.sleep(ttl_ms / 1000 + 0.5)
        Node.start(away)
        put_until_done(survivor, "x", "y", 30)
        for key in ("leased", "locked", "timed"):  # 2 s of the outage count
            self.assertIn(survivor.call("get", key)["ttl_ms"], range(2, ttl_ms - 2000 + 1), key)
        survivor.call("lease_keepalive", lease)

    def test_every_node_serves(self):
        for i, node in enumerate(self.c3.nodes):
            other = self.c3.nodes[(i + 1) % 3]
            lease = node.call("lease_grant", 60000)["lease"]
            other.call("put", f"s/{i}", "v", lease=lease)
            self.assertEqual(node.call("get", f"s/{i}")["lease"], lease)
            self.assertEqual(other.call("lease_get", lease)["lease"], lease)
            other.call("lease_revoke", lease)
            self.fails("KEY_NOT_FOUND", node.call, "get", f"s/{i}")


if __name__ == "__main__":
    unittest.main()
