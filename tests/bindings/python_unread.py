"""python_unread.py CASE: opens a cache of the directory CASE, and does not read it.

It prints "ready", and runs no Python code until a line arrives. By then its node is unreachable. It
then prints the key CASE/k, after it has waited for the messages that were still on their way.
"""

import asyncio
import ctypes
import importlib
import os
import sys
import time
from collections.abc import Callable
from typing import Any

PATIENCE_S = 20
CASE = sys.argv[1]
PR_SET_PDEATHSIG, SIGKILL = 1, 9


def drax() -> Any:
    """Imports the binding late, because some cases have to prepare the process."""
    return importlib.import_module("drax")


def connect(module: Any) -> Any:
    return module.connect(timeout=1000, discovery=False)  # a read that waits fails the test


def report(cache: Any, libc: Any = ctypes.PyDLL(None)) -> None:
    """The default `libc` keeps the GIL, as uWSGI does between requests."""
    print("ready", flush=True)
    libc.getchar()
    deadline = time.monotonic() + PATIENCE_S
    while cache.get(f"{CASE}/k") != f"last of {CASE}".encode() and time.monotonic() < deadline:
        time.sleep(0.01)
    print(cache.get(f"{CASE}/k", b"").decode(), flush=True)


def blocking() -> None:
    report(connect(drax()).cache(CASE))


def blocked_loop() -> None:
    async def main() -> None:
        report(await connect(drax().aio).cache(CASE))

    asyncio.run(main())


def child_continue(child: int) -> None:
    """Only the child returns. The parent must have closed its cache."""
    if child:
        os.waitpid(child, 0)
        os._exit(0)
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, SIGKILL)


def forked(fork: Callable[[], int], libc: Any) -> None:
    db = connect(drax())
    cache = db.cache(CASE)
    if child := fork():
        cache.close()
    child_continue(child)
    db.status()
    libc.sleep(2)  # a read within a second of connecting would wait for a node
    report(cache, libc)


def os_fork() -> None:
    forked(os.fork, ctypes.CDLL(None))


def c_fork() -> None:
    forked(ctypes.PyDLL(None).fork, ctypes.PyDLL(None))


def gevent() -> None:
    importlib.import_module("gevent.monkey").patch_all()
    os_fork()


def eventlet() -> None:
    os.environ["EVENTLET_NO_GREENDNS"] = "yes"
    importlib.import_module("eventlet").monkey_patch()
    os_fork()


if __name__ == "__main__":
    globals()[CASE]()
