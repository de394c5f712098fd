"""Who may use and release a lock, when tasks and threads acquire it for each other."""

import asyncio
import concurrent.futures
import contextlib
import gc
import inspect
import queue
import threading
import unittest
import warnings
from collections.abc import Awaitable, Callable
from typing import Any

import drax

PATIENCE_S = 60
LONG_S = 3600
SHORT_S = 6
db = drax.local(timeout=PATIENCE_S)

Method = Callable[[], Any]


def tearDownModule() -> None:
    db.close()


def lose(lock: Any) -> None:
    db.find_lease(lock.token).revoke()


def is_free(key: str) -> bool:
    """Waits for a release that is under way."""
    with contextlib.suppress(drax.CannotLock), db.acquire(key, timeout=PATIENCE_S / 4):
        return True
    return False


async def wrapped(method: Method) -> Any:
    return await method()


async def gathered(method: Method) -> Any:
    return (await asyncio.gather(method()))[0]


ASYNC_WAYS: dict[str, Callable[[Method], Awaitable[Any]]] = {
    "await": wrapped,
    "wait_for": lambda method: asyncio.wait_for(method(), PATIENCE_S),
    "shield": lambda method: asyncio.shield(method()),
    "gather": gathered,
    "create_task": lambda method: asyncio.create_task(method()),
}
BLOCKING_WAYS: dict[str, Callable[[Method], Awaitable[Any]]] = {
    "to_thread": asyncio.to_thread,
    "run_in_executor": lambda method: asyncio.get_running_loop().run_in_executor(None, method),
}


class Worker:
    """A task that stays alive, and runs what it is given."""

    def __init__(self, test: unittest.TestCase) -> None:
        self._jobs: asyncio.Queue[tuple[Method, asyncio.Future[Any]]] = asyncio.Queue()
        test.addCleanup(asyncio.create_task(self._run()).cancel)

    async def _run(self) -> None:
        while True:
            job, outcome = await self._jobs.get()
            try:
                result = job()
                outcome.set_result(await result if inspect.isawaitable(result) else result)
            except drax.Error as error:
                outcome.set_result(type(error))

    def __call__(self, job: Method) -> "asyncio.Future[Any]":
        """Returns the result of the job, or the class of its error."""
        outcome = asyncio.get_running_loop().create_future()
        self._jobs.put_nowait((job, outcome))
        return outcome


