"""What etcd's monitoring reads: its metrics, /health, HashKV and the reported version."""

import json
import os
import resource
import shutil
import ssl
import subprocess
import time
from pathlib import Path

from etcd_harness import EtcdNode, EtcdTestCase, call, etcdctl, http_connection
from grpc_client import GrpcClient, error_of
from harness import DRAXD, environment, pid_argv, session_pids, wait_until
from watched import fetch, http_addr, with_http

# What the alerts and the dashboards in etcd's contrib/mixin read.
STANDARD = """etcd_disk_backend_commit_duration_seconds_bucket
etcd_disk_wal_fsync_duration_seconds_bucket etcd_mvcc_db_total_size_in_bytes
etcd_mvcc_db_total_size_in_use_in_bytes etcd_network_client_grpc_received_bytes_total
etcd_network_client_grpc_sent_bytes_total etcd_network_peer_received_bytes_total
etcd_network_peer_round_trip_time_seconds_bucket etcd_network_peer_sent_bytes_total
etcd_network_peer_sent_failures_total etcd_server_has_leader etcd_server_leader_changes_seen_total
etcd_server_proposals_applied_total etcd_server_proposals_committed_total
etcd_server_proposals_failed_total etcd_server_proposals_pending etcd_server_quota_backend_bytes
grpc_server_handled_total grpc_server_handling_seconds_bucket grpc_server_started_total
process_resident_memory_bytes""".split()
PUT = 'grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"'
WATCH = 'grpc_method="Watch",grpc_service="etcdserverpb.Watch",grpc_type="bidi_stream"'
MIB = 1 << 20


def series(addr: str) -> dict[str, float]:
    lines = fetch(addr, "/metrics").text.splitlines()
    return {name: float(value) for name, value in (x.split() for x in lines if x[0] != "#")}


def total(node: EtcdNode, *parts: str) -> float:
    """The sum of the series whose names and labels contain all of `parts`."""
    return sum(value for name, value in series(node.etcd).items() if all(p in name for p in parts))


def watch_streams(node: EtcdNode) -> float:
    """As etcd's dashboard computes it."""
    return total(node, "grpc_server_started", WATCH) - total(node, "grpc_server_handled", WATCH)


def resident_bytes(node: EtcdNode) -> int:
    """Of the actors and drax-etcd."""
    pids = [pid for pid in session_pids(node.pid) if pid != node.pid]
    pages = [int(Path(f"/proc/{pid}/statm").read_text().split()[1]) for pid in pids
             if pid_argv(pid)[0] != "drax-web"]
    return sum(pages) * os.sysconf("SC_PAGESIZE")


def health(addr: str, query: str = "") -> tuple[int, str]:
    answer = fetch(addr, f"/health{query}")
    return answer.status, json.loads(answer.text)["health"]


