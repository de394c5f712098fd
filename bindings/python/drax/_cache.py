"""A local copy of a directory, as steps (_steps.py).

libdrax's thread follows the directory, and raises a counter when something arrives. The next read
then fetches the keys that have changed. Other reads do not call into C, which would release the
GIL. A Python thread could not do that work: uWSGI does not let it run, and if it waits for the GIL
while C code forks, the child hangs.

Invariants
 1. `_State.pairs` is the directory at `_State.revision`, and is never modified. The state is
    replaced in one assignment, so threads and signal handlers need no mutex.
 2. The state has every write that was acknowledged before `Caching._synced`, because a successful
    `sync` began then, and a sync is linearizable. That holds in a forked child too.
"""

import contextlib
import math
import os
import time
import types
from collections.abc import ItemsView, Iterator, KeysView, Mapping, ValuesView
from typing import TYPE_CHECKING, Any, NamedTuple

from . import _native
from ._engine import Steps
from ._handle import Handle
from ._native import bytes_of, ffi, lib
from ._sleep import now
from ._store import Store, history_read
from ._values import Text, decode, directory_range, encode, milliseconds
from .errors import Closed, Compacted, Timeout, Unavailable, Usage

_CATCH_UP_S = 1.0  # for this long after a child has connected, its caches count as behind

Snapshot = Mapping[str, bytes]
_Pairs = types.MappingProxyType[str, bytes]


def _name(key: Any) -> Any:
    """A key as the pairs have it."""
    return decode(bytes(key)) if isinstance(key, (bytes, bytearray, memoryview)) else key


def _uptime() -> float:
    """This clock also runs while the machine is suspended."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)


class _State(NamedTuple):
    revision: int  # -1: nothing has been loaded yet
    pairs: _Pairs
    source: Handle | None = None  # the libdrax cache that `cursor` belongs to
    cursor: int = 0
    arrivals: int = 0  # the counter just before the changes were fetched


# Mapping's own methods would read the cache more than once, and so could mix revisions.
if TYPE_CHECKING:
    _Mapping = Snapshot
else:
    _Mapping = object


@Mapping.register
class Caching(_Mapping):
    """The base of the blocking and the asyncio cache."""

    def __init__(
        self, store: Store, directory: Text, timeout: float | None, max_stale: float | None = None
    ) -> None:
        self._store, self._engine = store, store._engine
        self._directory = encode(directory, "a directory")
        self._prefix = directory_range(directory)[0]
        self._timeout = self._engine.seconds(timeout)
        if max_stale is not None:
            milliseconds(max_stale, "max_stale")
        self._max_stale = max_stale
        self._synced = -math.inf  # by _uptime
        self._state = _State(-1, types.MappingProxyType({}))
        self._closed = False
        self._process = os.getpid()  # where the cache has caught up, or has its task
        self._arrivals = ffi.new(_native.COUNTER)
        self._source = self._source_open()
        self._subject = types.SimpleNamespace(address=self._source.address)

    def __del__(self) -> None:
        if hasattr(self, "_source"):
            self.close()

    def close(self) -> None:
        """Ends the cache's watch. Later reads raise Closed."""
        self._closed = True
        self._source_close(self._source)

    def snapshot(self) -> Snapshot:
        """Returns the directory at one revision. It does not change, and costs no copy."""
        self._engine.enter()
        state = self._state
        if state.arrivals != self._arrivals[0] or not state.source or state.source.closed:
            state = self._refresh()
            if state.revision < 0:
                raise Usage("the cache is not loaded yet: use `await` or `async with`")
        return state.pairs

    @property
    def revision(self) -> int:
        """The cache has all changes up to this revision."""
        self.snapshot()
        return self._refresh().revision

    def __getitem__(self, key: Text) -> bytes:
        value = self.get(key)
        if value is None:
            raise KeyError(_name(key))
        return value

    def __iter__(self) -> Iterator[str]:
        return iter(self.snapshot())

    def __len__(self) -> int:
        return len(self.snapshot())

    def __contains__(self, key: Any) -> bool:
        return self.get(key) is not None

    def __eq__(self, other: object) -> bool:
        return self.snapshot() == other

    def get(self, key: Text, default: Any = None) -> Any:
        """Raises Usage for a key outside the directory, because that can never be in the cache."""
        value = self.snapshot().get(key if isinstance(key, str) else _name(key))
        if value is not None:
            return value
        if not encode(key).startswith(self._prefix):
            advice = f"its keys are whole, and begin with {decode(self._prefix)!r}"
            raise Usage(f"{_name(key)!r} is outside the cache's directory: {advice}")
        return default

    def keys(self) -> KeysView[str]:
        return self.snapshot().keys()

    def values(self) -> ValuesView[bytes]:
        return self.snapshot().values()

    def items(self) -> ItemsView[str, bytes]:
        return self.snapshot().items()

    def __repr__(self) -> str:
        return f"<drax cache of {self._directory!r} at revision {self._state.revision}>"

    def _age(self) -> float:
        """The cache may lack the writes of this many seconds."""
        return _uptime() - self._synced

    def _too_old(self, reason: object) -> Unavailable:
        return Unavailable(f"the cache may be older than {self._max_stale} s: {reason}")

    def _source_open(self) -> Handle:
        self._engine.enter()
        name = self._directory
        source = self._engine.open(_native.CACHE, lib.drax_cache_new, name, len(name))
        source.lent = self._arrivals
        source.call(lib.drax_cache_counter_set, self._arrivals)
        return source

    def _source_close(self, source: Handle) -> None:
        if not source.closed:
            source.close("the cache is closed")
            self._engine.notify(source.address)

    def _reload(self) -> None:
        """Loads the directory again. The current state is served until all keys have arrived."""
        new = self._source_open()
        old, self._source = self._source, new
        self._subject.address = self._source.address
        self._source_close(old)
        if self._closed:
            self._source_close(new)

    def _refresh(self) -> _State:
        """Applies the changes that have arrived, without waiting."""
        self._engine.enter()
        source = self._source
        try:
            new = source.call(self._advanced, source, self._state)
        except Closed:
            if source is self._source:
                raise
            return self._state
        old = self._state  # another thread may have been faster
        if new.source is old.source:
            is_newer = (new.cursor, new.revision) > (old.cursor, old.revision)
            is_newer |= new.pairs is old.pairs and new.arrivals > old.arrivals
        else:  # without a quorum, a new source starts from a node's copy, which can be older
            is_newer = new.revision >= old.revision
        if is_newer and new.source is self._source:
            self._state = new
        return self._state

    def _advanced(self, cache: Any, source: Handle, state: _State) -> _State:
        out, arrivals = ffi.new(_native.CHANGES), self._arrivals[0]
        try:
            code = lib.drax_cache_changes(cache, state.cursor if state.source is source else 0, out)
            if code == Timeout.code:
                return state
            self._engine.check(code)
            pairs = _applied(state.pairs, out[0])
            return _State(out[0].revision, pairs, source, out[0].cursor, arrivals)
        finally:
            lib.drax_changes_destroy(out)


