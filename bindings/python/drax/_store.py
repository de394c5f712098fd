"""Reads and writes, as steps (_steps.py). Each function is a method of both kinds of clients."""

import os
from collections.abc import Iterable
from typing import Any, SupportsIndex

from . import _node, _signals
from . import txn as parts
from ._engine import Direct, Engine, Steps, Wait
from ._native import lib, result_pair, result_value
from ._sleep import now
from ._steps import block
from ._values import (
    Change,
    Fencing,
    LockInfo,
    Pair,
    Result,
    Text,
    all_of,
    change_of,
    encode,
    lock_of,
    milliseconds,
    names_text,
    number,
    optional,
    pair_of,
    prefix_range,
)
from .errors import (
    Compacted,
    Error,
    InvalidArgument,
    KeyModified,
    KeyNotFound,
    LockLost,
    Timeout,
    Unavailable,
    Usage,
)

Endpoints = str | os.PathLike[str] | Iterable[str] | None

READY_POLL_S = 0.02
DATA_POLL_S = 0.05


class Store:
    """The base of the blocking and the asyncio client."""

    def __init__(
        self, endpoints: Endpoints = None, *, timeout: float = 5, discovery: bool | None = None
    ) -> None:
        self._engine = Engine(_endpoints_text(endpoints), timeout, discovery)

    def __del__(self) -> None:
        if hasattr(self, "_engine"):
            self._engine.close()

    @property
    def endpoints(self) -> str:
        """The addresses that the client was given, separated by commas."""
        return self._engine.endpoints

    def __repr__(self) -> str:
        return f"<drax client of {self.endpoints}>"


class Embedding(Store):
    """The base of the blocking and the asyncio node."""

    def __init__(
        self, home: _node.Path, *, timeout: float = 5, shared: bool = False, **settings: object
    ) -> None:
        timeout_ms = milliseconds(timeout, "timeout")  # an invalid one must leave no node running
        self._node: _node.AnyNode
        if shared:
            self._node = _node.SharedNode(home, settings, timeout_ms)
        else:
            self._node = _node.EmbeddedNode(home, settings)
        self._engine = Engine(self._node, timeout, None)
        self._in_fleet = bool(settings.get("voters"))
        if self._in_fleet:
            _signals.fleet_opened()

    def explain(self) -> str:
        """A sentence for people about the node's state, such as why it knows no leader."""
        return self._node.explain()


def _endpoints_text(endpoints: Endpoints) -> str | None:
    if endpoints is None:
        return os.environ.get("DRAX_ENDPOINTS") or None
    if isinstance(endpoints, str):
        return endpoints
    if isinstance(endpoints, os.PathLike):
        return os.path.abspath(endpoints)
    return ",".join(all_of(str, endpoints, "endpoints"))


def _read(
    self: Store, method: str, *keys: Text, timeout: float | None, **options: Any
) -> Steps[Result]:
    params = [encode(key) for key in keys]
    return self._engine.call(method, lib.DRAX_READ, params, timeout, **options)


def _write(
    self: Store, what: parts.Operation, fence: Fencing | None, timeout: float | None
) -> Steps[Any]:
    options = dict(what.options)
    if fence is not None:
        token = fence.token
        if not token:
            raise LockLost(f"the lock {fence.key!r} is not held")
        options["fence"] = encode(fence.key), number(token, "a token")
    call = self._engine.call(what.method, lib.DRAX_WRITE, what.params, timeout, **options)
    return what.read((yield from call))


def get(
    self: Store,
    key: Text,
    default: bytes | None = None,
    *,
    stale: bool = False,
    revision: int | None = None,
    timeout: float | None = None,
) -> Steps[bytes | None]:
    """Returns the value, or `default`. With `stale`, reads one node's state without a quorum.

    `revision`: reads the key as it was then. Raises Compacted if the node no longer knows that.
    """
    found: bytes | Direct | None = Direct.WOULD_WAIT
    if revision is None:
        found = self._engine.get_direct(lib.drax_get_try_copy, key, stale, timeout, result_value)
    if found is Direct.WOULD_WAIT:
        found = yield from self._engine.get(key, stale, revision, timeout)
    else:
        yield None
    return default if found is None else found


