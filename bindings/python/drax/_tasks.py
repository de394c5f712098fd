"""Runs operations (_steps.py) in asyncio tasks."""

import asyncio
import contextvars
import os
import weakref
from typing import Any, TypeVar

from . import _native
from ._engine import Engine, Steps
from ._native import ffi
from ._sleep import LONGEST_S
from ._steps import Notifier

T = TypeVar("T")


class _Inbox:
    """The notifier that the tasks of one event loop share.

    Only the loop refers to it between two calls, so it ends with the loop, or else with the client.
    """

    def __init__(self, engine: Engine, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self.notifier = Notifier(engine)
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
