"""Grants of locks, as steps (_steps.py). A thread of libdrax renews them, without the GIL.

Every request makes a claim, which is a libdrax lock of its own and so has at most one grant.

A caller inside a `with` block of a lock must not wait for that lock without a timeout. The lock
would be renewed meanwhile, so no client would ever get it again. Outside such a block that is
allowed, because the caller may have left the release to another thread or task.
"""

import contextlib
import math
import warnings
import weakref
from collections.abc import Callable
from typing import Any, NamedTuple, TypeVar

from . import _native
from ._caller import Caller, lineage
from ._engine import Future, Steps, Wait
from ._native import FOREVER, ffi, lib
from ._sleep import now
from ._store import Store
from ._values import Fence, Text, decode, encode, milliseconds
from .errors import Closed, Error, Full, KeyNotFound, LockLost, Timeout, Unavailable, Usage

_ANSWER_S = 1.0  # how long after its timeout a request waits for the cluster's answer
_FULL_PAUSE_S = 0.02


class Terms(NamedTuple):
    """What a request for a lock asks for."""

    key: Text
    ttl_ms: int
    value: bytes | None

    @staticmethod
    def of(key: Text, ttl: float, value: Text | None) -> "Terms":
        encode(key)
        content = None if value is None else encode(value, "a value")
        return Terms(key, milliseconds(ttl, "ttl"), content)


class Claim:
    """A libdrax lock, from the request to the release."""

    def __init__(self, store: Store, terms: Terms) -> None:
        self._store, self._engine = store, store._engine  # a held lock keeps its client open
        self.key = terms.key
        self.granted_token = 0
        self.ended = self.lost = False
        self._block: tuple[bytes, Caller] | None = None
        key = encode(terms.key)
        content = (ffi.NULL, 0) if terms.value is None else (terms.value, len(terms.value))
        self._engine.enter()
        self.handle = self._engine.open(
            _native.LOCK, lib.drax_lock_new, key, len(key), terms.ttl_ms, *content
        )
        self._engine.at_close.add(self.abandon)

    @property
    def token(self) -> int:
        """0 unless the lock is held."""
        return self.handle.ask(lib.drax_lock_token)

    def over(self) -> bool | None:
        """True once the claim has ended or its grant is lost, and else None."""
        return self.ended or (self.granted_token != 0 and not self.token) or None

    def request(self, timeout: float | None) -> Steps[None]:
        """Waits for the grant, or raises CannotLock. After any exception, call `abandon`."""
        wait_ms = FOREVER if timeout is None else milliseconds(timeout, "timeout", zero=True)
        if timeout in (None, math.inf):
            self._nesting_check()
        yield from self._engine.start_wait()
        deadline = now() + wait_ms / 1000
        while not self.granted_token:  # a program that was paused may have lost the grant already
            with Future(self._engine) as future:
                future.submit(self.handle, lib.drax_lock_submit, wait_ms)
                seconds = wait_ms / 1000 + _ANSWER_S if 0 < wait_ms < FOREVER else None
                if (yield from future.result(seconds)) is None:
                    late = f"{self._engine.endpoints}: no answer about the lock in time"
                    raise (yield from self._engine.explained(Unavailable(late)))
            self.granted_token = self.token
            if timeout is not None:
                wait_ms = max(int((deadline - now()) * 1000), 0)

    def block_enter(self) -> None:
        """Notes that the current caller holds the lock for the length of a `with` block."""
        if not self.ended and not self._block:
            self._block = encode(self.key), lineage()[0]
            self._engine.blocks[self._block] = self

    def _nesting_check(self) -> None:
        outer = self._engine.blocks.get((encode(self.key), lineage()[0]))
        if outer and not outer.over():
            raise Usage(f"this thread or task already holds the lock {self.key!r}")

    def _end(self, release: Future) -> None:
        """Leaves the queue or releases the lock. libdrax completes either in the background."""
        if not self.ended:
            self.lost = bool(self.over())
        self.ended = True
        try:
            self.handle.ask(lib.drax_lock_cancel)
            release.submit(self.handle, lib.drax_lock_release_submit)
        finally:
            self.handle.close()
            self._engine.at_close.discard(self.abandon)
            if self._engine.blocks.get(self._block) is self:
                self._engine.blocks.pop(self._block, None)
            self._engine.notify(self.handle.address)

    def abandon(self) -> None:
        """Ends the claim, for a caller that does not wait for the outcome."""
        with contextlib.suppress(Error), Future(self._engine) as release:
            self._end(release)
        self.ended = True

    def release(self, seconds: float) -> Steps[None]:
        """Raises LockLost unless the lock was held until now."""
        if self.ended:
            raise LockLost(f"this grant of the lock {self.key!r} has ended")
        try:
            with Future(self._engine) as release:
                self._end(release)
                with contextlib.suppress(Unavailable, Timeout):  # the lock expires by itself
                    yield from release.result(seconds)
        except Closed as error:
            raise LockLost(f"the lock {self.key!r} is not held: {error}") from None
        except LockLost:
            self.lost = True
            raise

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


