"""Ranges, revisions, caches, shared locks and kept leases, on a node of drax.local()."""

import asyncio
import concurrent.futures
import dataclasses
import os
import queue
import socket
import threading
import time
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


def keys(pairs: list[drax.Pair]) -> list[str]:
    return [pair.key for pair in pairs]


def put_all(value: str | bytes, *names: str | bytes) -> int:
    return db.txn(then=[txn.put(name, value) for name in names]).revision


class Ranges(unittest.TestCase):
    def test_reads(self) -> None:
        put_all("1", "r", "r/a", "r/b/c", "r/b/d", "ra", b"r\xff\xff", "s")
        self.assertEqual(keys(db.get_prefix("r/b")), ["r/b/c", "r/b/d"])
        self.assertEqual((db.count_prefix("r"), db.count_prefix(b"r\xff")), (6, 1))
        self.assertEqual(db.count_range("r/", "r0"), 3)
        self.assertEqual(keys(db.get_range("r", "ra", reverse=True, limit=2)), ["r/b/d", "r/b/c"])
        self.assertEqual(db.get_prefix("ra", keys_only=True)[0].value, b"")
        self.assertEqual((db.children("r"), db.children("nothing")), (["r/a", "r/b/"], []))
        self.assertEqual((db.get_prefix("nothing"), db.get_prefix("r", limit=0)), ([], []))

    def test_pages_of_the_longest_keys(self) -> None:
        names = [f"long/{number}".ljust(4096, "x") for number in range(4)]
        for name in names:
            db.put(name, bytes(600_000))
        self.assertEqual(keys(db.get_prefix("long/", timeout=PATIENCE_S)), names)
        self.assertEqual(keys(db.get_prefix("long/", reverse=True, limit=3)), names[:0:-1])
        self.assertEqual(db.delete_prefix("long/"), 4)

    def test_the_prefix_of_an_unset_variable_deletes_nothing(self) -> None:
        db.put("/registry/a", "1")
        for prefix in "/", b"/":
            self.assertRaises(drax.InvalidArgument, db.delete_prefix, prefix)
            self.assertRaises(drax.InvalidArgument, txn.delete_prefix, prefix)
        self.assertEqual(db.delete_range("/", "0"), 1)

    def test_writes_return_what_they_replace(self) -> None:
        self.assertIsNone(db.swap("w/a", "1"))
        first = db.pair("w/a")
        self.assertEqual(db.swap("w/a", "2"), first)
        put_all("3", "w/b", "w/c", "w/d")
        second = db.pair("w/a")
        self.assertEqual([db.pop("w/a"), db.pop("w/a")], [second, None])
        self.assertEqual(keys(db.pop_range("w/", "w/d")), ["w/b", "w/c"])
        self.assertEqual((db.delete_range("w/", "w0"), db.pop_range("w/", "w0")), (1, []))

    def test_listed_pairs_are_like_single_ones(self) -> None:
        with db.lease(LONG_S) as lease:
            db.put("like/\0", b"\0\xff", lease=lease)
            db.put(b"like/\xff", "")
            single = [db.pair(key, full=True) for key in ("like/\0", "like/\udcff")]
            plain = [drax.Pair(pair.key, pair.value, pair.index) for pair in single]
            listed = db.list("like", full=True) + db.list("like")
        for pair, expected in zip(listed, single + plain, strict=True):
            self.assertEqual({pair}, {expected})
            self.assertEqual(dataclasses.astuple(pair), dataclasses.astuple(expected))
            self.assertRaises(dataclasses.FrozenInstanceError, setattr, pair, "index", 0)

    def test_listed_keys_keep_their_bytes(self) -> None:
        for names in ["ascii/\n", "ascii/\r", "ascii/\r\n"], ["utf/é", "utf/\udcc3", "utf/\udca9"]:
            put_all("", *names)
            self.assertCountEqual(keys(db.get_prefix(names[0][:3])), names)

    def test_revisions(self) -> None:
        first, second = db.put("v/a", "1"), put_all("2", "v/a", "v/b")
        pair = db.pair("v/a", full=True)
        self.assertEqual((pair.created, pair.version, pair.lease), (first, 2, None))
        self.assertEqual(db.get("v/a", revision=first), b"1")
        self.assertEqual(keys(db.get_prefix("v/", revision=first)), ["v/a"])
        self.assertEqual(
            [(change.index, change.last) for change in db.history("v/")],
            [(first, True), (second, False), (second, True)],
        )
        db.compact(second)
        self.assertRaises(drax.Compacted, db.get, "v/a", revision=first)
        self.assertRaises(drax.Compacted, db.history, "v/a", since=first)

    def test_transactions(self) -> None:
        created = put_all("1", "t/a", "t/b")
        when = [txn.created("t/", "=", created, end="t0"), txn.lease("t/a", "=", 0)]
        inner = txn.txn([txn.missing("t/", end="t0")], otherwise=[txn.delete_prefix("t/")])
        outcome = db.txn(when, [txn.get_prefix("t/", reverse=True), inner])
        self.assertEqual(keys(outcome.results[0]), ["t/b", "t/a"])
        self.assertEqual((bool(outcome.results[1]), outcome.results[1].results), (False, [2]))

    def test_the_timeout_of_a_call_replaces_that_of_the_client(self) -> None:
        with drax.connect("127.0.0.1:1", timeout=LONG_S) as nowhere:
            calls: list[Callable[..., object]] = [
                nowhere.get,
                nowhere.list,
                nowhere.get_prefix,
                nowhere.delete,
                nowhere.watch,
                nowhere.watch_prefix,
                nowhere.cache,
            ]
            for call in calls:
                self.assertRaises(drax.Unavailable, call, "k", timeout=0.02)
                self.assertRaises(drax.Usage, call, "k", timeout=0)
            self.assertRaises(drax.Unavailable, nowhere.lease, 1, timeout=0.02)
            self.assertRaises(drax.Unavailable, nowhere.election("k").leader, timeout=0.02)
            self.assertRaises(drax.Unavailable, nowhere.lock("k").acquire, timeout=0.02)


