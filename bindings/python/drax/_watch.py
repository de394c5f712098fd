"""Watches, as steps (_steps.py). Unread changes wait in libdrax and in the cluster, not here."""

import _thread
import collections
from collections.abc import Callable
from typing import Any, NamedTuple, TypeVar

from . import _native
from ._engine import Engine, Steps
from ._handle import Handle
from ._native import bytes_of, ffi, lib
from ._store import Store, is_tree
from ._values import Change, ChangeType, Text, change_of, decode, directory_range, encode, optional
from .errors import Closed, Timeout, Unavailable, Usage

T = TypeVar("T")

_TYPES: tuple[ChangeType, ...] = ("current", "synced", "put", "delete", "expire", "restart")
_RLock = getattr(_thread, "RLock")  # unlike threading.RLock, gevent and eventlet leave it alone
_NO_EVENT = 2**64 - 1  # as an index


class Terms(NamedTuple):
    """How a watch starts, and what it reports."""

    since: int | None = None
    synced: bool = False
    current: bool = True
    full: bool = False
    previous: bool = False


class Stream:
    """A libdrax watch. `pull` moves its events to `unread`."""

    def __init__(self, engine: Engine, handle: Handle, terms: Terms) -> None:
        self._engine, self.handle, self._terms = engine, handle, terms
        self.unread: collections.deque[Change] = collections.deque()
        self.begun = False
        self.whole = False  # the event that was read last ends a revision
        self._event = ffi.new(_native.EVENT, {"index": _NO_EVENT})
        # Held only while Python computes. A signal handler that interrupts the holder gets it too.
        self._mutex = _RLock()
        self._busy = False
        restarts = terms.since is None and terms.current
        restart = lib.DRAX_RESTART_ALWAYS if restarts else lib.DRAX_RESTART_TOLD
        handle.call(lib.drax_watch_restart_set, restart)

    def alone(self, action: Callable[[], T]) -> T:
        """Runs `action` while no other thread reads the stream."""
        if self.handle.closed:  # after a fork, the mutex may belong to a thread that is gone
            raise Closed(self.handle.closed)
        with self._mutex:
            if self._busy:
                raise Usage("a signal handler cannot read the watch that it has interrupted")
            try:
                self._busy = True
                return action()
            finally:
                self._busy = False

    def pull(self) -> bool:
        """Reads one event, inside `alone`. Returns False if none has arrived."""
        return self.handle.call(self._pull)

    def _pull(self, watch: Any) -> bool:
        event = self._event
        if event.index == _NO_EVENT:  # else an exception such as KeyboardInterrupt left it here
            code = lib.drax_watch_next(watch, 0, event)
            if code == Timeout.code:
                return False
            self._engine.check(code)
        self.begun, self.whole = True, lib.drax_watch_revision_ends(watch)
        if self._terms.synced or event.type != lib.DRAX_EVENT_SYNCED:
            self.unread += (self._change(watch),)  # no call follows, so no signal handler runs
        event.index = _NO_EVENT
        return True

    def _change(self, watch: Any) -> Change:
        event, last = self._event, self.whole
        if (self._terms.full or self._terms.previous) and event.key_size:
            fields = _native.field_value(lib.drax_watch_fields(watch))
            return change_of(_TYPES[event.type], fields, last)
        key = decode(bytes_of(event.key, event.key_size))
        value = bytes_of(event.value, event.value_size)
        return Change(_TYPES[event.type], key, value, event.index, last)

    def close(self, reason: str) -> None:
        if not self.handle.closed:
            self.handle.close(reason)
            self._engine.notify(self.handle.address)


def key_stream(store: Store, key: Text, tree: bool | None, terms: Terms) -> Stream:
    """Watches a key or a directory."""
    engine, name = store._engine, encode(key)
    if terms.full or terms.previous or not terms.current:  # only a watch of a range has these
        start, end = directory_range(name) if is_tree(name, tree) else (name, None)
        return range_stream(store, start, end, terms)
    function = lib.drax_watch_tree if is_tree(name, tree) else lib.drax_watch
    since = optional(terms.since, "since") or 0
    engine.enter()
    return Stream(engine, engine.open(_native.WATCH, function, name, len(name), since), terms)


