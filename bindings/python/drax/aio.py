"""The client for asyncio: `drax.Client` with `await`, `async with` and `async for`.

The running loop reads the client's descriptor. A client serves one loop at a time. A task that is
cancelled leaves the queue of its lock; a write that it has sent may still be applied.
"""

import asyncio
import contextlib
import functools
import os
from collections.abc import AsyncIterator, Callable, Coroutine, Generator
from typing import Any, Concatenate, ParamSpec, Self, TypeVar

from . import _lease, _lock, _store, _watch
from ._engine import Engine
from ._steps import Steps, suspend
from ._values import Change, Text, decode

__all__ = ["Client", "Election", "Lease", "Lock", "Watch", "connect"]

P = ParamSpec("P")
T = TypeVar("T")


def _reader_start(engine: Engine, fd: int) -> Callable[[], object]:
    loop = asyncio.get_running_loop()

    def stop() -> None:
        loop.remove_reader(fd)
        os.close(fd)

    loop.add_reader(fd, engine.process)
    return lambda: stop() if loop.is_closed() else loop.call_soon_threadsafe(stop)


def _method(
    steps: Callable[Concatenate[Any, P], Steps[T]]
) -> Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]:
    async def method(self: Any, /, *args: P.args, **kwargs: P.kwargs) -> T:
        self._engine.drive(asyncio.get_running_loop(), _reader_start)
        return await suspend(steps(self, *args, **kwargs))

    return functools.wraps(steps)(method)


class Watch(_watch.Watching):
    """As `drax.Watch`. `async with` waits until it has begun."""

    get = _method(_watch.get)
    _begin = _method(_watch.begin)
    _next = _method(_watch.get_unless_closed)

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Change:
        if change := await self._next():
            return change
        raise StopAsyncIteration

    async def __aenter__(self) -> Self:
        await self._begin()
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()


class Lock(_lock.Locking):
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


class Lease(_lease.Leasing):
    """As `drax.Lease`. It is granted by `await` or `async with`."""

    renew = _method(_lease.renew)
    remaining = _method(_lease.remaining)
    revoke = _method(_lease.revoke)
    wait_lost = _method(_lease.wait_lost)
    _grant = _method(_lease.grant)
    _keep = _method(_lease.keep)
    _leave = _method(_lease.leave)

    def __await__(self) -> Generator[Any, None, Self]:
        yield from self._grant().__await__()
        return self

    async def __aenter__(self) -> Self:
        await self._grant()
        self._keeper = asyncio.create_task(self._keep())
        return self

    async def __aexit__(self, *_: object) -> None:
        self._keeper.cancel()
        await self._leave()


class Election:
    """As `drax.Election`."""

    def __init__(self, client: "Client", key: Text) -> None:
        self._client, self._key = client, key

    def campaign(self, name: Text, *, ttl: float = 10, timeout: float | None = None) -> Lock:
        """Returns a lock for use in `async with`. The client that holds it is the leader."""
        return Lock(self._client, self._key, ttl, name, timeout)

    async def leader(self) -> str | None:
        """Who is elected now."""
        name = await self._client.get(self._key)
        return None if name is None else decode(name)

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
    put = _method(_store.put)
    delete = _method(_store.delete)
    delete_tree = _method(_store.delete_tree)
    txn = _method(_store.txn)
    status = _method(_store.status)

    def watch(
        self, key: Text, *, tree: bool | None = None, since: int | None = None, synced: bool = False
    ) -> Watch:
        """As `drax.Client.watch`, for `async for`."""
        return Watch(self, key, tree, since, synced)

    def lock(
        self, key: Text, *, ttl: float = 10, value: Text | None = None, timeout: float | None = None
    ) -> Lock:
        """As `drax.Client.lock`, for `async with`."""
        return Lock(self, key, ttl, value, timeout)

    def election(self, key: Text) -> Election:
        """The election at this key."""
        return Election(self, key)

    def lease(self, ttl: float) -> Lease:
        """A lease, for `await` or `async with`."""
        return Lease(self, ttl)

    async def close(self) -> None:
        """Releases the client's locks. Calls that are still waiting raise Closed."""
        await asyncio.to_thread(self._engine.close)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


def connect(endpoints: _store.Endpoints = None, *, timeout: float = 5) -> Client:
    """As `drax.connect`. It does not wait, so it needs no `await`."""
    return Client(endpoints, timeout=timeout)