class Tasks(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)
        self.db = await self.enterAsyncContext(drax.aio.connect(db.endpoints, timeout=PATIENCE_S))
        self.key = self.id()

    def each_way(self, check: Callable[..., Awaitable[None]], ttl: float = LONG_S) -> Any:
        """Runs `check` with a lock of its own for each way to call a method."""
        clients: Any = (self.db, ASYNC_WAYS), (db, BLOCKING_WAYS)
        return asyncio.gather(
            *(
                check(client.lock(f"{self.key}/{name}", ttl=ttl, timeout=0), way)
                for client, ways in clients
                for name, way in ways.items()
            )
        )

    async def test_a_grant_after_a_failure_and_after_a_release_can_be_used(self) -> None:
        async def check(lock: Any, way: Any) -> None:
            rival = db.lock(lock.key, ttl=LONG_S)
            rival.acquire()
            worker = Worker(self)
            self.assertFalse(await worker(lambda: lock.acquire()))
            rival.release()
            for _ in range(2):
                self.assertTrue(await worker(lambda: way(lock.acquire)), lock.key)
                self.assertTrue(await worker(lambda: lock.held), lock.key)
                self.assertIsInstance(await worker(lambda: self.db.put("k", "", fence=lock)), int)
                self.assertIsNone(await worker(lambda: way(lock.release)), lock.key)
                self.assertIsNone(db.election(lock.key).leader())

        await self.each_way(check)

    async def test_a_task_never_gets_the_token_of_another(self) -> None:
        async def refused(worker: Worker, lock: Any, way: Any, error: type[drax.Error]) -> None:
            def write() -> Any:
                return asyncio.wait_for(self.db.put("k", "", fence=lock), PATIENCE_S)

            self.assertEqual(await worker(lambda: lock.token), 0, lock.key)
            self.assertIs(await worker(write), drax.LockLost, lock.key)
            self.assertIs(await worker(lambda: way(lock.release)), error, lock.key)
            self.assertIs(await worker(write), drax.LockLost, lock.key)

        async def check(lock: Any, way: Any) -> None:
            ann, bob = Worker(self), Worker(self)
            self.assertTrue(await ann(lambda: way(lock.acquire)))
            self.assertFalse(await bob(lambda: way(lock.acquire)))
            await refused(bob, lock, way, drax.Usage)
            await ann(lambda: lose(lock))
            while await ann(lambda: lock.held):
                await asyncio.sleep(0.05)
            self.assertTrue(await bob(lambda: way(lock.acquire)))
            await refused(ann, lock, way, drax.LockLost)
            self.assertIsNone(await bob(lambda: way(lock.release)), lock.key)

        await self.each_way(check, SHORT_S)

    async def test_a_finished_child_leaves_its_grant_to_its_parent(self) -> None:
        async def take() -> bool:
            return await lock.acquire()

        lock, blocking = self.db.lock(self.key, ttl=LONG_S), db.lock(self.key, ttl=LONG_S)
        async with lock:
            self.assertFalse(blocking.acquire(timeout=0))
            taking = asyncio.create_task(take())
        await taking
        self.assertTrue(lock.held)
        await lock.release()
        await asyncio.to_thread(lambda: blocking.acquire())
        self.assertTrue(blocking.held)
        blocking.release()

    async def test_a_task_that_outlives_a_block_does_not_get_the_next_token(self) -> None:
        lock, rival = self.db.lock(self.key, ttl=LONG_S), Worker(self)
        async with lock:
            helper = Worker(self)
            self.assertEqual(await helper(lambda: lock.token), lock.token)
        await rival(lambda: lock.acquire())
        self.assertEqual((await helper(lambda: lock.token), lock.token), (0, 0))

    async def test_a_helper_works_for_a_sibling_after_their_parent_is_done(self) -> None:
        lock = self.db.lock(self.key, ttl=LONG_S)
        async with lock:
            pass
        holder, helper = Worker(self), Worker(self)
        await holder(lambda: lock.acquire())
        self.assertEqual((await helper(lambda: lock.held), lock.held), (True, False))
        self.assertIsNone(await helper(lambda: lock.release()))

    async def test_a_task_can_queue_several_requests(self) -> None:
        lock = self.db.lock(self.key, ttl=LONG_S)
        self.assertTrue(inspect.iscoroutinefunction(lock.acquire))
        for request in asyncio.as_completed([lock.acquire() for _ in range(3)]):
            await request
            await self.db.put("k", "", fence=lock)
            await asyncio.shield(lock.release())
        self.assertTrue(is_free(self.key))

    async def test_a_block_can_be_entered_and_left_by_different_tasks(self) -> None:
        lock, other = self.db.lock(self.key, ttl=LONG_S), Worker(self)
        await other(lambda: lock.acquire())
        await other(lambda: lock.release())
        stack = contextlib.AsyncExitStack()
        await asyncio.wait_for(stack.enter_async_context(lock), PATIENCE_S)
        await other(stack.aclose)
        self.assertTrue(is_free(self.key))

    async def test_a_request_that_is_cancelled_as_its_grant_arrives_holds_nothing(self) -> None:
        lock = self.db.lock(self.key, ttl=LONG_S)
        requests: list[Method] = [lock.acquire, lambda: self.db.acquire(self.key, ttl=LONG_S)]
        for request in requests:
            task = asyncio.create_task(request())
            await asyncio.sleep(0)
            while db.election(self.key).leader() is None and not task.done():
                pass  # the loop does not run, so the task has not seen its grant
            if not task.cancel():
                await (lock if request is requests[0] else task.result()).release()
            await asyncio.wait([task])
            self.assertTrue(is_free(self.key))

    async def test_a_grant_whose_caller_has_gone_is_released(self) -> None:
        rival = db.acquire(self.key, ttl=LONG_S)
        with warnings.catch_warnings(record=True) as warned:
            warnings.simplefilter("always")
            request = self.db.acquire(self.key, ttl=LONG_S, on_lost=print)
            with self.assertRaises(TimeoutError):
                await asyncio.wait_for(asyncio.shield(request), 0.05)
            rival.release()
            async with asyncio.timeout(PATIENCE_S):
                while not warned:
                    await asyncio.sleep(0.01)
                    gc.collect()
        self.assertIn("its grant was discarded", str(warned[0].message))
        self.assertTrue(is_free(self.key))

    async def test_a_task_cannot_wait_for_the_lock_of_its_own_block(self) -> None:
        async with asyncio.timeout(PATIENCE_S):
            async with await self.db.acquire(self.key, ttl=LONG_S):
                with self.assertRaisesRegex(drax.Usage, "already holds"):
                    await self.db.lock(self.key).acquire()
            async with self.db.lock(self.key, ttl=LONG_S):
                with self.assertRaisesRegex(drax.Usage, "already holds"):
                    await self.db.acquire(self.key)
                child = asyncio.create_task(self.db.acquire(self.key, ttl=LONG_S))
                await asyncio.sleep(0)
            await (await child).release()

    async def test_any_task_can_use_a_grant(self) -> None:
        for way in ASYNC_WAYS.values():
            async with await way(lambda: self.db.acquire(self.key, value="ann")) as grant:
                self.assertEqual(await self.db.election(self.key).leader(), "ann")
                await way(lambda: self.db.put("k", "", fence=grant))
                self.assertFalse(await grant.wait_lost(0))
            self.assertIs(await Worker(self)(grant.release), drax.LockLost)


