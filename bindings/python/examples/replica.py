"""One of three copies of a service, which elect a leader and follow their configuration.

    python3 replica.py ./a 127.0.0.1:2380 127.0.0.1:2380,127.0.0.1:2390,127.0.0.1:2400

On several machines, also pass `key` to `open` (docs/EMBEDDING.md).
"""

import asyncio
import contextlib
import math
import signal
import sys

import drax


async def follow(db: drax.aio.Node) -> None:
    with contextlib.suppress(drax.Unavailable, drax.Timeout):  # a new node has no data yet
        for pair in await db.list("config/", stale=True):  # needs no quorum
            print("saved", pair.key, pair.value.decode(), flush=True)
    async for change in db.watch("config/", timeout=math.inf):
        print("config", change.key, change.value.decode(), flush=True)


async def lead(db: drax.aio.Node, name: str) -> None:
    while True:
        with contextlib.suppress(drax.LockLost, drax.Unavailable, drax.Timeout):
            async with db.election("leader").campaign(name, ttl=5) as term:
                print("leading", flush=True)
                while not await term.wait_lost(timeout=1):
                    await db.put("work/last", name, fence=term)  # refused for a former leader
        print("following", flush=True)


async def main(home: str, addr: str, peers: str) -> None:
    async with drax.aio.open(home, addr=addr, peer=peers) as db:
        print("started", flush=True)
        await asyncio.gather(follow(db), lead(db, addr))


signal.signal(signal.SIGTERM, lambda *_: signal.raise_signal(signal.SIGINT))  # closes the node
with contextlib.suppress(KeyboardInterrupt):
    asyncio.run(main(*sys.argv[1:]))
