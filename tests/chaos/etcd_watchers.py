"""Some of the watchers of `many_watchers` in etcd_expensive.py.

    etcd_watchers.py SEED ADDRESS

It prints a line when its watches exist, and ends when each has seen every key of the burst deleted.
"""

import contextlib
import sys

from etcd_expensive import WATCHERS_PER_PROCESS, Burst, at_once, previous_pairs, watched_directory


def main() -> None:
    with contextlib.closing(Burst(sys.argv[1], sys.argv[2:])) as burst:
        directory = watched_directory(burst)
        streams = [burst.connect().stream() for _ in range(WATCHERS_PER_PROCESS)]
        for number, stream in enumerate(streams):
            assert not stream.create(prev_kv=True, fragment=number % 2, **directory.range).canceled
        print("watching", flush=True)
        at_once(directory.check, [previous_pairs(each, len(directory.keys)) for each in streams])


if __name__ == "__main__":
    main()
