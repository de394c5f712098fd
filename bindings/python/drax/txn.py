"""The parts of a transaction, for `Client.txn`:

    db.txn([txn.value("n", "=", "1")], then=[txn.put("n", "2")], otherwise=[txn.get("n")])

An operation gives what the client's method of its name does. If one fails, as `get` or `delete` of
a missing key does, nothing is applied and its error is raised.

A condition with `end` covers the range from its key up to, but not including, `end`. It is true if
it is true for every key in the range, and an empty range counts as one missing key.
"""

import operator
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Any, Literal, SupportsIndex

from . import _values
from ._values import Result, Text, all_of, encode, milliseconds, number, pair_of
from .errors import InvalidArgument, Usage

Relation = Literal["=", "!=", "<", ">"]


@dataclass(frozen=True)
class Compare:
    """A condition of a transaction."""

    params: list[object]


@dataclass(frozen=True)
class Operation:
    """A request, and how its result is read."""

    method: str
    params: list[object]
    options: dict[str, Any]
    read: Callable[[Result], Any]


@dataclass(frozen=True)
class Outcome:
    """True if all conditions held. `results` are those of the operations that were done."""

    succeeded: bool
    results: list[Any]
    revision: int

    def __bool__(self) -> bool:
        return self.succeeded


def _compare(
    key: Text, end: Text | None, target: str, relation: Relation, operand: object
) -> Compare:
    if relation not in ("=", "!=", "<", ">"):
        raise Usage(f"a relation is =, !=, < or >, not {relation!r}")
    keys = [encode(key)] if end is None else [encode(key), encode(end)]
    return Compare([*keys, target, relation, operand])


def value(key: Text, relation: Relation, operand: Text, *, end: Text | None = None) -> Compare:
    """Compares the value, byte by byte. If the key is missing, only != is true."""
    return _compare(key, end, "value", relation, encode(operand, "a value"))


def index(key: Text, relation: Relation, operand: int, *, end: Text | None = None) -> Compare:
    """Compares the revision of the key's last change; 0 for a missing key."""
    return _compare(key, end, "index", relation, number(operand, "an index", 0))


def version(key: Text, relation: Relation, operand: int, *, end: Text | None = None) -> Compare:
    """Compares the number of writes since the key was created; 0 for a missing key."""
    return _compare(key, end, "version", relation, number(operand, "a version", 0))


def created(key: Text, relation: Relation, operand: int, *, end: Text | None = None) -> Compare:
    """Compares the revision that created the key; 0 for a missing key."""
    return _compare(key, end, "created", relation, number(operand, "a revision", 0))


def lease(
    key: Text, relation: Relation, operand: SupportsIndex, *, end: Text | None = None
) -> Compare:
    """Compares the id of the key's lease; 0 if it has none."""
    return _compare(key, end, "lease", relation, number(operator.index(operand), "a lease", 0))


def exists(key: Text, *, end: Text | None = None) -> Compare:
    return _compare(key, end, "exists", "=", True)


def missing(key: Text, *, end: Text | None = None) -> Compare:
    return _compare(key, end, "exists", "=", False)


def get(key: Text) -> Operation:
    return Operation("get", [encode(key)], {}, operator.itemgetter("value"))


def pair(key: Text, *, full: bool = False) -> Operation:
    return Operation("get", [encode(key)], {"full": bool(full) or None}, pair_of)


def get_range(
    start: Text,
    end: Text = "",
    *,
    limit: int | None = None,
    reverse: bool = False,
    keys_only: bool = False,
    full: bool = False,
) -> Operation:
    """Unlike the client's method, this reads one consistent result, of at most 16 MiB."""
    flags = {"reverse": reverse, "keys_only": keys_only, "full": full, "whole": True}
    options: dict[str, Any] = {name: True for name, chosen in flags.items() if chosen}
    options.update(limit=_values.optional(limit, "limit"), count=False)
    return Operation("range", [encode(start), encode(end)], options, operator.itemgetter("pairs"))


def get_prefix(
    prefix: Text,
    *,
    limit: int | None = None,
    reverse: bool = False,
    keys_only: bool = False,
    full: bool = False,
) -> Operation:
    start, end = _values.prefix_range(prefix)
    return get_range(start, end, limit=limit, reverse=reverse, keys_only=keys_only, full=full)


