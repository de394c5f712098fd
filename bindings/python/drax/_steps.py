"""Operations that are written once, and serve both threads and asyncio tasks.

An operation is a generator that yields whatever it has to wait for. A thread runs it with `block`,
a task with `suspend`. Neither waits in C, so Ctrl-C and cancellation end every wait; the generator
is then closed, and cleans up.
"""

import asyncio
import contextlib
import functools
import queue
from collections.abc import Callable, Generator, Iterator
from typing import ClassVar, TypeVar

from ._values import milliseconds

T = TypeVar("T")


class Flag:
    """Set once. It has no lock that a KeyboardInterrupt could leave held, as an Event has."""

    wakes: ClassVar[bool] = True

    def __init__(self) -> None:
        self.is_set = False
        self._wakers: list[Callable[[], object]] = []

    def set(self) -> None:
        self.is_set = True
        if Flag.wakes:
            for wake in self._wakers.copy():
                wake()

    def wait(self, timeout: float | None = None) -> "Steps[bool]":
        """False: the time is up."""
        if timeout is not None:
            timeout = milliseconds(timeout, "timeout", zero=True) / 1000
        yield self, timeout
        return self.is_set

    @contextlib.contextmanager
    def waking(self, wake: Callable[[], object]) -> Iterator[None]:
        self._wakers.append(wake)
        try:
            yield
        finally:
            self._wakers.remove(wake)


Steps = Generator[tuple[Flag, float | None], None, T]


def block(steps: Steps[T]) -> T:
    try:
        while True:
            _flag_wait(*next(steps))
    except StopIteration as end:
        return end.value
    finally:
        steps.close()


def _flag_wait(flag: Flag, timeout: float | None) -> None:
    gate: queue.SimpleQueue[None] = queue.SimpleQueue()
    with flag.waking(functools.partial(gate.put, None)), contextlib.suppress(queue.Empty):
        if not flag.is_set:
            gate.get(timeout=timeout)


async def suspend(steps: Steps[T]) -> T:
    try:
        while True:
            await _flag_await(*next(steps))
    except StopIteration as end:
        return end.value
    finally:
        steps.close()


async def _flag_await(flag: Flag, timeout: float | None) -> None:
    loop, gate = asyncio.get_running_loop(), asyncio.Event()
    with flag.waking(lambda: loop.is_closed() or loop.call_soon_threadsafe(gate.set)):
        if not flag.is_set:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(timeout):
                    await gate.wait()
