"""A WSGI service that registers itself, follows its configuration, and counts under a lock."""

import atexit
import contextlib
import os
from collections.abc import Callable

import drax

db = drax.connect()
config = db.cache("config/")  # each worker gets a copy that stays up to date
leases: dict[int, drax.Lease] = {}


def register() -> None:
    """Registers this worker, and again if its lease was lost."""
    lease = leases.get(os.getpid())
    if not (lease and lease.alive):
        lease = db.lease(ttl=30)
        db.put(f"workers/{os.getpid()}", "up", lease=lease)
        lease.keep()
        leases[os.getpid()] = lease


@atexit.register
def deregister() -> None:
    if lease := leases.get(os.getpid()):
        with contextlib.suppress(drax.Error):  # the lease then expires
            lease.revoke(timeout=2)


def application(_environ: object, start_response: Callable[..., object]) -> list[bytes]:
    try:
        with db.lock("visits.lock", ttl=30) as lock:
            register()
            visits = int(db.get("visits") or 0) + 1
            db.put("visits", str(visits), fence=lock)
    except drax.Error as error:
        start_response("503 Service Unavailable", [])
        return [str(error).encode()]
    start_response("200 OK", [])
    return [b"%s %d" % (config.get("config/greeting", b"hello"), visits)]
