"""agent.py threads|asyncio: does what test_faults.py asks, a line at a time. So does agent/main.go.

    watch DIRECTORY VALUE   "watching"; then, once a key has VALUE, all its keys as KEY=VALUE
    count KEY TIMES         adds 1 so often, under a lock; "counted"
    hold KEY SECONDS        "held", with that ttl; then "lost", and "fenced" if a write is refused
"""

import asyncio
import sys

import drax

PATIENCE_S = 100


def say(*words: str) -> None:
    print(*words, flush=True)


class Mirror:
    def __init__(self, last: str) -> None:
        self.pairs: dict[str, str] = {}
        self.last, self.whole = last, False
        say("watching")

    def ends_with(self, change: drax.Change) -> bool:
        if change.type == "restart":
            self.pairs, self.whole = {}, False
        elif change.type == "synced":
            self.whole = True
        elif change.type in ("current", "put"):
            self.pairs[change.key] = change.value.decode()
        else:
            del self.pairs[change.key]
        if over := self.whole and self.last in self.pairs.values():
            say(*sorted(f"{key}={value}" for key, value in self.pairs.items()))
        return over


def serve(db: drax.Client, job: str, key: str, word: str) -> None:
    if job == "watch":
        with db.watch(key + "/", synced=True) as changes:
            any(map(Mirror(word).ends_with, changes))
    elif job == "count":
        for _ in range(int(word)):
            with db.lock(key + ".lock", ttl=PATIENCE_S) as lock:
                pair = db.pair(key)
                db.put(key, str(int(pair.value) + 1), if_index=pair.index, fence=lock)
        say("counted")
    else:
        lock = db.lock(key, ttl=int(word))
        say("held" if lock.acquire() else "not held")
        say("lost" if lock.wait_lost() else "not lost")
        db.put("late", "", fence=lock)


async def serve_async(db: drax.aio.Client, job: str, key: str, word: str) -> None:
    if job == "watch":
        async with db.watch(key + "/", synced=True) as changes:
            mirror = Mirror(word)
            async for change in changes:
                if mirror.ends_with(change):
                    break
    elif job == "count":
        for _ in range(int(word)):
            async with db.lock(key + ".lock", ttl=PATIENCE_S) as lock:
                pair = await db.pair(key)
                await db.put(key, str(int(pair.value) + 1), if_index=pair.index, fence=lock)
        say("counted")
    else:
        lock = db.lock(key, ttl=int(word))
        say("held" if await lock.acquire() else "not held")
        say("lost" if await lock.wait_lost() else "not lost")
        await db.put("late", "", fence=lock)


def main(kind: str) -> None:
    blocking, suspending = drax.connect(timeout=PATIENCE_S), drax.aio.connect(timeout=PATIENCE_S)
    for line in sys.stdin:
        try:
            if kind == "threads":
                serve(blocking, *line.split())
            else:
                asyncio.run(serve_async(suspending, *line.split()))
        except drax.LockLost:
            say("fenced")


if __name__ == "__main__":
    main(sys.argv[1])
