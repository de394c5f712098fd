"""Owns the lifetime of libdrax's objects, without a mutex.

A signal handler or a `__del__` method can run between any two Python instructions, so it would
deadlock on a mutex that its own thread holds. Instead, every use of an object is recorded, and
whoever ends the last use of a closed object destroys it.

Invariants
 1. An object is destroyed once, after it was closed, and while no call and no child uses it.
 2. Only `wait` and the destruction of a client take time.

Python switches threads and runs signal handlers only around calls and loops. So only one caller of
`_reap` gets the destructor, and a `finally` can end its use before a KeyboardInterrupt strikes.
"""

import functools
import operator
import os
from collections.abc import Callable
from typing import Any

from ._native import Kind, ffi, new
from ._sleep import BRIEF_WAIT_MS, thread_sleep
from .errors import Closed

_GRACE_STEPS = BRIEF_WAIT_MS + 50
_GRACE_STEP_S = 0.001
_call: Callable[[Any], int] = operator.call


def _use() -> tuple[int, object]:
    """Stands for one call in progress, and names its process."""
    return os.getpid(), object()


class Handle:
    """A pointer to an object of libdrax. Its constructor in C must store the pointer in `out`."""

    def __init__(self, kind: Kind, parent: "Handle | None" = None) -> None:
        self.out = new(kind.pointer)
        self.address = ffi.NULL  # identifies the object to notifiers, even after its destruction
        self.closed = ""  # the reason
        self.lent: object = None  # memory that the object uses until it is destroyed
        self._destroy = kind.destroy
        self._parent = parent
        self._process = None if kind.survives_fork else os.getpid()
        self._uses: set[object] = set()  # calls in progress, and children
        if parent:
            parent._uses.add(self)

    def call(self, function: Callable[..., Any], *arguments: Any) -> Any:
        """Calls `function` with the pointer and `arguments`. Raises Closed."""
        use = _use()
        try:
            self._uses.add(use)
            if self.closed:
                raise Closed(self.closed)
            return function(self.out[0], *arguments)
        finally:
            self._uses.discard(use)
            if self.closed:
                self._reap()

    def wait(self, target: "Handle", function: Callable[..., int], *arguments: Any) -> int:
        """As `target.call`, for a C function that waits. `target` is this handle or its parent.

        `map` ends the use without a Python instruction after the function. So the handler of a
        signal that has come meanwhile finds the object unused, and can destroy it."""
        use = _use()
        end = functools.partial(self._uses.discard, use)
        try:
            self._uses.add(use)
            if self.closed or target.closed:
                raise Closed(self.closed or target.closed)
            waiting = functools.partial(function, target.out[0], *arguments)
            code, _ = map(_call, (waiting, end))
            return code
        finally:
            self._uses.discard(use)
            if self.closed:
                self._reap()

    def ask(self, function: Callable[..., Any], *arguments: Any) -> Any:
        """As `call`, but returns 0 if the object is closed."""
        try:
            return self.call(function, *arguments)
        except Closed:
            return 0

    def close(self, reason: str = "it is closed") -> None:
        self.closed = self.closed or reason
        self._reap()

    def close_all(self, reason: str) -> None:
        """Closes the children too. Gives other threads a moment to end their calls, so that the
        object has normally been destroyed when this returns."""
        use = _use()
        try:
            self._uses.add(use)
            self.closed = reason
            self._inherited_calls_forget()
            for child in self._children():
                child.close(reason)
            for _ in range(_GRACE_STEPS):
                if len(self._uses) == 1:
                    break
                thread_sleep(-1, _GRACE_STEP_S)
        finally:
            self._uses.discard(use)
            self._reap()

    def close_inherited(self, reason: str) -> None:
        """Closes the children that another process created before it forked this one."""
        self._inherited_calls_forget()
        for child in self._children():
            if child._process not in (None, os.getpid()):
                child.close(reason)

    def _inherited_calls_forget(self) -> None:
        """A forked child lacks its parent's other threads, so their calls would never end."""
        for handle in self, *self._children():
            for use in handle._uses.copy():
                if isinstance(use, tuple) and use[0] != os.getpid():
                    handle._uses.discard(use)

    def _children(self) -> list["Handle"]:
        return [use for use in self._uses.copy() if isinstance(use, Handle)]

    def _reap(self) -> None:
        """Destroys the object if it is closed and unused."""
        if not self.closed or self._uses:
            return
        destroy, self._destroy = self._destroy, None
        if not destroy:
            return
        try:
            destroy(self.out)
        finally:
            if self._parent:
                self._parent._uses.discard(self)
                self._parent._reap()
