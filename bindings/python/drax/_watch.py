"""Watches, as steps (_steps.py). Unread changes wait in the cluster, not in this process."""

import collections
from typing import Any

from ._engine import Engine, Listener, callback
from ._finalize import when_dropped
from ._native import bytes_of, ffi, lib
from ._steps import Flag, Steps
from ._store import Store
from ._values import Change, ChangeType, Text, decode, encode, number
from .errors import Closed, Error, Timeout, Unavailable

_ON_EVENT = callback("drax_event_fn *", "on_event")
_TYPES: tuple[ChangeType, ...] = ("current", "synced", "put", "delete", "expire", "restart")
_UNREAD_MAX = 64


class _Stream(Listener):
    def __init__(self, engine: Engine, key: bytes, tree: bool, since: int, synced: bool) -> None:
        self._out = ffi.new("drax_watch_t **")
        function = lib.drax_watch_tree if tree else lib.drax_watch
        if code := function(engine.handle, key, len(key), since, self._out):
            raise engine.error(code)
        super().__init__(engine)
        self._synced = synced
        self.unread: collections.deque[Change] = collections.deque()
        self.error: Error | None = None
        self.begun, self.news = Flag(), Flag()
        restart = lib.DRAX_RESTART_TOLD if since else lib.DRAX_RESTART_ALWAYS
        lib.drax_watch_restart_set(self._out[0], restart)
        lib.drax_watch_event_set(self._out[0], _ON_EVENT, self.arg)

    def on_event(self, watch: Any, code: int, event: Any) -> None:
        if code:
            self.end(self.engine.error(code))
            return
        if self._synced or event.type != lib.DRAX_EVENT_SYNCED:
            key = decode(bytes_of(event.key, event.key_size))
            value = bytes_of(event.value, event.value_size)
            self.unread.append(Change(_TYPES[event.type], key, value, event.index))
        if self.unread and not self.news.is_set:
            self.news.set()
        if len(self.unread) >= _UNREAD_MAX:
            lib.drax_watch_pause_set(watch, True)
        self.begun.set()

    def take(self) -> Change | Flag:
        """The next change, or what to wait for."""
        with self.engine.mutex:
            if self.unread:
                return self.unread.popleft()
            if self.error:
                raise self.error
            if self.news.is_set:
                self.news = Flag()
            lib.drax_watch_pause_set(self._out[0], False)
            return self.news

    def end(self, error: Error) -> None:
        self.error = error
        lib.drax_watch_close(self._out)
        self.leave()
        self.begun.set()
        self.news.set()

    def close(self) -> None:
        with self.engine.mutex:
            self.unread.clear()
            self.end(Closed("the watch is closed"))


class Watching:
    """The base of the blocking and the asyncio watch."""

    def __init__(
        self, store: Store, key: Text, tree: bool | None, since: int | None, synced: bool
    ) -> None:
        self._store, self._engine = store, store._engine
        name = encode(key)
        tree = name[-1:] in (b"", b"/") if tree is None else tree
        first = 0 if since is None else number(since, "since")
        with self._engine.mutex:
            self._stream = _Stream(self._engine, name, tree, first, synced)
        self._closed = False
        self._keep = when_dropped(self, self._stream.close)

    def close(self) -> None:
        """Ends the watch, and with it a loop over it in any thread or task."""
        self._closed = True
        self._keep()
        self._stream.close()


def begin(self: Watching) -> Steps[None]:
    if not (yield from self._stream.begun.wait(self._engine.timeout)):
        self.close()
        raise Unavailable(f"{self._engine.endpoints}: no node began the watch in time")
    if self._stream.error and not self._stream.unread:
        raise self._stream.error


def get(self: Watching, timeout: float | None = None) -> Steps[Change]:
    """Returns the next change. Raises Timeout if none arrives in time; the watch continues."""
    if timeout is None and not self._stream.begun.is_set:
        yield from begin(self)
    while isinstance(found := self._stream.take(), Flag):
        if not (yield from found.wait(timeout)):
            raise Timeout("no change in time")
    return found


def get_unless_closed(self: Watching) -> Steps[Change | None]:
    try:
        return (yield from get(self))
    except Closed:
        if self._closed:
            return None
        raise


class Observing(Watching):
    """The watch of an election's key."""

    def __init__(self, store: Store, key: Text) -> None:
        super().__init__(store, key, tree=False, since=None, synced=True)
        self._last: ChangeType = "restart"


def leader_next(self: Observing) -> Steps[str | None]:
    while True:
        change = yield from get(self)
        before, self._last = self._last, change.type
        if change.type in ("current", "put"):
            return decode(change.value)
        if change.type in ("delete", "expire") or (before, change.type) == ("restart", "synced"):
            return None
