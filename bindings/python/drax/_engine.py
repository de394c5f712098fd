"""Wraps one libdrax client, and routes its callbacks to Python objects.

Invariants
 1. The client, its watches and its locks are used only under `mutex`, and never block there. So
    callbacks run under it too, and nothing is freed while another thread uses it.
 2. C refers to a listener by a number. A callback for a listener that has left is dropped.
"""

import atexit
import collections
import itertools
import os
import threading
from collections.abc import Callable, Sequence
from typing import Any

from . import _native
from ._native import DETAIL_BYTES, ffi, lib, text_of
from ._steps import Flag, Steps
from ._values import Result, milliseconds
from .errors import Closed, Error, Full, Usage

_numbers = itertools.count(1)
_listeners: dict[int, Any] = {}
_engines: set["Engine"] = set()
_escaped = threading.local()


class Listener:
    """An object that receives libdrax's callbacks, from its creation until `leave`."""

    def __init__(self, engine: "Engine") -> None:
        self.engine = engine
        self._number = next(_numbers)
        self.arg = ffi.cast("void *", self._number)
        _listeners[self._number] = engine.listeners[self._number] = self

    def leave(self) -> None:
        _listeners.pop(self._number, None)
        self.engine.listeners.pop(self._number, None)

    def end(self, error: Error) -> None:
        """Leaves, frees the object's resources in C, and passes `error` to any waiting caller."""
        raise NotImplementedError


def callback(signature: str, method: str) -> Any:
    """A C function that calls this method of the listener that its first argument names."""

    def dispatch(arg: Any, *rest: Any) -> None:
        if listener := _listeners.get(int(ffi.cast("uintptr_t", arg))):
            getattr(listener, method)(*rest)

    def keep(_kind: object, error: BaseException, _traceback: object) -> None:
        _escaped.error = error  # no exception passes through C, not even KeyboardInterrupt

    return ffi.callback(signature, dispatch, onerror=keep)


_ON_DONE = callback("drax_done_fn *", "on_done")


class Call(Listener):
    """One call of a drax_..._submit function. `arguments` do not include the callback."""

    def __init__(self, engine: "Engine", function: Any, *arguments: Any) -> None:
        super().__init__(engine)
        self._function, self._arguments = function, arguments
        self._outcome: Result | Error = {}
        self.done = Flag()

    def submit(self, *, patient: bool = False) -> bool:
        """Returns False if the call is `patient` and the client is full, so it must be retried."""
        code = self._function(*self._arguments, _ON_DONE, self.arg)
        if code == Full.code and patient:
            return False
        if code:
            self.end(self.engine.error(code))
        return True

    def on_done(self, code: int, detail: Any, result: Any) -> None:
        if code:
            self.end(Error.of(code, text_of(detail)))
            return
        self._outcome = _native.field_value(lib.drax_result_map(result))
        self.leave()
        self.done.set()

    def end(self, error: Error) -> None:
        self._outcome = error
        self.leave()
        self.done.set()

    def result(self) -> Steps[Result]:
        yield from self.done.wait()
        if isinstance(self._outcome, Error):
            raise self._outcome
        return self._outcome


def _client_new(endpoints: str | None) -> Any:
    if endpoints is not None and "\0" in endpoints:
        raise Usage("endpoints must not contain NUL")
    text = ffi.NULL if endpoints is None else os.fsencode(endpoints)
    out, detail = ffi.new("drax_t **"), ffi.new("char[]", DETAIL_BYTES)
    code = lib.drax_new(out, text)
    if code and lib.drax_endpoints_check(text, detail, len(detail)):
        raise Error.of(code, f"endpoints: {text_of(detail)}")
    _native.check(code)
    return out


class Engine:
    def __init__(self, endpoints: str | None, timeout: float) -> None:
        timeout_ms = milliseconds(timeout, "timeout")
        self._out = _client_new(endpoints)
        lib.drax_timeout_set(self._out[0], timeout_ms)
        self.endpoints = text_of(lib.drax_endpoints(self._out[0]))
        self.timeout = timeout
        self.mutex = threading.RLock()
        self.listeners: dict[int, Listener] = {}
        self._backlog: collections.deque[Call] = collections.deque()
        self._closed = self._inherited = False
        self._driver: object = None
        self._driver_stop: Callable[[], object] | None = None
        _engines.add(self)

    @property
    def handle(self) -> Any:
        if self._closed:
            raise Closed("the client is closed")
        if self._inherited:
            self._inherited = False
            self._listeners_end("the call was started by the parent process")
        return self._out[0]

    def error(self, code: int) -> Error:
        """The exception for the call that has just failed in this thread."""
        detail = ffi.new("char[]", DETAIL_BYTES)
        lib.drax_error_detail(self._out[0], detail, len(detail))
        return Error.of(code, text_of(detail))

    def call(
        self, method: str, kind: int, params: Sequence[object], **options: Any
    ) -> Steps[Result]:
        arguments = _native.request_new(method, kind, params), _native.options_new(options)
        with self.mutex:
            call = Call(self, lib.drax_request_submit, self.handle, *arguments)
            if self._backlog or not call.submit(patient=True):
                self._backlog.append(call)
        try:
            return (yield from call.result())
        except GeneratorExit:
            call.end(Closed("nobody waits for it"))  # if it is in the backlog, it is never sent
            raise

    def drive(self, driver: object, start: Callable[["Engine", int], Callable[[], object]]) -> None:
        """Makes `driver` drive the client, unless it already does.

        `start` receives its own descriptor, must call `process` whenever that is readable, and
        returns a function that stops it.
        """
        if self._driver is driver:
            return
        with self.mutex:
            if self._driver is not driver and not self._closed:
                self._driver_end()
                self._driver_stop = start(self, os.dup(_native.check(lib.drax_fd(self.handle))))
                self._driver = driver

    def process(self) -> None:
        with self.mutex:
            if not self._closed:
                lib.drax_process(self.handle)
            backlog = self._backlog
            while backlog and (backlog[0].done.is_set or backlog[0].submit(patient=True)):
                backlog.popleft()
        if error := vars(_escaped).pop("error", None):
            raise error

    def close(self) -> None:
        with self.mutex:
            if self._closed:
                return
            self._closed = True
            _engines.discard(self)
            self._driver_end()
            self._listeners_end("the client is closed")
        lib.drax_destroy(self._out)  # waits until the locks are released

    def _driver_end(self) -> None:
        stop, self._driver, self._driver_stop = self._driver_stop, None, None
        if stop:
            stop()

    def _listeners_end(self, why: str) -> None:
        self._backlog.clear()
        while self.listeners:
            self.listeners.popitem()[1].end(Closed(why))

    def inherit(self) -> None:
        """In the child of a fork, where no other thread is left."""
        self.mutex = threading.RLock()
        self._driver = self._driver_stop = None
        self._inherited = True


def _all_inherit() -> None:
    for engine in _engines:
        engine.inherit()


def _all_close() -> None:
    Flag.wakes = False  # a daemon thread that waits would only end with a traceback
    for engine in list(_engines):
        engine.close()
    Flag.wakes = True


os.register_at_fork(after_in_child=_all_inherit)
atexit.register(_all_close)
