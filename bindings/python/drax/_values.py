"""The types that a program passes and receives, and their conversion to and from the protocol."""

import math
from dataclasses import dataclass
from typing import Any, Literal, NamedTuple, Protocol

from .errors import Usage

Text = str | bytes | bytearray | memoryview
Result = dict[str, Any]
ChangeType = Literal["current", "synced", "put", "delete", "expire", "restart"]

NUMBER_MAX = 2**53 - 1
SECONDS_MAX = 100 * 365 * 86400


@dataclass(frozen=True, slots=True)
class Pair:
    """A key with its value. `index` is the revision of its last change."""

    key: str
    value: bytes
    index: int


@dataclass(frozen=True, slots=True)
class Change:
    """An event of a watch. After "restart", discard all keys: they are sent again as "current"."""

    type: ChangeType
    key: str
    value: bytes
    index: int


class Fence(NamedTuple):
    """A grant of a lock that another process holds."""

    key: Text
    token: int


class Fencing(Protocol):
    """A Lock or a Fence."""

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


def pair_of(result: Result) -> Pair:
    return Pair(result["key"], result.get("value", b""), result["index"])


def pairs_of(result: Result) -> list[Pair]:
    return [pair_of(pair) for pair in result["pairs"]]
