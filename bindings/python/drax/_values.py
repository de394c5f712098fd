"""The types that a program passes and receives, and their conversion to and from the protocol."""

import math
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any, Literal, NamedTuple, Protocol, TypeVar

from .errors import Usage

T = TypeVar("T")
Text = str | bytes | bytearray | memoryview
Result = dict[str, Any]
ChangeType = Literal["current", "synced", "put", "delete", "expire", "restart"]

NUMBER_MAX = 2**53 - 1
SECONDS_MAX = 100 * 365 * 86400
_NAMES_MAX = 5


class _Expiring:
    """Keeps `ttl` out of a pair's fields, so that `astuple` and `match` do not see it."""

    __slots__ = ("_ttl",)

    @property
    def ttl(self) -> float | None:
        """The seconds that remained of the key's TTL or lease when `pair` or `txn.pair` read it.
        None for a permanent key, and in the results of other calls."""
        return getattr(self, "_ttl", None)


@dataclass(frozen=True, slots=True)
class Pair(_Expiring):
    """A key with its value. `index` is the revision of its last change.

    A read with `full=True` also gives the revision that created the key, the number of writes since
    then, and the id of its lease, if it has one. These fields take no part in comparisons.
    """

    key: str
    value: bytes
    index: int
    created: int | None = field(default=None, compare=False, repr=False)
    version: int | None = field(default=None, compare=False, repr=False)
    lease: int | None = field(default=None, compare=False, repr=False)


@dataclass(frozen=True, slots=True)
class Change:
    """An event of a watch. After "restart", discard all keys: they are sent again as "current".

    `last` is true for the last change of a revision, and for "synced": a copy of the keys is then
    consistent. `previous` needs a watch with `previous=True`, and is None if the key is new. The
    other fields are those of a Pair. Only the first four fields take part in comparisons.
    """

    type: ChangeType
    key: str
    value: bytes
    index: int
    last: bool = field(default=False, compare=False, repr=False)
    previous: Pair | None = field(default=None, compare=False, repr=False)
    created: int | None = field(default=None, compare=False, repr=False)
    version: int | None = field(default=None, compare=False, repr=False)
    lease: int | None = field(default=None, compare=False, repr=False)


@dataclass(frozen=True, slots=True)
class Party:
    """A process that holds a lock or waits for it. `age` is the seconds since the grant, or since
    the request. `user` needs authentication. A field is None if the cluster does not know it."""

    host: str | None
    pid: int | None
    age: float | None
    user: str | None


@dataclass(frozen=True, slots=True)
class LockInfo:
    """A lock that is held. `waiters` are the first 100 in the queue, and `waiting` counts all."""

    key: str
    token: int
    holder: Party
    waiters: tuple[Party, ...]
    waiting: int


class Fence(NamedTuple):
    """One grant of a lock, which can be passed to another thread or process."""

    key: Text
    token: int


class Fencing(Protocol):
    """A Lock, a Grant or a Fence."""

    @property
    def key(self) -> Text:
        ...

    @property
    def token(self) -> int:
        ...


def encode(text: Text, what: str = "a key") -> bytes:
    if isinstance(text, str):
        return text.encode("utf-8", "surrogateescape")
    if isinstance(text, (bytes, bytearray, memoryview)):
        return bytes(text)
    raise TypeError(f"{what} must be str or bytes, not {type(text).__name__}")


def decode(data: bytes) -> str:
    """Decodes like os.fsdecode, so that bytes that are not UTF-8 can be encoded again."""
    return data.decode("utf-8", "surrogateescape")


def number(value: int, what: str, least: int = 1) -> int:
    if not isinstance(value, int) or isinstance(value, bool):
        raise TypeError(f"{what} must be an int, not {type(value).__name__}")
    if not least <= value <= NUMBER_MAX:
        raise Usage(f"{what} must be from {least} to 2**53 - 1, not {value}")
    return value


