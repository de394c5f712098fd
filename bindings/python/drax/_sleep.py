"""Sleeps until a descriptor is readable: in a thread, or in a greenlet of gevent or eventlet."""

import contextlib
import math
import os
import sys
import threading
import time
from typing import Any

from ._native import ffi

_libc = ffi.dlopen(None)
_poll = _libc.poll  # gevent replaces select.poll, and eventlet removes it
_eventfd = _libc.eventfd  # not every build of Python has os.eventfd
_POLLFD = ffi.typeof("struct pollfd *")
_POLLIN = 1

LONGEST_S = 3600
# Python does not notice a signal that arrives just before the main thread sleeps, or that the
# kernel delivers to another thread. So the main thread wakes up this often.
_LONGEST_MAIN_S = 0.2
# Neither closing the client nor a signal ends a wait inside libdrax, so they can be this late.
BRIEF_WAIT_MS = 20


class _Elapsed(Exception):
    pass


def now() -> float:
    """Seconds, for deadlines. freezegun stops time.monotonic, so that no timeout would end."""
    return time.clock_gettime(time.CLOCK_MONOTONIC)


def eventfd() -> int:
    """A new descriptor for a notifier, or -1 if the process has none left."""
    return _eventfd(0, os.O_CLOEXEC | os.O_NONBLOCK)


def _handles_signals() -> bool:
    return threading.get_native_id() == os.getpid()


def thread_sleep(fd: int, seconds: float) -> None:
    """As `sleep`, but it blocks the whole thread."""
    longest = _LONGEST_MAIN_S if _handles_signals() else LONGEST_S
    _poll(ffi.new(_POLLFD, [fd, _POLLIN, 0]), 1, math.ceil(min(seconds, longest) * 1000))


def sleep(fd: int, seconds: float) -> None:
    """Sleeps for at most `seconds`, or until `fd` is readable; -1 never is. May return early."""
    seconds = min(seconds, LONGEST_S)
    with contextlib.suppress(_Elapsed):
        if gevent := _gevent():
            if fd < 0:
                gevent.sleep(seconds)
            else:
                gevent.socket.wait_read(fd, seconds, _Elapsed())
        elif eventlet := _eventlet():
            if fd < 0:
                eventlet.sleep(seconds)
            else:
                eventlet.hubs.trampoline(fd, read=True, timeout=seconds, timeout_exc=_Elapsed())
        else:
            thread_sleep(fd, seconds)


def running_loop() -> Any:
    """This thread's asyncio loop, or None. Importing asyncio would double the time of our import.

    Another thread may be importing it, and this thread then has no loop yet."""
    find = getattr(sys.modules.get("asyncio"), "_get_running_loop", None)
    return find and find()


def brief_wait_ms() -> int:
    """How long the caller may wait inside libdrax: 0 if that would stop tasks or greenlets."""
    if running_loop() or _gevent() or _eventlet():
        return 0
    return BRIEF_WAIT_MS


def yield_to_greenlets() -> None:
    if module := _gevent() or _eventlet():
        module.sleep(0)


# Each of the next two returns its module if the current greenlet should yield to the module's event
# loop. The greenlet of the loop itself cannot yield, and that is where signal handlers usually run.


def _gevent() -> Any:
    monkey = sys.modules.get("gevent.monkey")
    if not (monkey and monkey.is_module_patched("socket")):
        return None
    gevent = sys.modules["gevent"]
    return None if gevent.getcurrent() is gevent.get_hub() else gevent


def _eventlet() -> Any:
    patcher = sys.modules.get("eventlet.patcher")
    if not (patcher and patcher.is_monkey_patched("socket")):
        return None
    eventlet = sys.modules["eventlet"]
    return None if eventlet.getcurrent() is eventlet.hubs.get_hub().greenlet else eventlet