def pair(
    self: Store,
    key: Text,
    *,
    stale: bool = False,
    full: bool = False,
    revision: int | None = None,
    timeout: float | None = None,
) -> Steps[Pair]:
    """The value with its index. Raises KeyNotFound. For `full`, see Pair."""
    if revision is None and not full:
        found = self._engine.get_direct(lib.drax_get_try, key, stale, timeout, result_pair)
        if found is not Direct.WOULD_WAIT:
            yield None
            if found is None:
                raise KeyNotFound(f"there is no such key: {names_text([encode(key)])}")
            return found
    options = {"stale": bool(stale), "full": bool(full), "revision": optional(revision, "revision")}
    return pair_of((yield from _read(self, "get", key, timeout=timeout, **options)))


def exists(
    self: Store, key: Text, *, stale: bool = False, timeout: float | None = None
) -> Steps[bool]:
    """Whether there is such a key."""
    read = lib.drax_result_exists
    found = self._engine.get_direct(lib.drax_exists_try, key, stale, timeout, read)
    if isinstance(found, bool):
        yield None
        return found
    return (yield from _read(self, "exists", key, stale=bool(stale), timeout=timeout))["exists"]


def _pairs(
    self: Store, method: str, *keys: Text, limit: int | None = None, **options: Any
) -> Steps[list[Pair]]:
    if limit is not None and number(limit, "limit", 0) == 0:
        return []
    try:
        result = yield from _read(self, method, *keys, all_of="pairs", limit=limit, **options)
    except KeyNotFound:  # an empty directory
        return []
    return result["pairs"]


def listing(
    self: Store,
    directory: Text = "",
    *,
    after: Text = "",
    limit: int | None = None,
    keys_only: bool = False,
    stale: bool = False,
    full: bool = False,
    timeout: float | None = None,
) -> Steps[list[Pair]]:
    """Returns all keys under a directory, in order, as they were at one revision."""
    flags = {"keys_only": bool(keys_only), "stale": bool(stale), "full": bool(full)}
    first = encode(after)
    return _pairs(self, "list", directory, after=first, limit=limit, timeout=timeout, **flags)


def children(
    self: Store, directory: Text = "", *, stale: bool = False, timeout: float | None = None
) -> Steps[list[str]]:
    """Returns the keys directly in a directory, and its subdirectories, which end in a slash."""
    options: dict[str, Any] = {"keys_only": True, "shallow": True, "stale": bool(stale)}
    entries = yield from _pairs(self, "list", directory, timeout=timeout, **options)
    return [entry.key for entry in entries]


def get_range(
    self: Store,
    start: Text,
    end: Text = "",
    *,
    limit: int | None = None,
    reverse: bool = False,
    keys_only: bool = False,
    stale: bool = False,
    full: bool = False,
    revision: int | None = None,
    timeout: float | None = None,
) -> Steps[list[Pair]]:
    """Returns the pairs with start <= key < end, in order. An empty `end` means no upper bound.

    All are from one revision, which is `revision` if that is given.
    """
    flags = {"reverse": reverse, "keys_only": keys_only, "stale": stale, "full": full}
    options: dict[str, Any] = {name: bool(flag) for name, flag in flags.items()}
    options.update(count=False, revision=optional(revision, "revision"))
    return _pairs(self, "range", start, end, limit=limit, timeout=timeout, **options)


def get_prefix(
    self: Store,
    prefix: Text,
    *,
    limit: int | None = None,
    reverse: bool = False,
    keys_only: bool = False,
    stale: bool = False,
    full: bool = False,
    revision: int | None = None,
    timeout: float | None = None,
) -> Steps[list[Pair]]:
    """As `get_range`, for the keys that start with `prefix`."""
    flags = {"reverse": reverse, "keys_only": keys_only, "stale": stale, "full": full}
    start, end = prefix_range(prefix)
    return get_range(self, start, end, limit=limit, revision=revision, timeout=timeout, **flags)


