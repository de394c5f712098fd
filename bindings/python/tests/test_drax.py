"""The package, on a node of drax.local()."""

import asyncio
import concurrent.futures
import gc
import os
import signal
import subprocess
import sys
import threading
import unittest
from collections.abc import Callable
from typing import Any

import drax
from drax import txn
from test_open import until

PATIENCE_S = 60
LONG_S = 3600
db = drax.local(timeout=PATIENCE_S)


def tearDownModule() -> None:
    db.close()


class Keys(unittest.TestCase):
    def test_put_get_delete(self) -> None:
        index = db.put(b"k\xff", b"\0\xfe", if_index=0)
        pair = db.pair(b"k\xff")
        self.assertEqual((db.get(pair.key), pair.index), (b"\0\xfe", index))
        self.assertRaises(drax.KeyExists, db.put, pair.key, "", if_index=0)
        self.assertRaises(drax.KeyModified, db.delete, pair.key, if_index=index + 1)
        db.delete(pair.key)
        self.assertEqual((db.get(pair.key), db.get(pair.key, b"else")), (None, b"else"))
        self.assertRaises(drax.KeyNotFound, db.delete, pair.key)
        db.delete(pair.key, missing_ok=True)

    def test_an_error_names_the_missing_key(self) -> None:
        def named(call: Any, *arguments: object, **options: object) -> str:
            with self.assertRaises(drax.KeyNotFound) as raised:
                call(*arguments, **options)
            return str(raised.exception).partition(": ")[2]

        for call in db.pair, db.delete, db.touch:
            self.assertEqual(named(call, b"gone"), "'gone'")
        self.assertEqual(named(db.put, "gone", "", keep_lease=True), "'gone'")
        inner = txn.txn(then=[txn.touch("a"), txn.get("a")], otherwise=[txn.delete("b")])
        self.assertEqual(named(db.txn, then=[txn.put("new", "", ttl=1), inner]), "'a' or 'b'")
        many = named(db.txn, then=[txn.get(f"gone/{number}") for number in range(100)])
        self.assertTrue(many.endswith("'gone/4' or another"), many)

    def test_a_cache_takes_bytes_as_keys(self) -> None:
        db.put(b"bytes/\xff", "v")
        keys: list[Any] = ["bytes/\udcff", b"bytes/\xff", bytearray(b"bytes/\xff")]
        with db.cache(b"bytes/") as cache:
            for key in keys:
                self.assertEqual((cache[key], cache.get(key), key in cache), (b"v", b"v", True))
            self.assertEqual(cache.get(b"bytes/", b"default"), b"default")

    def test_pages(self) -> None:
        keys = [f"pages/{number}" for number in range(5)]
        for key in keys:
            db.put(key, bytes(400_000))
        self.assertEqual([pair.key for pair in db.list("pages")], keys)
        self.assertEqual(
            [pair.key for pair in db.list("pages/", after=keys[0], limit=3)], keys[1:4]
        )
        self.assertEqual(
            (db.delete_tree("pages"), db.delete_tree("pages"), db.list("pages")), (5, 0, [])
        )

    def test_transactions(self) -> None:
        parts = [txn.missing("t")], [txn.put("t", "1", ttl=LONG_S)], [txn.get("t")]
        first, second = db.txn(*parts), db.txn(*parts)
        self.assertEqual((bool(first), first.results), (True, [first.revision]))
        self.assertEqual((bool(second), second.results), (False, [b"1"]))
        self.assertRaises(drax.KeyNotFound, db.txn, then=[txn.delete("t"), txn.delete("t")])
        self.assertTrue(db.txn([txn.value("t", "=", "1"), txn.version("t", "<", 2)]))

    def test_leases(self) -> None:
        with db.lease(LONG_S) as lease:
            db.put("leased", "", lease=lease)
            self.assertGreater(lease.remaining(), LONG_S / 2)
        self.assertFalse(db.exists("leased"))
        self.assertRaises(drax.LeaseNotFound, lease.renew)

    def test_bad_input(self) -> None:
        wrong: Any = 5
        self.assertRaisesRegex(TypeError, "a value must be str or bytes", db.put, "k", wrong)
        self.assertRaisesRegex(TypeError, "list of Operation", db.txn, then=[wrong])
        self.assertRaisesRegex(ValueError, "ttl must be above 0", db.put, "k", "", ttl=0)
        self.assertRaisesRegex(drax.Usage, "HOST:PORT", drax.connect, "no port")
        self.assertRaises(drax.InvalidArgument, db.watch, "k" * 5000)
        self.assertRaises(drax.TooLarge, db.put, "k", bytes(2_000_000))
        with drax.connect("127.0.0.1:1", timeout=0.1) as nowhere:
            self.assertRaises(drax.Unavailable, nowhere.get, "k")
            self.assertRaises(drax.Unavailable, nowhere.watch, "k")
        self.assertRaises(drax.Closed, nowhere.get, "k")


FROZEN = """
import drax, freezegun, sys, unittest
raises, db = unittest.TestCase().assertRaises, drax.connect(sys.argv[1], timeout=60)
with db.watch("quiet") as watch, db.lock("frozen", ttl=3600) as lock, freezegun.freeze_time():
    raises(drax.Timeout, watch.get, 0.05)
    assert not lock.wait_lost(0.05) and not db.lock("frozen").acquire(timeout=0.05)
    nowhere = drax.connect("127.0.0.1:1", timeout=0.05)
    for call in nowhere.get, nowhere.cache, nowhere.watch:
        raises(drax.Unavailable, call, "k")
"""