def milliseconds(seconds: float, what: str, *, zero: bool = False) -> int:
    if not isinstance(seconds, (int, float)):
        raise TypeError(f"{what} must be a number of seconds, not {type(seconds).__name__}")
    if not (seconds > 0 or (zero and seconds == 0)):
        raise Usage(f"{what} must be {'0 or more' if zero else 'above 0'} seconds, not {seconds}")
    return math.ceil(min(seconds, SECONDS_MAX) * 1000)


def all_of(kind: type[T], items: Iterable[T], what: str) -> list[T]:
    found = list(items) if isinstance(items, Iterable) else None
    if found is None or not all(isinstance(item, kind) for item in found):
        raise TypeError(f"{what} must be a list of {kind.__name__}, not {items!r}")
    return found


def optional(value: int | None, what: str) -> int | None:
    return None if value is None else number(value, what)


def prefix_end(prefix: bytes) -> bytes:
    """The end of the range of all keys that start with `prefix`. An empty end means no bound."""
    stem = prefix.rstrip(b"\xff")
    return stem and stem[:-1] + bytes([stem[-1] + 1])


def prefix_range(prefix: Text) -> tuple[bytes, bytes]:
    start = encode(prefix, "a prefix")
    return start, prefix_end(start)


def directory_range(directory: Text) -> tuple[bytes, bytes]:
    name = encode(directory, "a directory").removesuffix(b"/")
    return prefix_range(name and name + b"/")


def keys_needed(method: str, params: Any) -> list[bytes]:
    """The keys whose absence can make a request fail. A node does not say which one did."""
    if method != "txn":
        return [key for key in params[:1] if isinstance(key, bytes)]
    needed = []
    for inner, its in params[1] + params[2]:
        keeps = isinstance(its[-1], dict) and its[-1].keys() & {"keep_lease", "keep_value"}
        if keeps or inner in ("get", "delete", "atomic_delete", "delete_tree", "txn"):
            needed += keys_needed(inner, its)
    return needed


def names_text(keys: list[bytes]) -> str:
    """Lists the first few of these keys as alternatives, for a message."""
    names = [repr(decode(key)) for key in dict.fromkeys(keys)]
    return " or ".join(names[:_NAMES_MAX] + ["another"] * (len(names) > _NAMES_MAX))


def _full_of(result: Result) -> dict[str, Any]:
    return {name: result.get(name) for name in ("created", "version", "lease")}


def with_ttl(pair: Pair, ttl_ms: int) -> Pair:
    if ttl_ms:
        object.__setattr__(pair, "_ttl", ttl_ms / 1000)
    return pair


def pair_of(result: Result) -> Pair:
    pair = Pair(result["key"], result.get("value", b""), result["index"], **_full_of(result))
    return with_ttl(pair, result.get("ttl_ms", 0))


def previous_of(result: Result, key: str) -> Pair | None:
    previous = result.get("previous")
    return pair_of({"key": key, **previous}) if previous else None


def change_of(kind: ChangeType, event: Result, last: bool) -> Change:
    key, value = event["key"], event.get("value", b"")
    previous = previous_of(event, key)
    return Change(kind, key, value, event["index"], last, previous, **_full_of(event))


def _party_of(result: Result) -> Party:
    age = result["age_ms"] / 1000 if "age_ms" in result else None
    return Party(result.get("host"), result.get("pid"), age, result.get("user"))


def lock_of(result: Result) -> LockInfo:
    holder, *waiters = map(_party_of, [result["holder"], *result["waiters"]])
    return LockInfo(result["key"], result["token"], holder, tuple(waiters), result["waiting"])


class _OpenPair(_Expiring):
    """The layout of a Pair, whose own constructor is slow because the class is frozen."""

    __slots__ = Pair.__slots__


def pairs_from_columns(*columns: Iterable[Any]) -> list[Pair]:
    """Takes a column for each field, in order. A lease of 0 is none."""
    pairs = []
    for key, value, index, created, version, lease in zip(*columns):
        pair: Any = _OpenPair()
        pair.key, pair.value, pair.index = key, value, index
        pair.created, pair.version, pair.lease = created, version, lease or None
        pair.__class__ = Pair
        pairs.append(pair)
    return pairs
