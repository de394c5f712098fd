"""drax-cli reads etcd's snapshot files, and a node serves them. check_snapshots.py has the tests
with a real etcd."""

import contextlib
import gzip
import hashlib
import io
import json
import os
import pathlib
import random
import subprocess
import zipfile

from bolt_files import deletion, lease, message, put, revision, role, snapshot, user
from etcd_harness import EtcdNode, EtcdTestCase, b64, call
from grpc_client import GrpcClient, Stream, error_of
from harness import CLI, cli_run, wait_until
from snapshot_files import cli, data_of, drax_restore

LONG_KEY = b"long/" * 820
LARGE_VALUE = bytes(16 << 20)
HISTORY = (put(2, b"a", b"old") | put(3, b"gone") | put(4, b"app/up", b"yes", lease=-7)
           | put(5, b"a", b"new") | deletion(6, b"gone"))
PLAIN = snapshot(key=HISTORY, lease=lease(-7, 600))


class SnapshotFiles(EtcdTestCase):
    def file(self, contents: bytes) -> str:
        path = pathlib.Path(self.directory(), "etcd.db")
        path.write_bytes(contents)
        return str(path)

    def refused(self, contents: bytes, text: str) -> None:
        """Each command says why, and leaves nothing behind."""
        file, folder = self.file(contents), self.directory()
        for words in (["snapshot", "check", file], ["snapshot", "restore", file, folder],
                      ["snapshot", "restore", file, f"{folder}/home"],
                      ["export", "/", f"{folder}/keys", "--from-snapshot", file]):
            code, out, err = cli_run(*words, env={"TMPDIR": folder})
            self.assertEqual((code, out, os.listdir(folder)), (74, b"", []), err)
            self.assertRegex(err, text)

    def test_commands(self) -> None:
        file = self.file(PLAIN)
        self.assertEqual(cli("snapshot", "check", file)[0], "ok\n")
        self.assertEqual(cli("snapshot", "info", file)[0], "revision\t6\nkeys\t2\nleases\t1\n")
        lines = cli("export", "--full", "--from-snapshot", file)[0].splitlines()
        self.assertEqual(list(map(json.loads, lines)), [
            {"key": "a", "value": "new"}, {"key": "app/up", "value": "yes", "ttl_ms": 600_000}])
        self.assertEqual(cli("snapshot", "restore", file, self.directory(), "--skip=10")[0], "16\n")

    def test_pipe(self) -> None:
        contents = snapshot(key=HISTORY | put(7, b"large", bytes(3 << 20)))
        self.assertIn("keys\t3\n", cli("snapshot", "info", "-", stdin=contents)[0])
        out, err = cli("snapshot", "restore", "-", self.directory(), "--skip=0", stdin=contents)
        self.assertEqual(out, "7\n")
        self.assertRegex(err, "1 keys name a lease that does not exist.*\n.*higher --max-request")

    def test_import(self) -> None:
        node = self.node()
        file = self.file(PLAIN)
        self.assertEqual(cli("import", file, "--dry-run", "--into", "x")[0],
                         "x/a\tnew\nx/app/up\tyes\n")
        self.assertRegex(cli("import", file, endpoints=node.addr)[1],
                         "imported 2 keys.*\n.*users.*snapshot restore")
        self.assertEqual(node.call("get", "a")["value"], b"new")
        self.assertGreater(node.call("get", "app/up")["ttl_ms"], 500_000)
        code, _, err = cli_run("import", self.file(PLAIN[:-1] + b"?"), endpoints=node.addr)
        self.assertEqual((code, "SHA-256" in err), (74, True), err)
        code, _, err = cli_run("import", endpoints=node.addr, stdin=PLAIN)
        self.assertEqual((code, "snapshot of etcd" in err), (64, True), err)

    def test_restored_node(self) -> None:
        """The revision is that of a compaction, and dead versions may be beyond the limits."""
        dead = (put(7, LONG_KEY) | put(8, b"a", LARGE_VALUE) | deletion(9, LONG_KEY)
                | put(10, b"a") | {revision(40): b""})
        node = drax_restore(self, self.file(snapshot(
            key=HISTORY | dead, lease=lease(-7, 600) | lease(5, 9_000_000_000, 300),
            meta={b"finishedCompactRev": revision(3), b"scheduledCompactRev": revision(50),
                  b"storageVersion": b"3.7.0"})))
        found = data_of(node)
        self.assertEqual(found["revision"], "50")
        self.assertEqual(list(found["pairs"]), [b64("a"), b64("app/up")])
        self.assertEqual(found["leases"], {"-7": ("600", [b64("app/up")]), "5": ("9000000000", [])})
        self.assertLessEqual(int(call(node, "lease/timetolive", ID=5)["TTL"]), 300)
        self.assertGreater(int(call(node, "lease/grant", TTL=60)["ID"]), 1 << 50)
        self.assertEqual(call(node, "lease/revoke", ID=-7)["header"]["revision"], "51")
        self.assertEqual(list(data_of(node)["pairs"]), [b64("a")])

        joiner = self.etcd_node("joiner", peers=[node.addr])
        self.assertEqual(data_of(joiner), data_of(node))
        cli("verify", endpoints=node.addr)

    def test_authentication_stays_on(self) -> None:
        node = self.etcd_node(start=False)
        file = self.file(snapshot(
            key=HISTORY, lease=lease(-7, 600), auth={b"authEnabled": b"\1"},
            authUsers=user(b"app", b"plain text", b"apps") | user(b"root", b"", b"root"),
            authRoles=role(b"apps", (0, b"app/", b"app0"), (1, b"app/", b"app0"), (2, b"z", b"a"),
                           (2, b"", b"\0"), (0, b"", b"m"))))
        err = cli("snapshot", "restore", file, node.home, node.addr, node.raft_addr)[1]
        self.assertRegex(err, "'app' gets no password.*\n.*starts only with --key")
        self.assertEqual(node.start(wait=False).process.wait(30), 78)
        node.key_enable()
        node.start()
        self.assertEqual(cli("role", "get", "apps", endpoints=node.home)[0],
                         "apps\twrite\trange\tapp/\tapp0\n")
        self.assertEqual(cli("user", "get", "root", endpoints=node.home)[0].split()[1], "admin")

    def test_the_web_user_and_long_bounds(self) -> None:
        """What the user web can read is public, which its name did not mean in etcd."""
        node = self.etcd_node(start=False)
        start, end = "a" * 1024, "b" * 1024
        file = self.file(snapshot(
            key=HISTORY, auth={b"authEnabled": b"\1"},
            authUsers=user(b"web", b"", b"long", b"root") | user(b"webs", b"", b"long"),
            authRoles=role(b"long", (0, start.encode(), end.encode()))))
        err = cli("snapshot", "restore", file, node.home, node.addr, node.raft_addr)[1]
        self.assertIn("the user 'web' loses the role root", err)
        node.key_enable()
        node.start()
        self.assertEqual({each["name"]: (each["admin"], each.get("roles"))
                          for each in node.call("user_list")["users"]},
                         {"web": (False, ["long"]), "webs": (False, ["long"])})
        self.assertEqual(node.call("role_get", "long")["grants"],
                         [{"start": start, "end": end, "right": "read"}])

    def test_interrupted_restore(self) -> None:
        """A node must not take what is left for a new data directory, and serve it to anyone."""
        self.interrupt(self.etcd_node(start=False))

    def test_interrupted_restore_for_a_node_that_has_waited_for_peers(self) -> None:
        absent = self.etcd_node("absent", start=False)
        node = self.etcd_node(start=False, peers=[absent.addr]).start(wait=False)
        wait_until(pathlib.Path(node.home, "identity").exists, 30, "the node to keep its id")
        node.stop()
        self.interrupt(node)

    def interrupt(self, node: EtcdNode) -> None:
        with subprocess.Popen([CLI, "snapshot", "restore", "-", node.home],
                              stdin=subprocess.PIPE) as restore:
            assert restore.stdin
            restore.stdin.write(PLAIN[:100])
            restore.stdin.flush()
            wait_until(pathlib.Path(node.home, "state/00000001").exists, 30, "the restore to begin")
            restore.kill()
        node.start(wait=False).process.line_wait(lambda line: "no file identity" in line, 30)

    def test_damage(self) -> None:
        self.refused(PLAIN[:1100] + b"?" + PLAIN[1101:], "damaged: its SHA-256 hash does not match")
        self.refused(PLAIN[:-32], "truncated or was copied from etcd's data directory")
        self.refused(PLAIN[:20], "truncated")
        self.refused(snapshot(other={}), "not one of etcd")
        self.refused(snapshot(key={revision(2): b"\x0a\x05a"}), "damaged: a pair is invalid")
        self.refused(snapshot(key={}, meta={b"storageVersion": b"3.10.0"}), "of etcd 3.10.0")

    def test_compressed_files(self) -> None:
        self.refused(gzip.compress(PLAIN), "gzip file.*gunzip")
        contents = io.BytesIO()
        with zipfile.ZipFile(contents, "w") as archive:
            archive.writestr("etcd.db", PLAIN)
        self.refused(contents.getvalue(), "zip archive.*unzip")

    def test_only_a_missing_hash_can_be_skipped(self) -> None:
        self.refused(PLAIN[:-32], "--skip-hash-check")
        self.assertEqual(cli("snapshot", "check", self.file(PLAIN), "--skip-hash-check"),
                         ("ok\n", ""))
        for contents, text in ((PLAIN[:-1] + b"?", "hash does not match"),
                               (PLAIN[:-33], "truncated"), (PLAIN[:1024], "pages are missing")):
            code, _, err = cli_run("snapshot", "check", self.file(contents), "--skip-hash-check")
            self.assertEqual((code, text in err), (74, True), err)

    def test_corrupt_alarm(self) -> None:
        no_space, corrupt = message((1, 0xa1), (2, 1)), message((1, 0xb2), (2, 2))
        file = self.file(snapshot(key=put(2, b"a"), alarm={no_space: b"", corrupt: b""}))
        for words in (["check", file], ["restore", file, self.directory()]):
            self.assertRegex(cli("snapshot", *words)[1], "^.*CORRUPT for its member b2,.*\n$")

    def test_limits(self) -> None:
        self.refused(snapshot(key=put(2, LONG_KEY)), "key 'long/long.*longer than 4096 bytes")
        self.refused(snapshot(key=put(2, b"big", LARGE_VALUE)), "key 'big'.*larger than 16 MiB")
        self.refused(snapshot(key=put(2, b"big", LARGE_VALUE * 2)), "key 'big'.*larger than 16 MiB")
        self.refused(snapshot(key=put(1 << 53, b"a")), r"revision 9007199254740992 is beyond")
        self.refused(snapshot(key={}, authUsers=user(b"@node")), "user '@node'.*begins with @")
        roles = [b"r%d" % number for number in range(65)]
        self.refused(snapshot(key={}, authUsers=user(b"u", b"", *roles)), "more than 64 roles")
        permissions = [(0, b"k%d" % number, b"") for number in range(257)]
        self.refused(snapshot(key={}, authRoles=role(b"r", *permissions)), "256 permissions")
        self.refused(snapshot(key={}, authRoles=role(b"r", (0, b"k" * 1025, b""))), "1024 bytes")


