"""What a node with `voters` must know about signals, and about the servers that handle them.

libdrax_node takes SIGTERM if the program has not. Its handler also works while the main thread is
blocked in C, which a handler in Python does not. If a server's private names change, the node only
loses what it has learnt from them.
"""

import contextlib
import functools
import signal
import sys
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

from ._native import ffi, symbols

_sigaction = ffi.dlopen(None).sigaction
_ACTION = ffi.typeof("void *[32]")  # larger than a struct sigaction, which begins with the handler
_ADDRESS = ffi.typeof("void *")
_SERVERS = (
    ("gunicorn.arbiter", "Arbiter", "handle_int"),
    ("uvicorn.server", "Server", "handle_exit"),
)

_ctrl_c = False  # a server has handled it, so no KeyboardInterrupt shows it


def _in_main_thread() -> bool:
    return threading.current_thread() is threading.main_thread()


def _action(number: int) -> Any:
    found = ffi.new(_ACTION)
    _sigaction(number, ffi.NULL, found)
    return found


def _handler_set(number: int, handler: Any) -> None:
    """Changes only Python's handler, and not the kernel's handler or its flags."""
    action = _action(number)
    signal.signal(number, handler)
    _sigaction(number, action, ffi.NULL)


def _owner(number: int) -> Any:
    """The object whose method handles the signal, or None."""
    handler = signal.getsignal(number)
    return getattr(getattr(handler, "func", handler), "__self__", None)


def _is_from(package: str, server: object) -> bool:
    return any(kind.__module__.startswith(f"{package}.") for kind in type(server).__mro__)


def _terminate(number: int, _frame: object) -> None:
    symbols(node=True).drax_node_sigterm(number)
    while True:
        time.sleep(1)


class _UvicornSignals(list[int]):
    """After its graceful stop, uvicorn restores the default action, and raises these again."""

    def __reversed__(self) -> Iterator[int]:
        if signal.getsignal(signal.SIGTERM) is signal.SIG_DFL:
            signal.signal(signal.SIGTERM, _terminate)
        return super().__reversed__()


def _noting_ctrl_c(handler: Any) -> Callable[..., None]:
    @functools.wraps(handler)
    def noting(*arguments: Any) -> None:
        global _ctrl_c
        _ctrl_c = _ctrl_c or signal.SIGTERM not in arguments
        handler(*arguments)

    return noting


@functools.cache
def _server_follow(module: str, kind: str, method: str) -> None:
    """For a server that loads the application first, and then sets its handlers."""
    with contextlib.suppress(AttributeError):
        server = getattr(sys.modules[module], kind)
        setattr(server, method, _noting_ctrl_c(getattr(server, method)))


def fleet_opened() -> None:
    """Python must know the handler, because servers restore the one they found and signal again."""
    taken = _action(signal.SIGTERM)[0] == ffi.cast(_ADDRESS, symbols(node=True).drax_node_sigterm)
    if _in_main_thread() and taken and signal.getsignal(signal.SIGTERM) is signal.SIG_DFL:
        _handler_set(signal.SIGTERM, _terminate)
    server = _owner(signal.SIGINT)
    if _is_from("uvicorn", server) and hasattr(server, "_captured_signals"):
        server._captured_signals = _UvicornSignals(server._captured_signals)
    if _in_main_thread() and (_is_from("uvicorn", server) or _is_from("gunicorn", server)):
        _handler_set(signal.SIGINT, _noting_ctrl_c(signal.getsignal(signal.SIGINT)))
    for place in _SERVERS:
        if place[0] in sys.modules:
            _server_follow(*place)


def ctrl_c_pressed() -> bool:
    """Whether the program is ending because of Ctrl-C."""
    failure = sys.exception() or getattr(sys, "last_value", None)
    while isinstance(failure, SystemExit):
        failure = failure.__context__
    cancelled = getattr(_owner(signal.SIGINT), "_interrupt_count", 0)  # by asyncio.run
    return _ctrl_c or isinstance(failure, KeyboardInterrupt) or cancelled > 0


def heartbeat() -> None:
    """gunicorn kills a worker that is silent for 30 s, and its node would begin the copy anew."""
    if _is_from("gunicorn.workers", worker := _owner(signal.SIGUSR1)):
        worker.notify()


@contextlib.contextmanager
def stops_noted() -> Iterator[list[int]]:
    """Lists the SIGINTs and SIGTERMs that the program's handlers get within the block."""
    arrived: list[int] = []
    handlers: dict[Any, Any] = {}

    def noting(number: int, frame: object) -> None:
        arrived.append(number)
        handlers[number](number, frame)

    try:
        for number in (signal.SIGINT, signal.SIGTERM) if _in_main_thread() else ():
            handler = signal.getsignal(number)
            if callable(handler) and handler not in (_terminate, signal.default_int_handler):
                handlers[number] = handler
                _handler_set(number, noting)
        yield arrived
    finally:
        for number, handler in handlers.items():
            if signal.getsignal(number) is noting:
                _handler_set(number, handler)
