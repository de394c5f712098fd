"""A program that uses drax.open(shared=True), or the functions that came with it.

    python_shared.py serve HOME      shares the node until SIGTERM
    python_shared.py stand_by HOME   the same beside another process, whose node it must take over
    python_shared.py save HOME FILE  saves a data directory whose node does not run
    python_shared.py key FILE        creates a cluster secret file"""

import asyncio
import os
import signal
import sys
import unittest

import drax

raises = unittest.TestCase().assertRaises


def shared_open(home: str) -> drax.Node:
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    node = drax.open(home, shared=True, timeout=60)
    node.wait_ready(voters=1)
    return node


def ready_print() -> None:
    print("ready addr=none", file=sys.stderr, flush=True)


def serve(home: str) -> None:
    with shared_open(home):
        ready_print()
        signal.sigwait([signal.SIGTERM])


async def async_get(home: str, key: str) -> bytes | None:
    async with drax.aio.open(home, shared=True, timeout=60) as node:
        return await node.get(key)


def stand_by(home: str) -> None:
    """Holds the lock `held` until its watch sees a write to `later`."""
    with shared_open(home) as node:
        raises(drax.InUse, drax.open, home)
        raises(drax.Usage, drax.open, home, shared=True, addr="127.0.0.1:27340")
        value = node.get("values/900")
        assert value and asyncio.run(async_get(home, "values/900")) == value
        if not os.fork():
            os._exit(not node.put("forked", "by a child"))
        assert os.wait()[1] == 0
        since = node.put("second", "stands by")
        with node.lock("held", ttl=600), node.watch("later", since=since) as watch:
            ready_print()
            event = watch.get(120)
            assert event and event.value == b"after the takeover"
        signal.sigwait([signal.SIGTERM])


def save(home: str, file: str) -> None:
    saved = drax.save_stopped(file, home)
    assert saved == (saved.term, saved.log_index, saved.revision) and saved.revision


def key(file: str) -> None:
    drax.new_key(file)
    raises(drax.InUse, drax.new_key, file)


if __name__ == "__main__":
    globals()[sys.argv[1]](*sys.argv[2:])
