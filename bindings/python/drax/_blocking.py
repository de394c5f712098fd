"""The blocking client. Each caller sleeps on a descriptor of its own (_steps.py)."""

import contextlib
import functools
import os
import threading
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Concatenate, ParamSpec, Self, TypeVar

from . import _cache, _grant, _lease, _lock, _signals, _store, _watch
from ._engine import Direct, Steps
from ._native import lib, result_value
from ._node import Path
from ._sleep import yield_to_greenlets
from ._steps import block
from ._values import Change, Text, encode, prefix_range

P = ParamSpec("P")
T = TypeVar("T")


def _method(steps: Callable[Concatenate[Any, P], Steps[T]]) -> Callable[Concatenate[Any, P], T]:
    def method(self: Any, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return block(steps(self, *args, **kwargs))

    return functools.wraps(steps)(method)


class _Background:
    """Runs the `on_lost` callbacks of a lock, a grant or a lease, each in a thread of its own."""

    @staticmethod
    def _when(steps: Steps[bool], callback: Callable[[], object]) -> None:
        def run() -> None:
            if block(steps):
                callback()

        threading.Thread(target=run, name="drax on_lost", daemon=True).start()


class Watch(_watch.Watching):
    """An iterator of changes, which survives the loss of a node or a connection."""

    get = _method(_watch.get)
    get_revision = _method(_watch.get_revision)
    _begin = _method(_watch.begin)
    _next = _method(_watch.unless_closed)

    def _started(self) -> Self:
        self._begin()
        return self

    def revisions(self) -> Iterator[list[Change]]:
        """Yields the results of `get_revision`, until the watch is closed."""
        while changes := self._next(_watch.get_revision(self)):
            yield changes

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Change:
        if change := self._next(_watch.get(self)):
            return change
        raise StopIteration

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Cache(_cache.Caching):
    """A read-only mapping of the keys in a directory to their values, which follows the cluster.

    It never shows a part of a transaction. While no node is available, it keeps its last state,
    unless it has `max_stale`. Its keys are whole, and a key outside the directory raises Usage.
    """

    sync = _method(_cache.sync)
    _begin = _method(_cache.begin)
    _renew = _method(_cache.renew)
    _catch_up = _method(_cache.catch_up)
    _changed = _method(_cache.changed)

    def snapshot(self) -> Mapping[str, bytes]:
        """Returns the directory at one revision. It does not change, and costs no copy."""
        if self._process != os.getpid():
            self._catch_up()
        if self._max_stale and self._age() > self._max_stale:
            self._renew()
        return super().snapshot()

    def updates(self) -> Iterator[Mapping[str, bytes]]:
        """Yields a snapshot now, and again whenever the directory has changed."""
        pairs = None
        while (pairs := self._changed(pairs)) is not None:
            yield pairs

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Grant(_Background, _grant.Granting):
    """One acquisition of a lock. It never refers to another, so any thread may use or release it.

    `with` releases it on exit, and raises LockLost if the lock was lost meanwhile.
    """

    release = _method(_grant.release)
    wait_lost = _method(_grant.wait_lost)
    _leave = _method(_grant.leave)

    def __enter__(self) -> Self:
        self._claim.block_enter()
        return self

    def __exit__(self, _kind: object, failure: BaseException | None, _traceback: object) -> None:
        self._leave(failure)


class Lock(_Background, _lock.Locking):
    """A lock that clients acquire in the order of their requests.

    `with` raises CannotLock after the timeout, and LockLost on exit if the lock was lost meanwhile.
    It is not reentrant: inside the block, its caller gets Usage instead of waiting forever.

    Threads or tasks can share one Lock, and each waits for a grant of its own. `fence=lock`,
    `held`, `token` and `release()` then depend on the caller:

    - A caller that has requested the lock gets its own grant. So without the lock, it can neither
      write under another holder's token nor release that holder's lock. A request through
      `wait_for`, `shield`, `gather`, `create_task`, `to_thread` or an executor counts too.
    - A task or a call of `to_thread` that such a caller has started gets that caller's grant.
    - Any other caller gets the oldest grant that has not been released.

    As with `threading.Lock`, a caller that has released its own grant can also release one that
    another caller got from `acquire()`. A cancelled request leaves the queue, but a request that is
    shielded or runs in a thread continues, and you must release its grant.

    If a task of your own acquires the lock and ends, the task that started it can use the grant. If
    several tasks acquire the lock for their callers in this way, use `db.acquire` instead.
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


class Lease(_Background, _lease.Leasing):
    """A lease, whose keys are deleted when it ends. `with` renews it, and revokes it on exit."""

    renew = _method(_lease.renew)
    remaining = _method(_lease.remaining)
    keys = _method(_lease.keys)
    keep = _method(_lease.keep)
    revoke = _method(_lease.revoke)
    wait_lost = _method(_lease.wait_lost)
    _grant = _method(_lease.grant)
    _leave = _method(_lease.leave)

    def __enter__(self) -> Self:
        self.keep()
        return self

    def __exit__(self, *_: object) -> None:
        self._leave()


class Election:
    """A leader election: a lock whose value is the name of its holder."""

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
        """Returns a lock for use in `with`. The client that holds it is the leader."""
        return Lock(self._client, self._key, ttl, name, timeout, on_lost)

    def leader(self, *, timeout: float | None = None) -> str | None:
        """Who is elected now."""
        return self._client._holder(self._key, timeout)

    def observe(self) -> Iterator[str | None]:
        """Yields the current leader's name, and then the name after every change."""
        with contextlib.closing(_watch.Observing(self._client, self._key)) as watch:
            while True:
                yield _method(_watch.leader_next)(watch)


class Client(_store.Store):
    """A client that threads may share, and that works on both sides of a fork. See `connect`."""

    @functools.wraps(_store.get)
    def get(
        self,
        key: Text,
        default: bytes | None = None,
        *,
        stale: bool = False,
        revision: int | None = None,
        timeout: float | None = None,
    ) -> bytes | None:
        # As _store.get, whose generator would take as long as a direct get itself.
        engine, attempt = self._engine, lib.drax_get_try_copy
        found: bytes | Direct | None = Direct.WOULD_WAIT
        if revision is None:
            found = engine.get_direct(attempt, key, stale, timeout, result_value)
        if found is Direct.WOULD_WAIT:
            found = block(engine.get(key, stale, revision, timeout))
        else:
            yield_to_greenlets()
        return default if found is None else found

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
    save_snapshot = _store.save_snapshot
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
        """Yields the existing keys, and then every change.

        It watches a directory if `key` ends in a slash, unless `tree` says otherwise.
        `since`: start with the changes of this revision instead; raises Compacted if they are gone.
        `synced`: a change of the type "synced" follows the last "current" one.
        `current`: if false, leave out the existing keys; raises Compacted instead of restarting.
        `full`, `previous`: see Change.
        `timeout`: how long the watch may take to start.
        """
        terms = _watch.Terms(since, synced, current, full, previous)
        return Watch(self, _watch.key_stream(self, key, tree, terms), timeout)._started()

    def watch_range(self, start: Text, end: Text = "", **options: Any) -> Watch:
        """As `watch`, with its options, for the keys that `get_range` would return."""
        timeout = options.pop("timeout", None)
        stream = _watch.range_stream(self, start, encode(end), _watch.Terms(**options))
        return Watch(self, stream, timeout)._started()

    def watch_prefix(self, prefix: Text, **options: Any) -> Watch:
        """As `watch`, with its options, for the keys that start with `prefix`."""
        return self.watch_range(*prefix_range(prefix), **options)

    def acquire(
        self,
        key: Text,
        *,
        ttl: float = 10,
        value: Text | None = None,
        timeout: float | None = None,
        on_lost: Callable[[Grant], object] | None = None,
    ) -> Grant:
        """Waits for a lock, and returns the grant. The arguments are those of `lock`.

        Raises CannotLock after `timeout`; 0 tries once. Keep the grant: if it is garbage-collected,
        the lock is released with a RuntimeWarning.
        """
        terms = _grant.Terms.of(key, ttl, value)
        return block(_grant.acquire(self, Grant, terms, timeout, on_lost))

    def lock(
        self,
        key: Text,
        *,
        ttl: float = 10,
        value: Text | None = None,
        timeout: float | None = None,
        on_lost: Callable[[Lock], object] | None = None,
    ) -> Lock:
        """Returns a lock that is not acquired yet. It expires `ttl` after its last renewal.

        `on_lost` is called with the lock, in another thread, if a grant is lost before its release.
        Acquiring raises KeyExists if the key expires, or if `value` would replace its data.
        """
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
        """Grants a lease. `with` or `keep` renews it. `alias` is its id for etcd clients.

        `on_lost` is called with the lease, in another thread, if it is lost while it is renewed.
        """
        lease = Lease(self, ttl, alias, on_lost, timeout)
        lease._grant()
        return lease

    def find_lease(
        self,
        lease: int,
        *,
        alias: bool = False,
        on_lost: Callable[[Lease], object] | None = None,
        timeout: float | None = None,
    ) -> Lease:
        """Returns an existing lease, by its id or with `alias` by its id for etcd clients. Raises
        LeaseNotFound."""
        number, ttl = self._lease_find(lease, alias, timeout)
        found = Lease(self, ttl, None, on_lost, timeout)
        found.id = number
        return found

    def cache(
        self, directory: Text, *, max_stale: float | None = None, timeout: float | None = None
    ) -> Cache:
        """Loads a directory into a cache. Raises Unavailable if that takes more than `timeout`.

        `max_stale`: a read has every write that was acknowledged more than this many seconds before
        it, or raises Unavailable after `timeout`. To know that, a read syncs if the last sync is
        older than the bound.
        """
        cache = Cache(self, directory, timeout, max_stale)
        cache._begin()
        return cache

    def close(self) -> None:
        """Releases the client's locks. Calls that are still waiting raise Closed."""
        self._engine.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def connect(
    endpoints: _store.Endpoints = None, *, timeout: float = 5, discovery: bool | None = None
) -> Client:
    """Creates a client for "HOST:PORT,...", a list of addresses, or the path of a credentials file.

    Without `endpoints` it uses DRAX_ENDPOINTS, or else the same defaults as drax-cli. It connects
    on the first call, and each call retries on all nodes for `timeout` seconds.

    The client learns the addresses of the cluster's other members, and uses them while no given
    endpoint serves. `discovery=False` or DRAX_DISCOVERY=off turns that off.
    """
    return Client(endpoints, timeout=timeout, discovery=discovery)


class Node(_store.Embedding, Client):
    """A client with its own node in this process, which stops when it is closed. See `open`."""

    wait_ready = _method(_store.wait_ready)
    metrics = _method(_store.metrics)
    reload = _method(_store.reload)


def open(home: Path, *, timeout: float = 5, shared: bool = False, **settings: object) -> Node:
    """Starts a node with the data directory `home`. Only a fleet's new node waits for a quorum.

    `settings` are those of EMBEDDED-NODES.md, with underscores. For a cluster, give each node its
    own address in `addr`, and all addresses in `peer`. Without either, the node binds no port.
    With `voters`, the cluster manages its own members, and `peer` may be one name (FLEETS.md).
    A node that has never had the data then waits until it is ready, or raises Timeout after
    `start_wait`. SIGTERM closes the node, unless the program handles that signal.
    `key` always secures the node. Without it, the node binds only loopback, unless `open` is true.

    With `shared`, any number of processes may open `home`, and forked children may use the client.
    One of them at a time runs the node, and another takes over when it closes or dies.
    """
    with contextlib.ExitStack() as unless_open:
        node = unless_open.enter_context(Node(home, timeout=timeout, shared=shared, **settings))
        block(node._engine.start_wait())
        if node._in_fleet:
            with _signals.stops_noted() as stops:
                while not stops and _store.awaits_data(node):
                    block(node._engine.pause(_store.DATA_POLL_S))
        unless_open.pop_all()
    return node