class Granting:
    """The base of the blocking and the asyncio grant."""

    def __init__(self, claim: Claim) -> None:
        self._claim, self._released = claim, False
        self.key = claim.key

    def __del__(self) -> None:
        """A grant that arrived just as its caller was cancelled ends here."""
        held = self.held
        if not self._claim.ended:
            self._claim.abandon()
        if held:
            text = f"the lock {self.key!r} was released, because its grant was discarded"
            warnings.warn(text, RuntimeWarning)

    @property
    def token(self) -> int:
        """The fencing token, which grows with every grant of this key. It stays the same after the
        grant has ended."""
        return self._claim.granted_token

    @property
    def held(self) -> bool:
        """Whether the lock is held right now. It may be lost later, so use `fence=grant`."""
        return self._claim.token != 0

    @property
    def fence(self) -> Fence:
        """The grant as a plain value, which can be sent to another process."""
        return Fence(self.key, self.token)

    @staticmethod
    def _when(steps: Steps[bool], callback: Callable[[], object]) -> None:
        """Runs `steps` in the background, and then `callback` if they return True."""
        raise NotImplementedError


G = TypeVar("G", bound=Granting)


def _weakly_bound(callback: Callable[[Any], object], grant: Granting) -> Callable[[], object]:
    """A callback that waits for the loss of a grant must not keep a discarded grant alive."""
    reference = weakref.ref(grant)
    return lambda: (alive := reference()) and callback(alive)


def acquire(
    store: Store,
    kind: type[G],
    terms: Terms,
    timeout: float | None,
    on_lost: Callable[[Any], object] | None,
) -> Steps[G]:
    claim = Claim(store, terms)
    try:
        grant = kind(claim)
        yield from claim.request(timeout)
        if on_lost:
            kind._when(claim.wait_for_loss(), _weakly_bound(on_lost, grant))
        return grant
    except BaseException:
        claim.abandon()
        raise


def release(self: Granting, *, timeout: float | None = None) -> Steps[None]:
    """Releases the lock. Raises LockLost if it was lost or has already been released."""
    seconds = self._claim._engine.seconds(timeout)
    self._released = True
    yield from self._claim.release(seconds)


def wait_lost(self: Granting, timeout: float | None = None) -> Steps[bool]:
    """Waits until the lock is no longer held. Returns False if it still is after `timeout`."""
    return (yield from self._claim.wait(timeout))


def leave(self: Granting, failure: BaseException | None) -> Steps[None]:
    """Leaves a `with` block. An exception from the block takes precedence."""
    try:
        if not self._released:
            yield from release(self)
    except Error:
        if failure is None:
            raise


def holder(self: Store, key: Text, timeout: float | None) -> Steps[str | None]:
    """Returns the value of the lock's holder, or None if the lock is free."""
    engine, name = self._engine, encode(key)
    yield from engine.start_wait()
    deadline = now() + engine.seconds(timeout)
    while (left := deadline - now()) > 0:
        engine.enter()
        try:
            with Future(engine) as future:
                with _native.options({"timeout_ms": milliseconds(left, "timeout")}) as options:
                    arguments = name, len(name), options[0]
                    future.submit(engine.client, lib.drax_lock_holder_submit, *arguments)
                return decode(((yield from future.result()) or {})["value"])
        except KeyNotFound:
            return None
        except Full:
            yield Wait(engine, ffi.cast(_native.ADDRESS, id(self)), min(left, _FULL_PAUSE_S))
    raise Unavailable("not sent: earlier calls got no answer in time")
