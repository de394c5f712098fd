"""A lasting node inside the program."""

import asyncio
import contextlib
import os
import pathlib
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from collections.abc import Callable
from functools import partial
from typing import Any
from unittest import mock

import drax

PATIENCE_S = 60

EXIT = """
import logging, threading
logging.basicConfig(level=logging.INFO, stream=sys.stdout)
db = drax.open(sys.argv[1], timeout=60)
grant = db.acquire("own", ttl=3600)
other = drax.connect(db.endpoints, timeout=60)
other_grant = other.acquire("other", ttl=3600)
threading.Thread(target=list, args=[db.watch("k")], daemon=True).start()
threading.Thread(target=lambda: db.wait_ready(voters=3), daemon=True).start()
"""
FAILURE = """
import resource
logging.disable()
db = drax.open(sys.argv[1], timeout=60)
db.put("k", "before")
resource.setrlimit(resource.RLIMIT_FSIZE, (1, 1))  # every write to a file fails
for call in (lambda: db.put("k", "after"), lambda: db.get("k"), db.wait_ready,
             lambda: db.save_snapshot(sys.argv[1] + ".backup")):
    try:
        call()
    except drax.Storage as error:
        print(error)
"""
HOST = """
import drax, sys
with drax.open(sys.argv[1], shared=True, timeout=60, log_level="error"):
    print("open", flush=True)
    sys.stdin.read()
"""
BAD_FILTER = """
import signal
signal.signal(signal.SIGPIPE, signal.SIG_DFL)
logging.getLogger("drax").setLevel("INFO")
logging.getLogger("drax").addFilter(lambda record: print(record.getMessage()) or 1 / 0)
with drax.open(sys.argv[1], timeout=60) as db:
    db.put("k", "v")
"""


def tcp_sockets() -> set[str]:
    """Those of this process that listen."""
    own = set()
    for path in pathlib.Path("/proc/self/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            own.add(os.readlink(path))
    tables = pathlib.Path("/proc/net").glob("tcp*")
    rows = [line.split() for table in tables for line in table.read_text().splitlines()]
    return own & {f"socket:[{row[9]}]" for row in rows if row[3] == "0A"}


def until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + PATIENCE_S
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.01)


class OpenCase(unittest.TestCase):
    def setUp(self) -> None:
        self.top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.home = self.top / "data"

    def open(self, **settings: Any) -> drax.Node:
        return self.enterContext(drax.open(self.home, timeout=PATIENCE_S, **settings))

    def address(self) -> str:
        """Stays reserved, and a node can bind it."""
        reservation = self.enterContext(socket.socket())
        reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reservation.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{reservation.getsockname()[1]}"

    def program(self, text: str) -> str:
        text = "import drax, logging, os, sys; logging.lastResort.setLevel('ERROR')" + text
        command = [sys.executable, "-Wignore::DeprecationWarning", "-c", text, str(self.home)]
        done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_S)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        return done.stdout


