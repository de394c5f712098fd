"""Cleaning up behind an object that the program has dropped."""

import _thread
import weakref
from collections.abc import Callable


def when_dropped(owner: object, close: Callable[[], object]) -> Callable[[], object]:
    """Has `close` called in a thread of its own, because the garbage collector may run anywhere:
    within a callback, or with any lock held. Returns what takes that back."""
    finalizer = weakref.finalize(owner, _thread.start_new_thread, close, ())
    finalizer.atexit = False
    return finalizer.detach
