"""The Lease, Lock and Election services."""

from grpc_client import GrpcTestCase, error_of, prefix
from harness import wait_until


class LeasesAndLocks(GrpcTestCase):
    def queue_wait(self, name: bytes, length: int) -> None:
        wait_until(lambda: len(self.etcd.keys(**prefix(name + b"/"))) == length, 30,
                   f"a queue of {length}")

    def test_a_lost_lease_is_not_an_error(self) -> None:
        lease = self.etcd.call("LeaseGrant", TTL=0)
        self.assertEqual(lease.TTL, 2)
        wait_until(lambda: self.etcd.call("LeaseTimeToLive", ID=lease.ID).TTL == -1, 30, "expiry")
        self.assertEqual(error_of(self.etcd.call, "LeaseRevoke", ID=lease.ID),
                         "NOT_FOUND etcdserver: requested lease not found")

    def test_renewals_are_answered_in_order(self) -> None:
        wanted = [(self.etcd.grant(600), 600), (-5, 0), (self.etcd.grant(700), 700), (0, 0)] * 100
        stream = self.etcd.stream("LeaseKeepAlive")
        for lease, _ in wanted:
            stream.send(ID=lease)
        stream.end_requests()
        self.assertEqual([(response.ID, response.TTL) for response in stream.call], wanted)

    def test_keys_and_leases_beyond_one_page(self) -> None:
        grants = [self.etcd.start("LeaseGrant", TTL=600) for _ in range(1001)]
        leases = {grant.result().ID for grant in grants}
        self.assertLessEqual(leases, {lease.ID for lease in self.etcd.call("LeaseLeases").leases})
        keys = [b"%03d" % i + b"k" * 4000 for i in range(300)]
        self.etcd.put_all(keys, lease=min(leases))
        got = self.etcd.call("LeaseTimeToLive", ID=min(leases), keys=True)
        self.assertEqual((list(got.keys), got.grantedTTL), (keys, 600))

    def test_a_lock_is_passed_on_in_order_and_skips_who_gave_up(self) -> None:
        leases = [self.etcd.grant() for _ in range(4)]
        held = self.etcd.call("Lock", name=b"l", lease=leases[0])
        self.assertEqual(held.key, b"l/%x" % leases[0])
        self.assertEqual(self.etcd.call("Lock", name=b"l", lease=leases[0]).key, held.key)
        waiters = []
        for lease in leases[1:]:
            waiters.append(self.etcd.start("Lock", name=b"l", lease=lease))
            self.queue_wait(b"l", 1 + len(waiters))
        waiters[0].cancel()
        self.queue_wait(b"l", 3)
        unlocked = self.etcd.call("Unlock", key=held.key).header.revision
        self.assertGreaterEqual(waiters[1].result().header.revision, unlocked)
        self.assertFalse(waiters[2].done())
        revoked = self.etcd.call("LeaseRevoke", ID=leases[2]).header.revision
        self.assertGreaterEqual(waiters[2].result().header.revision, revoked)

    def test_a_waiter_whose_lease_has_ended_does_not_get_the_lock(self) -> None:
        held, lease = self.etcd.call("Lock", name=b"x"), self.etcd.grant()
        waiter = self.etcd.start("Lock", name=b"x", lease=lease)
        self.queue_wait(b"x", 2)
        self.etcd.call("LeaseRevoke", ID=lease)
        self.etcd.call("Unlock", key=held.key)
        self.assertEqual(error_of(waiter.result), "UNKNOWN mutex: session is expired")

    def test_a_native_lock_and_an_etcd_lock_refuse_each_other(self) -> None:
        for lease in self.etcd.grant(600), self.etcd.call("LeaseGrant", ID=-77, TTL=600).ID:
            held = self.etcd.call("Lock", name=b"both", lease=lease)
            self.fails("KEY_EXISTS", self.server.call, "lock", "both", ttl_ms=600_000)
            self.etcd.call("Unlock", key=held.key)
            token = self.server.call("lock", "both", ttl_ms=600_000)["token"]
            for method in "Lock", "Campaign":
                self.assertRegex(error_of(self.etcd.call, method, name=b"both", lease=lease),
                                 "^FAILED_PRECONDITION .*native")
            self.server.call("unlock", "both", token)

    def test_an_election(self) -> None:
        self.assertEqual(error_of(self.etcd.call, "Leader", name=b"e"),
                         "UNKNOWN election: no leader")
        observer = self.etcd.stream("Observe")
        observer.send(name=b"e")
        observer.end_requests()
        lease = self.etcd.grant()
        first = self.etcd.call("Campaign", name=b"e", lease=lease, value=b"1").leader
        self.assertEqual(observer.next().kv.value, b"1")
        second = self.etcd.start("Campaign", name=b"e", lease=self.etcd.grant(), value=b"4")
        self.queue_wait(b"e", 2)
        self.etcd.call("Proclaim", leader=first, value=b"2")
        again = self.etcd.call("Campaign", name=b"e", lease=lease, value=b"3")
        self.assertEqual(again.leader, first)
        self.assertEqual(self.etcd.call("Leader", name=b"e").kv.value, b"3")
        self.etcd.call("Resign", leader=first)
        self.assertEqual([observer.next().kv.value for _ in range(3)], [b"2", b"3", b"4"])
        self.assertEqual(self.etcd.call("Leader", name=b"e").kv.key, second.result().leader.key)
        self.assertEqual(error_of(self.etcd.call, "Proclaim", leader=first, value=b"5"),
                         "UNKNOWN election: not leader")
