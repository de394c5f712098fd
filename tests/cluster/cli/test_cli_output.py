"""The files that drax-cli writes, and what it reads from a snapshot."""

import calendar
import fcntl
import json
import os
import pathlib
import socket
import stat
import subprocess
import time

from harness import CLI, cli_run, environment, wait_until
from typist import Typist
from wire import RpcError

WRITERS = "snapshot save", "export /"


class Folder(Typist):
    def setUp(self) -> None:
        super().setUp()
        self.addCleanup(os.umask, os.umask(0o022))
        self.top = pathlib.Path(self.directory())
        self.fill("app/a")

    def started(
        self, *words: str, endpoints: str = "", out: int = subprocess.PIPE
    ) -> "subprocess.Popen[bytes]":
        variables = {"DRAX_ENDPOINTS": endpoints or self.server.addr, "TMPDIR": str(self.top)}
        process = subprocess.Popen(
            [CLI, *words], env=environment(variables), stdout=out, cwd=self.top
        )
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def names(self) -> list[str]:
        return sorted(os.listdir(self.top))


def attributes(path: pathlib.Path) -> tuple[int, int, int]:
    status = path.stat()
    return status.st_uid, status.st_gid, stat.S_IMODE(status.st_mode)


class Written(Folder):
    def test_a_new_file_is_private_and_a_replaced_one_keeps_its_attributes(self) -> None:
        node = self.node()
        node.call("put", "app/a", "v")
        node.stop()
        for number, writer in enumerate([*WRITERS, f"snapshot save --home {node.home}"]):
            file = self.top / str(number)
            self.typed(f"{writer} {file}")
            self.assertEqual(attributes(file)[2], 0o600, writer)
            file.write_text("old")
            file.chmod(0o640)
            if os.geteuid() == 0:
                os.chown(file, 4711, 4712)
            before = attributes(file)
            self.typed(f"{writer} {file}")
            self.assertEqual(attributes(file), before, writer)
            self.assertIn(b"app/a", file.read_bytes())
        piped = cli_run("snapshot", "save", "-", "--home", node.home)[1]
        self.prints_ok(piped)
        self.assertEqual(self.names(), ["0", "1", "2"])

    def prints_ok(self, snapshot: bytes) -> None:
        self.assertEqual(self.typed("snapshot check -", stdin=snapshot)[0], "ok\n")

    def test_secrets_are_not_overwritten(self) -> None:
        self.typed(f"key new {self.top}/cluster")
        self.typed(f"cert new {self.top}/pki --user app")
        (self.top / "app").write_text(f'secret-key = "{"x" * 40}"\n', encoding="utf-16")
        (self.top / "link").symlink_to("cluster")
        for name in "cluster", "app", "link", "pki/ca.key":
            before = (self.top / name).read_bytes()
            for writer in WRITERS:
                self.refused(f"{writer} {self.top / name}", "secrets", 74)
            self.assertEqual((self.top / name).read_bytes(), before)

    def test_secrets_as_values_do_not_protect_a_backup(self) -> None:
        self.c.call("put", "pem", "\n-----BEGIN PRIVATE KEY-----\n")
        for writer in sorted(WRITERS * 2):  # exports first, because they replace no snapshot
            self.typed(f"{writer} {self.top}/file")

    def test_links_are_followed(self) -> None:
        (self.top / "link").symlink_to("target")
        for writer in sorted(WRITERS):
            self.typed(f"{writer} {self.top}/link")
            self.assertTrue((self.top / "link").is_symlink())
            self.assertIn(b"app/a", (self.top / "target").read_bytes())

    def test_streams_are_written_to(self) -> None:
        (self.top / "stdout").symlink_to("/proc/self/fd/1")
        for name in "-", str(self.top / "stdout"):
            self.prints_ok(self.started("snapshot", "save", name).communicate(timeout=60)[0])
        os.mkfifo(self.top / "fifo")
        reader = os.open(self.top / "fifo", os.O_RDONLY | os.O_NONBLOCK)
        self.addCleanup(os.close, reader)
        self.typed(f"export / {self.top}/fifo")
        self.assertEqual(json.loads(os.read(reader, 4096)), {"key": "app/a", "value": "APP/A"})
        self.assertEqual(self.names(), ["fifo", "stdout"])

    def test_a_full_stream_is_an_error(self) -> None:
        """The device is not given by name, because a faulty drax-cli would replace it."""
        with open("/dev/full", "wb") as full:
            for writer in WRITERS:
                self.assertEqual(self.started(*writer.split(), "-", out=full.fileno()).wait(60), 74)

    def test_a_descriptor_is_appended_to(self) -> None:
        script = 'echo first >"$1"; "$0" export / /dev/fd/3 3>>"$1" 2>/dev/null'
        variables = environment({"DRAX_ENDPOINTS": self.server.addr})
        subprocess.run(["sh", "-c", script, CLI, self.top / "log"], env=variables, check=True)
        self.assertRegex((self.top / "log").read_text(), "^first\n.*app/a")

    def test_writers_at_the_same_time(self) -> None:
        file = str(self.top / "file")
        with open(f"{file}.part", "w", encoding="ascii") as busy:
            fcntl.flock(busy, fcntl.LOCK_EX)
            savers = [self.started("snapshot", "save", file) for _ in range(2)]
            self.assertEqual([saver.wait(60) for saver in savers], [0, 0])
            self.assertEqual(self.names(), ["file", "file.part"])
        self.prints(f"snapshot check {file}", "ok\n")
        self.typed(f"snapshot save {file}")
        self.assertEqual(self.names(), ["file"], "the file of a dead writer is removed")

    def test_a_failure_or_a_signal_keeps_the_old_file(self) -> None:
        file = self.top / "file"
        file.write_text("old")
        self.refused(f"export nothing {file}", "KEY_NOT_FOUND", 1)
        with socket.create_server(("127.0.0.1", 0)) as mute:
            address = f"127.0.0.1:{mute.getsockname()[1]}"
            saver = self.started("snapshot", "save", str(file), "--timeout=1h", endpoints=address)
            wait_until(lambda: "file.part" in self.names(), 60, "the temporary file")
            mute.settimeout(60)
            with mute.accept()[0]:
                saver.terminate()
                saver.wait(60)
        self.assertEqual((self.names(), file.read_text()), (["file"], "old"))

    def test_a_writable_file_in_a_read_only_directory(self) -> None:
        file = self.top / "file"
        file.write_text("old")
        self.top.chmod(0o555)
        self.addCleanup(self.top.chmod, 0o700)
        powerless = ["setpriv", "--bounding-set=-dac_override"]
        command = [*(powerless if os.geteuid() == 0 else []), CLI, "export", "/", str(file)]
        variables = environment({"DRAX_ENDPOINTS": self.server.addr})
        subprocess.run(command, env=variables, check=True, capture_output=True, timeout=60)
        self.assertIn("app/a", file.read_text())