class Watches(unittest.TestCase):
    def test_whole_revisions(self) -> None:
        put_all("1", "whole/a", "whole/b")
        with db.watch("whole/") as watch:
            put_all("2", "whole/a", "whole/b")
            put_all("3", "whole/a", "whole/b")
            revisions = watch.revisions()
            self.assertEqual([change.type for change in next(revisions)], ["current"] * 2)
            self.assertEqual([change.last for change in next(revisions)], [False, True])
            self.assertEqual([watch.get().last, watch.get().last], [False, True])
            self.assertRaises(drax.Timeout, watch.get_revision, 0)
        self.assertEqual(list(revisions), [])

    def test_previous_values(self) -> None:
        db.put("before", "1")
        old = db.pair("before")
        with db.watch_prefix("befo", current=False, previous=True) as many:
            with db.watch("before", current=False, full=True) as one:
                put_all("2", "before", "before2")
                self.assertEqual([change.previous for change in many.get_revision()], [old, None])
                self.assertEqual([change.version for change in one.get_revision()], [2])


class Caches(unittest.TestCase):
    def test_it_never_shows_half_a_transaction(self) -> None:
        def write() -> None:
            for number in range(50):
                put_all(str(number), "half/a", "half/b", "half/c")

        with db.cache("half") as cache, concurrent.futures.ThreadPoolExecutor() as pool:
            self.assertEqual(dict(cache), {})
            writing = pool.submit(write)
            for pairs in cache.updates():
                self.assertIn((len(pairs), len(set(pairs.values()))), [(0, 0), (3, 1)])
                if pairs.get("half/a") == b"49":
                    break
            writing.result()
        self.assertRaises(drax.Closed, cache.get, "half/a")

    def test_sync(self) -> None:
        put_all("1", "sync/a", "sync/b")
        with db.cache("sync/") as cache:
            before = cache.snapshot()
            revision = db.txn(then=[txn.delete("sync/a"), txn.put("sync/b", "2")]).revision
            cache.sync()
            self.assertEqual((cache, len(before)), ({"sync/b": b"2"}, 2))
            self.assertGreaterEqual(cache.revision, revision)
            db.put("elsewhere", "")
            db.compact(db.put("elsewhere", ""))
            cache.sync()
            self.assertEqual(cache, {"sync/b": b"2"})

    def test_it_catches_up_after_more_changes_than_libdrax_holds(self) -> None:
        with db.cache("idle/") as cache, db.watch("idle/") as watch:
            for number in range(100):
                db.put("idle/k", str(number))
                watch.get()  # so each change has been sent in a message of its own
            db.status()  # the cache's last message may come just after that of the watch
            self.assertEqual(cache["idle/k"], b"99")

    def test_it_misses_no_deletion_that_libdrax_has_forgotten(self) -> None:
        put_all("1", "churn/kept", "churn/old/k")
        with db.cache("churn/") as cache:
            for batch in range(12):
                put_all("", *(f"churn/old/{batch}/{number}" for number in range(100)))
                db.delete_tree("churn/old")
            cache.sync()
            self.assertEqual(cache, {"churn/kept": b"1"})


