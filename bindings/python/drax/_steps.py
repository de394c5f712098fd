"""Runs operations, which are written once and serve both threads and asyncio tasks.

An operation is a generator that yields a `Wait` whenever it cannot go on. A thread runs it with
`block`, and a task with `suspend` (_tasks.py). Both sleep on the descriptor of a libdrax notifier.
A signal or a cancellation ends the sleep; the generator is then closed, and cleans up. An operation
that did not have to wait can yield None, which gives other tasks or greenlets a turn.

Invariant: the first Wait for an address only subscribes to it, and does not sleep. The operation
then checks its condition again, so no change is missed.
"""

import os
import threading
from typing import Any, TypeVar

from . import _native
from ._engine import Engine, Steps, Wait
from ._handle import Handle
from ._native import ffi, lib
from ._sleep import eventfd, sleep, yield_to_greenlets
from .errors import Closed

T = TypeVar("T")

# Without a descriptor, an operation checks its condition at intervals that grow between these.
_PAUSE_FIRST_S = 0.002
_PAUSE_LONGEST_S = 0.05
_DESCRIPTOR_SHARE = 4  # notifiers take at most a quarter of the process's descriptors

_descriptors: set[int] = set()


class Notifier:
    """A libdrax notifier with its descriptor. `fd` is -1 if the process cannot spare one."""

    def __init__(self, engine: Engine) -> None:
        self.engine = engine
        self.fd = -1
        self._handle: Handle | None = None
        self._pause = _PAUSE_FIRST_S

    def open(self) -> None:
        if len(_descriptors) < os.sysconf("SC_OPEN_MAX") // _DESCRIPTOR_SHARE:
            self.fd = eventfd()
        if self.fd >= 0:
            _descriptors.add(self.fd)
            self._handle = self.engine.open(_native.NOTIFIER, lib.drax_notifier_new, self.fd)

    def add(self, address: Any) -> None:
        if self._handle:
            self.engine.check(self._handle.ask(lib.drax_notifier_add, address))

    def remove(self, address: Any) -> None:
        if self._handle and address:
            self._handle.ask(lib.drax_notifier_remove, address)

    def next(self) -> Any:
        """The next address that has changed, or a false value."""
        return self._handle and self._handle.ask(lib.drax_notifier_next)

    @property
    def ended(self) -> bool:
        """Whether the client has closed the notifier, or is about to."""
        return self.engine.closed or bool(self._handle and self._handle.closed)

    def seconds(self, wait: Wait) -> float:
        """How long to sleep for this Wait."""
        if self._handle:
            return wait.seconds
        self._pause = min(2 * self._pause, _PAUSE_LONGEST_S)
        return min(wait.seconds, self._pause)

    def close(self) -> None:
        if self._handle:
            self._handle.close()
        fd, self.fd = self.fd, -1
        if fd >= 0:
            _descriptors.discard(fd)
            os.close(fd)


def _daemon_end() -> None:
    """Ends a daemon thread quietly if its client was closed because the program exits."""
    if Engine.exiting_thread not in (None, threading.get_native_id()):
        raise SystemExit from None


def block(steps: Steps[T]) -> T:
    """Runs an operation in this thread or greenlet, with a notifier of its own."""
    notifier, address = None, ffi.NULL
    try:
        while True:
            wait = next(steps)
            if wait is None:
                yield_to_greenlets()
                continue
            if not notifier:
                notifier = Notifier(wait.engine)
                notifier.open()
            if wait.address != address:
                notifier.remove(address)
                address = wait.address
                notifier.add(address)
            else:
                sleep(notifier.fd, notifier.seconds(wait))
                notifier.next()
                if wait.engine.closed:
                    _daemon_end()
    except StopIteration as end:
        return end.value
    except Closed:
        _daemon_end()
        raise
    finally:
        try:
            steps.close()
        finally:
            if notifier:
                notifier.close()
