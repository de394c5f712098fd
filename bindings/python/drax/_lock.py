"""Locks, as steps (_steps.py). A thread of libdrax renews them, which never needs the GIL.

Every `acquire` makes a claim, which is a libdrax lock of its own and so has at most one grant. A
claim belongs to the thread, greenlet or task that made it. `Locking._claim` decides which claim a
caller means, so that a caller that has lost the lock never acts on the grant of the next one.
"""

import contextlib
import sys
import threading
import time
import weakref
from collections.abc import Callable
from typing import Any

from . import _native
from ._engine import Future, Steps, Wait
from ._native import FOREVER, ffi, lib
from ._store import Store
from ._values import Fence, Text, decode, encode, milliseconds
from .errors import (
    CannotLock,
    Closed,
    Error,
    Full,
    KeyNotFound,
    LockLost,
    Timeout,
    Unavailable,
    Usage,
)

_ANSWER_S = 1.0  # how long after its timeout `acquire` waits for the cluster's answer
_FULL_PAUSE_S = 0.02

_threads = threading.local()


class _Thread:
    """Identifies a thread. Unlike a thread id, it is never reused."""


def caller() -> Any:
    """The current greenlet, or the current thread if that runs no greenlet but its first."""
    greenlets = sys.modules.get("greenlet")
    if greenlets and (current := greenlets.getcurrent()).parent is not None:
        return current
    return vars(_threads).setdefault("thread", _Thread())


class _Claim:
    """A libdrax lock, from the request to the release."""

    def __init__(
        self, store: Store, owner: object, key: bytes, ttl_ms: int, value: bytes | None
    ) -> None:
        self._store, self._engine = store, store._engine  # a held lock keeps its client open
        self._owner = weakref.ref(owner)
        self.granted = self.ended = self.lost = self.ended_by_owner = False
        content = (ffi.NULL, 0) if value is None else (value, len(value))
        self.handle = self._engine.open(
            _native.LOCK, lib.drax_lock_new, key, len(key), ttl_ms, *content
        )
        self._engine.at_close.add(self.abandon)

    @property
    def token(self) -> int:
        return self.handle.ask(lib.drax_lock_token)

    def over(self) -> bool | None:
        """True once the claim has ended or its grant is lost, and else None."""
        return self.ended or (self.granted and not self.token) or None

    def orphaned(self) -> bool:
        """Whether its thread, greenlet or task has finished."""
        owner: Any = self._owner()
        if hasattr(owner, "done"):
            return owner.done()
        return owner is None or getattr(owner, "dead", False)

    def end(self, release: Future) -> None:
        """Leaves the queue or releases the lock. libdrax completes either in the background."""
        if not self.ended:
            self.lost = self.granted and not self.token
        self.ended = True
        try:
            self.handle.ask(lib.drax_lock_cancel)
            release.submit(self.handle, lib.drax_lock_release_submit)
        finally:
            self.handle.close()
            self._engine.at_close.discard(self.abandon)
            self._engine.notify(self.handle.address)

    def abandon(self) -> None:
        """As `end`, for a caller that does not wait for the outcome."""
        with contextlib.suppress(Error), Future(self._engine) as release:
            self.end(release)
        self.ended = True

    def wait(self, timeout: float | None) -> Steps[bool]:
        """Waits until the claim is over. Returns False after `timeout`."""
        try:
            return bool((yield from self._engine.until(self.handle, self.over, timeout)))
        except Closed:
            return True

    def wait_for_loss(self) -> Steps[bool]:
        """Waits until the claim is over. Returns True if the grant was lost before its release."""
        with contextlib.suppress(Closed):
            yield from self._engine.until(self.handle, self.over, None)
            return self.lost or not self.ended
        return self.lost


class Locking:
    """The base of the blocking and the asyncio lock."""

    def __init__(
        self,
        store: Store,
        key: Text,
        ttl: float,
        value: Text | None,
        timeout: float | None,
        on_lost: Callable[[Any], object] | None = None,
    ) -> None:
        self._store, self._engine = store, store._engine
        content = None if value is None else encode(value, "a value")
        self._terms = encode(key), milliseconds(ttl, "ttl"), content
        self._timeout, self._on_lost = timeout, on_lost
        self._grants: dict[_Claim, None] = {}  # granted and not released, the oldest first
        self._latest: weakref.WeakKeyDictionary[Any, _Claim] = weakref.WeakKeyDictionary()
        self.key = key

    @property
    def held(self) -> bool:
        """Whether the lock is held right now. It may be lost later, so give writes `fence=lock`."""
        return self.token != 0

    @property
    def token(self) -> int:
        """The fencing token, which grows with every grant of this key. 0 if the lock is not
        held."""
        claim = self._claim()
        return claim.token if claim else 0

    @property
    def fence(self) -> Fence:
        """The current grant, as a value that stays the same when the lock is acquired again."""
        return Fence(self.key, self.token)

    def _claim(self) -> _Claim | None:
        """The caller's own latest claim. A caller without one works for the holder, and gets the
        oldest grant that was not released: a lost grant hides the next one until it is released."""
        own = self._latest.get(self._caller())
        if own and (not own.ended or own.lost or own.ended_by_owner):
            return own
        return self._oldest()

    def _oldest(self) -> _Claim | None:
        return next(iter(self._grants.copy()), None)

    def _caller(self) -> Any:
        return caller()

    def _when(self, steps: Steps[bool], callback: Callable[[Any], object]) -> None:
        """Runs `steps` in the background, and passes this object to `callback` if they say True."""
        raise NotImplementedError