class Open(OpenCase):
    def test_it_lasts_logs_and_binds_no_port(self) -> None:
        sockets, threads = tcp_sockets(), set(threading.enumerate())
        with self.assertLogs("drax") as log, self.open(history_previous=True, quota=None) as db:
            index = db.put("k", "old")
            db.put("k", "new")
            self.assertEqual(db.get("k", revision=index), b"old")
            self.assertLessEqual(tcp_sockets(), sockets)
        self.assertRegex("".join(log.output), "INFO:drax:raft: .*leader")
        self.assertLessEqual(set(threading.enumerate()), threads)
        self.assertRaises(drax.Closed, db.get, "k")
        self.assertEqual(self.open().get("k"), b"new")
        self.assertNotIn("open", drax.__all__ + drax.aio.__all__)

    def test_a_refused_start_leaves_nothing_running(self) -> None:
        self.assertRaisesRegex(drax.Usage, "no-such", self.open, no_such=1)
        self.assertRaisesRegex(drax.Usage, "NUL", self.open, key="a\0b")
        self.assertRaises(drax.Usage, drax.open, self.home, timeout=-1)
        self.assertRaises(drax.Usage, self.open, peer=[])  # it must not begin a second cluster
        self.open().wait_ready(voters=1)

    def test_it_starts_without_a_quorum(self) -> None:
        peers, sockets = [self.address(), self.address()], tcp_sockets()
        db = self.open(addr=peers[0], raft_addr=self.address(), peer=peers, log_level="error")
        self.assertTrue(tcp_sockets() - sockets)
        self.assertRaises(drax.Timeout, db.wait_ready, timeout=0.1)
        with drax.open(self.top / "b", addr=peers[1], raft_addr=self.address(), peer=peers):
            db.wait_ready(voters=2)
            ids = {member["addr"]: member["id"] for member in db.members()}
            db.remove_member(ids[peers[1]])
        self.assertEqual([member["addr"] for member in db.members()], peers[:1])

    def assert_explained(self, reason: str, *calls: Any) -> None:
        """A call says less if a busy machine delays the node's status."""
        with mock.patch.object(drax._engine, "_EXPLAIN_S", PATIENCE_S):
            for call in calls:
                with self.assertRaisesRegex((drax.Timeout, drax.Unavailable), reason):
                    call(timeout=0.05)

    def test_errors_say_what_the_node_waits_for(self) -> None:
        peers = [self.address(), self.address()]
        for shared in False, True:
            own = {"addr": peers[0], "raft_addr": self.address(), "log_level": "error"}
            with self.open(shared=shared, peer=peers, **own) as db:
                self.assert_explained(
                    peers[1],
                    partial(db.get, "k"),
                    partial(db.put, "k", "v"),
                    partial(db.cache, "config/"),
                    partial(db.watch, "k"),
                    partial(db.acquire, "lock"),
                    partial(db.lease, 10),
                    db.election("chief").leader,
                )

    def test_errors_say_that_the_quorum_is_lost(self) -> None:
        peers = [self.address(), self.address()]
        common: dict[str, Any] = {"peer": peers, "log_level": "error"}
        with drax.open(self.top / "b", addr=peers[1], raft_addr=self.address(), **common):
            with self.open(addr=peers[0], raft_addr=self.address(), **common) as db:
                db.wait_ready(voters=2)
        common.update(addr=peers[0], raft_addr=self.address(), timeout=0.2)
        with drax.open(self.home, **common) as db:
            deadline = time.monotonic() + PATIENCE_S
            while "no leader" not in db.explain() and time.monotonic() < deadline:
                time.sleep(0.01)
            self.assert_explained(
                f"needs 2 of 2 voters .*{peers[1]}",
                partial(db.get, "k"),
                lambda timeout: db.save_snapshot(self.top / "backup"),
            )

    def test_a_ready_node_adds_nothing_to_an_error(self) -> None:
        db = self.open()
        db.wait_ready()
        with mock.patch.object(drax._engine, "_EXPLAIN_S", PATIENCE_S):
            error = drax._steps.block(db._engine.explained(drax.Timeout("timed out")))
        self.assertEqual(str(error), "timed out")

    def test_other_tasks_run_while_a_stopped_node_is_asked_for_a_reason(self) -> None:
        async def main() -> None:
            async with drax.aio.open(self.home, shared=True, timeout=PATIENCE_S) as db:
                await db.put("k", "v")
                host.send_signal(signal.SIGSTOP)
                os.waitpid(host.pid, os.WUNTRACED)
                with mock.patch.object(drax._engine, "_EXPLAIN_S", 2 * PATIENCE_S):
                    get = asyncio.create_task(db.get("k", timeout=0.01))
                    self.assertFalse((await asyncio.wait([get], timeout=0.5))[0])
                    get.cancel()
                with self.assertRaises((drax.Timeout, drax.Unavailable)):
                    await db.get("k", timeout=0.01)
                host.kill()

        command = [sys.executable, "-c", HOST, str(self.home)]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as host:
            try:
                self.assertEqual(host.stdout and host.stdout.readline(), b"open\n")
                asyncio.run(main())
            finally:
                host.kill()

    def test_calls_raise_the_failure_of_the_node(self) -> None:
        self.assertEqual(self.program(FAILURE).count("storage: cannot go on"), 4)

    def test_the_log_survives_a_filter_that_raises(self) -> None:
        self.assertIn("leader", self.program(BAD_FILTER))

    def test_asyncio_and_a_backup(self) -> None:
        backup = self.top / "backup"

        async def save() -> None:
            async with drax.aio.open(self.top / "old", timeout=PATIENCE_S) as db:
                await db.wait_ready(voters=1)
                self.assertEqual(await db.finish_upgrade(), (await db.status())["level"])
                self.assertEqual(await db.put("k", "v"), await db.save_snapshot(backup))

        asyncio.run(save())
        self.assertRaises(drax.InUse, drax.restore, backup, self.top / "old")
        revision = drax.restore(backup, self.home)
        db = self.open()
        self.assertEqual((db.get("k"), db.put("k", "w")), (b"v", revision + 1))
        self.assertRaisesRegex(drax.Storage, "cannot write", db.save_snapshot, backup / "below")

    def test_the_interpreter_exits_and_releases_its_locks(self) -> None:
        self.assertIn("INFO:drax:", self.program(EXIT))
        self.assertEqual(self.open().list(), [])

    def test_a_secret_is_created_and_the_last_survivor_is_saved(self) -> None:
        key, file, peers = self.top / "key", self.top / "file", [self.address(), self.address()]
        drax.new_key(key)
        self.assertRaises(drax.InUse, drax.new_key, key)
        common: dict[str, Any] = {"peer": peers, "key": key, "log_level": "error"}
        with self.open(addr=peers[0], raft_addr=self.address(), **common) as db:
            with drax.open(self.top / "lost", addr=peers[1], raft_addr=self.address(), **common):
                db.wait_ready(voters=2)
                revision = db.put("k", "v")
        self.assertRaises(drax.Storage, drax.save_stopped, file, self.top / "none")
        saved = drax.save_stopped(file, self.home)
        self.assertEqual(saved.revision, revision)
        self.assertTrue(saved.term and saved.log_index)
        self.home = self.top / "restored"
        drax.restore(file, self.home)
        self.assertEqual(self.open(key=key).get("k"), b"v")

    def test_ignored_settings_are_logged(self) -> None:
        ignored = {"http": "0.0.0.0:1", "http_host": "web", "actors": "processes"}
        with self.assertLogs("drax", "WARNING") as log:
            self.open(addr=self.address(), raft_addr=self.address(), **ignored).close()
        text = "".join(log.output)
        self.assertEqual(text.count("ignores the setting"), len(ignored))
        self.assertNotIn("web UI", text)