class Locks(unittest.TestCase):
    def test_a_thread_that_lost_a_shared_lock_cannot_use_the_next_grant(self) -> None:
        lock = db.lock("shared", ttl=6)
        with concurrent.futures.ThreadPoolExecutor(1) as other:
            with self.assertRaises(drax.LockLost), lock:
                db.find_lease(lock.token).revoke()
                self.assertTrue(lock.wait_lost(PATIENCE_S))
                self.assertTrue(other.submit(lock.acquire).result())
                self.assertRaises(drax.LockLost, db.put, "late", "", fence=lock)
                with concurrent.futures.ThreadPoolExecutor(1) as helper:
                    late = helper.submit(db.put, "late", "", fence=lock)
                    self.assertRaises(drax.LockLost, late.result)
            self.assertEqual((lock.held, lock.token), (False, 0))
            self.assertRaises(drax.Usage, lock.release)
            other.submit(db.put, "in time", "", fence=lock).result()
            other.submit(lock.release).result()

    def test_threads_take_turns(self) -> None:
        def count(_: int) -> None:
            with lock:
                db.put("turns/n", str(int(db.get("turns/n") or 0) + 1), fence=lock)

        lock = db.lock("turns", ttl=LONG_S)
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            list(pool.map(count, range(12)))
        self.assertEqual(db.get("turns/n"), b"12")

    def test_another_thread_may_work_for_the_holder(self) -> None:
        lock = db.lock("helped", ttl=LONG_S)
        with concurrent.futures.ThreadPoolExecutor(1) as helper:
            for _ in range(2):
                lock.acquire()
                fence = lock.fence
                helper.submit(db.put, "k", "", fence=lock).result()
                helper.submit(lock.release).result()
                self.assertRaises(drax.LockLost, db.put, "k", "", fence=fence)

    def test_on_lost(self) -> None:
        lost: queue.SimpleQueue[object] = queue.SimpleQueue()
        before = set(threading.enumerate())
        with db.lock("told", ttl=LONG_S, on_lost=lost.put), db.lease(LONG_S, on_lost=lost.put):
            pass
        for thread in set(threading.enumerate()) - before:
            thread.join(PATIENCE_S)
        self.assertTrue(lost.empty())
        lock, lease = db.lock("told", ttl=6, on_lost=lost.put), db.lease(6, on_lost=lost.put)
        lock.acquire()
        lease.keep()
        for number in (lock.token, lease.id):
            db.find_lease(number).revoke()
        self.assertEqual({lost.get(timeout=PATIENCE_S) for _ in range(2)}, {lock, lease})
        self.assertEqual((lock.held, lease.alive, lease.wait_lost(0)), (False, False, True))
        self.assertRaises(drax.LockLost, lock.release)

    def test_a_lock_leaves_data_alone(self) -> None:
        db.put("data/kept", "1")
        db.put("data/session", "1", ttl=LONG_S)
        self.assertRaises(drax.KeyExists, db.acquire, "data/session")
        with db.lock("data/kept"), db.lock("data/unused"), db.lock("data/new") as lock:
            db.put("data/new", "1", fence=lock)
        self.assertEqual(keys(db.list("data")), ["data/kept", "data/new", "data/session"])
        self.assertEqual({pair.value for pair in db.list("data")}, {b"1"})
        self.assertIsNotNone(db.pair("data/session").ttl)

    def test_who_holds_and_who_waits(self) -> None:
        began = time.monotonic()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            with db.acquire(b"who/\xff", ttl=LONG_S), db.acquire("who/a", ttl=LONG_S) as grant:
                time.sleep(0.05)
                pool.submit(lambda: db.acquire("who/a").release())
                until(lambda: db.locks("who/a")[0].waiting)
                busy, quiet = db.locks("who/")
                self.assertEqual(db.locks("who/b", stale=True), [])
        self.assertEqual((busy.key, busy.token, busy.waiting), ("who/a", grant.token, 1))
        self.assertEqual((quiet.key, quiet.waiters, quiet.waiting), ("who/\udcff", (), 0))
        holder, (waiter,) = busy.holder, busy.waiters
        for party in holder, waiter:
            self.assertEqual((party.host, party.pid), (socket.gethostname(), os.getpid()))
        assert holder.age is not None and waiter.age is not None
        self.assertTrue(0 <= waiter.age < holder.age < time.monotonic() - began + 1)
        self.assertEqual(db.locks("who/"), [])

    def test_locks_in_several_pages(self) -> None:
        names = [f"many/{number:03}".ljust(4000, "x") for number in range(300)]
        with drax.connect(db.endpoints, timeout=PATIENCE_S) as own:
            with concurrent.futures.ThreadPoolExecutor(8) as pool:
                grants = list(pool.map(lambda key: own.acquire(key, ttl=LONG_S), names[::-1]))
                self.assertEqual([lock.key for lock in db.locks("many/")], names)
                list(pool.map(drax.Grant.release, grants))

    def test_a_leader_that_resigned_is_not_named(self) -> None:
        db.put("existed", "nobody")
        election = db.election("existed")
        self.assertRaises(drax.KeyExists, election.campaign("ann").acquire)
        self.assertEqual((election.leader(), db.get("existed")), (None, b"nobody"))
        db.put("existed", "")
        leaders = election.observe()
        self.assertEqual((election.leader(), next(leaders)), (None, None))
        with election.campaign("ann", ttl=LONG_S):
            self.assertEqual((election.leader(), next(leaders)), ("ann", "ann"))
        self.assertEqual((election.leader(), next(leaders)), (None, None))