class Snapshots(Folder):
    def saved(self) -> str:
        self.revision = int(self.typed(f"snapshot save {self.top}/saved")[0])
        return f"{self.top}/saved"

    def test_a_node_serves_four_at_a_time(self) -> None:
        """Each takes several requests, which must not end the others."""
        for key in "abc":
            self.c.call("put", key, bytes(300000))
        chunks = [self.c.call("snapshot", 0, 0) for _ in range(4)]
        for chunk in chunks:
            self.c.call("snapshot", chunk["snapshot"], 1)
        self.assertFalse(any(chunk["last"] for chunk in chunks))
        self.saved()
        ended = []
        for chunk in chunks:
            try:
                self.c.call("snapshot", chunk["snapshot"], 2)
            except RpcError as error:
                ended.append(error.code)
        self.assertEqual(ended, ["INVALID_ARGUMENT"], "a fifth ends one of the four")

    def test_info(self) -> None:
        before = int(time.time())
        self.fill("b", "c")
        file = self.saved()
        info = json.loads(cli_run("snapshot", "info", file, "-o", "json")[1])
        self.assertEqual((info["revision"], info["keys"]), (self.revision, 3))
        self.assertEqual(info["cluster"], self.c.call("status")["cluster"])
        date = calendar.timegm(time.strptime(info["date"], "%Y-%m-%dT%H:%M:%SZ"))
        self.assertTrue(before - 1 <= date <= time.time(), info)
        self.prints(f"snapshot info {file}", "".join(f"{k}\t{v}\n" for k, v in info.items()))

    def test_info_without_a_date(self) -> None:
        node = self.node()
        lines = f"revision\t0\nkeys\t0\nleases\t0\ncluster\t{node.status()['cluster']}\n"
        self.typed(f"--endpoints {node.addr} snapshot save {self.top}/empty")
        self.prints(f"snapshot info {self.top}/empty", lines)
        self.typed(f"snapshot convert {self.top}/empty {self.top}/etcd.db")
        self.prints(f"snapshot info {self.top}/etcd.db", lines)

    def test_export_equals_that_of_the_cluster(self) -> None:
        self.fill("app", "app/", "app0", "apple/b", "gone/c")
        self.c.call("put", b"app/\xff", b"\0\xff" * 600000)
        self.c.call("delete_tree", "gone")
        live = {name: self.typed(f"export {name}")[0] for name in ("", "/", "app", "app/")}
        file = self.saved()
        self.c.call("delete_range", b"\0", "")
        for name, lines in live.items():
            self.prints(f"export --from-snapshot {file} {name}", lines)
        self.refused(f"export --from-snapshot {file} gone", "nothing under gone", 1)
        self.refused(f"export --from-snapshot {file} / {file}", "would replace the snapshot")

    def test_no_slip_replaces_a_good_snapshot(self) -> None:
        file, unused = pathlib.Path(self.saved()), self.node()
        before = file.read_bytes()
        self.refused(f"export app {file}", "would replace the snapshot")
        self.refused(f"--endpoints {unused.addr} snapshot save {file}", "is not replaced", 74)
        unused.stop()
        self.refused(f"snapshot save {file} --home {unused.home}", "is not replaced", 74)
        self.assertEqual((self.names(), file.read_bytes()), (["saved"], before))
        self.fill("later")
        self.assertIn("LATER", self.typed(f"export --from-snapshot {self.saved()}")[0])

    def test_export_of_one_key(self) -> None:
        for key in "db", "db/port", "db/port2", "db2":
            self.c.call("put", key, key.upper())
        export = f"export --from-snapshot {self.saved()}"
        self.prints(f"{export} db/port", '{"key": "db/port", "value": "DB/PORT"}\n')
        self.prints(f"{export} db --single", '{"key": "db", "value": "DB"}\n')
        self.refused(f"{export} db/ --single", "has no key 'db/'", 1)
        self.refused("export db --single", "needs --from-snapshot")

    def test_export_keeps_the_time_to_live(self) -> None:
        self.c.call("put", "timed", "v", ttl_ms=600000)
        self.c.call("put", "leased", "v", lease=self.c.call("lease_grant", 900000)["lease"])
        token = self.c.call("lock", "leader", ttl_ms=600000)["token"]
        file = self.saved()
        self.c.call("unlock", "leader", token)
        lines = map(json.loads, self.typed(f"export --snapshot {file}")[0].splitlines())
        left = {line["key"]: round(line.get("ttl_ms", 0) / 300000) for line in lines}
        self.assertEqual(left, {"app/a": 0, "timed": 2, "leased": 3})

    def test_a_dash_does_not_name_a_file(self) -> None:
        os.rename(self.saved(), self.top / "-")
        export = self.started("export", "--from-snapshot", "./-", "/", "-")
        self.assertIn(b"APP/A", export.communicate(timeout=60)[0])

    def test_nothing_comes_from_a_damaged_file(self) -> None:
        file = pathlib.Path(self.saved())
        whole = file.read_bytes()
        self.refused("export --from-snapshot -", "a pipe cannot be read twice", 74, whole)
        for damaged in whole[:-1], whole + b"x", whole.replace(b"APP/A", b"APP/B"):
            file.write_bytes(damaged)
            self.prints(f"snapshot info {file}", "", 74)
            self.prints(f"export --from-snapshot {file}", "", 74)
