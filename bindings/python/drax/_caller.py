"""Identifies the task, greenlet or thread that makes a call, and those that started it.

asyncio copies the context variables of a task into each task that it starts, and into the thread of
`to_thread`. So a variable tells a caller who its ancestors are, as far as they have identified
themselves. An ordinary thread or greenlet starts without ancestors.
"""

import contextvars
import sys
import threading
import weakref
from typing import Any

from ._sleep import running_loop

_GENERATIONS = 32  # a task that starts its own successor would otherwise collect them forever


class _Thread:
    """Identifies a thread. Unlike a thread id, it is never reused."""


class Caller:
    """A task, a greenlet, a thread, or one call of `to_thread`."""

    def __init__(self, runner: object) -> None:
        self.runner: weakref.ref[Any] = weakref.ref(runner)
        self.is_thread = isinstance(runner, _Thread)

    def finished(self) -> bool:
        runner: Any = self.runner()
        if runner is None or self.is_thread:
            return runner is None
        greenlets = sys.modules.get("greenlet")
        is_greenlet = greenlets and isinstance(runner, greenlets.greenlet)
        return runner.dead if is_greenlet else runner.done()


Lineage = tuple[Caller, ...]  # a caller, its parent, and so on

_threads = threading.local()
_lineage: contextvars.ContextVar[Lineage] = contextvars.ContextVar("drax callers", default=())


def _runner() -> object:
    if running_loop() and (task := sys.modules["asyncio"].current_task()):
        return task
    greenlets = sys.modules.get("greenlet")
    if greenlets and (current := greenlets.getcurrent()).parent is not None:
        return current
    return vars(_threads).setdefault("thread", _Thread())


def lineage() -> Lineage:
    """The current caller and its ancestors. Tasks that it starts from now on descend from it."""
    runner, callers = _runner(), _lineage.get()
    if not callers or callers[0].runner() is not runner:
        callers = (Caller(runner), *callers[: _GENERATIONS - 1])
        _lineage.set(callers)
    return callers
