"""Runs operations, which are written once and serve both threads and asyncio tasks.

An operation is a generator that yields a `Wait` whenever it cannot go on. A thread runs it with
`block`, and a task with `suspend`. Both sleep on the descriptor of a libdrax notifier. A signal or
a cancellation ends the sleep; the generator is then closed, and cleans up. An operation that did
not have to wait can yield None, which gives other tasks or greenlets a turn.

Invariant: the first Wait for an address only subscribes to it, and does not sleep. The operation
then checks its condition again, so no change is missed.
"""

import asyncio
import contextvars
import os
import threading
import weakref
from typing import Any, TypeVar

from . import _native
from ._engine import Engine, Steps, Wait
from ._handle import Handle
from ._native import ffi, lib
from ._sleep import LONGEST_S, eventfd, sleep, yield_to_greenlets
from .errors import Closed

T = TypeVar("T")

# Without a descriptor, an operation checks its condition at intervals that grow between these.
_PAUSE_FIRST_S = 0.002
_PAUSE_LONGEST_S = 0.05
_DESCRIPTOR_SHARE = 4  # notifiers take at most a quarter of the process's descriptors

_descriptors: set[int] = set()


class _Notifier:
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
                notifier = _Notifier(wait.engine)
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


class _Inbox:
    """The notifier that the tasks of one event loop share.

    Only the loop refers to it between two calls, so it ends with the loop, or else with the client.
    """

    def __init__(self, engine: Engine, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self.notifier = _Notifier(engine)
        self._gates: dict[Any, set[asyncio.Event]] = {}
        self.notifier.open()
        if self.notifier.fd >= 0:
            self.notifier.add(ffi.cast(_native.ADDRESS, id(self)))  # to hear of the client's close
            # In an empty context, or the loop would keep the variables of this task.
            contextvars.Context().run(loop.add_reader, self.notifier.fd, self._read)

    def __del__(self) -> None:
        if hasattr(self, "notifier"):
            self.notifier.close()

    @staticmethod
    def of(engine: Engine, loop: asyncio.AbstractEventLoop) -> "_Inbox":
        key = id(engine), id(loop), os.getpid()  # the inbox keeps both ids in use
        if not (inbox := _inboxes.get(key)):
            inbox = _inboxes[key] = _Inbox(engine, loop)
        return inbox

    def add(self, address: Any, gate: asyncio.Event) -> None:
        self._gates.setdefault(address, set()).add(gate)
        self.notifier.add(address)

    def remove(self, address: Any, gate: asyncio.Event) -> None:
        if gate not in self._gates.get(address, ()):  # a KeyboardInterrupt came before `add`
            return
        self._gates[address].discard(gate)
        if not self._gates[address]:
            del self._gates[address]
            self.notifier.remove(address)
        if self.notifier.ended:
            self._end()

    def _read(self) -> None:
        while address := self.notifier.next():
            for gate in self._gates.get(address, ()):
                gate.set()
        if self.notifier.ended:
            self._end()

    def _end(self) -> None:
        for gates in self._gates.values():
            for gate in gates:
                gate.set()
        if self.notifier.fd >= 0:
            self._loop.remove_reader(self.notifier.fd)
        self.notifier.close()


_inboxes: weakref.WeakValueDictionary[tuple[int, int, int], _Inbox] = weakref.WeakValueDictionary()


async def suspend(steps: Steps[T]) -> T:
    """Runs an operation in this task."""
    loop, gate = asyncio.get_running_loop(), asyncio.Event()
    inbox, address = None, ffi.NULL
    try:
        while True:
            wait = next(steps)
            if wait is None:
                await asyncio.sleep(0)
                continue
            if inbox and wait.address == address:
                await _gate_wait(gate, inbox.notifier.seconds(wait))
                continue
            if inbox:
                inbox.remove(address, gate)
            address = wait.address
            inbox = _Inbox.of(wait.engine, loop)
            inbox.add(address, gate)
    except StopIteration as end:
        return end.value
    finally:
        try:
            steps.close()
        finally:
            if inbox:
                inbox.remove(address, gate)


async def _gate_wait(gate: asyncio.Event, seconds: float) -> None:
    timer = asyncio.get_running_loop().call_later(min(seconds, LONGEST_S), gate.set)
    try:
        await gate.wait()
    finally:
        timer.cancel()
        gate.clear()