class Leases(unittest.TestCase):
    def test_keys_and_aliases(self) -> None:
        with db.lease(LONG_S, alias=-5) as lease:
            self.assertTrue(lease.alive)
            self.assertEqual(db.find_lease(-5, alias=True).id, lease.id)
            put_all("1", "l/a", "l/b")
            db.touch("l/a", lease=lease)
            db.put("l/a", "1", keep_lease=True)
            self.assertEqual((lease.keys(), db.get("l/a")), (["l/a"], b"1"))
        self.assertEqual((lease.alive, keys(db.list("l"))), (False, ["l/b"]))
        self.assertRaises(drax.LeaseNotFound, db.find_lease, lease.id)


class Tasks(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)
        self.db = await self.enterAsyncContext(drax.aio.connect(db.endpoints, timeout=PATIENCE_S))

    async def test_a_second_loop_does_not_silence_the_first(self) -> None:
        async with self.db.watch("loops") as watch:
            waiting = asyncio.create_task(watch.get(PATIENCE_S))
            await asyncio.sleep(0)
            await asyncio.to_thread(lambda: asyncio.run(self.db.status()))
            await asyncio.to_thread(db.put, "loops", "1")
            self.assertEqual((await waiting).value, b"1")

    async def test_queued_calls_end_at_their_own_timeout(self) -> None:
        async with drax.aio.connect("127.0.0.1:1", timeout=LONG_S) as nowhere:
            ahead = [asyncio.create_task(nowhere.put("k", "")) for _ in range(520)]
            await asyncio.sleep(0)
            with self.assertRaisesRegex(drax.Unavailable, "not sent"):
                await nowhere.put("k", "", timeout=0.05)
        ends = await asyncio.gather(*ahead, return_exceptions=True)
        self.assertEqual({type(end) for end in ends}, {drax.Closed})

    async def test_tasks_share_a_lock_and_hear_of_its_loss(self) -> None:
        async def second() -> None:
            async with lock:
                await self.db.put("k", "", fence=lock)

        lost: asyncio.Queue[Any] = asyncio.Queue()
        lock = self.db.lock("tasks", ttl=6, on_lost=lost.put)
        with self.assertRaises(drax.LockLost):
            async with lock:
                waiting = asyncio.create_task(second())
                await (await self.db.find_lease(lock.token)).revoke()
                self.assertIs(await asyncio.wait_for(lost.get(), PATIENCE_S), lock)
                await waiting

    async def test_cache(self) -> None:
        self.assertRaises(drax.Usage, len, self.db.cache("aio/"))
        async with self.db.cache("aio/") as cache:
            updates = cache.updates()
            self.assertEqual(await anext(updates), {})
            await self.db.put("aio/k", "1")
            self.assertEqual((await anext(updates), cache["aio/k"]), ({"aio/k": b"1"}, b"1"))
