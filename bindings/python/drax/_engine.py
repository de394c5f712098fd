"""Wraps one libdrax client.

A thread of libdrax sends, receives, retries and renews, and never calls into Python. An operation
asks libdrax for the state of an object without waiting, and sleeps until that state may have
changed (_steps.py). So no operation depends on another Python thread, task or event loop. A thread
without an event loop first waits briefly inside libdrax, where it does the network work itself.
That is enough for most requests, and saves ten calls into C and two context switches.

A fork is detected by the process id, because a server written in C does not run Python's hooks.
"""

import atexit
import contextlib
import enum
import math
import os
import threading
import types
from collections.abc import Callable, Generator, Sequence
from typing import Any, ClassVar, NamedTuple, Protocol, Self, TypeVar

from . import _native
from ._handle import Handle
from ._native import Kind, ffi, lib, text_of
from ._node import AnyNode, EmbeddedNode, SharedNode
from ._sleep import brief_wait_ms, now
from ._values import Result, Text, encode, keys_needed, milliseconds, names_text, optional
from .errors import Closed, Error, Full, Interrupted, KeyNotFound, Timeout, Unavailable, Usage

T = TypeVar("T")

_CLOSED = "the client is closed"
_PENDING = 1  # DRAX_FUTURE_PENDING
_PAGE = 2  # DRAX_FUTURE_PAGE
_OVERDUE_S = 0.01  # the pause between polls of a future whose time is up
_FAILURE_POLL_S = 0.25  # nothing wakes a waiting call when a shared node fails
_START_POLL_S = 0.001, 0.1  # nor when a node has started; the first and the longest pause
_EXPLAIN_S = 0.1  # how much later a call fails if the node hangs instead of telling its state
_FUTURE_CALLBACK = lib.drax_future_callback()


class Direct(enum.Enum):
    """Why a direct get has no result."""

    WOULD_WAIT = enum.auto()


class Subject(Protocol):
    """Something to wait for. Notifiers report its changes under `address`."""

    @property
    def address(self) -> Any:
        ...


class Wait(NamedTuple):
    """A request to sleep until `address` is reported, for at most `seconds`. It may end early."""

    engine: "Engine"
    address: Any
    seconds: float


Steps = Generator[Wait | None, None, T]  # None lets other tasks or greenlets run


