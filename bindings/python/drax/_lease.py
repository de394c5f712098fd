"""Leases, as steps (_steps.py)."""

import contextlib
import os

from ._native import lib
from ._steps import Flag, Steps
from ._store import Store
from ._values import milliseconds
from .errors import Error, Timeout, Unavailable, Usage

_RETRY_S = 0.1


class Leasing:
    """The base of the blocking and the asyncio lease. It can be used as a lease id."""

    def __init__(self, store: Store, ttl: float) -> None:
        self._store, self._engine = store, store._engine
        self._ttl_ms = milliseconds(ttl, "ttl")
        self._process = os.getpid()
        self._over = Flag()
        self.id = 0

    def __index__(self) -> int:
        if not self.id:
            raise Usage("the lease is not granted yet: use `await` or `async with`")
        return self.id


def grant(self: Leasing) -> Steps[None]:
    if not self.id:
        result = yield from self._engine.call("lease_grant", lib.DRAX_WRITE, [self._ttl_ms])
        self.id = result["lease"]


def renew(self: Leasing) -> Steps[None]:
    """Restarts the lease's TTL. Raises LeaseNotFound if the lease has ended."""
    yield from self._engine.call("lease_keepalive", lib.DRAX_READ, [int(self)])


def remaining(self: Leasing) -> Steps[float]:
    """Returns the remaining seconds. Raises LeaseNotFound if the lease has ended."""
    return (yield from self._engine.call("lease_get", lib.DRAX_READ, [int(self)]))["ttl_ms"] / 1000


def revoke(self: Leasing) -> Steps[None]:
    """Ends the lease and deletes its keys. Raises LeaseNotFound if it has already ended."""
    self._over.set()
    yield from self._engine.call("lease_revoke", lib.DRAX_WRITE, [int(self)])


def wait_lost(self: Leasing, timeout: float | None = None) -> Steps[bool]:
    """Inside `with`, waits until a renewal finds the lease gone. Returns False after `timeout`."""
    return self._over.wait(timeout)


def keep(self: Leasing) -> Steps[None]:
    """Renews the lease after each third of its TTL, until it ends."""
    pause = 0.0
    while not (yield from self._over.wait(pause)):
        try:
            yield from renew(self)
            pause = self._ttl_ms / 3000
        except (Unavailable, Timeout):
            pause = _RETRY_S
        except Error:
            self._over.set()


def leave(self: Leasing) -> Steps[None]:
    """Leaves a `with` block. A lease that cannot be revoked expires."""
    if os.getpid() == self._process:
        with contextlib.suppress(Error):
            yield from revoke(self)