def _applied(pairs: _Pairs, changes: Any) -> _Pairs:
    if not changes.count:
        return pairs
    copy = pairs.copy()
    for event in changes.events[0 : changes.count]:
        key = decode(bytes_of(event.key, event.key_size))
        if event.type == lib.DRAX_EVENT_RESTART:
            copy.clear()
        elif event.type in (lib.DRAX_EVENT_CURRENT, lib.DRAX_EVENT_PUT):
            copy[key] = bytes_of(event.value, event.value_size)
        else:
            copy.pop(key, None)
    return types.MappingProxyType(copy)


def _reach(self: Caching, revision: int, timeout: float) -> Steps[bool]:
    def reached() -> bool | None:
        return self._refresh().revision >= revision or None

    return bool((yield from self._engine.answer(self._subject, reached, timeout)))


def begin(self: Caching) -> Steps[None]:
    yield from self._engine.start_wait()
    if not (yield from _reach(self, 0, self._timeout)):
        self.close()
        late = f"{self._engine.endpoints}: the cache was not loaded in time"
        raise (yield from self._engine.explained(Unavailable(late)))


def sync(self: Caching, *, timeout: float | None = None) -> Steps[None]:
    """Waits until the cache has every change that was made before this call."""
    seconds = self._timeout if timeout is None else self._engine.seconds(timeout)
    began, deadline = _uptime(), now() + seconds
    first = max(self._refresh().revision, 0) + 1
    history = yield from history_read(self._store, self._directory, True, first, seconds)
    if history["first"] > first:
        self._reload()
        revision = history["revision"]
    else:
        revision = max((event["index"] for event in history["events"]), default=0)
    if not (yield from _reach(self, revision, max(deadline - now(), 0))):
        raise Timeout("the cache did not catch up in time")
    self._synced = max(self._synced, began)


def renew(self: Caching) -> Steps[None]:
    """As `sync`, for a cache that has reached `max_stale`. Raises Unavailable."""
    try:
        yield from sync(self)
    except (Compacted, Timeout, Unavailable) as error:
        raise self._too_old(error) from None


def catch_up(self: Caching) -> Steps[None]:
    """Waits for the changes since a fork. The cache stays as it is if no node answers."""
    self._engine.enter()
    if self._max_stale is None and now() < self._engine.started + _CATCH_UP_S:
        with contextlib.suppress(Unavailable, Timeout):
            yield from sync(self)
    self._process = os.getpid()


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
