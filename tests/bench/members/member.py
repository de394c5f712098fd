"""One of three copies of a Python program that embeds Drax.

workloads/replicas.py describes its arguments, its orders and its answers.
"""

import itertools
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import drax

KEYS = [f"k/{number:04}" for number in range(1000)]
VALUE = bytes(256)
SAMPLES_MAX = 4096

Call = Callable[[str], object]  # takes a key


def caller_run(call: Call, number: int, end: float) -> list[float]:
    took_us = []
    for key in itertools.islice(itertools.cycle(KEYS), number * 16, None):
        before = time.perf_counter()
        call(key)
        after = time.perf_counter()
        took_us.append((after - before) * 1e6)
        if after >= end:
            break
    return took_us


def callers_run(call: Call, count: int, seconds: float) -> list[float]:
    begin = time.perf_counter()
    with ThreadPoolExecutor(count) as threads:
        callers = [threads.submit(caller_run, call, i, begin + seconds) for i in range(count)]
    took_s = time.perf_counter() - begin
    samples = [sample for caller in callers for sample in caller.result()]
    return [len(samples) / took_s, *samples[:SAMPLES_MAX]]


def main(_store: str, address: str, peers: str) -> None:
    with drax.open("home", addr=address, peer=peers.split(","), timeout=60) as db:
        db.wait_ready(voters=3, timeout=60)
        calls: dict[str, Call] = {"get": db.get, "put": lambda key: db.put(key, VALUE)}
        for work, *numbers in map(str.split, sys.stdin):
            if work == "leads":
                status = db.status()
                print(int(status["leader"] == status["node"]), flush=True)
            elif work == "fill":
                print(len([db.put(key, VALUE) for key in KEYS]), flush=True)
            else:
                print(*callers_run(calls[work], int(numbers[0]), float(numbers[1])), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
