"""What a cache promises when its node does not answer, and what it refuses."""

import asyncio
import gc
import time
from typing import Any
from unittest import mock

import drax
from drax import _cache
from test_open import PATIENCE_S
from test_shared import SharedCase

LONG_S = 3600
BOUND_S = 0.2
WRITE = "db.put('flags/a', '{}') > 0"


class Caches(SharedCase):
    def test_a_key_outside_the_directory_raises(self) -> None:
        db = self.open()
        db.put("flags/beta", "")
        for directory in "flags", "flags/":
            cache = self.enterContext(db.cache(directory))
            self.assertEqual((cache.get("flags/beta", 7), cache.get("flags/new", 7)), (b"", 7))
            self.assertEqual(("flags/beta" in cache, "flags/new" in cache), (True, False))
            self.assertRaises(KeyError, cache.__getitem__, "flags/new")
            reads: list[Any] = [cache.get, cache.__getitem__, cache.__contains__]
            for read in reads:
                for key in "beta", b"beta", "flags", "flagship/beta":
                    self.assertRaisesRegex(drax.Usage, "begin with 'flags/'", read, key)
        self.assertIsNone(self.enterContext(db.cache("")).get("beta"))
        self.assertRaisesRegex(drax.Usage, "max_stale must be above 0", db.cache, "", max_stale=0)

    def test_only_a_cache_without_a_bound_serves_while_its_node_is_stopped(self) -> None:
        host, db = self.process(), self.share()
        db.put("flags/a", "1")
        free, wide, narrow = (
            self.enterContext(db.cache("flags/", max_stale=bound))
            for bound in (None, LONG_S, BOUND_S)
        )
        self.assertEqual([each["flags/a"] for each in (free, wide, narrow)], [b"1"] * 3)
        with host.frozen(), mock.patch.object(narrow, "_timeout", BOUND_S):
            time.sleep(BOUND_S)
            self.assertEqual((free["flags/a"], wide["flags/a"]), (b"1", b"1"))
            reads: list[Any] = [len, dict, drax.Cache.snapshot, lambda cache: cache.get("flags/a")]
            for read in reads:
                self.assertRaisesRegex(drax.Unavailable, "older than 0.2 s", read, narrow)
        self.assertEqual(narrow["flags/a"], b"1")

    def test_a_read_waits_for_a_write_that_is_older_than_the_bound(self) -> None:
        db = self.open()
        cache = self.enterContext(db.cache("flags/", max_stale=1e-6))
        for number in range(50):
            db.put("flags/a", str(number))
            self.assertEqual(cache["flags/a"], b"%d" % number)

    def test_the_age_counts_from_the_beginning_of_a_sync(self) -> None:
        def slow(*arguments: Any) -> Any:
            history = yield from history_read(*arguments)
            time.sleep(BOUND_S)
            syncs.append(history)
            return history

        syncs: list[object] = []
        history_read = drax._store.history_read
        cache = self.enterContext(self.open().cache("flags/", max_stale=BOUND_S))
        with mock.patch.object(_cache, "history_read", slow):
            self.assertEqual((cache.get("flags/a"), cache.get("flags/a")), (None, None))
        self.assertEqual(len(syncs), 2)

    def test_a_task_keeps_a_cache_within_its_bound(self) -> None:
        async def serves(value: bytes) -> None:
            async with asyncio.timeout(PATIENCE_S):
                while True:
                    try:
                        return self.assertEqual(cache["flags/a"], value)
                    except drax.Unavailable:
                        await asyncio.sleep(0.01)

        async def first() -> None:
            await cache
            synced = cache._synced
            async with asyncio.timeout(PATIENCE_S):
                while cache._synced == synced:  # without a read
                    await asyncio.sleep(0.01)
            with host.frozen():
                await asyncio.sleep(BOUND_S)
                self.assertRaisesRegex(drax.Unavailable, "older than 0.2 s", len, cache)
            host.ask(WRITE.format(2))
            await asyncio.sleep(BOUND_S)
            await serves(b"2")

        async def second() -> None:
            self.assertRaises(drax.Unavailable, len, cache)
            await serves(b"3")
            await db.cache("discarded/", max_stale=LONG_S)
            gc.collect()
            cache.close()
            others = asyncio.all_tasks() - {asyncio.current_task()}
            ended, running = await asyncio.wait(others, timeout=PATIENCE_S)
            self.assertEqual((len(ended), running), (2, set()))
            self.assertRaises(drax.Closed, len, cache)
            await db.close()

        host = self.process()
        host.ask(WRITE.format(1))
        db = drax.aio.open(self.home, shared=True, timeout=PATIENCE_S)
        cache = db.cache("flags/", max_stale=BOUND_S)
        asyncio.run(first())
        host.ask(WRITE.format(3))
        time.sleep(BOUND_S)
        asyncio.run(second())
