"""Locks, as steps (_steps.py). A thread of libdrax renews them, which never needs the GIL."""

import contextlib
from typing import Any

from ._engine import Call, Listener, callback
from ._native import FOREVER, ffi, lib
from ._steps import Flag, Steps
from ._store import Store
from ._values import Text, encode, milliseconds
from .errors import CannotLock, Error, LockLost, Timeout, Unavailable, Usage

_ON_LOST = callback("drax_lock_lost_fn *", "on_lost")


class _Claim(Listener):
    """A libdrax lock, from the request to the release."""

    def __init__(self, store: Store, key: bytes, ttl_ms: int, value: bytes | None) -> None:
        self._store, engine = store, store._engine  # a client that holds a lock is not collected
        self._out = ffi.new("drax_lock_t **")
        content = (ffi.NULL, 0) if value is None else (value, len(value))
        code = lib.drax_thread_start(engine.handle, lib.DRAX_THREAD_DRIVES)
        code = code or lib.drax_lock_new(engine.handle, key, len(key), ttl_ms, *content, self._out)
        if code:
            raise engine.error(code)
        super().__init__(engine)
        self.over = Flag()
        lib.drax_lock_lost_set(self._out[0], _ON_LOST, self.arg)

    def on_lost(self, _lock: Any) -> None:
        self.over.set()

    def submit(self, function: Any, *arguments: int) -> Call:
        with self.engine.mutex:
            call = Call(self.engine, function, self._out[0], *arguments)
            if self._out[0]:
                call.submit()
            else:
                call.end(LockLost("the client is closed, or belongs to the parent process"))
            return call

    def ask(self, function: Any) -> int:
        with self.engine.mutex:
            return function(self._out[0]) if self._out[0] else 0

    def give_up(self) -> Call:
        """Leaves the queue or releases the lock. libdrax completes either in the background."""
        with self.engine.mutex:
            self.ask(lib.drax_lock_cancel)
            release = self.submit(lib.drax_lock_release_submit)
            lib.drax_lock_destroy(self._out)
            self.leave()
            self.over.set()
            return release

    def end(self, error: Error) -> None:
        self.give_up()


class Locking:
    """The base of the blocking and the asyncio lock."""

    def __init__(
        self, store: Store, key: Text, ttl: float, value: Text | None, timeout: float | None
    ) -> None:
        self._store, self._engine = store, store._engine
        content = None if value is None else encode(value, "a value")
        self._terms = encode(key), milliseconds(ttl, "ttl"), content
        self._timeout = timeout
        self._claim: _Claim | None = None
        self.key = key

    @property
    def held(self) -> bool:
        """Whether the lock is held right now. It may be lost later, so give writes `fence=lock`."""
        claim = self._claim
        return bool(claim and claim.ask(lib.drax_lock_held))

    @property
    def token(self) -> int:
        """The fencing token, which grows with every grant of this key. 0 if the lock is not
        held."""
        claim = self._claim
        return claim.ask(lib.drax_lock_token) if claim else 0


def acquire(self: Locking, *, timeout: float | None = None) -> Steps[bool]:
    """Waits for the lock. Returns False after `timeout`, which defaults to the lock's own. A
    timeout of 0 tries once."""
    timeout = self._timeout if timeout is None else timeout
    wait_ms = FOREVER if timeout is None else milliseconds(timeout, "timeout", zero=True)
    claim, taken = None, False
    try:
        with self._engine.mutex:
            if self._claim and not self._claim.over.is_set:
                raise Usage("this lock is already held or requested: use one per thread or task")
            if self._claim:
                self._claim.give_up()
            claim = self._claim = _Claim(self._store, *self._terms)
        with contextlib.suppress(CannotLock):
            yield from claim.submit(lib.drax_lock_submit, wait_ms).result()
            taken = True
        return taken
    finally:
        if claim and not taken:
            self._claim = None
            claim.give_up()


def release(self: Locking) -> Steps[None]:
    """Releases the lock. Raises LockLost if it was lost, so others may have held it meanwhile."""
    with self._engine.mutex:
        claim, self._claim = self._claim, None
        if not claim:
            raise Usage("the lock is not held")
        call = claim.give_up()
    with contextlib.suppress(Unavailable, Timeout):  # it ends by itself
        yield from call.result()


def wait_lost(self: Locking, timeout: float | None = None) -> Steps[bool]:
    """Waits until the lock is no longer held. Returns False if it still is after `timeout`."""
    claim = self._claim
    return (yield from claim.over.wait(timeout)) if claim else True


def enter(self: Locking) -> Steps[None]:
    if not (yield from acquire(self)):
        raise CannotLock(f"another client holds {self.key!r}")


def leave(self: Locking, failure: BaseException | None) -> Steps[None]:
    """Leaves a `with` block. An exception from the block takes precedence."""
    try:
        if self._claim:
            yield from release(self)
    except Error:
        if failure is None:
            raise
