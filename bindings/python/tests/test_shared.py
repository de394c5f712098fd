"""One node for several processes. Two opens in one process behave like two processes."""

import asyncio
import concurrent.futures
import contextlib
import fcntl
import os
import resource
import select
import shutil
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from typing import Any

import drax
from test_open import PATIENCE_S, OpenCase

PROCESS = """
import drax, logging, os, resource, sys
logging.disable()
db = drax.open(sys.argv[1], shared=True, timeout=60, **eval(sys.argv[2]))
for line in sys.stdin:
    try:
        print(eval(line), flush=True)
    except drax.Error as error:
        print(type(error).__name__, flush=True)
"""
SHORTAGE = """
import contextlib, resource, time
resource.setrlimit(resource.RLIMIT_NOFILE, (256, 256))
first, db = [drax.open(sys.argv[1], shared=True, timeout=60) for _ in range(2)]
db.put("k", "v")

@contextlib.contextmanager
def only(free):
    unused = [fd for fd in range(256) if not os.path.lexists(f"/proc/self/fd/{fd}")]
    resource.setrlimit(resource.RLIMIT_NOFILE, (unused[free], 256))
    yield
    resource.setrlimit(resource.RLIMIT_NOFILE, (256, 256))

with only(0):
    time.sleep(0.25)  # for the standby to look
    print(db.get("k"))
db.close()
first.close()
for free in range(6, 20):
    with only(free), contextlib.suppress(drax.System):
        print(drax.open(sys.argv[1]))
for free in range(20, 64, 6):
    with only(free), contextlib.suppress(drax.System):
        print(drax.open(sys.argv[1] + "/new", shared=True))
"""


class Process(subprocess.Popen[str]):
    """Another process that has opened the store as `db`."""

    def ask(self, expression: str) -> str:
        assert self.stdout
        print(expression, file=self.stdin, flush=True)
        assert select.select([self.stdout], [], [], 2 * PATIENCE_S)[0], f"{expression} hangs"
        return self.stdout.readline().strip()

    @contextlib.contextmanager
    def frozen(self) -> Iterator[None]:
        self.send_signal(signal.SIGSTOP)
        os.waitpid(self.pid, os.WUNTRACED)
        yield
        self.send_signal(signal.SIGCONT)


