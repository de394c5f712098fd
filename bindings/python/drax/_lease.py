"""Leases, as steps (_steps.py). A keeper in libdrax renews them, which never needs the GIL."""

import contextlib
import functools
import os
from collections.abc import Callable
from typing import Any

from . import _native
from ._engine import Future, Steps
from ._handle import Handle
from ._native import ffi, lib
from ._store import Store
from ._values import Result, milliseconds, number
from .errors import Closed, Error, LeaseNotFound, Usage


class _Life:
    """What is known here of the end of a lease."""

    def __init__(self, store: Store) -> None:
        self._store, self._engine = store, store._engine  # a kept lease keeps its client open
        self.keeper: Handle | None = None
        self.revoked = self.lost = False

    @property
    def address(self) -> Any:
        return self.keeper.address if self.keeper else ffi.cast(_native.ADDRESS, id(self))

    def keep(self, keeper: Handle) -> None:
        before, self.keeper, self.lost = self.address, keeper, False
        self._engine.at_close.add(self.stop)
        self._engine.notify(before)

    def over(self) -> bool | None:
        """True once the lease is revoked or lost, and else None."""
        if self.keeper and not self.keeper.closed and not self.keeper.ask(lib.drax_keeper_alive):
            self.stop(lost=True)
        return self.revoked or bool(self.keeper and self.keeper.closed) or None

    def stop(self, *, lost: bool = False) -> None:
        if self.keeper and not self.keeper.closed:
            self.lost = lost
            self.keeper.close()
        self._engine.at_close.discard(self.stop)
        self._engine.notify(self.address)

    def wait(self, timeout: float | None) -> Steps[bool]:
        """Returns whether the lease was lost, after it has ended in any way or after `timeout`."""
        with contextlib.suppress(Closed):
            yield from self._engine.until(self, self.over, timeout)
        return self.lost


class Leasing:
    """The base of the blocking and the asyncio lease. It can be used as a lease id."""

    def __init__(
        self,
        store: Store,
        ttl: float,
        alias: int | None = None,
        on_lost: Callable[[Any], object] | None = None,
        timeout: float | None = None,
    ) -> None:
        self._store, self._engine = store, store._engine
        self._ttl_ms = milliseconds(ttl, "ttl")
        self._alias = None if alias is None else _alias_check(alias) % 2**64  # items are unsigned
        self._on_lost, self._timeout = on_lost, timeout
        self._process = os.getpid()
        self._life = _Life(store)
        self.id = 0

    def __index__(self) -> int:
        if not self.id:
            raise Usage("the lease is not granted yet: use `await` or `async with`")
        return self.id

    @property
    def alive(self) -> bool:
        """Whether the lease is being renewed, and its last renewal is more recent than its TTL."""
        return bool(self._life.keeper and not self._life.over())

    @staticmethod
    def _when(steps: Steps[bool], callback: Callable[[], object]) -> None:
        """Runs `steps` in the background, and then `callback` if they return True."""
        raise NotImplementedError


def _alias_check(alias: int) -> int:
    if not isinstance(alias, int) or isinstance(alias, bool):
        raise TypeError(f"an alias must be an int, not {type(alias).__name__}")
    if not -(2**63) <= alias < 2**63 or alias == 0:
        raise Usage(f"an alias must be a signed 64-bit number other than 0, not {alias}")
    return alias


def _read(self: Leasing, method: str, timeout: float | None, **options: Any) -> Steps[Result]:
    return self._engine.call(method, lib.DRAX_READ, [int(self)], timeout, **options)


def grant(self: Leasing) -> Steps[None]:
    if not self.id:
        result = yield from self._engine.call(
            "lease_grant", lib.DRAX_WRITE, [self._ttl_ms], self._timeout, alias=self._alias
        )
        self.id = result["lease"]


def find(self: Store, lease: int, alias: bool, timeout: float | None) -> Steps[tuple[int, float]]:
    """Returns the id and the TTL of an existing lease."""
    name = _alias_check(lease).to_bytes(8, signed=True) if alias else number(lease, "a lease")
    result = yield from self._engine.call("lease_get", lib.DRAX_READ, [name], timeout)
    return result["lease"], result["granted_ms"] / 1000


def renew(self: Leasing, *, timeout: float | None = None) -> Steps[None]:
    """Restarts the lease's TTL. Raises LeaseNotFound if the lease has ended."""
    yield from _read(self, "lease_keepalive", timeout)


def remaining(self: Leasing, *, timeout: float | None = None) -> Steps[float]:
    """Returns the remaining seconds. Raises LeaseNotFound if the lease has ended."""
    return (yield from _read(self, "lease_get", timeout))["ttl_ms"] / 1000


def keys(self: Leasing, *, timeout: float | None = None) -> Steps[list[str]]:
    """Returns the keys that are attached to the lease. Raises LeaseNotFound if it has ended."""
    result = yield from _read(self, "lease_get", timeout, with_keys=True, all_of="attached")
    return result["attached"]


def revoke(self: Leasing, *, timeout: float | None = None) -> Steps[None]:
    """Ends the lease and deletes its keys. Raises LeaseNotFound if it has already ended."""
    self._life.over()  # notes a loss that came first
    self._life.revoked = True
    self._life.stop()
    yield from self._engine.call("lease_revoke", lib.DRAX_WRITE, [int(self)], timeout)


def wait_lost(self: Leasing, timeout: float | None = None) -> Steps[bool]:
    """Waits until a lease that is being renewed is lost or revoked. Returns False after `timeout`.

    A lease is lost when the cluster says that it has ended, or when no renewal has succeeded within
    its TTL. So this returns before its keys expire, even if no node can be reached.
    """
    try:
        return bool((yield from self._engine.until(self._life, self._life.over, timeout)))
    except Closed:
        return True


def keep(self: Leasing, *, timeout: float | None = None) -> Steps[None]:
    """Renews the lease now, and then in the background until it is revoked or lost, or the client
    is closed. Raises LeaseNotFound if it has ended."""
    seconds = self._engine.seconds(self._timeout if timeout is None else timeout)
    self._engine.enter()
    if self._life.revoked:
        raise LeaseNotFound("the lease has been revoked")
    if self.alive:
        return
    keeper = self._engine.open(_native.KEEPER, lib.drax_keeper_new, int(self))
    try:
        with Future(self._engine) as future:
            with _native.options({"timeout_ms": milliseconds(seconds, "timeout")}) as options:
                future.submit(keeper, lib.drax_keeper_submit, options[0])
            yield from future.result()
        if not self.alive:  # another thread may have started a keeper meanwhile
            self._life.keep(keeper)
            if self._on_lost:
                self._when(self._life.wait(None), functools.partial(self._on_lost, self))
    finally:
        if self._life.keeper is not keeper:
            keeper.close()


def leave(self: Leasing) -> Steps[None]:
    """Leaves a `with` block. A lease that cannot be revoked expires."""
    if os.getpid() == self._process:
        with contextlib.suppress(Error):
            yield from revoke(self, timeout=self._timeout)
    else:
        self._life.stop()
