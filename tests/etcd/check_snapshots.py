"""Drax writes snapshot files that a real etcd restores, and that are complete backups too.

tests/interop/test_snapshot_moves.py compares what both stores serve after random requests."""

import fcntl
import os
import pathlib
import pty
import signal
import subprocess
from typing import Any

from etcd_harness import EtcdError, EtcdTestCase, b64, call, etcdctl
from grpc_client import GrpcClient, prefix
from harness import CLI, cli_run, environment, wait_until
from real_etcd import RealEtcd
from snapshot_files import accounts_of, cli, data_of, drax_restore, token_of


class Snapshots(EtcdTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.folder = self.directory()
        self.file = f"{self.folder}/drax.db"

    def through_etcd(self, *words: str) -> tuple[Any, str]:
        """Restores etcd's snapshot after a command there. Returns the node and the warnings."""
        etcd, again = RealEtcd(self, snapshot=self.file), f"{self.folder}/etcd.db"
        etcd.ctl(*words)
        etcd.ctl("snapshot", "save", again)
        etcd.process.close()
        node = self.etcd_node(f"again{len(self.nodes)}", start=False)
        err = cli("snapshot", "restore", again, node.home, node.addr, node.raft_addr, "--skip=0")[1]
        return node.start(), err

    def test_native_features(self) -> None:
        node = self.etcd_node()
        node.call("put", "session", "x", ttl_ms=3_000_000)
        token = node.call("lock", "job", ttl_ms=2_999_500)["token"]
        err = cli("snapshot", "save", "--for-etcd", self.file, endpoints=node.addr)[1]
        self.assertRegex(err, "native TTL never expire in etcd.* 1\n.*native locks")
        self.assertEqual(os.listdir(self.folder), ["drax.db"])

        for restored in (drax_restore(self, self.file), self.through_etcd("defrag")[0]):
            self.assertEqual(data_of(restored), data_of(node))
            self.assertGreater(restored.call("get", "session")["ttl_ms"], 2_000_000)
            restored.call("unlock", "job", token)
            restored.close()
        for change in ("put other 1", "lease grant 500", "role add readers"):
            restored, err = self.through_etcd(*change.split())
            self.assertIn("etcd has changed this data since Drax saved it", err)
            self.assertNotIn("ttl_ms", restored.call("get", "session"))
            self.assertEqual(data_of(restored)["leases"][str(token)], ("3000", [b64("job")]))
            restored.close()

    def test_stored_responses_stay_behind(self) -> None:
        node = self.etcd_node()
        etcdctl(node, "put", "secret", "leaked-password")
        etcdctl(node, "del", "secret", "--prev-kv")
        node.call("put", "count", "1", client="c", seq=1)
        etcdctl(node, "snapshot", "save", self.file)
        self.assertNotIn(b"leaked-password", pathlib.Path(self.file).read_bytes())

        restored = drax_restore(self, self.file)
        self.fails("INVALID_ARGUMENT", restored.call, "put", "count", "1", client="c", seq=1)
        self.assertEqual(data_of(restored), data_of(node))
        response = restored.call("put", "count", "2", client="c", seq=2)
        self.assertEqual(restored.call("put", "count", "2", client="c", seq=2), response)
        cli("snapshot", "save", self.file, endpoints=restored.addr)  # which verifies the digest

    def test_empty_store(self) -> None:
        node = self.node()
        cli("snapshot", "save", self.file, endpoints=node.addr)
        cli("snapshot", "convert", self.file, self.file)
        self.assertEqual(data_of(RealEtcd(self, snapshot=self.file)),
                         {"revision": "1", "leases": {}, "pairs": {}})
        self.assertEqual(cli("snapshot", "info", self.file)[0],
                         f"revision\t0\nkeys\t0\nleases\t0\ncluster\t{node.status()['cluster']}\n")

    def test_database_of_a_stopped_etcd(self) -> None:
        etcd, node = RealEtcd(self), self.etcd_node(start=False)
        etcd.ctl("put", "color", "blue")
        data, database = data_of(etcd), f"{etcd.data}/member/snap/db"
        code, _, err = cli_run("snapshot", "check", database, "--skip-hash-check")
        self.assertEqual((code, "etcd is still running" in err), (74, True), err)
        etcd.process.signal(signal.SIGTERM)
        etcd.process.wait(60)
        err = cli("snapshot", "restore", database, node.home, node.addr, node.raft_addr,
                  "--skip=0", "--skip-hash-check")[1]
        self.assertIn("may also lack etcd's last writes", err)
        self.assertEqual(data_of(node.start()), data)

    def test_watch_from_the_last_revision(self) -> None:
        node = self.etcd_node()
        client = GrpcClient(self, node)
        client.put_all([b"a/1", b"a/2", b"b"])
        revision = client.call("DeleteRange", **prefix(b"a/")).header.revision
        etcdctl(node, "snapshot", "save", self.file)
        etcd: Any = RealEtcd(self, snapshot=self.file)
        stream = GrpcClient(self, etcd).stream()
        stream.create(key=b"\0", range_end=b"\0", start_revision=revision)
        self.assertEqual([(event.type, event.kv.key) for event in stream.events(2)],
                         [(1, b"a/1"), (1, b"a/2")])
        stream.create(key=b"b", start_revision=revision - 1)
        self.assertEqual(stream.next().compact_revision, revision)

    def test_too_many_keys_on_a_lease(self) -> None:
        etcd: Any = RealEtcd(self)
        client = GrpcClient(self, etcd)
        client.put_all([b"%d" % number for number in range(100_001)], lease=client.grant())
        etcd.ctl("snapshot", "save", self.file)
        code, _, err = cli_run("snapshot", "check", self.file)
        self.assertEqual((code, "its lease has more than 100,000 keys" in err), (74, True), err)
        client.put(b"0")
        etcd.ctl("snapshot", "save", self.file)
        self.assertIn("keys\t100001\n", cli("snapshot", "info", self.file)[0])

    def test_users(self) -> None:
        node = self.etcd_node(key=True)
        app = node.user_add("app", write=["app"], read_prefix=["public-"])
        backup = node.user_add("backup", backup=True)
        node.user_add("boss", admin=True)
        cli("role", "add", "user:app", endpoints=node.home)
        err = cli("snapshot", "save", "--for-etcd", self.file, endpoints=node.home)[1]
        self.assertRegex(err, "derived passwords do not work in etcd, and 3 users.*\n"
                              ".*take backups\n.*no administrator has a chosen password")
        for name in ("app", "boss"):
            cli("user", "passwd", name, endpoints=node.home, stdin=b"chosen\n")
        etcdctl(node, "snapshot", "save", self.file, password_of=backup)
        node.process.line_wait(lambda line: "etcd needs the user 'root'" in line, 30)

        etcd: Any = RealEtcd(self, snapshot=self.file)
        self.assertEqual(accounts_of(etcd, token_of(etcd, "boss", "chosen"))["users"],
                         {"app": ["user:app:2"], "backup": ["user:backup"], "boss": ["root"],
                          "root": ["root"]})
        token = token_of(etcd, "app", "chosen")
        for key in ("app", "app/a"):
            call(etcd, "kv/put", token, key=b64(key))
        call(etcd, "kv/range", token, key=b64("public-"), range_end=b64("public."))
        for key, who in (("app.old", token), ("public-1", token), ("app", None)):
            self.assertRaises(EtcdError, call, etcd, "kv/put", who, key=b64(key))
        self.assertRaises(EtcdError, token_of, etcd, "backup", backup.password)

        restored = drax_restore(self, self.file, key=True, secrets=node.secrets)
        self.assertEqual(cli("user", "list", endpoints=restored.home),
                         cli("user", "list", endpoints=node.home))
        etcdctl(restored, "put", "app/a", "1", password_of=app)

    def test_etcd_gets_the_user_root(self) -> None:
        node = self.etcd_node(key=True)
        node.user_add("boss", admin=True, compact=True)
        node.user_add("kube", compact=True)
        cli("user", "passwd", "boss", endpoints=node.home, stdin=b"chosen\n")
        err = cli("snapshot", "save", "--for-etcd", self.file, endpoints=node.home)[1]
        self.assertRegex(err, "^.*never had a key\n.*'kube' loses the right to compact.*\n"
                              ".*'root'.*certificate with that common name is an administrator")
        etcd: Any = RealEtcd(self, snapshot=self.file)
        self.assertRaises(EtcdError, token_of, etcd, "root", "")
        token = token_of(etcd, "boss", "chosen")
        lease = call(etcd, "lease/grant", token, TTL=2)["ID"]
        call(etcd, "kv/put", token, key=b64("leader"), lease=lease)
        wait_until(lambda: "kvs" not in call(etcd, "kv/range", token, key=b64("leader")), 30,
                   "the lease to expire", 0.1)

        node.user_add("root")
        err = cli("snapshot", "save", "--for-etcd", self.file, endpoints=node.home)[1]
        self.assertIn("'root' is not an administrator", err)
        etcd = RealEtcd(self, snapshot=self.file)
        self.assertEqual(accounts_of(etcd, token_of(etcd, "boss", "chosen"))["users"]["root"], [])

    def test_nobody_blocks_a_moved_lease(self) -> None:
        etcd: Any = RealEtcd(self)
        lease = call(etcd, "lease/grant", TTL=600)["ID"]
        call(etcd, "kv/put", key=b64("db/leader"), lease=lease)
        etcd.login_require("db", "secret", "db/")
        etcd.ctl("snapshot", "save", self.file)
        node = drax_restore(self, self.file, key=True)
        holder = token_of(node, "db", "secret")
        guest = token_of(node, "guest", node.user_add("guest", write=["guest"]).password)
        put = {"key": b64("guest/note"), "lease": lease}
        for path, fields in ("kv/put", put), ("kv/txn", {"success": [{"request_put": put}]}):
            with self.assertRaisesRegex(EtcdError, "permission denied"):
                call(node, path, guest, **fields)
        call(node, "kv/put", holder, key=b64("db/member"), lease=lease)
        self.assertEqual(call(node, "lease/keepalive", holder, ID=lease)["result"]["TTL"], "600")

    def test_progress_on_a_terminal(self) -> None:
        """The input stalls, so that there is time for a line of progress."""
        cli("snapshot", "save", self.file, endpoints=self.node().addr)
        cli("snapshot", "convert", self.file, self.file)
        contents = pathlib.Path(self.file).read_bytes()
        for words, verb in ((["restore", "-", f"{self.folder}/home"], b"restoring"),
                            (["convert", "-", f"{self.folder}/again.db"], b"converting")):
            terminal, side = pty.openpty()
            self.addCleanup(os.close, terminal)
            with subprocess.Popen([CLI, "snapshot", *words], stdin=subprocess.PIPE, stderr=side,
                                  stdout=subprocess.DEVNULL, env=environment()) as process:
                os.close(side)
                assert process.stdin
                fcntl.fcntl(process.stdin, fcntl.F_SETPIPE_SZ, 4096)  # to wait until it reads
                process.stdin.write(contents)
                process.stdin.flush()
                self.assertRaises(subprocess.TimeoutExpired, process.wait, 0.3)
            self.assertEqual(process.returncode, 0)
            self.assertRegex(os.read(terminal, 4096), rb"\] +\d+% +" + verb)
