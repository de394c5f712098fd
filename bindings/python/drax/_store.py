"""Reads and writes, as steps (_steps.py). Each function is a method of both kinds of clients."""

import os
from collections.abc import Iterable
from typing import Any, SupportsIndex, TypeVar

from . import txn as parts
from ._engine import Engine
from ._finalize import when_dropped
from ._native import lib
from ._steps import Steps
from ._values import Fencing, Pair, Result, Text, encode, number, pair_of, pairs_of
from .errors import KeyNotFound, LockLost

T = TypeVar("T")
Endpoints = str | os.PathLike[str] | Iterable[str] | None


class Store:
    """The base of the blocking and the asyncio client."""

    def __init__(self, endpoints: Endpoints = None, *, timeout: float = 5) -> None:
        self._engine = Engine(_endpoints_text(endpoints), timeout)
        when_dropped(self, self._engine.close)

    @property
    def endpoints(self) -> str:
        """The addresses that the client uses, separated by commas."""
        return self._engine.endpoints

    def __repr__(self) -> str:
        return f"<drax client of {self.endpoints}>"


def _endpoints_text(endpoints: Endpoints) -> str | None:
    if endpoints is None:
        return os.environ.get("DRAX_ENDPOINTS") or None
    if isinstance(endpoints, str):
        return endpoints
    if isinstance(endpoints, os.PathLike):
        return os.path.abspath(endpoints)
    return ",".join(_all_of(str, endpoints, "endpoints"))


def _all_of(kind: type[T], items: Iterable[T], what: str) -> list[T]:
    found = list(items) if isinstance(items, Iterable) else None
    if found is None or not all(isinstance(item, kind) for item in found):
        raise TypeError(f"{what} must be a list of {kind.__name__}, not {items!r}")
    return found


def _read(self: Store, method: str, *keys: Text, **options: Any) -> Steps[Result]:
    return self._engine.call(method, lib.DRAX_READ, [encode(key) for key in keys], **options)


def _write(self: Store, what: parts.Operation, fence: Fencing | None) -> Steps[Any]:
    options = dict(what.options)
    if fence is not None:
        token = fence.token
        if not token:
            raise LockLost(f"the lock {fence.key!r} is not held")
        options["fence"] = encode(fence.key), number(token, "a token")
    result = yield from self._engine.call(what.method, lib.DRAX_WRITE, what.params, **options)
    return what.read(result)


def get(
    self: Store, key: Text, default: bytes | None = None, *, stale: bool = False
) -> Steps[bytes | None]:
    """Returns the value, or `default`. With `stale`, reads one node's state without a quorum."""
    try:
        return (yield from _read(self, "get", key, stale=stale))["value"]
    except KeyNotFound:
        return default


def pair(self: Store, key: Text, *, stale: bool = False) -> Steps[Pair]:
    """The value with its index. Raises KeyNotFound."""
    return pair_of((yield from _read(self, "get", key, stale=stale)))


def exists(self: Store, key: Text, *, stale: bool = False) -> Steps[bool]:
    """Whether there is such a key."""
    return (yield from _read(self, "exists", key, stale=stale))["exists"]


def listing(
    self: Store,
    directory: Text = "",
    *,
    after: Text = "",
    limit: int | None = None,
    keys_only: bool = False,
    stale: bool = False,
) -> Steps[list[Pair]]:
    """Returns all keys under a directory, in order. Each page of 1 MiB is from one revision."""
    pairs: list[Pair] = []
    more = limit is None or number(limit, "limit", 0) > 0
    while more:
        page = {
            "after": encode(pairs[-1].key if pairs else after),
            "limit": limit and limit - len(pairs),
        }
        try:
            result = yield from _read(
                self, "list", directory, keys_only=keys_only, stale=stale, **page
            )
        except KeyNotFound:
            break
        pairs += pairs_of(result)
        more = result["more"] and len(pairs) != limit
    return pairs


def put(
    self: Store,
    key: Text,
    value: Text,
    *,
    ttl: float | None = None,
    lease: SupportsIndex | None = None,
    if_index: int | None = None,
    fence: Fencing | None = None,
) -> Steps[int]:
    """Writes a key and returns its new index. The key is deleted after `ttl`, or with `lease`.

    `if_index`: raises KeyModified unless the key has this index. With 0, raises KeyExists if the
    key exists.
    `fence`: raises LockLost unless this lock is still held.
    """
    return _write(self, parts.put(key, value, ttl=ttl, lease=lease, if_index=if_index), fence)


def delete(
    self: Store,
    key: Text,
    *,
    missing_ok: bool = False,
    if_index: int | None = None,
    fence: Fencing | None = None,
) -> Steps[None]:
    """Deletes a key. Raises KeyNotFound, unless `missing_ok`. Conditions as for `put`."""
    try:
        yield from _write(self, parts.delete(key, if_index=if_index), fence)
    except KeyNotFound:
        if not missing_ok:
            raise


def delete_tree(self: Store, directory: Text, *, fence: Fencing | None = None) -> Steps[int]:
    """Deletes all keys under a directory, and returns how many there were."""
    try:
        return (yield from _write(self, parts.delete_tree(directory), fence))
    except KeyNotFound:
        return 0


def txn(
    self: Store,
    when: Iterable[parts.Compare] = (),
    then: Iterable[parts.Operation] = (),
    otherwise: Iterable[parts.Operation] = (),
    *,
    fence: Fencing | None = None,
) -> Steps[parts.Outcome]:
    """Atomically runs `then` if all of `when` is true, and else `otherwise`. See `drax.txn`."""
    branches = [_all_of(parts.Operation, each, "a branch") for each in (then, otherwise)]
    params: list[object] = [[each.params for each in _all_of(parts.Compare, when, "when")]]
    for branch in branches:
        params.append([[each.method, [*each.params, each.options]] for each in branch])

    def read(result: Result) -> parts.Outcome:
        done = zip(branches[0 if result["succeeded"] else 1], result["results"])
        results = [operation.read(its) for operation, its in done]
        return parts.Outcome(result["succeeded"], results, result["revision"])

    return _write(self, parts.Operation("txn", params, {}, read), fence)


def status(self: Store) -> Steps[Result]:
    """Returns the status of the node that responds, and of its cluster."""
    return _read(self, "status")