class Engine:
    exiting_thread: ClassVar[int | None] = None  # the thread that closes the clients at exit

    def __init__(
        self, target: AnyNode | str | None, timeout: float, discovery: bool | None
    ) -> None:
        timeout_ms = milliseconds(timeout, "timeout")
        self._node: AnyNode | None = None
        if target is None or isinstance(target, str):
            self.client = _client_new(target)
            self.endpoints = text_of(self.client.call(lib.drax_endpoints))
        else:
            self._node, self.client, self.endpoints = target, target.client, target.home
        self.client.call(lib.drax_timeout_set, timeout_ms)
        if discovery is not None:
            self.client.call(lib.drax_discovery_set, bool(discovery))
        self.timeout, self._timeout_ms = timeout_ms / 1000, timeout_ms
        self._has_direct_gets = isinstance(target, EmbeddedNode)
        self.at_close: set[Callable[[], object]] = set()
        self.blocks: dict[object, Any] = {}  # the claims of open `with` blocks (_grant.py)
        self.closed = False
        self._process = 0  # where libdrax's thread has been started
        self.started = 0.0  # and when
        self._served = 0  # the process that has waited for the node's start
        _engines.add(self)

    def enter(self) -> None:
        """Prepares the client for use in this process. Raises Closed."""
        if self.closed:
            raise Closed(_CLOSED)
        if self._process != os.getpid():
            if self._node:
                self._node.enter()
            self.client.close_inherited("it belongs to the parent process")
            self.check(self.client.call(lib.drax_thread_start, lib.DRAX_THREAD_DRIVES))
            self.started, self._process = now(), os.getpid()

    def check(self, code: int) -> None:
        """Raises the error of the libdrax function that has just returned `code`, if any."""
        if code == Interrupted.code and self.closed:  # `close` has cancelled a request for a lock
            raise Closed(_CLOSED)
        if code < 0:
            detail = _native.detail_new()
            self.client.call(lib.drax_error_detail, detail, len(detail))
            if self._node:
                self._node.check_failure()
            text = text_of(detail)
            if isinstance(self._node, SharedNode) and code in (Timeout.code, Unavailable.code):
                text = self._node.with_process(text)
            raise Error.of(code, text)

    def open(self, kind: Kind, constructor: Any, *arguments: Any) -> Handle:
        """Creates an object of the client. `arguments` are those between the client and `out`."""
        handle = Handle(kind, self.client)
        try:  # as a use of `handle`, or a close in another thread could destroy half an object
            self.check(handle.call(lambda _: self.client.call(constructor, *arguments, handle.out)))
        except BaseException:
            handle.close()
            raise
        handle.address = handle.out[0]
        return handle

    def notify(self, address: Any) -> None:
        """Wakes the operations that wait for `address`, after a change that Python has made."""
        self.client.ask(lib.drax_notify, address)

    def until(
        self, subject: Subject, found: Callable[[], T | None], timeout: float | None
    ) -> Steps[T | None]:
        """Returns the first result of `found` that is not None, or None after `timeout`."""
        deadline = math.inf
        if timeout is not None:
            deadline = now() + milliseconds(timeout, "timeout", zero=True) / 1000
        while True:
            self.enter()
            result = found()
            left = deadline - now()
            if result is not None or left <= 0:
                return result
            yield Wait(self, subject.address, left)

    def pause(self, seconds: float) -> Steps[None]:
        """Sleeps, unless the client is closed meanwhile."""
        return self.until(types.SimpleNamespace(address=self.client.out), lambda: None, seconds)

    def answer(
        self, subject: Subject, found: Callable[[], T | None], timeout: float | None
    ) -> Steps[T | None]:
        """As `until`, for something that a node must send. Raises a shared node's failure."""
        steps = self.until(subject, found, timeout)
        return _unless_failed(steps, self._node) if isinstance(self._node, SharedNode) else steps

    def start_wait(self) -> Steps[None]:
        """Waits while the node removes expired keys, before the timeout of a process's first call.

        Later calls keep their timeouts, because a takeover finds only the keys of a moment.
        """
        if self._served == os.getpid():
            return
        pause, longest = _START_POLL_S
        while self._node and not self.closed and self._node.is_starting():
            yield Wait(self, self.client.out, pause)
            pause = min(1.2 * pause, longest)
        self._served = os.getpid()

    def seconds(self, timeout: float | None) -> float:
        """Validates the timeout of a call, which defaults to that of the client."""
        return self.timeout if timeout is None else milliseconds(timeout, "timeout") / 1000

    def call(
        self,
        method: str,
        kind: int,
        params: Sequence[object],
        timeout: float | None = None,
        all_of: str | None = None,
        **options: Any,
    ) -> Steps[Result]:
        """With `all_of`, libdrax reads all pages of the result's array of that name."""
        timeout_ms = None if timeout is None else milliseconds(timeout, "timeout")
        if not self._may_send():
            yield from self._send_wait()
        options["timeout_ms"] = timeout_ms
        if all_of:
            options["all_pages"] = True
        try:
            with Future(self, Handle(_native.FUTURE, self.client)) as future:
                result = future.call(method, kind, params, options)
                if result is None:
                    result = yield from self._outcome(future, self.seconds(timeout))
                if all_of and future.continues:
                    result = yield from self._joined(future, result, all_of)
                return result
        except (Timeout, Unavailable) as error:
            raise (yield from self.explained(error))
        except KeyNotFound as error:
            error.args = (f"{error}: {names_text(keys_needed(method, params))}",)
            raise

    def get(
        self, key: Text, stale: bool, revision: int | None, timeout: float | None
    ) -> Steps[bytes | None]:
        """Returns the value, or None if the key is missing. This is faster than `call`, because it
        builds no items and no result if the value arrives within the brief wait."""
        name, room = encode(key), _native.new(_native.VALUE)
        options = ("stale", bool(stale)), ("revision", optional(revision, "revision"))
        params, out = (name, len(name)), (room, _native.VALUE_BYTES)
        try:
            found = yield from self._brief(lib.drax_future_get, params, options, out, timeout)
        except KeyNotFound:
            return None
        if isinstance(found, int):
            return _native.unpack(room, found) if found >= 0 else None
        return found["value"]

    def put(
        self, key: bytes, value: bytes, ttl_ms: int | None, timeout: float | None
    ) -> Steps[int]:
        """Returns the key's new index. This is faster than `call`, as `get` is."""
        params, options = (key, len(key), value, len(value)), (("ttl_ms", ttl_ms),)
        found = yield from self._brief(lib.drax_future_put, params, options, (), timeout)
        return found if isinstance(found, int) else found["index"]

    def _brief(
        self,
        function: Any,
        params: tuple[object, ...],
        options: tuple[tuple[str, object], ...],
        room: tuple[object, ...],
        timeout: float | None,
    ) -> Steps[int | Result]:
        """Returns the number from drax_future_get or _put, which may be the code of KeyNotFound, or
        else the whole result."""
        timeout_ms = self._timeout_ms if timeout is None else milliseconds(timeout, "timeout")
        if not self._may_send():
            yield from self._send_wait()
        chosen = _native.option_items(*options, ("timeout_ms", timeout_ms))
        wait_ms, handle = brief_wait_ms(), Handle(_native.FUTURE, self.client)
        try:
            request = *params, chosen.array, wait_ms, handle.out, *room
            code = handle.wait(self.client, function, *request)
            if code >= 0 or code == KeyNotFound.code:
                return code
            if code != Full.code:
                self.check(code)
            handle.address, future = handle.out[0], Future(self, handle)
            result = future.poll() if wait_ms else None  # a large value may have arrived
            return result or (yield from self._outcome(future, timeout_ms / 1000))
        except (Timeout, Unavailable) as error:
            raise (yield from self.explained(error))
        finally:
            handle.close()

    def _may_send(self) -> bool:
        """False before this process's first call. Raises a shared node's failure."""
        if self.closed or not self._served == self._process == os.getpid():
            return False
        if isinstance(self._node, SharedNode):
            self._node.check_failure()  # another store may be listening in its directory
        return True

    def _send_wait(self) -> Steps[None]:
        while not self._may_send():
            yield from self.start_wait()
            self.enter()

    def _joined(self, future: "Future", whole: Result, array: str) -> Steps[Result]:
        """Copies a long result while libdrax reads on, and lets other tasks run in between."""
        while future.continues:
            yield None
            part = future.poll(brief_wait_ms())
            if part is None:
                part = yield from self._outcome(future, self.timeout)
            if whole and part:
                whole[array] += part[array]
            else:
                whole = part
        return whole

    def _outcome(self, future: "Future", seconds: float) -> Steps[Result]:
        yield Wait(self, future.handle.address, 0)  # subscribes, because the caller has just polled
        result = yield from self.answer(future.handle, future.poll, seconds)
        while result is None:  # libdrax is about to end the call, or reads a long list
            result = yield from self.answer(future.handle, future.poll, _OVERDUE_S)
        return result

    def explained(self, error: Error) -> Steps[Error]:
        """Adds to the error what the embedded node waits for, if it is not ready. Unlike `explain`,
        this asks with an ordinary request, so that it blocks no event loop."""
        if self._node:
            options = {"timeout_ms": milliseconds(_EXPLAIN_S, "timeout")}
            handle = Handle(_native.FUTURE, self.client)
            with contextlib.suppress(Error), Future(self, handle) as status:
                found = status.call("status", lib.DRAX_READ, [], options)
                found = found or (yield from self._outcome(status, _EXPLAIN_S))
                if not found.get("serves", True):  # a node of 0.10.0 does not say
                    error.args = (f"{error}; {found['explanation']}",)
        return error

    def get_direct(
        self, attempt: Any, key: Text, stale: bool, timeout: float | None, read: Callable[[Any], T]
    ) -> T | Direct | None:
        """Returns `read` of the result of the drax_..._try function `attempt`, or None if the key
        is missing. The caller must then let other tasks run, or a loop of gets would starve them,
        and could not be cancelled."""
        if not self._has_direct_gets:
            return Direct.WOULD_WAIT
        if timeout is not None:
            self.seconds(timeout)  # an invalid timeout raises on either path
        name, options = encode(key), _native.STALE if stale else ffi.NULL
        self.enter()
        out, call = _native.new(_native.RESULT_POINTER), self.client.call
        try:
            if attempt is lib.drax_get_try_copy:  # a small value then takes only this one call
                room = _native.new(_native.VALUE)
                code = call(attempt, name, len(name), options, room, _native.VALUE_BYTES, out)
                if code >= 0:
                    return _native.unpack(room, code)
            else:
                code = call(attempt, name, len(name), options, out)
            if out[0]:
                return read(out[0])
        finally:
            if out[0]:
                lib.drax_result_destroy(out)
        if code == KeyNotFound.code:
            return None  # raising would take longer than the get
        if code != Full.code:
            self.check(code)
        return Direct.WOULD_WAIT

    def close(self) -> None:
        """Ends all operations. Waits up to 2 s for the release of the locks."""
        if self.closed:
            return
        self.closed = True
        try:
            for end in self.at_close.copy():
                end()
        finally:
            _engines.discard(self)
            self.notify(ffi.NULL)
            self.client.close_all(_CLOSED)
            if self._node:
                self._node.close()


