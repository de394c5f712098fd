"""Cleans up after an object that the program has dropped."""

import _thread
import weakref
from collections.abc import Callable


def when_dropped(owner: object, close: Callable[[], object]) -> Callable[[], object]:
    """Arranges for `close` to be called on a separate thread, because the garbage collector may run
    anywhere: in a callback, or with any lock held. Returns a function that cancels this."""
    finalizer = weakref.finalize(owner, _thread.start_new_thread, close, ())
    finalizer.atexit = False
    return finalizer.detach