def _lifetime(ttl: float | None, lease: SupportsIndex | None) -> dict[str, Any]:
    return {
        "ttl_ms": None if ttl is None else milliseconds(ttl, "ttl"),
        "lease": None if lease is None else number(operator.index(lease), "a lease"),
    }


def put(
    key: Text,
    value: Text,
    *,
    ttl: float | None = None,
    lease: SupportsIndex | None = None,
    if_index: int | None = None,
    keep_lease: bool = False,
) -> Operation:
    params: list[object] = [encode(key), encode(value, "a value")]
    options = {**_lifetime(ttl, lease), "keep_lease": bool(keep_lease) or None}
    if if_index is not None and keep_lease:
        raise Usage("in a transaction, use keep_lease with the condition txn.index, not if_index")
    if if_index is not None:
        params.append(number(if_index, "if_index", 0) or None)
    method = "put" if if_index is None else "atomic_put"
    return Operation(method, params, options, operator.itemgetter("index"))


def incr(key: Text, by: int = 1, *, ttl: float | None = None) -> Operation:
    """Unlike the client's method, this needs cluster version 6."""
    amount = operator.index(by)
    if not -(2**63) <= amount < 2**63:
        raise Usage("by must fit in 64 bits")
    params: list[object] = [encode(key), str(amount)]  # the protocol's integers are unsigned
    return Operation("add", params, _lifetime(ttl, None), lambda result: int(result["value"]))


def swap(
    key: Text, value: Text, *, ttl: float | None = None, lease: SupportsIndex | None = None
) -> Operation:
    name, options = encode(key), {**_lifetime(ttl, lease), "previous": True}
    params: list[object] = [name, encode(value, "a value")]
    return Operation(
        "put", params, options, lambda result: _values.previous_of(result, _values.decode(name))
    )


def touch(key: Text, *, ttl: float | None = None, lease: SupportsIndex | None = None) -> Operation:
    options = {**_lifetime(ttl, lease), "keep_value": True}
    return Operation("put", [encode(key), b""], options, operator.itemgetter("index"))


def delete(key: Text, *, if_index: int | None = None) -> Operation:
    if if_index is None:
        return Operation("delete", [encode(key)], {}, lambda _: None)
    params = [encode(key), number(if_index, "if_index")]
    return Operation("atomic_delete", params, {}, lambda _: None)


def delete_tree(directory: Text) -> Operation:
    return Operation("delete_tree", [encode(directory)], {}, operator.itemgetter("deleted"))


def delete_range(start: Text, end: Text) -> Operation:
    params: list[object] = [encode(start), encode(end)]
    return Operation("delete_range", params, {}, operator.itemgetter("deleted"))


def delete_prefix(prefix: Text) -> Operation:
    start, end = _values.prefix_range(prefix)
    if start == b"/":  # in data from etcd, that is every key
        raise InvalidArgument(
            "the prefix / often comes from a variable that is empty; to delete the keys that "
            'begin with it, use delete_range("/", "0")'
        )
    return delete_range(start, end)


def _deleted_pairs(result: Result) -> list[_values.Pair]:
    return [pair_of(each) for each in result.get("previous") or ()]


def pop(key: Text) -> Operation:
    return Operation(
        "delete_range",
        [encode(key), False],
        {"previous": True},
        lambda result: next(iter(_deleted_pairs(result)), None),
    )


def pop_range(start: Text, end: Text) -> Operation:
    params: list[object] = [encode(start), encode(end)]
    return Operation("delete_range", params, {"previous": True}, _deleted_pairs)


def _step(operation: Operation) -> list[object]:
    options = {name: value for name, value in operation.options.items() if value is not None}
    return [operation.method, [*operation.params, options] if options else operation.params]


def txn(
    when: Iterable[Compare] = (),
    then: Iterable[Operation] = (),
    otherwise: Iterable[Operation] = (),
) -> Operation:
    """A nested transaction. Its conditions see the keys as they were before the outermost one."""
    branches = [all_of(Operation, each, "a branch") for each in (then, otherwise)]
    params: list[object] = [[each.params for each in all_of(Compare, when, "when")]]
    params += [[_step(each) for each in branch] for branch in branches]

    def read(result: Result) -> Outcome:
        done = zip(branches[0 if result["succeeded"] else 1], result["results"])
        results = [operation.read(its) for operation, its in done]
        return Outcome(result["succeeded"], results, result["revision"])

    return Operation("txn", params, {}, read)