class Threads(unittest.TestCase):
    def test_a_grant_never_refers_to_the_next(self) -> None:
        with db.acquire("grant", ttl=LONG_S) as first:
            self.assertRaises(drax.CannotLock, db.acquire, "grant", timeout=0)
            fence = first.fence
            with concurrent.futures.ThreadPoolExecutor(1) as pool:
                pool.submit(first.release).result()
        with db.acquire("grant", ttl=LONG_S) as second:
            self.assertEqual((first.held, first.fence, first.wait_lost(0)), (False, fence, True))
            self.assertGreater(second.token, first.token)
            self.assertRaises(drax.LockLost, db.put, "k", "", fence=first)
            self.assertRaises(drax.LockLost, first.release)
            db.put("k", "", fence=second)

    def test_the_loss_of_a_grant_is_reported(self) -> None:
        lost: queue.SimpleQueue[drax.Grant] = queue.SimpleQueue()
        with self.assertRaises(drax.LockLost):
            with db.acquire("lost", ttl=SHORT_S, on_lost=lost.put) as grant:
                lose(grant)
                self.assertIs(lost.get(timeout=PATIENCE_S), grant)
                self.assertFalse(grant.held)

    def test_a_thread_cannot_wait_for_the_lock_of_its_own_block(self) -> None:
        def nest() -> None:
            holders: list[Method] = [lambda: own.lock("nest"), lambda: own.acquire(b"nest")]
            for hold in holders:
                with hold(), own.lock("nest/other"):
                    for inner in own.lock("nest").__enter__, lambda: own.acquire("nest"):
                        self.assertRaisesRegex(drax.Usage, "already holds the lock 'nest'", inner)
                    self.assertFalse(own.lock("nest").acquire(timeout=0.01))
            handed_over = threading.Timer(0.1, own.acquire("nest").release)
            handed_over.start()
            own.acquire("nest").release()
            handed_over.join()

        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(1))
        own = self.enterContext(drax.connect(db.endpoints, timeout=PATIENCE_S))  # ends a hang
        pool.submit(nest).result(PATIENCE_S)
        self.assertEqual(own._engine.blocks, {})

    def test_bad_arguments(self) -> None:
        wrong: Any = 5
        self.assertRaisesRegex(TypeError, "a key must be", db.acquire, wrong)
        self.assertRaisesRegex(drax.Usage, "ttl must be", db.acquire, "bad", ttl=0)
        self.assertRaisesRegex(drax.Usage, "timeout must be", db.acquire, "bad", timeout=-1)

    def test_a_pool_can_acquire_a_lock_for_a_thread_that_has_failed(self) -> None:
        lock = db.lock("pool", ttl=LONG_S, timeout=0)
        with concurrent.futures.ThreadPoolExecutor(1) as one:
            with concurrent.futures.ThreadPoolExecutor(1) as other:
                with db.lock("pool", ttl=LONG_S):
                    self.assertFalse(lock.acquire() or one.submit(lock.acquire).result())
                self.assertTrue(other.submit(lock.acquire).result())
                db.put("k", "", fence=lock)
                one.submit(lock.release).result()
        self.assertTrue(is_free("pool"))

    def test_stored_methods_act_for_whoever_calls_them(self) -> None:
        lock = db.lock("stored", ttl=LONG_S, timeout=0)
        ways: list[Method] = [lock.acquire, lambda: lock.acquire()]
        for acquire in ways:
            release = lock.release  # the second time, after this thread has held the lock
            with concurrent.futures.ThreadPoolExecutor(1) as holder:
                with concurrent.futures.ThreadPoolExecutor(1) as loser:
                    self.assertTrue(holder.submit(acquire).result())
                    self.assertFalse(loser.submit(acquire).result())
                    self.assertRaises(drax.Usage, loser.submit(release).result)
                    self.assertFalse(db.lock("stored").acquire(timeout=0))
                    holder.submit(release).result()
            with lock:
                pass

    def test_a_queued_release_does_not_act_for_a_request_ahead_of_it(self) -> None:
        lock = db.lock("queued", ttl=LONG_S, timeout=0)
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            with concurrent.futures.ThreadPoolExecutor(1) as other:
                others_method = other.submit(lambda: lock.acquire).result()
                ways: list[Method] = [others_method, lambda: lock.acquire()]
                for acquire in ways:
                    self.assertTrue(lock.acquire())
                    started = threading.Event()
                    pool.submit(started.wait)
                    rival, release = pool.submit(acquire), pool.submit(lock.release)
                    started.set()
                    self.assertFalse(rival.result())
                    release.result()
                    self.assertTrue(is_free("queued"))

    def test_a_subclass_can_override_acquire(self) -> None:
        class Traced(drax.Lock):
            def acquire(self, *args: Any, **options: Any) -> Any:
                return self.key and super().acquire(*args, **options)

        lock = db.lock("traced", ttl=LONG_S)
        lock.__class__ = Traced
        self.assertTrue(lock.acquire())
        lock.release()
