"""The parts of a transaction, for `Client.txn`:

    db.txn([txn.value("n", "=", "1")], then=[txn.put("n", "2")], otherwise=[txn.get("n")])

An operation gives what the client's method of its name does. If one fails, as `get` or `delete` of
a missing key does, nothing is applied and its error is raised.
"""

import operator
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Literal, SupportsIndex

from ._values import Result, Text, encode, milliseconds, number, pair_of
from .errors import Usage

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


def _compare(key: Text, target: str, relation: Relation, operand: object) -> Compare:
    if relation not in ("=", "!=", "<", ">"):
        raise Usage(f"a relation is =, !=, < or >, not {relation!r}")
    return Compare([encode(key), target, relation, operand])


def value(key: Text, relation: Relation, operand: Text) -> Compare:
    """Compares the value, byte by byte. If the key is missing, only != is true."""
    return _compare(key, "value", relation, encode(operand, "a value"))


def index(key: Text, relation: Relation, operand: int) -> Compare:
    """Compares the revision of the key's last change; 0 for a missing key."""
    return _compare(key, "index", relation, number(operand, "an index", 0))


def version(key: Text, relation: Relation, operand: int) -> Compare:
    """Compares the number of writes since the key was created; 0 for a missing key."""
    return _compare(key, "version", relation, number(operand, "a version", 0))


def exists(key: Text) -> Compare:
    return _compare(key, "exists", "=", True)


def missing(key: Text) -> Compare:
    return _compare(key, "exists", "=", False)


def get(key: Text) -> Operation:
    return Operation("get", [encode(key)], {}, operator.itemgetter("value"))


def pair(key: Text) -> Operation:
    return Operation("get", [encode(key)], {}, pair_of)


def put(
    key: Text,
    value: Text,
    *,
    ttl: float | None = None,
    lease: SupportsIndex | None = None,
    if_index: int | None = None,
) -> Operation:
    params: list[object] = [encode(key), encode(value, "a value")]
    options = {
        "ttl_ms": None if ttl is None else milliseconds(ttl, "ttl"),
        "lease": None if lease is None else number(operator.index(lease), "a lease"),
    }
    if if_index is not None:
        params.append(number(if_index, "if_index", 0) or None)
    method = "put" if if_index is None else "atomic_put"
    return Operation(method, params, options, operator.itemgetter("index"))


def delete(key: Text, *, if_index: int | None = None) -> Operation:
    if if_index is None:
        return Operation("delete", [encode(key)], {}, lambda _: None)
    params = [encode(key), number(if_index, "if_index")]
    return Operation("atomic_delete", params, {}, lambda _: None)


def delete_tree(directory: Text) -> Operation:
    return Operation("delete_tree", [encode(directory)], {}, operator.itemgetter("deleted"))