class SharedCase(OpenCase):
    def share(self, **settings: Any) -> drax.Node:
        return self.open(shared=True, log_level="error", **settings)

    def process(self, **settings: Any) -> Process:
        command = [sys.executable, "-c", PROCESS, str(self.home), repr(settings)]
        process = Process(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.addCleanup(self.enterContext(process).kill)
        self.assertEqual(process.ask("1"), "1")
        return process


class Shared(SharedCase):
    def test_writes_watches_and_locks_survive_a_killed_process(self) -> None:
        first, db = self.process(), self.share()
        grant, watch = db.acquire("lock", ttl=3600), db.watch("k")
        start = db.put("k", "")
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            puts = [pool.submit(db.put, "k", "", fence=grant) for _ in range(100)]
            puts[20].result()
            first.kill()
        self.assertEqual(sorted(put.result() - start for put in puts), list(range(1, 101)))
        seen = [watch.get(PATIENCE_S).index - start for _ in range(101)]
        self.assertEqual((seen, db.put("k", "") - start), (list(range(101)), 101))
        grant.release()

    def test_many_create_it_at_once_and_close_in_turn(self) -> None:
        self.home = self.top / ("long" * 30) / "a,localhost:1"
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            clients = list(pool.map(lambda _: self.share(), range(3)))
        for count, db in enumerate(clients, 1):
            self.assertEqual(db.put("k", "v"), count)
            db.close()
            self.assertRaises(drax.Closed, db.get, "k")
        self.assertEqual(self.open().get("k"), b"v")

    def test_asyncio_succeeds_a_node_that_is_not_shared(self) -> None:
        first = self.open()
        self.assertRaisesRegex(drax.InUse, "shared=True", self.open)

        async def use() -> None:
            async with drax.aio.open(self.home, shared=True, timeout=PATIENCE_S) as db:
                await db.wait_ready(voters=1)
                self.assertIn("is a voter", db.explain())
                index = await db.put("k", "v")
                first.close()
                self.assertEqual(await db.put("k", "w"), index + 1)

        asyncio.run(use())

    def test_a_member_is_taken_over_without_a_call(self) -> None:
        peers = [self.address(), self.address()]
        settings = {"addr": peers[0], "raft_addr": self.address(), "peer": peers}
        first, second = self.share(**settings), self.process(**settings)
        first.close()  # before the cluster has formed
        with drax.open(self.top / "b", addr=peers[1], raft_addr=self.address(), peer=peers) as b:
            b.wait_ready(voters=2, timeout=PATIENCE_S)
            third = self.share(**dict(settings, peer=peers[::-1]))
            second.kill()
            second.wait()
            b.put("k", "v", timeout=PATIENCE_S)
            self.assertEqual(third.get("k"), b"v")

    def test_other_settings_are_refused(self) -> None:
        key = self.top / "key"
        settings = {"addr": self.address(), "raft_addr": self.address(), "key": key}
        self.share(**settings).put("k", "v")
        others = [("addr", None), ("addr", self.address()), ("peer", self.address()), ("key", None)]
        for name, value in others:
            with self.assertRaisesRegex(drax.Usage, f"{name}: the node that runs"):
                self.share(**(settings | {name: value}))
        self.assertRaisesRegex(drax.Usage, "no-such", self.share, no_such=1, **settings)
        same = {**settings, "key": self.home / "../key", "quota": "1GiB"}
        self.assertEqual(self.share(**same).get("k"), b"v")

    def test_another_holder_of_the_lock_is_reported(self) -> None:
        self.share().close()
        with open(self.home / "lock", "rb") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            self.assertRaisesRegex(drax.InUse, "lock", drax.open, self.home, shared=True, timeout=1)

    def test_callers_get_the_error_of_a_failed_start(self) -> None:
        settings = {"addr": self.address(), "raft_addr": self.address()}
        first, second = self.share(**settings), self.process(**settings)
        with second.frozen():
            first.close()
            rival = socket.create_server(("127.0.0.1", int(settings["addr"].split(":")[1])))
        with rival:
            self.assertRaisesRegex(drax.InUse, "cannot listen", self.share, **settings)
            for call in "get('k')", "acquire('k')", "watch('k')", "cache('k')", "wait_ready()":
                self.assertEqual(second.ask(f"db.{call}"), "InUse")
        deadline = time.monotonic() + PATIENCE_S
        while second.ask("db.get('k')") != "None":
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.05)

    def test_a_successor_neither_creates_a_store_nor_opens_another(self) -> None:
        def empty() -> None:
            for path in self.home.iterdir():
                if path.is_dir() and path.name != "run":
                    shutil.rmtree(path)
                elif path.is_file() and path.name != "lock":
                    path.unlink()

        def replace() -> None:
            empty()
            self.share().close()

        def copy() -> None:
            shutil.copytree(self.home.rename(self.top / "original"), self.home)

        def remove() -> None:
            shutil.rmtree(self.home)

        waiting = {"addr": self.address(), "raft_addr": self.address(), "peer": self.address()}
        cases = [(change, False) for change in (remove, empty, replace, copy)]
        for number, (change, waits) in enumerate(cases + [(empty, True), (replace, True)]):
            self.home = self.top / str(number)
            settings = waiting if waits else {}
            first, second = self.share(**settings), self.process(**settings)
            with second.frozen():
                first.close()
                change()
                files = set(self.top.rglob("*"))
            self.assertEqual(second.ask("db.put('k', 'v')"), "Storage")
            self.assertEqual(set(self.top.rglob("*")), files)

    def test_nobody_takes_over_after_a_disk_failure(self) -> None:
        for limit, reason in (0, "disk failed"), (100, "cannot go on"):
            self.home = self.top / str(limit)
            first, db = self.process(), self.share()
            db.put("k", "v")
            first.ask(f"resource.setrlimit(resource.RLIMIT_FSIZE, ({limit}, {limit}))")
            self.assertEqual(first.ask("db.put('other', 'v')"), "Storage")
            first.kill()
            first.wait()
            self.assertRaisesRegex(drax.Storage, reason, db.get, "k")
            notice = (self.home / "run/notice").read_bytes()
            with socket.create_server(("127.0.0.1", 0)) as rival:
                addr = f"127.0.0.1:{rival.getsockname()[1]}"
                self.assertRaises(drax.InUse, self.open, addr=addr, raft_addr=self.address())
            self.assertEqual((self.home / "run/notice").read_bytes(), notice)
            with self.share():
                self.assertEqual(db.get("k"), b"v")

    def test_a_successor_follows_a_node_that_discards_its_unused_cluster(self) -> None:
        addr = self.address()
        settings = {"addr": addr, "raft_addr": self.address(), "peer": addr}
        first = self.share(**settings)
        first.wait_ready()
        second = self.process(**settings)
        with second.frozen():
            first.close()
            with self.share(**settings) as db:
                db.put("k", "v")
        self.assertEqual(second.ask("db.get('k')"), "b'v'")

    def test_a_successor_follows_a_founder_that_returns_to_its_cluster(self) -> None:
        a, b, c = [{"addr": self.address(), "raft_addr": self.address()} for _ in range(3)]

        def member(name: str, settings: dict[str, Any]) -> drax.Node:
            return drax.open(self.top / name, peer=a["addr"], log_level="error", **settings)

        with self.share(**a) as db, member("b", b) as node_b, member("c", c) as node_c:
            db.put("k", "v")
            for node in node_b, node_c:
                node.wait_ready(voters=3, timeout=PATIENCE_S)
        shutil.rmtree(self.home)
        first = self.share(**a)
        first.wait_ready()
        second = self.share(**a)  # sees the cluster that the node will discard
        with member("b", b), member("c", c):
            first.wait_ready(voters=3)
            first.close()
            self.assertEqual(second.get("k"), b"v")

    def test_a_successor_does_not_take_another_founder_for_its_own(self) -> None:
        settings: dict[str, Any] = {"addr": self.address(), "raft_addr": self.address()}
        other = self.top / "other"
        with drax.open(other, timeout=PATIENCE_S, **settings) as db:
            db.put("k", "other")
        first = self.share(**settings)
        first.put("k", "v")
        second = self.process(**settings)
        with second.frozen():
            first.close()
            for name in "journal", "state":
                shutil.rmtree(self.home / name)
            locks = shutil.ignore_patterns("run", "lock")
            shutil.copytree(other, self.home, ignore=locks, dirs_exist_ok=True)
        self.assertEqual(second.ask("db.get('k')"), "Storage")

    def test_a_lack_of_descriptors_fails_only_a_start(self) -> None:
        self.assertEqual(self.program(SHORTAGE), "b'v'\n")

    def test_a_takeover_waits_for_descriptors(self) -> None:
        first, second = self.share(), self.process()
        limits = resource.prlimit(second.pid, resource.RLIMIT_NOFILE)
        for free in 3, 10, 25:
            used = len(os.listdir(f"/proc/{second.pid}/fd"))
            resource.prlimit(second.pid, resource.RLIMIT_NOFILE, (used + free, limits[1]))
            first.close()
            self.assertIn(second.ask("db.get('k', timeout=0.2)"), ("Timeout", "Unavailable"))
        resource.prlimit(second.pid, resource.RLIMIT_NOFILE, limits)
        self.assertEqual(second.ask("db.get('k')"), "None")

    def test_a_stopped_process_is_named(self) -> None:
        first, db = self.process(), self.share()
        db.put("k", "v")
        with first.frozen():
            with self.assertRaisesRegex(drax.Error, f"the node runs in process {first.pid}[)]"):
                db.get("k", timeout=0.2)
            self.assertIn(f"process {first.pid})", db.explain())

    def test_a_start_needs_its_socket(self) -> None:
        first, second = self.share(), self.process()
        with second.frozen():
            first.close()
            (self.home / "run/local.ipc").mkdir()
            self.assertRaisesRegex(drax.Storage, "cannot listen on .*local.ipc", self.share)
            (self.home / "run/local.ipc").rmdir()
        self.assertEqual(second.ask("db.get('k')"), "None")

    def test_a_node_removes_only_its_own_socket(self) -> None:
        old = self.share()
        old.put("k", "v")
        self.home.rename(self.top / "old")
        with self.process().frozen():
            old.close()
            self.assertTrue((self.home / "run/local.ipc").exists())

    def test_an_unusable_notice_is_named(self) -> None:
        first, db = self.share(), self.share()
        (self.home / "run/notice").unlink()
        first.close()
        self.assertRaisesRegex(drax.Storage, "without .*run/notice", db.get, "k")
        os.mkfifo(self.home / "run/notice")
        self.assertRaisesRegex(drax.Error, "run/notice", self.share)