def count_range(
    self: Store, start: Text, end: Text = "", *, stale: bool = False, timeout: float | None = None
) -> Steps[int]:
    """Returns the number of keys with start <= key < end."""
    options = {"count_only": True, "stale": bool(stale)}
    return (yield from _read(self, "range", start, end, timeout=timeout, **options))["count"]


def count_prefix(
    self: Store, prefix: Text, *, stale: bool = False, timeout: float | None = None
) -> Steps[int]:
    """Returns the number of keys that start with `prefix`."""
    return count_range(self, *prefix_range(prefix), stale=stale, timeout=timeout)


def put(
    self: Store,
    key: Text,
    value: Text,
    *,
    ttl: float | None = None,
    lease: SupportsIndex | None = None,
    if_index: int | None = None,
    keep_lease: bool = False,
    fence: Fencing | None = None,
    timeout: float | None = None,
) -> Steps[int]:
    """Writes a key and returns its new index. The key is deleted after `ttl`, or with `lease`.

    `if_index`: raises KeyModified unless the key has this index. With 0, raises KeyExists if the
    key exists.
    `keep_lease`: the key keeps its lease or TTL. Without `if_index`, raises KeyNotFound if it does
    not exist. With `if_index`, `ttl` and `lease` apply only to a key that is created.
    `fence`: raises LockLost unless this lock is still held.
    """
    if lease is None and if_index is None and not keep_lease and fence is None:
        ttl_ms = None if ttl is None else milliseconds(ttl, "ttl")
        return (yield from self._engine.put(encode(key), encode(value, "a value"), ttl_ms, timeout))
    keep_lease = keep_lease and if_index != 0
    if if_index is None or not keep_lease:
        what = parts.put(key, value, ttl=ttl, lease=lease, if_index=if_index, keep_lease=keep_lease)
        return (yield from _write(self, what, fence, timeout))
    what = parts.put(key, value, keep_lease=True)  # atomic_put lacks it
    unchanged = parts.index(key, "=", if_index)
    done = yield from txn(self, [unchanged], [what], fence=fence, timeout=timeout)
    if done:
        return done.results[0]
    raise KeyModified(f"the key no longer has the index {if_index}")


def incr(
    self: Store,
    key: Text,
    by: int = 1,
    *,
    ttl: float | None = None,
    fence: Fencing | None = None,
    timeout: float | None = None,
) -> Steps[int]:
    """Atomically adds `by`, which may be negative, to a decimal number, and returns the sum.

    A missing key counts as 0. A key keeps its lease, or the deadline of its TTL, and a key with
    neither gets `ttl`. Raises InvalidArgument unless the value and the sum are 64-bit integers.
    """
    return _write(self, parts.incr(key, by, ttl=ttl), fence, timeout)


def swap(
    self: Store,
    key: Text,
    value: Text,
    *,
    ttl: float | None = None,
    lease: SupportsIndex | None = None,
    fence: Fencing | None = None,
    timeout: float | None = None,
) -> Steps[Pair | None]:
    """As `put`, but returns the pair that it replaced, or None if the key is new."""
    return _write(self, parts.swap(key, value, ttl=ttl, lease=lease), fence, timeout)


def touch(
    self: Store,
    key: Text,
    *,
    ttl: float | None = None,
    lease: SupportsIndex | None = None,
    fence: Fencing | None = None,
    timeout: float | None = None,
) -> Steps[int]:
    """As `put` with the key's current value, so it only changes the key's TTL or lease. With
    neither, the key becomes permanent. Raises KeyNotFound."""
    return _write(self, parts.touch(key, ttl=ttl, lease=lease), fence, timeout)


