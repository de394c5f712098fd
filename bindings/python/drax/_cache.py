"""A local copy of a directory, as steps (_steps.py).

libdrax receives the changes in the background, and each read applies those that have arrived. So a
cache needs no Python thread. libdrax holds only a limited number of unread messages, so a read that
finds many has to assume that the cluster has held back more.

Invariant: `_State.pairs` is the directory at `_State.revision`, and is never modified.
"""

import contextlib
import os
import time
import types
from collections.abc import Collection, ItemsView, Iterator, KeysView, Mapping, ValuesView
from typing import TYPE_CHECKING, Any, NamedTuple

from ._engine import Steps
from ._native import lib
from ._store import Store, has_gap, history_pages
from ._values import Change, Text, encode
from ._watch import Stream, Terms, key_stream
from .errors import Closed, Timeout, Unavailable, Usage

# A node stops sending at 64 unacknowledged messages, and libdrax acknowledges 32 at a time.
_REVISIONS_BEHIND = 32
_REVISIONS_PER_READ = 1024
_RESTART = Change("restart", "", b"", 0)

Snapshot = Mapping[str, bytes]
_Pairs = types.MappingProxyType[str, bytes]


class _State(NamedTuple):
    revision: int  # -1: nothing has been loaded yet
    pairs: _Pairs


# Mapping's own methods would read the cache more than once, and so could mix revisions.
if TYPE_CHECKING:
    _Mapping = Snapshot
else:
    _Mapping = object


@Mapping.register
class Caching(_Mapping):
    """The base of the blocking and the asyncio cache."""

    def __init__(self, store: Store, directory: Text, timeout: float | None) -> None:
        self._store, self._engine = store, store._engine
        self._directory = encode(directory, "a directory")
        self._timeout = self._engine.seconds(timeout)
        self._state = _State(-1, types.MappingProxyType({}))
        self._behind = self._closed = False
        self._subject = types.SimpleNamespace(address=None)  # of the current stream
        self._stream, self._process = self._stream_open(), os.getpid()

    def __del__(self) -> None:
        if hasattr(self, "_stream"):
            self.close()

    def close(self) -> None:
        """Ends the cache's watch. Later reads raise Closed."""
        self._closed = True
        self._stream.close("the cache is closed")

    def snapshot(self) -> Snapshot:
        """Returns the directory at one revision. It does not change, and costs no copy."""
        state = self._refresh()
        if state.revision < 0:
            raise Usage("the cache is not loaded yet: use `await` or `async with`")
        return state.pairs

    @property
    def revision(self) -> int:
        """The cache has all changes up to this revision."""
        self.snapshot()
        return self._state.revision

    def __getitem__(self, key: str) -> bytes:
        return self.snapshot()[key]

    def __iter__(self) -> Iterator[str]:
        return iter(self.snapshot())

    def __len__(self) -> int:
        return len(self.snapshot())

    def __contains__(self, key: object) -> bool:
        return key in self.snapshot()

    def __eq__(self, other: object) -> bool:
        return self.snapshot() == other

    def get(self, key: str, default: Any = None) -> Any:
        return self.snapshot().get(key, default)

    def keys(self) -> KeysView[str]:
        return self.snapshot().keys()

    def values(self) -> ValuesView[bytes]:
        return self.snapshot().values()

    def items(self) -> ItemsView[str, bytes]:
        return self.snapshot().items()

    def __repr__(self) -> str:
        return f"<drax cache of {self._directory!r} at revision {self._state.revision}>"

    def _stream_open(self) -> Stream:
        stream = key_stream(self._store, self._directory, True, Terms(synced=True))
        stream.unread.append(_RESTART)
        self._subject.address = stream.handle.address
        return stream

    def _reopen(self) -> None:
        """Starts a new watch. The current state is served until that has sent all keys."""
        old, self._stream, self._process = self._stream, self._stream_open(), os.getpid()
        old.close("the cache has a new watch")

    def _refresh(self) -> _State:
        """Applies the revisions that have arrived, without waiting."""
        self._engine.enter()
        if self._process != os.getpid() and not self._closed:
            self._behind = True
            self._reopen()
        stream = self._stream
        try:
            stream.alone(lambda: self._advance(stream), lambda: None)
        except Closed:
            if stream is self._stream:
                raise
        return self._state

    def _advance(self, stream: Stream) -> None:
        was_whole, revisions = stream.whole, 0
        while revisions < _REVISIONS_PER_READ and stream.pull():
            revisions += stream.whole
        if revisions == _REVISIONS_PER_READ:
            self._engine.notify(stream.handle.address)  # there may be more to read
        if revisions >= _REVISIONS_BEHIND or (was_whole and not stream.whole):
            self._behind = True
        if not stream.whole:
            return
        revision = stream.handle.call(lib.drax_watch_from) - 1
        state = _State(revision, _applied(self._state.pairs, stream.unread))
        if stream is self._stream:
            self._state = state
        stream.unread.clear()  # if an exception prevents this, applying them again does no harm


def _applied(pairs: _Pairs, changes: Collection[Change]) -> _Pairs:
    if not changes:
        return pairs
    copy = pairs.copy()
    for change in changes:
        if change.type == "restart":
            copy.clear()
        elif change.type in ("current", "put"):
            copy[change.key] = change.value
        elif change.type != "synced":
            copy.pop(change.key, None)
    return types.MappingProxyType(copy)


def _reach(self: Caching, revision: int, timeout: float) -> Steps[bool]:
    def reached() -> bool | None:
        return self._refresh().revision >= revision or None

    found = yield from self._engine.until(self._subject, reached, timeout)
    self._behind = False
    return bool(found)


def begin(self: Caching) -> Steps[None]:
    if not (yield from _reach(self, 0, self._timeout)):
        self.close()
        raise Unavailable(f"{self._engine.endpoints}: the directory was not loaded in time")


def sync(self: Caching, *, timeout: float | None = None) -> Steps[None]:
    """Waits until the cache has every change that was made before this call."""
    seconds = self._timeout if timeout is None else self._engine.seconds(timeout)
    deadline = time.monotonic() + seconds
    first = max(self._refresh().revision, 0) + 1
    self._behind = False
    pages = yield from history_pages(self._store, self._directory, True, first, seconds)
    if has_gap(pages, first):
        self._reopen()
        revision = pages[0]["revision"]
    else:
        revision = max((event["index"] for page in pages for event in page["events"]), default=0)
    if not (yield from _reach(self, revision, max(deadline - time.monotonic(), 0))):
        raise Timeout("the cache did not catch up in time")


def catch_up(self: Caching) -> Steps[None]:
    """As `sync`, but the cache stays as it is if no node answers."""
    with contextlib.suppress(Unavailable, Timeout):
        yield from sync(self)


def changed(self: Caching, since: Snapshot | None) -> Steps[Snapshot | None]:
    """Waits for a snapshot that is newer than `since`. Returns None when the cache is closed."""

    def newer() -> Snapshot | None:
        state = self._refresh()
        return None if state.pairs is since or state.revision < 0 else state.pairs

    try:
        return (yield from self._engine.until(self._subject, newer, None))
    except Closed:
        if self._closed:
            return None
        raise