class Cluster(EtcdTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.drax = self.etcd_cluster(3)

    def test_the_series_of_a_cluster_that_loses_its_members(self) -> None:
        self.drax.nodes[2].flags = with_http()["flags"]
        self.drax.nodes[2].restart()
        node, web = self.drax.nodes[2], http_addr(self.drax.nodes[2])
        GrpcClient(self, node).put(b"k", bytes(MIB))
        for addr in node.etcd, web:
            self.assertEqual(set(STANDARD) - {name.split("{")[0] for name in series(addr)}, set())
            self.assertEqual(series(addr)["etcd_server_has_leader"], 1)
            self.assertEqual(health(addr), (200, "true"))

        leader = self.drax.leader()
        other = next(one for one in self.drax.nodes if one not in (leader, node))
        to, sender = f'To="{other.status()["node"]:x}"', f'From="{leader.status()["node"]:x}"'
        wait_until(lambda: total(other, "peer_received_bytes", sender) > MIB, 30, "the bytes")
        # The sender counts a message after it has sent it.
        wait_until(lambda: total(leader, "peer_sent_bytes", to) > MIB, 30, "the sent bytes")
        self.assertLess(total(leader, "peer_sent_bytes", to), 4 * MIB)
        wait_until(lambda: total(leader, "etcd_network_peer_round_trip", "_count", to), 30,
                   "a round trip")

        # The alert etcdMembersDown needs failures that go on.
        other.crash()
        for _ in range(3):
            before = total(leader, "peer_sent_failures", to)
            wait_until(lambda: total(leader, "peer_sent_failures", to) > before, 30, "a failure")
        for one in self.drax.nodes:
            if one not in (node, other):
                one.crash()
        wait_until(lambda: series(node.etcd)["etcd_server_has_leader"] == 0, 30, "no leader")
        for addr in node.etcd, web:
            self.assertEqual(health(addr, "?serializable=false"), (503, "false"))
            self.assertEqual(health(addr, "?exclude=NOSPACE&serializable=true"), (200, "true"))

    def hashes(self, *flags: str) -> set[int]:
        rows = json.loads(etcdctl(self.drax.nodes, "endpoint", "hashkv", "-w", "json", *flags))
        self.assertEqual(len(rows), 3)
        return {row["HashKV"]["hash"] for row in rows}

    def test_hashkv_compares_the_members(self) -> None:
        first = self.drax.nodes[0]
        etcd = GrpcClient(self, first)
        for number in range(20):  # several pages
            etcd.put(f"k{number:02}".encode(), bytes(MIB))
        revisions = [etcd.put(b"k19", b"a"), etcd.put(b"k19", b"b"), etcd.put(b"k19", b"b")]
        etcd.call("DeleteRange", key=b"k00")
        revisions.append(revisions[-1] + 1)
        for node in self.drax.nodes:
            node.call("get", "k19")  # so that the node has applied everything
        found = [self.hashes(f"--rev={revision}") for revision in revisions]
        self.assertEqual([len(hashes) for hashes in found], [1] * 4)
        self.assertEqual(len(set.union(*found)), 4)
        self.assertEqual(self.hashes(), found[-1])

        self.assertIn("future revision", error_of(etcd.call, "HashKV", revision=revisions[-1] + 1))
        etcd.call("Compact", revision=revisions[1])
        self.assertIn("compacted", error_of(etcd.call, "HashKV", revision=revisions[0]))
        for node in self.drax.nodes[1:]:
            node.crash()
        alone = etcd.call("HashKV")
        self.assertEqual(({alone.hash}, alone.header.revision), (found[-1], revisions[-1]))
        self.assertEqual(call(first, "maintenance/hashkv")["hash"], alone.hash)


class SingleNode(EtcdTestCase):
    def test_calls_are_counted_by_method_and_code(self) -> None:
        node = self.etcd_node()
        etcd = GrpcClient(self, node)
        etcd.put(b"k", bytes(1000))
        call(node, "kv/put", key="aw==")
        error_of(etcd.put, b"")
        etcd.call("Range", key=b"k")
        health(node.etcd)
        wait_until(lambda: total(node, "grpc_server_handled") == 4, 30, "four calls")
        found = series(node.etcd)
        self.assertEqual(total(node, "grpc_server_started"), 4)
        self.assertEqual(found[f'grpc_server_handled_total{{grpc_code="OK",{PUT}}}'], 2)
        self.assertEqual(total(node, "grpc_server_handled", "InvalidArgument", PUT), 1)
        self.assertEqual(found[f"grpc_server_handling_seconds_count{{{PUT}}}"], 3)
        self.assertTrue(1000 < found["etcd_network_client_grpc_received_bytes_total"] < 1100)
        self.assertTrue(50 < found["etcd_network_client_grpc_sent_bytes_total"] < 450)

        stream = etcd.stream("Watch")
        stream.send(create_request={"key": b"k"})
        stream.next()
        self.assertEqual(watch_streams(node), 1)
        os.kill(node.etcd_pid(), 9)
        wait_until(lambda: total(node, "grpc_server_handled", "Unavailable", WATCH), 30, "an end")
        self.assertEqual(watch_streams(node), 0)

    def test_hashkv_keeps_its_revision_while_a_client_compacts(self) -> None:
        etcd = GrpcClient(self, self.etcd_node())
        for number in range(40):  # a page each
            etcd.put(b"k%d" % number, bytes(MIB))
        hashing = etcd.start("HashKV")
        while not hashing.done():
            etcd.call("Compact", revision=etcd.put(b"other"))
        self.assertGreater(hashing.result().hash_revision, 40)

    def test_a_commit_is_what_a_write_waits_for(self) -> None:
        node = self.etcd_node()
        etcd = GrpcClient(self, node)
        for _ in range(20):
            etcd.put(b"k")
        self.assertGreaterEqual(total(node, "etcd_disk_backend_commit", "_count"), 20)

    def test_sizes_and_memory(self) -> None:
        for actors, quota in ("processes", 0), ("threads", 64 * MIB):
            node = self.etcd_node(flags=[f"--actors={actors}", f"--quota={quota}"])
            for number in range(8):
                GrpcClient(self, node).put(b"%d" % number, os.urandom(MIB))
            size = "etcd_mvcc_db_total_size_in_bytes"
            wait_until(lambda: total(node, size) > 8 * MIB, 30, "the size")
            limit = quota or shutil.disk_usage(node.home).free
            ratio = total(node, "etcd_server_quota") / limit
            self.assertAlmostEqual(ratio, 1, delta=0 if quota else 0.5)
            wait_until(lambda: 0.9 < total(node, "process_resident") / resident_bytes(node) < 1.1,
                       30, "the resident memory")

    def test_the_process_and_the_number_of_keys(self) -> None:
        before = int(time.time())
        node = self.etcd_node()
        self.assertTrue(before <= total(node, "process_start_time_seconds") <= time.time())
        for number in range(20):
            GrpcClient(self, node).put(b"%d" % number)
        wait_until(lambda: total(node, "etcd_debugging_mvcc_keys_total") == 20, 30, "the keys")
        files = f"/proc/{node.etcd_pid()}/fd"
        wait_until(lambda: abs(total(node, "process_open_fds") - len(os.listdir(files))) < 4, 30,
                   "the open files")
        self.assertEqual(total(node, "process_max_fds"),
                         resource.prlimit(node.etcd_pid(), resource.RLIMIT_NOFILE)[0])
        self.assertGreater(total(node, "process_virtual"), total(node, "process_resident"))
        cpu = total(node, "process_cpu_seconds_total")
        self.assertTrue(0 < cpu < (time.time() - before) * (os.cpu_count() or 1))
        wait_until(lambda: total(node, "process_cpu_seconds_total") > cpu, 30, "more CPU time")

    def test_metrics_need_a_certificate_if_the_port_does_but_no_login(self) -> None:
        node = self.etcd_node(tls=True)
        with self.assertRaises((ssl.SSLError, ConnectionError)):
            connection = http_connection(node)
            self.addCleanup(connection.close)
            connection.request("GET", "/metrics")
            connection.getresponse()

        node = self.etcd_node(tls=True, key=True)
        user = node.user_add("alice", write=["/"])
        call(node, "kv/put", cert_of=user, key="c2VjcmV0")
        for protocol in "--http1.1", "--http2":
            argv = ["curl", "-sSi", "--noproxy", "*", protocol, "--cacert", node.secrets.ca]
            argv.append(f"{node.etcd_url}/metrics")
            text = subprocess.check_output(argv, text=True, timeout=60)
            self.assertRegex(text, r"(?i)content-type: text/plain; version=0\.0\.4")
            self.assertIn("\netcd_server_has_leader 1\n", text)
            self.assertNotRegex(text, "alice|secret|c2VjcmV0")

    def test_the_reported_version(self) -> None:
        cases = ("", "3.5.30", "3.5.0"), ("--etcd-version=3.6.11", "3.6.11", "3.6.0")
        for flag, server, cluster in cases:
            node = self.etcd_node(flags=flag.split())
            self.assertEqual(json.loads(fetch(node.etcd, "/version").text),
                             {"etcdserver": server, "etcdcluster": cluster})
            self.assertEqual(call(node, "maintenance/status")["version"], server)
            self.assertEqual(total(node, f'etcd_server_version{{server_version="{server}"}}'), 1)
        for wrong in "3.5", "v3.5.24", "2.3.8", "3.05.1", "3.5.1000", "3.-5.1", '3.5.1"', "":
            argv = [DRAXD, "check-config", "--etcd", node.etcd, "--etcd-version", wrong]
            done = subprocess.run(argv, env=environment(), capture_output=True, timeout=60)
            self.assertEqual(done.returncode, 64, wrong)
            self.assertIn(b"--etcd-version: expected a version", done.stderr)