def _claim_new(self: Locking) -> _Claim:
    self._engine.enter()
    owner = self._caller()
    own = self._latest.get(owner)
    if own and not own.over():
        raise Usage("this thread or task already holds or has requested the lock")
    for claim in self._grants.copy():
        if claim.over() and (claim is own or claim.orphaned()):
            self._grants.pop(claim, None)
            claim.abandon()
    claim = self._latest[owner] = _Claim(self._store, owner, *self._terms)
    return claim


def acquire(self: Locking, *, timeout: float | None = None) -> Steps[bool]:
    """Waits for the lock. Returns False after `timeout`, which defaults to the lock's own. A
    timeout of 0 tries once. Raises Unavailable if no node has answered a second later."""
    timeout = self._timeout if timeout is None else timeout
    wait_ms = FOREVER if timeout is None else milliseconds(timeout, "timeout", zero=True)
    claim = _claim_new(self)
    try:
        with contextlib.suppress(CannotLock), Future(self._engine) as future:
            future.submit(claim.handle, lib.drax_lock_submit, wait_ms)
            if (yield from future.result(timeout + _ANSWER_S if timeout else None)) is None:
                raise Unavailable(f"{self._engine.endpoints}: no answer about the lock in time")
            self._grants[claim] = None
            claim.granted = True
    finally:
        if not claim.granted:
            claim.ended_by_owner = True
            claim.abandon()
    if claim.granted and self._on_lost:
        self._when(claim.wait_for_loss(), self._on_lost)
    return claim.granted


def _claim_release(self: Locking, claim: _Claim, timeout: float | None) -> Steps[None]:
    seconds = self._engine.seconds(timeout)
    self._grants.pop(claim, None)
    claim.ended_by_owner = claim is self._latest.get(self._caller())
    try:
        with Future(self._engine) as release:
            claim.end(release)
            with contextlib.suppress(Unavailable, Timeout):  # the lock expires by itself
                yield from release.result(seconds)
    except Closed as error:
        raise LockLost(f"the lock {self.key!r} is not held: {error}") from None
    except LockLost:
        claim.lost = True
        raise


def release(self: Locking, *, timeout: float | None = None) -> Steps[None]:
    """Releases the lock. Raises LockLost if it was lost, so others may have held it meanwhile."""
    claim = self._claim()
    if claim and claim.granted and claim.ended and not claim.lost:
        claim = self._oldest()  # as with threading.Lock, the holder may leave this to another
    if not claim or claim not in self._grants:
        raise Usage("the lock is not held")
    yield from _claim_release(self, claim, timeout)


def wait_lost(self: Locking, timeout: float | None = None) -> Steps[bool]:
    """Waits until the lock is no longer held. Returns False if it still is after `timeout`."""
    claim = self._claim()
    return (yield from claim.wait(timeout)) if claim else True


def enter(self: Locking) -> Steps[None]:
    if not (yield from acquire(self)):
        raise CannotLock(f"another client holds {self.key!r}")


def leave(self: Locking, failure: BaseException | None) -> Steps[None]:
    """Leaves a `with` block. An exception from the block takes precedence."""
    claim = self._latest.get(self._caller()) or self._oldest()
    try:
        if claim and claim in self._grants:
            yield from _claim_release(self, claim, None)
    except Error:
        if failure is None:
            raise


def holder(self: Store, key: Text, timeout: float | None) -> Steps[str | None]:
    """Returns the value of the lock's holder, or None if the lock is free."""
    engine, name = self._engine, encode(key)
    deadline = time.monotonic() + engine.seconds(timeout)
    while (left := deadline - time.monotonic()) > 0:
        engine.enter()
        try:
            with Future(engine) as future:
                with _native.options({"timeout": left}) as options:
                    arguments = name, len(name), options[0]
                    future.submit(engine.client, lib.drax_lock_holder_submit, *arguments)
                return decode(((yield from future.result()) or {})["value"])
        except KeyNotFound:
            return None
        except Full:
            yield Wait(engine, ffi.cast(_native.ADDRESS, id(self)), min(left, _FULL_PAUSE_S))
    raise Unavailable("not sent: earlier calls got no answer in time")
