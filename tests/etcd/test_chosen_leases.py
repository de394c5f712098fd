"""Leases whose ids the client has chosen, and a revision that was raised, on real nodes."""

from typing import Any

import keyed
from etcd_harness import EtcdError, EtcdTestCase, b64, call, login
from grpc_client import GrpcClient, error_of, prefix
from watching import Watcher

IDS = (2**63 - 1, -2**63, -1, 2**53, 1000)
EXISTS = "FAILED_PRECONDITION etcdserver: lease already exists"


class ChosenIds(EtcdTestCase):
    def test_an_etcd_client_sees_its_id_everywhere(self) -> None:
        node = self.etcd_node()
        client = GrpcClient(self, node)
        watch, renewals = client.stream(), client.stream("LeaseKeepAlive")
        watch.create(key=b"k", prev_kv=True)
        first = node.call("lease_grant", 600_000)["lease"]
        node.call("lease_revoke", first)
        for lease in IDS:
            self.assertEqual(client.call("LeaseGrant", TTL=600, ID=lease).ID, lease)
            self.assertEqual(error_of(client.call, "LeaseGrant", TTL=600, ID=lease), EXISTS)
            revision = client.put(b"k", lease=lease)
            self.assertIn(node.call("get", "k")["lease"] - first, range(1, 100))
            kept = client.call("Put", key=b"k", ignore_lease=True, prev_kv=True)
            self.assertEqual(kept.prev_kv.lease, lease)
            for result, holds in (("EQUAL", lease == -1), ("LESS", lease < -1)):
                compare = {"key": b"k", "target": "LEASE", "result": result, "lease": -1}
                self.assertEqual(client.call("Txn", compare=[compare]).succeeded, holds)
            renewals.send(ID=lease)
            renewal = renewals.next()
            self.assertEqual((renewal.ID, renewal.TTL), (lease, 600))
            self.assertEqual(client.call("LeaseTimeToLive", ID=lease, keys=True).keys, [b"k"])
            self.assertEqual([each.ID for each in client.call("LeaseLeases").leases], [lease])
            lock = client.call("Lock", name=b"lock", lease=lease).key
            self.assertEqual(lock, b"lock/%x" % lease)
            self.assertEqual(client.call("Range", **prefix(b"lock/")).kvs[0].lease, lease)
            client.call("LeaseRevoke", ID=lease)
            self.assertEqual([(event.kv.lease, event.prev_kv.lease) for event in watch.events(3)],
                             [(lease, 0), (lease, lease), (0, lease)])
            self.assertEqual(client.call("Range", key=b"k", revision=revision).kvs[0].lease, lease)

    def test_the_command_line_finds_a_lease_by_its_alias(self) -> None:
        node = self.etcd_node()
        number = keyed.cli("lease", "grant", "10m", "--alias=0xff00", endpoints=node.addr)
        GrpcClient(self, node).put(b"k", lease=0xFF00)
        self.assertEqual(node.call("get", "k")["lease"], int(number))
        self.assertEqual(keyed.cli("lease", "get", "0xff00", "--keys", endpoints=node.addr), "k\n")

    def test_an_alias_does_not_open_the_lease_of_another_user(self) -> None:
        node = self.etcd_node(key=True)
        ann, bob = (login(node, node.user_add(name, write=["k"])) for name in ("ann", "bob"))
        call(node, "lease/grant", ann, TTL=600, ID=IDS[0])
        uses: dict[str, Any] = {"lease/revoke": {"ID": IDS[0]}, "lease/timetolive": {"ID": IDS[0]},
                                "kv/put": {"key": b64("k"), "lease": IDS[0]}}
        for path, fields in uses.items():
            with self.assertRaisesRegex(EtcdError, "permission denied"):
                call(node, path, bob, None, **fields)
        call(node, "lease/revoke", ann, ID=IDS[0])


class RaisedRevision(EtcdTestCase):
    def test_watches_fences_and_history_go_on(self) -> None:
        node = self.etcd_node()
        client = GrpcClient(self, node)
        first = client.put(b"k", b"1")
        token = node.call("lock", "lock", ttl_ms=600000)["token"]
        watch = client.stream()
        watch.create(key=b"k")
        with Watcher(node.addr) as watcher:
            watcher.watch("watch", "k")
            keyed.cli("revision", "raise", str(2**40), endpoints=node.addr)
            watch.send(progress_request={})
            progress = watch.next()
            self.assertEqual((progress.watch_id, progress.header.revision), (-1, 2**40))
            node.call("put", "k", "2", fence=["lock", token])
            while not (events := watcher.note()["events"]):
                pass
        self.assertEqual([event["index"] for event in events], [2**40 + 1])
        self.assertEqual(watch.events(1)[0].kv.mod_revision, 2**40 + 1)
        node.restart()
        self.assertEqual([event["index"] for event in node.call("history", "k")["events"]],
                         [first, 2**40 + 1])
        self.assertEqual(node.call("get", "k", revision=2**39)["value"], b"1")
        self.assertEqual(node.call("revision_raise", 5), {"revision": 2**40 + 1})

    def test_only_an_administrator_raises_it(self) -> None:
        node = self.etcd_node(key=True)
        user = node.user_add("app", write=["/"], compact=True)
        with node.client(**user.keys) as client:
            self.fails("PERMISSION_DENIED", client.call, "revision_raise", 5)