class SnapshotCall(EtcdTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.served = self.etcd_node()
        self.etcd = GrpcClient(self, self.served)
        generator = random.Random(1)
        for number in generator.sample(range(40), 40):  # more than the sorter's memory
            self.etcd.put(b"key/%d" % number, generator.randbytes(500_000))

    def begin(self) -> Stream:
        stream = GrpcClient(self, self.served).stream("Snapshot")
        stream.send()
        stream.end_requests()
        return stream

    @staticmethod
    def temporary_files(node: EtcdNode) -> list[str]:
        names = []
        for fd in pathlib.Path(f"/proc/{node.etcd_pid()}/fd").iterdir():
            with contextlib.suppress(FileNotFoundError):  # it was closed meanwhile
                names.append(os.readlink(fd))
        return [name for name in names if name.startswith(node.home) and "(deleted)" in name]

    def test_calls_take_turns(self) -> None:
        stalled = self.begin()
        stalled.next()
        self.assertEqual(len(self.temporary_files(self.served)), 1)
        cancelled, waiting = self.begin(), self.begin()
        self.etcd.put(b"meanwhile")
        cancelled.close()
        stalled.close()

        responses = list(waiting.call)
        contents = b"".join(response.blob for response in responses)
        self.assertEqual(responses[-1].blob, hashlib.sha256(contents[:-32]).digest())
        self.assertEqual([responses[0].remaining_bytes + len(responses[0].blob),
                          responses[-2].remaining_bytes], [len(contents) - 32, 0])
        self.assertIn("keys\t41\n", cli("snapshot", "info", "-", stdin=contents)[0])
        wait_until(lambda: not self.temporary_files(self.served), 30, "the file to be closed")

    def test_a_client_that_stops_reading_loses_its_turn(self) -> None:
        stalled = self.begin()
        stalled.next()
        waiting = self.begin()
        contents = waiting.next().blob + b"".join(response.blob for response in waiting.call)
        self.assertEqual(cli("snapshot", "check", "-", stdin=contents)[0], "ok\n")
        self.assertRegex(error_of(list, stalled.call), "^UNAVAILABLE.*stopped reading")

    def test_stop_during_a_call(self) -> None:
        stream = self.begin()
        stream.next()
        self.assertEqual(self.served.stop()[0], 0)
        self.assertRegex(error_of(list, stream.call), "^UNAVAILABLE")