class Waits(unittest.TestCase):
    def test_a_slow_reader_misses_nothing(self) -> None:
        with db.watch("slow/") as watch, concurrent.futures.ThreadPoolExecutor(16) as pool:
            indexes = sorted(pool.map(lambda _: db.put("slow/k", ""), range(200)))
            self.assertEqual([watch.get(PATIENCE_S).index for _ in indexes], indexes)
            self.assertRaises(drax.Timeout, watch.get, 0)
            rest = pool.submit(lambda: list(watch))
            watch.close()
            self.assertEqual(rest.result(PATIENCE_S), [])
        self.assertEqual(next(db.watch("slow/k", since=indexes[7])).index, indexes[7])

    def test_locks(self) -> None:
        with db.lock("job", ttl=LONG_S) as lock:
            self.assertTrue(lock.held)
            self.assertRaises(drax.Usage, lock.acquire)
            self.assertRaises(drax.CannotLock, db.lock("job", timeout=0).__enter__)
            fence = drax.Fence("job", lock.token)
        self.assertRaises(drax.LockLost, db.put, "k", "", fence=lock)
        self.assertRaises(drax.LockLost, db.put, "k", "", fence=fence)
        with self.assertRaises(drax.LockLost), lock:
            db.delete("job", fence=lock)

    def test_locks_and_leases_outlive_their_ttl(self) -> None:
        with db.lock("long", ttl=6) as lock, db.lease(6) as lease:
            self.assertFalse(lock.wait_lost(7))
            db.put("k", "", lease=lease, fence=lock)

    def test_elections(self) -> None:
        election = db.election("chief")
        leaders = election.observe()
        self.assertIsNone(next(leaders))
        with election.campaign("ann", ttl=LONG_S):
            self.assertEqual(election.leader(), "ann")
        self.assertEqual([next(leaders), next(leaders)], ["ann", None])

    def test_timeouts_end_while_freezegun_stops_the_clock(self) -> None:
        command = sys.executable, "-c", FROZEN, db.endpoints
        subprocess.run(command, timeout=PATIENCE_S, check=True)

    def test_ctrl_c_ends_every_wait(self) -> None:
        def interrupt() -> None:
            until(lambda: sys._current_frames()[main].f_code.co_name == "thread_sleep")
            while not ended.wait(0.2):  # Python overlooks a signal that comes just before a wait
                os.kill(os.getpid(), signal.SIGINT)

        def once(*_: object) -> None:
            if not ended.is_set():
                ended.set()
                raise KeyboardInterrupt

        main, ended = threading.get_ident(), threading.Event()
        self.addCleanup(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, once))
        with db.lock("busy", ttl=LONG_S) as lock, drax.connect(
            "127.0.0.1:1", timeout=LONG_S
        ) as nowhere:
            waits: list[Callable[[], object]] = [
                db.lock("busy", ttl=LONG_S, timeout=LONG_S).acquire,
                db.watch("quiet").get,
                lock.wait_lost,
                nowhere.status,
            ]
            for wait in waits:
                ended.clear()
                thread = threading.Thread(target=interrupt)
                thread.start()
                self.assertRaises(KeyboardInterrupt, wait)
                thread.join()
        until(lambda: not db.exists("busy"))


FORKS = """
import os, sys, drax
db = drax.connect(sys.argv[1], timeout=60)
lock = db.lock("forks", ttl=3600)
lock.acquire()
for name in "ab":
    db.status()
    if os.fork() == 0:
        db.put("forks/" + name, str((lock.held, db.lock("forks").acquire(timeout=0))))
        sys.exit()
    assert os.wait()[1] == 0
db.put("forks/parent", "holds", fence=lock)
"""


class Life(unittest.TestCase):
    def test_forks_and_exit(self) -> None:
        subprocess.run(
            [sys.executable, "-c", FORKS, db.endpoints], timeout=3 * PATIENCE_S, check=True
        )
        self.assertEqual(
            [pair.value for pair in db.list("forks")], [b"(False, False)"] * 2 + [b"holds"]
        )
        until(lambda: not db.exists("forks"))

    def test_what_is_dropped_is_closed(self) -> None:
        before = set(os.listdir("/proc/self/task"))
        watch = drax.connect(db.endpoints, timeout=PATIENCE_S).watch("k")
        threads = set(os.listdir("/proc/self/task")) - before
        self.assertTrue(threads)
        del watch
        gc.collect()
        until(lambda: threads.isdisjoint(os.listdir("/proc/self/task")))


class Tasks(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)
        self.db = await self.enterAsyncContext(drax.aio.connect(db.endpoints, timeout=PATIENCE_S))

    async def test_more_calls_than_libdrax_takes(self) -> None:
        indexes = await asyncio.gather(*(self.db.put("many", "") for _ in range(700)))
        self.assertEqual(len(set(indexes)), 700)

    async def test_a_cancelled_task_leaves_the_queue(self) -> None:
        election = self.db.election("task")
        async with election.campaign("ann", ttl=LONG_S):
            self.assertEqual(await anext(election.observe()), "ann")
            with self.assertRaises(TimeoutError):
                await asyncio.wait_for(election.campaign("bob", ttl=LONG_S).acquire(), 0.1)
        self.assertTrue(await self.db.lock("task", ttl=LONG_S).acquire(timeout=PATIENCE_S))

    async def test_close_ends_waits(self) -> None:
        lease = await self.db.lease(LONG_S)
        waiting = asyncio.create_task(self.db.watch("quiet").get())
        await lease.revoke()
        await self.db.close()
        with self.assertRaises(drax.Closed):
            await waiting
