"""The blocking client. A background thread receives the responses while the callers sleep."""

import contextlib
import functools
import os
import select
import signal
import threading
from collections.abc import Callable, Iterator
from typing import Any, Concatenate, ParamSpec, Self, TypeVar

from . import _lease, _lock, _store, _watch
from ._engine import Engine
from ._steps import Steps, block
from ._values import Change, Text, decode

P = ParamSpec("P")
T = TypeVar("T")


def _thread_start(run: Callable[[], object]) -> None:
    def without_signals() -> None:
        # Signals are blocked here, because they must wake the main thread.
        signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
        run()

    threading.Thread(target=without_signals, name="drax", daemon=True).start()


def _pump_start(engine: Engine, fd: int) -> Callable[[], object]:
    stop_fd, tell_fd = os.pipe()

    def pump() -> None:
        poller = select.poll()
        poller.register(fd, select.POLLIN)
        poller.register(stop_fd, select.POLLIN)
        while stop_fd not in dict(poller.poll()):
            engine.process()
        for each in (fd, stop_fd, tell_fd):
            os.close(each)

    _thread_start(pump)
    return lambda: os.write(tell_fd, b".")


def _method(steps: Callable[Concatenate[Any, P], Steps[T]]) -> Callable[Concatenate[Any, P], T]:
    def method(self: Any, /, *args: P.args, **kwargs: P.kwargs) -> T:
        self._engine.drive(_pump_start, _pump_start)
        return block(steps(self, *args, **kwargs))

    return functools.wraps(steps)(method)


class Watch(_watch.Watching):
    """An iterator of changes, which survives the loss of a node or a connection."""

    get = _method(_watch.get)
    _begin = _method(_watch.begin)
    _next = _method(_watch.get_unless_closed)

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Change:
        if change := self._next():
            return change
        raise StopIteration

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Lock(_lock.Locking):
    """A lock that clients acquire in the order of their requests.

    `with` raises CannotLock after the timeout, and LockLost on exit if the lock was lost meanwhile.
    """

    acquire = _method(_lock.acquire)
    release = _method(_lock.release)
    wait_lost = _method(_lock.wait_lost)
    _enter = _method(_lock.enter)
    _leave = _method(_lock.leave)

    def __enter__(self) -> Self:
        self._enter()
        return self

    def __exit__(self, _kind: object, failure: BaseException | None, _traceback: object) -> None:
        self._leave(failure)


class Lease(_lease.Leasing):
    """A lease, whose keys are deleted when it ends. `with` renews it, and revokes it on exit."""

    renew = _method(_lease.renew)
    remaining = _method(_lease.remaining)
    revoke = _method(_lease.revoke)
    wait_lost = _method(_lease.wait_lost)
    _grant = _method(_lease.grant)
    _keep = _method(_lease.keep)
    _leave = _method(_lease.leave)

    def __enter__(self) -> Self:
        _thread_start(self._keep)
        return self

    def __exit__(self, *_: object) -> None:
        self._leave()


class Election:
    """A leader election: a lock whose value is the name of its holder."""

    def __init__(self, client: "Client", key: Text) -> None:
        self._client, self._key = client, key

    def campaign(self, name: Text, *, ttl: float = 10, timeout: float | None = None) -> Lock:
        """Returns a lock for use in `with`. The client that holds it is the leader."""
        return Lock(self._client, self._key, ttl, name, timeout)

    def leader(self) -> str | None:
        """Who is elected now."""
        name = self._client.get(self._key)
        return None if name is None else decode(name)

    def observe(self) -> Iterator[str | None]:
        """Yields the current leader's name, and then the name after every change."""
        with contextlib.closing(_watch.Observing(self._client, self._key)) as watch:
            while True:
                yield _method(_watch.leader_next)(watch)


class Client(_store.Store):
    """A client that threads may share, and that works on both sides of a fork. See `connect`."""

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
        """Yields the existing keys, and then every change.

        It watches a directory if `key` ends in a slash, unless `tree` says otherwise.
        `since`: start with the changes of this revision instead; raises Compacted if they are gone.
        `synced`: a change of the type "synced" follows the last "current" one.
        """
        watch = Watch(self, key, tree, since, synced)
        watch._begin()
        return watch

    def lock(
        self, key: Text, *, ttl: float = 10, value: Text | None = None, timeout: float | None = None
    ) -> Lock:
        """Returns a lock that is not acquired yet. It expires `ttl` after its last renewal."""
        return Lock(self, key, ttl, value, timeout)

    def election(self, key: Text) -> Election:
        """The election at this key."""
        return Election(self, key)

    def lease(self, ttl: float) -> Lease:
        """Grants a lease."""
        lease = Lease(self, ttl)
        lease._grant()
        return lease

    def close(self) -> None:
        """Releases the client's locks. Calls that are still waiting raise Closed."""
        self._engine.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def connect(endpoints: _store.Endpoints = None, *, timeout: float = 5) -> Client:
    """Creates a client for "HOST:PORT,...", a list of addresses, or the path of a credentials file.

    Without `endpoints` it uses DRAX_ENDPOINTS, or else the same defaults as drax-cli. It connects
    on the first call, and each call retries on all nodes for `timeout` seconds.
    """
    return Client(endpoints, timeout=timeout)