def delete(
    self: Store,
    key: Text,
    *,
    missing_ok: bool = False,
    if_index: int | None = None,
    fence: Fencing | None = None,
    timeout: float | None = None,
) -> Steps[None]:
    """Deletes a key. Raises KeyNotFound, unless `missing_ok`. Conditions as for `put`."""
    try:
        yield from _write(self, parts.delete(key, if_index=if_index), fence, timeout)
    except KeyNotFound:
        if not missing_ok:
            raise


def delete_tree(
    self: Store, directory: Text, *, fence: Fencing | None = None, timeout: float | None = None
) -> Steps[int]:
    """Deletes all keys under a directory, and returns how many there were.

    "" and "/" raise InvalidArgument, because they would be every key. See `delete_range`.
    """
    try:
        return (yield from _write(self, parts.delete_tree(directory), fence, timeout))
    except KeyNotFound:
        return 0


def delete_range(
    self: Store,
    start: Text,
    end: Text,
    *,
    fence: Fencing | None = None,
    timeout: float | None = None,
) -> Steps[int]:
    """Deletes the keys that `get_range` would return, and returns how many there were.

    Two empty ends raise InvalidArgument. To delete every key, use `delete_range("\\0", "")`.
    """
    return _write(self, parts.delete_range(start, end), fence, timeout)


def delete_prefix(
    self: Store, prefix: Text, *, fence: Fencing | None = None, timeout: float | None = None
) -> Steps[int]:
    """Deletes the keys that start with `prefix`, and returns how many there were.

    The prefixes "" and "/" raise InvalidArgument, because they can be every key. If you mean
    that, use `delete_range`.
    """
    return _write(self, parts.delete_prefix(prefix), fence, timeout)


def pop(
    self: Store, key: Text, *, fence: Fencing | None = None, timeout: float | None = None
) -> Steps[Pair | None]:
    """Deletes a key and returns its pair, or None if it did not exist."""
    return _write(self, parts.pop(key), fence, timeout)


def pop_range(
    self: Store,
    start: Text,
    end: Text,
    *,
    fence: Fencing | None = None,
    timeout: float | None = None,
) -> Steps[list[Pair]]:
    """As `delete_range`, but returns the deleted pairs. Raises TooLarge beyond 16 MiB."""
    return _write(self, parts.pop_range(start, end), fence, timeout)


def txn(
    self: Store,
    when: Iterable[parts.Compare] = (),
    then: Iterable[parts.Operation] = (),
    otherwise: Iterable[parts.Operation] = (),
    *,
    fence: Fencing | None = None,
    timeout: float | None = None,
) -> Steps[parts.Outcome]:
    """Atomically runs `then` if all of `when` is true, and else `otherwise`. See `drax.txn`."""
    return _write(self, parts.txn(when, then, otherwise), fence, timeout)


def is_tree(name: bytes, tree: bool | None) -> bool:
    return name[-1:] in (b"", b"/") if tree is None else tree


def history_read(
    self: Store, name: bytes, tree: bool, since: int | None, timeout: float | None
) -> Steps[Result]:
    """The result has every change from `since` on, or from its "first" if that is later."""
    method = "history_tree" if tree else "history"
    return _read(self, method, name, all_of="events", timeout=timeout, **{"from": since})


def history(
    self: Store,
    key: Text,
    *,
    tree: bool | None = None,
    since: int | None = None,
    timeout: float | None = None,
) -> Steps[list[Change]]:
    """Returns the retained changes of a key or directory, oldest first. Arguments as for `watch`.

    Raises Compacted if changes from `since` on are no longer retained.
    """
    name, first = encode(key), optional(since, "since")
    result = yield from history_read(self, name, is_tree(name, tree), first, timeout)
    if first and result["first"] > first:
        raise Compacted(f"the history starts at revision {result['first']}")
    events = result["events"]
    following = [event["index"] for event in events[1:]] + [0]
    return [
        change_of(event["type"], event, event["index"] != index)
        for event, index in zip(events, following)
    ]