def range_stream(store: Store, start: Text, end: Text | None, terms: Terms) -> Stream:
    """Watches a range, or with an `end` of None the key `start`."""
    engine, first = store._engine, encode(start)
    last = _native.ONE_KEY if end is None else (encode(end), len(encode(end)))
    given = {
        "from": optional(terms.since, "since"),
        "pairs": bool(terms.current),
        "full": bool(terms.full),
        "previous": bool(terms.previous),
    }
    engine.enter()
    with _native.options(given) as options:
        arguments = first, len(first), *last, options[0]
        return Stream(engine, engine.open(_native.WATCH, lib.drax_watch_range, *arguments), terms)


class Watching:
    """The base of the blocking and the asyncio watch."""

    def __init__(self, store: Store, stream: Stream, timeout: float | None = None) -> None:
        self._store, self._engine, self._stream = store, store._engine, stream
        self._closed = False
        self._timeout = self._engine.seconds(timeout)

    def __del__(self) -> None:
        if hasattr(self, "_stream"):
            self.close()

    def close(self) -> None:
        """Ends the watch, and with it a loop over it in any thread or task."""
        self._closed = True
        self._stream.close("the watch is closed")


def _read(self: Watching, take: Callable[[], T | None], timeout: float | None) -> Steps[T | None]:
    stream = self._stream
    if stream.begun:
        return self._engine.until(stream.handle, lambda: stream.alone(take), timeout)
    return self._engine.answer(stream.handle, lambda: stream.alone(take), timeout)


def begin(self: Watching) -> Steps[None]:
    stream = self._stream
    yield from self._engine.start_wait()
    if not (yield from _read(self, lambda: stream.begun or stream.pull() or None, self._timeout)):
        self.close()
        late = f"{self._engine.endpoints}: no node began the watch in time"
        raise (yield from self._engine.explained(Unavailable(late)))


def _next(self: Watching, take: Callable[[], T | None], timeout: float | None) -> Steps[T]:
    if timeout is None and not self._stream.begun:
        yield from begin(self)
    found = yield from _read(self, take, timeout)
    if found is None:
        raise Timeout("no change in time")
    return found


def get(self: Watching, timeout: float | None = None) -> Steps[Change]:
    """Returns the next change. Raises Timeout if none arrives in time; the watch continues."""
    stream = self._stream

    def take() -> Change | None:
        while not stream.unread and stream.pull():
            pass
        return stream.unread.popleft() if stream.unread else None

    return _next(self, take, timeout)


def get_revision(self: Watching, timeout: float | None = None) -> Steps[list[Change]]:
    """As `get`, but returns all changes of the next revision, such as those of one transaction.

    The existing keys count as one revision, which follows a "restart" in the same list.
    """
    stream = self._stream

    def take() -> list[Change] | None:
        while not (stream.unread and stream.whole):
            if not stream.pull():
                return None
        changes = list(stream.unread)
        stream.unread.clear()
        return changes

    return _next(self, take, timeout)


def unless_closed(self: Watching, steps: Steps[T]) -> Steps[T | None]:
    try:
        return (yield from steps)
    except Closed:
        if self._closed:
            return None
        raise


class Observing(Watching):
    """The watch of an election's key."""

    def __init__(self, store: Store, key: Text) -> None:
        engine, name = store._engine, encode(key)
        engine.enter()
        handle = engine.open(_native.WATCH, lib.drax_watch_holder, name, len(name))
        super().__init__(store, Stream(engine, handle, Terms(synced=True)))
        self._last: ChangeType = "restart"


def leader_next(self: Observing) -> Steps[str | None]:
    while True:
        change = yield from get(self)
        before, self._last = self._last, change.type
        if change.type in ("current", "put"):
            return decode(change.value)
        if change.type in ("delete", "expire") or (before, change.type) == ("restart", "synced"):
            return None