class Future:
    """The outcome of one call. Leaving `with` cancels the call if it has no outcome yet."""

    def __init__(self, engine: Engine, handle: Handle | None = None) -> None:
        """Give an empty `handle` for `call`, and none for `submit`."""
        self._engine, self._items = engine, _native.items_new()
        self.continues = False  # the last result was only a part, or {} if those so far are void
        self.handle = handle or engine.open(_native.FUTURE, lib.drax_future_new)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.handle.close()

    def submit(self, target: Handle, function: Any, *arguments: Any) -> None:
        """Calls a drax_..._submit function. `arguments` are those between `target` and `done`."""
        code = self.handle.call(
            lambda future: target.call(function, *arguments, _FUTURE_CALLBACK, future)
        )
        self._engine.check(code)

    def call(
        self, method: str, kind: int, params: Sequence[object], options: dict[str, Any]
    ) -> Result | None:
        """Sends a request, waits briefly, and returns as `poll` does."""
        items, chosen = _native.Items(params), _native.option_items(*options.items())
        handle, room = self.handle, (self._items, _native.RESULT_ITEMS)
        request = method.encode(), kind, items.array, chosen.array, brief_wait_ms(), handle.out
        code = handle.wait(self._engine.client, lib.drax_future_call, *request, *room)
        handle.address = handle.out[0]
        return self._read(code)

    def poll(self, wait_ms: int = 0) -> Result | None:
        """Returns the result, or None if there is none yet. Raises the error of the call."""
        room = self._items, _native.RESULT_ITEMS
        return self._read(self.handle.wait(self.handle, lib.drax_future_wait, wait_ms, *room))

    def result(self, timeout: float | None = None) -> Steps[Result | None]:
        """Without `timeout`, waits until libdrax ends the call by the call's own deadline."""
        try:
            if (found := self.poll(brief_wait_ms())) is not None:
                return found
            return (yield from self._engine.answer(self.handle, self.poll, timeout))
        except (Timeout, Unavailable) as error:
            raise (yield from self._engine.explained(error))

    def _read(self, code: int) -> Result | None:
        if code == _PENDING:
            return None
        self.continues = code == _PAGE
        if code:
            self._engine.check(code)
        return self.handle.call(lambda _: _native.items_value(self._items))


def _unless_failed(steps: Steps[T], node: SharedNode) -> Steps[T]:
    while True:
        try:
            wait = next(steps)
        except StopIteration as end:
            return end.value
        node.check_failure()
        yield wait and wait._replace(seconds=min(wait.seconds, _FAILURE_POLL_S))


def _client_new(endpoints: str | None) -> Handle:
    if endpoints is not None and "\0" in endpoints:
        raise Usage("endpoints must not contain NUL")
    text = ffi.NULL if endpoints is None else os.fsencode(endpoints)
    client, detail = Handle(_native.CLIENT), _native.detail_new()
    code = lib.drax_new(client.out, text)
    if code and lib.drax_endpoints_check(text, detail, len(detail)):
        raise Error.of(code, f"endpoints: {text_of(detail)}")
    _native.check(code)
    return client


_engines: set[Engine] = set()


@atexit.register
def _all_close() -> None:
    Engine.exiting_thread = threading.get_native_id()
    # Nodes come last, because other clients may need them to release their locks.
    for engine in sorted(_engines.copy(), key=lambda each: each._node is not None):
        engine.close()
