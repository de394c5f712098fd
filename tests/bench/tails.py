"""The longest waits of Drax: one round of each row that is about them."""

import time
from concurrent.futures import ThreadPoolExecutor

from store import Drax, cli_run, quiet_wait

FLUSHED_S = 4  # the last keys of a fill are flushed by the clock, which idle servers do not show
CLEARING_S = 1  # keys are still cleared away after the answer


def steady(store: Drax, keys: int, rate: int, seconds: float) -> dict[str, float]:
    """Each put counts from when it was to begin."""
    flags = {"clients": 256, "connections": 4, "keys": keys, "duration": f"{seconds}s"}
    took = store.bench("put", seconds + 60, rate=rate, **flags)["latency_ns"]
    return {"p50_us": took["p50"] / 1000, "tail": took["p999"] / took["p50"]}


def beside_deletion(store: Drax, keys: int) -> dict[str, float]:
    store.fill(keys)
    time.sleep(FLUSHED_S)
    quiet_wait([store])
    with store.cluster.leader().client() as client, ThreadPoolExecutor() as pool:
        client.call("put", "lone", "v")
        deletion = pool.submit(cli_run, store.target(), "rmtree", "bench")
        longest, end = 0.0, time.monotonic() + CLEARING_S
        while (begin := time.monotonic()) < end:
            client.call("put", "lone", "v")
            longest = max(longest, time.monotonic() - begin)
            if not deletion.done():
                end = time.monotonic() + CLEARING_S
        deletion.result()
    return {"longest_us": longest * 1e6}
