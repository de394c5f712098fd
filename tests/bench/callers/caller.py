"""Times the calls of a Python program that embeds one Drax node or SQLite.

workloads/calls.py describes its arguments and its output.
"""

import contextlib
import random
import sqlite3
import statistics
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

import drax

Call = Callable[[str], Any]  # takes a key
VALUE_BYTES = 256


def value_new() -> bytes:
    """Every put has a new value, because SQLite skips a write that changes nothing."""
    return random.randbytes(VALUE_BYTES)


@contextlib.contextmanager
def drax_filled(keys: list[str]) -> Iterator[dict[str, Call]]:
    with drax.open("home", timeout=60) as db:
        for key in keys:
            db.put(key, value_new())
        db.save_snapshot("backup")  # makes the node flush its writes
        yield {
            "get": lambda key: db.get(key),
            "list": lambda _: db.list("k"),
            "put": lambda key: db.put(key, value_new()),
        }


@contextlib.contextmanager
def sqlite_filled(keys: list[str]) -> Iterator[dict[str, Call]]:
    getting, putting = "select v from kv where k = ?", "replace into kv values(?, ?)"
    listing = "select k, v from kv where k >= 'k/' and k < 'k0'"
    with contextlib.closing(sqlite3.connect("db", isolation_level=None)) as db:
        db.executescript("pragma journal_mode=wal; pragma synchronous=off")
        db.execute("create table kv(k text primary key, v blob) without rowid")
        db.executemany(putting, [(key, value_new()) for key in keys])
        db.executescript("pragma synchronous=full; pragma wal_checkpoint(restart)")
        yield {
            "get": lambda key: db.execute(getting, (key,)).fetchone()[0],
            "list": lambda _: db.execute(listing).fetchall(),
            "put": lambda key: db.execute(putting, (key, value_new())),
        }


def median_us(call: Call, keys: list[str], seconds: float) -> float:
    took_s: list[float] = []
    end = time.perf_counter() + seconds
    while not took_s or time.perf_counter() < end:
        key = random.choice(keys)
        before = time.perf_counter()
        call(key)
        took_s.append(time.perf_counter() - before)
    return statistics.median(took_s) * 1e6


def main(store: str, works: str, count: str, seconds: str, _address: str) -> None:
    keys = [f"k/{number:08}" for number in range(int(count))]
    with {"drax": drax_filled, "SQLite": sqlite_filled}[store](keys) as calls:
        assert len(calls["list"]("")) == len(keys)
        for key in keys:
            assert calls["get"](key)
        for work in works.split(","):
            print(f"{work}_p50_us", median_us(calls[work], keys, float(seconds)))


if __name__ == "__main__":
    main(*sys.argv[1:])
