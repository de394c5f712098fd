"""A client of Drax, the replicated key/value store. For asyncio, see `drax.aio`.

    with drax.connect("127.0.0.1:2380") as db:
        db.put("greeting", "hello")
        print(db.get("greeting"))

Keys and values are given as str (UTF-8) or bytes. Keys come back as str, values as bytes. Times are
in seconds. `drax.open("data")` runs a node inside this program instead.
"""

import importlib
from typing import TYPE_CHECKING, Any

from . import txn
from ._blocking import Cache, Client, Election, Grant, Lease, Lock, Node, Watch, connect
from ._blocking import open as open  # noqa: F401 (in __all__, it would hide the built-in)
from ._local import local
from ._node import Saved, new_key, restore, save_stopped
from ._values import Change, Fence, LockInfo, Pair, Party
from .errors import (
    CannotLock,
    Closed,
    Compacted,
    Error,
    Full,
    InUse,
    Interrupted,
    InvalidArgument,
    KeyExists,
    KeyModified,
    KeyNotFound,
    LeaseNotFound,
    LockLost,
    NoMemory,
    PermissionDenied,
    PreviousNotSpecified,
    Protocol,
    Storage,
    System,
    Timeout,
    TooLarge,
    Unavailable,
    UnknownMethod,
    Usage,
)

if TYPE_CHECKING:
    from . import aio
else:

    def __getattr__(name: str) -> Any:
        """Imports `aio` at its first use, because asyncio takes as long to import as the rest."""
        if name != "aio":
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return importlib.import_module(".aio", __name__)


__all__ = [
    "Cache",
    "CannotLock",
    "Change",
    "Client",
    "Closed",
    "Compacted",
    "Election",
    "Error",
    "Fence",
    "Full",
    "Grant",
    "InUse",
    "Interrupted",
    "InvalidArgument",
    "KeyExists",
    "KeyModified",
    "KeyNotFound",
    "Lease",
    "LeaseNotFound",
    "Lock",
    "LockInfo",
    "LockLost",
    "NoMemory",
    "Node",
    "Pair",
    "Party",
    "PermissionDenied",
    "PreviousNotSpecified",
    "Protocol",
    "Saved",
    "Storage",
    "System",
    "Timeout",
    "TooLarge",
    "Unavailable",
    "UnknownMethod",
    "Usage",
    "Watch",
    "aio",
    "connect",
    "local",
    "new_key",
    "restore",
    "save_stopped",
    "txn",
]