def locks(
    self: Store, prefix: Text = "", *, stale: bool = False, timeout: float | None = None
) -> Steps[list[LockInfo]]:
    """Returns the held locks whose keys start with `prefix`, in the order of their keys."""
    options = {"all_of": "locks", "stale": bool(stale)}
    result = yield from _read(self, "lock_list", *prefix_range(prefix), timeout=timeout, **options)
    return [lock_of(lock) for lock in result["locks"]]


def compact(self: Store, revision: int, *, timeout: float | None = None) -> Steps[None]:
    """Discards the history before `revision` on all nodes."""
    yield from self._engine.call("compact", lib.DRAX_WRITE, [number(revision, "revision")], timeout)


def status(self: Store, *, timeout: float | None = None) -> Steps[Result]:
    """Returns the status of a node at one of the given endpoints, and of its cluster."""
    return _read(self, "status", timeout=timeout)


def members(self: Store, *, timeout: float | None = None) -> Steps[list[Result]]:
    """Returns the cluster's members, each with "id", "addr", "raft_addr" and "role"."""
    return (yield from _read(self, "member_list", timeout=timeout))["members"]


def remove_member(self: Store, member: int, *, timeout: float | None = None) -> Steps[None]:
    """Removes the member with this id. Raises InvalidArgument if that would lose the quorum."""
    yield from self._engine.call("member_remove", lib.DRAX_ONCE, [number(member, "id")], timeout)


def finish_upgrade(self: Store, *, timeout: float | None = None) -> Steps[int]:
    """Raises the cluster version, and returns it. A leader of this release does so by itself."""
    return (yield from self._engine.call("upgrade_finish", lib.DRAX_ONCE, [], timeout))["level"]


def save_snapshot(self: Store, file: _node.Path) -> int:
    """Saves a verified backup for `drax.restore`, and returns its revision."""
    self._engine.enter()
    try:
        return _node.save(self._engine.client, file)
    except Error as error:
        if isinstance(self, Embedding):
            self._node.check_failure()
        if isinstance(error, (Timeout, Unavailable)):
            block(self._engine.explained(error))
        raise


def awaits_data(self: Embedding) -> bool:
    """One step of the wait of a fleet's first start. It can block for a second."""
    self._engine.enter()
    _signals.heartbeat()
    return self._node.awaits_data()


def check_ready(self: Embedding, voters: int, deadline: float) -> bool:
    """One step of `wait_ready`. It can block for seconds if the node hangs."""
    self._engine.enter()
    ready = self._node.is_ready(number(voters, "voters", 0))
    if not ready and now() >= deadline:
        raise Timeout(self.explain())
    return ready


def wait_ready(self: Embedding, *, voters: int = 0, timeout: float | None = None) -> Steps[None]:
    """Waits until the node is a member and knows a leader, or raises Timeout with the reason.

    `voters`: it must also be one of at least so many voters, which need not all be up.
    In a fleet, the node must have the data, and may be a spare instead of a voter.
    """
    yield from self._engine.start_wait()
    deadline = now() + self._engine.seconds(timeout)
    while not check_ready(self, voters, deadline):
        yield Wait(self._engine, self._engine.client.out, READY_POLL_S)  # nothing reports this


def metrics(self: Embedding, *, timeout: float | None = None) -> Steps[str]:
    """Returns the node's metrics in Prometheus' text format, also while it has no quorum."""
    self._engine.enter()
    if isinstance(self._node, _node.EmbeddedNode):
        return self._node.metrics()
    return (yield from _read(self, "metrics", timeout=timeout))["text"]


def reload(self: Embedding, *, timeout: float | None = None) -> Steps[None]:
    """Makes the node reread its cluster secret file shortly, as SIGHUP does for draxd.

    Raises Usage if the node has no such file, or if that is invalid. The old secrets then stay.
    """
    try:
        yield from _read(self, "key_reload", timeout=timeout)
    except InvalidArgument as error:
        raise Usage(*error.args) from None
