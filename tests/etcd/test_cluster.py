"""Three nodes: what native and etcd clients see, failures of a gateway and loss of the quorum."""

import signal
from typing import Any

from etcd_harness import PROCESSES, EtcdTestCase, login
from grpc_client import HAS_LEADER, GrpcClient, error_of, prefix
from harness import pid_signal, wait_until
from user_client import DENIED, UserClient, cancel_reason

NO_LEADER = "UNAVAILABLE etcdserver: no leader"


class Cluster(EtcdTestCase):
    def test_native_and_etcd_clients_see_the_same(self) -> None:
        nodes: list[Any] = self.etcd_cluster(3).nodes
        clients = [GrpcClient(self, node) for node in nodes]
        reads = [client.start("Range", key=b"k") for client in clients]
        self.assertEqual([read.result().header.revision for read in reads], [1, 1, 1])
        header = reads[1].result().header
        self.assertEqual((header.cluster_id, header.member_id),
                         (nodes[1].status()["cluster"], nodes[1].status()["node"]))
        stream = clients[2].stream()
        stream.create(key=b"\0", range_end=b"\0", start_revision=1)

        native_lease, etcd_lease = nodes[0].call("lease_grant", 600000)["lease"], clients[0].grant()
        self.assertEqual(nodes[0].call("put", "d/a", "1", lease=etcd_lease)["index"], 2)
        self.assertEqual(clients[1].put(b"d/b", b"2", lease=native_lease), 3)
        self.assertEqual(clients[1].put(b"d/a", b"3", ignore_lease=True), 4)
        pairs = [(p.key.decode(), p.value, p.create_revision, p.mod_revision, p.version, p.lease)
                 for p in clients[0].call("Range", **prefix(b"d/")).kvs]
        self.assertEqual(pairs, [("d/a", b"3", 2, 4, 2, etcd_lease),
                                 ("d/b", b"2", 3, 3, 1, native_lease)])
        fields = ("key", "value", "created", "index", "version", "lease")
        self.assertEqual([tuple(pair[field] for field in fields)
                          for pair in nodes[2].call("list", "d", full=True)["pairs"]], pairs)
        nodes[1].call("lease_revoke", etcd_lease)
        clients[2].call("LeaseRevoke", ID=native_lease)

        events = [(e.kv.key.decode(), e.kv.mod_revision, e.kv.value) for e in stream.events(5)]
        self.assertEqual([event[1] for event in events], [2, 3, 4, 5, 6])
        self.assertEqual([(event["key"], event["index"], event.get("value", b""))
                          for event in nodes[0].call("history_tree", "d")["events"]], events)

    def test_a_crash_of_the_gateway_ends_its_calls_and_repeats_no_write(self) -> None:
        cluster = self.etcd_cluster(3, env=PROCESSES)
        node, other = cluster.followers()
        etcd = GrpcClient(self, node)
        stream = etcd.stream()
        stream.create(key=b"once")
        # The write is committed, but its node cannot respond before the gateway is gone.
        storage = node.kill("storage", signal.SIGSTOP)
        write = etcd.start("Put", key=b"once", value=b"1")
        wait_until(lambda: other.call("exists", "once")["exists"], 30, "the commit")
        node.kill("gateway")
        pid_signal(storage, signal.SIGCONT)
        self.assertRegex(error_of(write.result), "^UNAVAILABLE")
        self.assertRegex(error_of(stream.next), "^UNAVAILABLE")
        other.call("put", "once", "2")
        wait_until(lambda: not etcd.start("Range", key=b"once").exception(), 60, "both writes")
        stream = etcd.stream()
        stream.create(key=b"once", start_revision=1)
        self.assertEqual([(event.kv.value, event.kv.version)
                          for response in stream.until_progress() for event in response.events],
                         [(b"1", 1), (b"2", 2)])

    def test_the_rights_of_resumed_watches_on_a_node_that_is_behind(self) -> None:
        cluster = self.etcd_cluster(3, key=True, env=PROCESSES)
        users = cluster.user_add("revoked", read=["app"]), cluster.user_add("granted")
        leader, node = cluster.leader(), cluster.followers()[0]
        revoked, granted = (UserClient(self, node, login(node, user)) for user in users)
        start = node.call("put", "app/k", "before")["index"]
        raft = node.kill("raft", signal.SIGSTOP)
        leader.call("user_revoke", "revoked", read=["app"])
        leader.call("user_grant", "granted", read=["app"])
        leader.call("put", "app/k", "after")

        new, ahead, past, current = granted.stream(), *(revoked.stream() for _ in range(3))
        new.send(create_request={"key": b"app/k", "start_revision": start})
        ahead.send(create_request={"key": b"app/k", "start_revision": start + 2})
        self.assertFalse(past.create(key=b"app/k", start_revision=start).canceled)
        self.assertFalse(current.create(key=b"app/k", start_revision=start + 1).canceled)
        self.assertEqual([event.kv.value for event in past.events(1)], [b"before"])
        pid_signal(raft, signal.SIGCONT)
        for stream in ahead, past, current:
            self.assertEqual(stream.next().cancel_reason, cancel_reason(DENIED))
        self.assertFalse(new.next().canceled)
        self.assertEqual([event.kv.value for event in new.events(2)], [b"before", b"after"])

    def test_a_node_without_a_quorum(self) -> None:
        nodes: list[Any] = self.etcd_cluster(3).nodes
        node, *others = nodes
        etcd = GrpcClient(self, node)
        strict, patient = etcd.stream(metadata=HAS_LEADER), etcd.stream()
        strict.create(key=b"k")
        patient.create(key=b"k")
        etcd.put(b"stale")
        urls = sorted(each.etcd_url for each in nodes)

        def listed() -> list[str]:
            return sorted(url for m in etcd.call("MemberList").members for url in m.clientURLs)

        wait_until(lambda: listed() == urls, 30, "the members' URLs")
        for other in others:
            other.crash()
        self.assertEqual(error_of(strict.next), NO_LEADER)
        self.assertEqual(error_of(etcd.keys, key=b"k", metadata=HAS_LEADER), NO_LEADER)
        self.assertEqual(etcd.keys(key=b"stale", serializable=True), [b"stale"])
        self.assertEqual(list(etcd.call("Status").errors), ["etcdserver: no leader"])
        self.assertEqual(listed(), urls)
        self.assertRegex(error_of(etcd.call, "Snapshot"), "^FAILED_PRECONDITION .*save --home")
        others[0].start()
        wait_until(lambda: not etcd.start("Put", key=b"k").exception(), 60, "a write")
        self.assertEqual(patient.events(1)[0].kv.key, b"k")

    def test_status_and_moving_the_leader(self) -> None:
        cluster = self.etcd_cluster(3)
        target = cluster.followers()[0]
        target_id = target.status()["node"]
        etcd = GrpcClient(self, target)

        def moved() -> bool:  # an election may get in the way
            leader = GrpcClient(self, cluster.leader())
            failed = leader.start("MoveLeader", targetID=target_id).exception()
            return not failed and etcd.call("Status").leader == target_id

        wait_until(moved, 60, "the transfer")
        self.assertEqual(etcd.call("Status").version, "3.5.30")
        self.assertLess(etcd.call("Status").dbSize, 64 << 20)
        self.assertIn("FAILED_PRECONDITION", error_of(etcd.call, "MoveLeader", targetID=2 ** 40))
        self.assertFalse(etcd.call("Alarm").alarms)
        self.assertEqual(etcd.call("Defragment").header.member_id, target_id)
