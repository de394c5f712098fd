"""The client for asyncio: `drax.Client` with `await`, `async with` and `async for`.

Any number of event loops may use a client at once. A task that is cancelled leaves the queue of its
lock; a write that it has sent may still be applied.
"""

import asyncio
import contextlib
import functools
import inspect
import os
import weakref
from collections.abc import AsyncIterator, Callable, Coroutine, Generator, Mapping
from typing import Any, Concatenate, ParamSpec, Self, TypeVar

from . import _cache, _grant, _lease, _lock, _signals, _store, _watch
from ._engine import Steps
from ._node import Path
from ._sleep import now
from ._tasks import suspend
from ._values import Change, Text, encode, prefix_range
from .errors import Closed, Error

__all__ = ["Cache", "Client", "Election", "Grant", "Lease", "Lock", "Node", "Watch", "connect"]

P = ParamSpec("P")
T = TypeVar("T")

_SYNC_RETRY_S = 0.1
_tasks: set[asyncio.Task[None]] = set()  # a loop keeps only weak references to its tasks


def _method(
    steps: Callable[Concatenate[Any, P], Steps[T]]
) -> Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]:
    async def method(self: Any, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await suspend(steps(self, *args, **kwargs))

    return functools.wraps(steps)(method)


def _task_start(work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
    task = asyncio.create_task(work)
    _tasks.add(task)
    task.add_done_callback(_tasks.discard)
    return task


class _Background:
    """Runs the `on_lost` callbacks of a lock, a grant or a lease, each in a task of its own."""

    @staticmethod
    def _when(steps: Steps[bool], callback: Callable[[], object]) -> None:
        async def run() -> None:
            if await suspend(steps) and inspect.isawaitable(result := callback()):
                await result

        _task_start(run())


class Watch(_watch.Watching):
    """As `drax.Watch`. `async with` waits until it has begun."""

    get = _method(_watch.get)
    get_revision = _method(_watch.get_revision)
    _begin = _method(_watch.begin)
    _next = _method(_watch.unless_closed)

    async def revisions(self) -> AsyncIterator[list[Change]]:
        """Yields the results of `get_revision`, until the watch is closed."""
        while changes := await self._next(_watch.get_revision(self)):
            yield changes

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Change:
        if change := await self._next(_watch.get(self)):
            return change
        raise StopAsyncIteration

    async def __aenter__(self) -> Self:
        await self._begin()
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()


class Cache(_cache.Caching):
    """As `drax.Cache`. It is loaded by `await` or `async with`. Reads are not awaited.

    So with `max_stale`, a task syncs it at half that age, and a read that comes too late raises
    Unavailable at once. If the task's loop has ended, the next read or `sync` starts another.
    """

    _sync = _method(_cache.sync)
    _begin = _method(_cache.begin)
    _changed = _method(_cache.changed)
    _syncing: asyncio.Task[None] | None = None
    _trouble = ""  # why the last sync in the background has failed

    async def sync(self, *, timeout: float | None = None) -> None:
        """Waits until the cache has every change that was made before this call."""
        await self._sync(timeout=timeout)
        self._syncing_start()

    def snapshot(self) -> Mapping[str, bytes]:
        """Returns the directory at one revision. It does not change, and costs no copy."""
        if not self._max_stale or (age := self._age()) <= self._max_stale / 2:
            return super().snapshot()
        pairs = super().snapshot()
        self._syncing_start()
        if age > self._max_stale:
            raise self._too_old(self._trouble or "no node answers, or the event loop was blocked")
        return pairs

    def close(self) -> None:
        """Ends the cache's watch. Later reads raise Closed."""
        super().close()
        self._syncing_stop()

    def _syncing_start(self) -> None:
        task = self._syncing if self._process == os.getpid() else None
        runs = task and not task.done() and task.get_loop().is_running()
        if self._max_stale and not runs and asyncio._get_running_loop():
            self._syncing_stop()
            self._process = os.getpid()
            self._syncing = _task_start(_keep_synced(weakref.ref(self), self._max_stale / 2))

    def _syncing_stop(self) -> None:
        if task := self._syncing:
            _tasks.discard(task)
            with contextlib.suppress(RuntimeError):  # the loop is closed
                task.get_loop().call_soon_threadsafe(task.cancel)

    async def _sync_noted(self) -> None:
        """A failure is left for the reads to report."""
        try:
            await self._sync()
            self._trouble = ""
        except Closed:
            raise
        except Error as error:
            self._trouble = str(error)

    async def updates(self) -> AsyncIterator[Mapping[str, bytes]]:
        """Yields a snapshot now, and again whenever the directory has changed."""
        pairs = None
        while (pairs := await self._changed(pairs)) is not None:
            yield pairs

    def __await__(self) -> Generator[Any, None, Self]:
        return self.__aenter__().__await__()

    async def __aenter__(self) -> Self:
        await self._begin()
        if self._max_stale:
            await self._sync_noted()
            self._syncing_start()
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()


async def _keep_synced(reference: weakref.ref[Cache], period: float) -> None:
    """While it sleeps, it does not keep a discarded cache open."""
    with contextlib.suppress(Closed):
        while (cache := reference()) is not None:
            if cache._age() >= period:
                await cache._sync_noted()
            pause = _SYNC_RETRY_S if cache._trouble else period - cache._age()
            del cache
            await asyncio.sleep(pause)


class Grant(_Background, _grant.Granting):
    """As `drax.Grant`. Any task may use or release it."""

    release = _method(_grant.release)
    wait_lost = _method(_grant.wait_lost)
    _leave = _method(_grant.leave)

    async def __aenter__(self) -> Self:
        self._claim.block_enter()
        return self

    async def __aexit__(
        self, _kind: object, failure: BaseException | None, _traceback: object
    ) -> None:
        await self._leave(failure)


class Lock(_Background, _lock.Locking):
    """As `drax.Lock`. It is renewed also while the loop is blocked."""

    acquire = _method(_lock.acquire)
    release = _method(_lock.release)
    wait_lost = _method(_lock.wait_lost)
    _enter = _method(_lock.enter)
    _leave = _method(_lock.leave)

    async def __aenter__(self) -> Self:
        await self._enter()
        return self

    async def __aexit__(
        self, _kind: object, failure: BaseException | None, _traceback: object
    ) -> None:
        await self._leave(failure)


class Lease(_Background, _lease.Leasing):
    """As `drax.Lease`. It is granted by `await` or `async with`."""

    renew = _method(_lease.renew)
    remaining = _method(_lease.remaining)
    keys = _method(_lease.keys)
    keep = _method(_lease.keep)
    revoke = _method(_lease.revoke)
    wait_lost = _method(_lease.wait_lost)
    _grant = _method(_lease.grant)
    _leave = _method(_lease.leave)

    def __await__(self) -> Generator[Any, None, Self]:
        yield from self._grant().__await__()
        return self

    async def __aenter__(self) -> Self:
        await self._grant()
        await self.keep()
        return self

    async def __aexit__(self, *_: object) -> None:
        await self._leave()


class Election:
    """As `drax.Election`."""

    def __init__(self, client: "Client", key: Text) -> None:
        self._client, self._key = client, key

    def campaign(
        self,
        name: Text,
        *,
        ttl: float = 10,
        timeout: float | None = None,
        on_lost: Callable[[Lock], object] | None = None,
    ) -> Lock:
        """Returns a lock for use in `async with`. The client that holds it is the leader."""
        return Lock(self._client, self._key, ttl, name, timeout, on_lost)

    async def leader(self, *, timeout: float | None = None) -> str | None:
        """Who is elected now."""
        return await self._client._holder(self._key, timeout)

    async def observe(self) -> AsyncIterator[str | None]:
        """Yields the current leader's name, and then the name after every change."""
        with contextlib.closing(_watch.Observing(self._client, self._key)) as watch:
            while True:
                yield await _method(_watch.leader_next)(watch)


class Client(_store.Store):
    """As `drax.Client`. Any number of tasks may use it at once."""

    get = _method(_store.get)
    pair = _method(_store.pair)
    exists = _method(_store.exists)
    list = _method(_store.listing)
    children = _method(_store.children)
    get_range = _method(_store.get_range)
    get_prefix = _method(_store.get_prefix)
    count_range = _method(_store.count_range)
    count_prefix = _method(_store.count_prefix)
    history = _method(_store.history)
    locks = _method(_store.locks)
    put = _method(_store.put)
    incr = _method(_store.incr)
    swap = _method(_store.swap)
    touch = _method(_store.touch)
    delete = _method(_store.delete)
    delete_tree = _method(_store.delete_tree)
    delete_range = _method(_store.delete_range)
    delete_prefix = _method(_store.delete_prefix)
    pop = _method(_store.pop)
    pop_range = _method(_store.pop_range)
    compact = _method(_store.compact)
    txn = _method(_store.txn)
    status = _method(_store.status)
    members = _method(_store.members)
    remove_member = _method(_store.remove_member)
    finish_upgrade = _method(_store.finish_upgrade)
    _holder = _method(_grant.holder)
    _lease_find = _method(_lease.find)

    def watch(
        self,
        key: Text,
        *,
        tree: bool | None = None,
        since: int | None = None,
        synced: bool = False,
        current: bool = True,
        full: bool = False,
        previous: bool = False,
        timeout: float | None = None,
    ) -> Watch:
        """As `drax.Client.watch`, for `async for`."""
        terms = _watch.Terms(since, synced, current, full, previous)
        return Watch(self, _watch.key_stream(self, key, tree, terms), timeout)

    def watch_range(self, start: Text, end: Text = "", **options: Any) -> Watch:
        """As `watch`, with its options, for the keys that `get_range` would return."""
        timeout = options.pop("timeout", None)
        stream = _watch.range_stream(self, start, encode(end), _watch.Terms(**options))
        return Watch(self, stream, timeout)

    def watch_prefix(self, prefix: Text, **options: Any) -> Watch:
        """As `watch`, with its options, for the keys that start with `prefix`."""
        return self.watch_range(*prefix_range(prefix), **options)

    async def acquire(
        self,
        key: Text,
        *,
        ttl: float = 10,
        value: Text | None = None,
        timeout: float | None = None,
        on_lost: Callable[[Grant], object] | None = None,
    ) -> Grant:
        """As `drax.Client.acquire`. `on_lost` may be a coroutine function."""
        terms = _grant.Terms.of(key, ttl, value)
        return await suspend(_grant.acquire(self, Grant, terms, timeout, on_lost))

    def lock(
        self,
        key: Text,
        *,
        ttl: float = 10,
        value: Text | None = None,
        timeout: float | None = None,
        on_lost: Callable[[Lock], object] | None = None,
    ) -> Lock:
        """As `drax.Client.lock`, for `async with`. `on_lost` may be a coroutine function."""
        return Lock(self, key, ttl, value, timeout, on_lost)

    def election(self, key: Text) -> Election:
        """The election at this key."""
        return Election(self, key)

    def lease(
        self,
        ttl: float,
        *,
        alias: int | None = None,
        on_lost: Callable[[Lease], object] | None = None,
        timeout: float | None = None,
    ) -> Lease:
        """A lease, for `await` or `async with`."""
        return Lease(self, ttl, alias, on_lost, timeout)

    async def find_lease(
        self,
        lease: int,
        *,
        alias: bool = False,
        on_lost: Callable[[Lease], object] | None = None,
        timeout: float | None = None,
    ) -> Lease:
        """As `drax.Client.find_lease`."""
        number, ttl = await self._lease_find(lease, alias, timeout)
        found = Lease(self, ttl, None, on_lost, timeout)
        found.id = number
        return found

    def cache(
        self, directory: Text, *, max_stale: float | None = None, timeout: float | None = None
    ) -> Cache:
        """As `drax.Client.cache`, for `await` or `async with`."""
        return Cache(self, directory, timeout, max_stale)

    async def save_snapshot(self, file: Path) -> int:
        """As `drax.Client.save_snapshot`. It runs in a thread, and continues if it is cancelled."""
        await suspend(self._engine.start_wait())
        return await asyncio.to_thread(_store.save_snapshot, self, file)

    async def close(self) -> None:
        """Releases the client's locks. Calls that are still waiting raise Closed."""
        await asyncio.to_thread(self._engine.close)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


def connect(
    endpoints: _store.Endpoints = None, *, timeout: float = 5, discovery: bool | None = None
) -> Client:
    """As `drax.connect`. It does not wait, so it needs no `await`."""
    return Client(endpoints, timeout=timeout, discovery=discovery)


class Node(_store.Embedding, Client):
    """As `drax.Node`. In a fleet, `async with` waits as `drax.open` does."""

    metrics = _method(_store.metrics)
    reload = _method(_store.reload)

    async def __aenter__(self) -> Self:
        if not self._in_fleet:
            return self
        try:
            with _signals.stops_noted() as stops:
                while not stops and await asyncio.to_thread(_store.awaits_data, self):
                    await asyncio.sleep(_store.DATA_POLL_S)
        except BaseException:
            await self.close()
            raise
        return self

    async def wait_ready(self, *, voters: int = 0, timeout: float | None = None) -> None:
        """As `drax.Node.wait_ready`."""
        await suspend(self._engine.start_wait())
        deadline = now() + self._engine.seconds(timeout)
        while not await asyncio.to_thread(_store.check_ready, self, voters, deadline):
            await asyncio.sleep(_store.READY_POLL_S)


def open(home: Path, *, timeout: float = 5, shared: bool = False, **settings: object) -> Node:
    """As `drax.open`. It does not wait for the cluster, so it needs no `await`."""
    return Node(home, timeout=timeout, shared=shared, **settings)
