"""worker.py drax|Redis: a worker of a web server, for workloads/workers.py.

It answers each line of its input with a line of numbers:

    fill           the number of keys that it has written
    WORK SECONDS   the calls per second, and their median duration in us
"""

import contextlib
import functools
import itertools
import os
import statistics
import sys
import time
from collections.abc import Callable

import redis

import drax

KEYS = [f"k/{number:04}" for number in range(1000)]
VALUE = os.urandom(256)
LISTED = 100  # the keys that begin with k/00

Call = Callable[[str], object]  # takes a key


def drax_call(db: drax.Client, work: str, cleanup: contextlib.ExitStack) -> Call:
    if work == "cached":  # only now, because the cache's watch would slow the writes
        return cleanup.enter_context(db.cache("k/", max_stale=1)).get
    calls: dict[str, Call] = {"get": db.get, "list": lambda _: db.get_prefix("k/00"),
                              "put": lambda key: db.put(key, VALUE),
                              "incr": lambda _: db.incr("hits")}
    return calls[work]


def redis_call(db: redis.Redis, work: str, _: contextlib.ExitStack) -> Call:
    calls: dict[str, Call] = {"get": db.get, "cached": db.get,
                              "list": lambda _: db.mget(KEYS[:LISTED]),
                              "put": lambda key: db.set(key, VALUE),
                              "incr": lambda _: db.incr("hits")}
    return calls[work]


def timed(call: Call, seconds: float) -> tuple[float, float]:
    took_s = []
    begin = time.perf_counter()
    for key in itertools.cycle(KEYS):
        before = time.perf_counter()
        result = call(key)
        after = time.perf_counter()
        took_s.append(after - before)
        if after >= begin + seconds:
            break
    assert result, "the call has found nothing"
    return len(took_s) / (after - begin), statistics.median(took_s) * 1e6


def main(store: str) -> None:
    if store == "Redis":
        call_of = functools.partial(redis_call, redis.Redis(unix_socket_path="redis.sock"))
    else:
        call_of = functools.partial(drax_call, drax.open("data", shared=True, timeout=60))
    for work, *seconds in map(str.split, sys.stdin):
        with contextlib.ExitStack() as cleanup:
            if work == "fill":
                print(len(list(map(call_of("put", cleanup), KEYS))), flush=True)
            else:
                print(*timed(call_of(work, cleanup), float(seconds[0])), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
