"""Wraps libdrax_node: a node in this process, its log, and snapshot files."""

import contextlib
import functools
import logging
import os
import sys
import threading
from collections.abc import Iterator
from typing import Any, NamedTuple

from . import _signals
from ._handle import Handle
from ._native import CLIENT, Kind, Owned, check, detail_new, ffi, symbols, text_of
from ._sleep import LONGEST_S, sleep
from .errors import Closed, InUse, Timeout, Usage

Path = str | os.PathLike[str]

_free = ffi.dlopen(None).free
_TEXT = ffi.typeof("char **")
_NODE = ffi.typeof("drax_node_t **")
_STANDBY = ffi.typeof("drax_node_standby_t **")
_OPTIONS = ffi.typeof("drax_node_options_t **")
_REVISION = ffi.typeof("uint64_t *")
_SAVED = ffi.typeof("drax_node_saved_t *")
_PIPE_BYTES = 1 << 20  # all that a pipe can hold, so that no read ends within a line
_LAST_LINES_S = 2  # limited, because a signal handler may close a node from within `logging`
_FORK_WAIT_S = 5  # limited, because the forking thread may hold a lock that the log line needs
_LEAVE_STEP_MS = 100  # Python handles signals only between two calls into C
_UWSGI_WARNING = (
    "drax: warning: a store is open before uWSGI has forked its workers, so a reload can abort "
    "the server. Start uWSGI with --lazy-apps"
)


class _Writing:
    """Makes a fork wait for a log line, because the stream would stay locked in the child."""

    def __init__(self) -> None:
        self.lock = threading.RLock()
        os.register_at_fork(
            before=self._hold, after_in_parent=self._release, after_in_child=self._renew
        )

    def _hold(self) -> None:
        self.lock.acquire(timeout=_FORK_WAIT_S)

    def _release(self) -> None:
        with contextlib.suppress(RuntimeError):  # the wait has timed out
            self.lock.release()

    def _renew(self) -> None:
        self.lock = threading.RLock()


_writing = _Writing()


def _uwsgi_parent() -> Any:
    """The module `uwsgi`, if uWSGI will fork its workers from this process. Otherwise None."""
    uwsgi: Any = sys.modules.get("uwsgi")
    if not hasattr(uwsgi, "worker_id") or uwsgi.worker_id() or uwsgi.mule_id():
        return None
    return uwsgi if uwsgi.masterpid() in (0, os.getpid()) else None  # and not a spooler


class _ErrorLog:
    """The node writes to standard error by itself."""

    def __init__(self) -> None:
        self.fd = os.dup(2)

    def close(self) -> None:
        os.close(self.fd)


class _PipeLog:
    """A pipe, and a thread that passes its lines to `logging`. The node never waits for Python."""

    def __init__(self) -> None:
        self._reader, self.fd = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        self._kept = os.dup(self._reader)  # no write may raise SIGPIPE after the thread has ended
        self._closing = False
        self._thread = threading.Thread(target=self._run, name="drax log", daemon=True)
        self._thread.start()

    def _run(self) -> None:
        with open(self._reader, "rb", buffering=0) as pipe:
            last = False
            while not last:
                sleep(self._reader, 0 if self._closing else LONGEST_S)
                last = self._closing
                for line in filter(None, (pipe.read(_PIPE_BYTES) or b"").splitlines()):
                    level, _, text = line.decode(errors="replace").partition(" ")
                    with _writing.lock, contextlib.suppress(Exception):  # of the handlers
                        logging.getLogger("drax").log(getattr(logging, level.upper()), "%s", text)

    def close(self) -> None:
        self._closing = True
        with contextlib.suppress(OSError):  # the thread is awake
            os.write(self.fd, b"\n")  # closing would not wake it while a forked child has the pipe
        os.close(self.fd)
        os.close(self._kept)
        with contextlib.suppress(RuntimeError):  # a `__del__` method can run in that thread
            self._thread.join(_LAST_LINES_S)


_Log = _ErrorLog | _PipeLog


def _log_open() -> _Log:
    """uWSGI forks without Python's handlers, so a thread at work would hang the new worker."""
    return _ErrorLog() if _uwsgi_parent() else _PipeLog()


def _host_check() -> None:
    if uwsgi := _uwsgi_parent():
        uwsgi.log(_UWSGI_WARNING)


def _text(value: object) -> bytes:
    """A setting or a path, as draxd's command line would have it."""
    if isinstance(value, bool):
        return b"on" if value else b"off"
    if isinstance(value, (list, tuple)):
        return b",".join(map(_text, value))
    text = os.fsencode(value if isinstance(value, (bytes, os.PathLike)) else str(value))
    if b"\0" in text:
        raise Usage("a setting or a path must not contain NUL")
    return text


@contextlib.contextmanager
def _options(home: Path, settings: dict[str, object], log: _Log) -> Iterator[Any]:
    lib = symbols(node=True)
    with Owned(Kind(_OPTIONS, lib.drax_node_options_destroy), lib.drax_node_options_new()) as out:
        for name, value in [*settings.items(), ("home", os.fspath(home))]:
            if value is not None:
                flag = _text(name.replace("_", "-"))
                check(lib.drax_node_options_set(out[0], flag, _text(value)))
        unbound = not (settings.get("addr") or settings.get("peer"))
        lib.drax_node_options_unbound_set(out[0], unbound)
        lib.drax_node_options_start_wait_set(out[0], False)  # see Engine.start_wait
        lib.drax_node_options_log_pipe_set(out[0], log.fd)
        yield out[0]


def _stop(kind: str, process: int, log: _Log, node: Any) -> None:
    """Stops the node or standby at `node[0]`, whose functions begin with `kind`, and closes `log`.

    Only Ctrl-C ends the stop-wait. Any other exception from a signal handler is raised after it.
    """
    if process != os.getpid():
        return
    lib = symbols(node=True)
    leave, hurry, stop = (getattr(lib, f"{kind}_{verb}") for verb in ("leave", "hurry", "stop"))
    with contextlib.closing(log):
        try:
            while node[0] and not _signals.ctrl_c_pressed() and not leave(node[0], _LEAVE_STEP_MS):
                pass
        finally:
            if node[0] and _signals.ctrl_c_pressed():
                hurry(node[0])
            stop(node)


class EmbeddedNode:
    """A running node. An Engine takes over its `client`, and closes the node after the client."""

    def __init__(self, home: Path, settings: dict[str, object]) -> None:
        _host_check()
        self.home = os.path.abspath(home)
        self._lib, self._process, log = symbols(node=True), os.getpid(), _log_open()
        stop = functools.partial(_stop, "drax_node", self._process, log)
        self._node, self.client = Handle(Kind(_NODE, stop)), Handle(CLIENT)
        detail = detail_new()
        try:
            with _options(home, settings, log) as options:
                code = self._lib.drax_node_start(self._node.out, options, detail, len(detail))
            if code == InUse.code and "lock file" in text_of(detail):
                advice = "to use it from several processes, pass shared=True to drax.open"
                raise InUse(f"{text_of(detail)}; {advice}")
            check(code, text_of(detail))
            check(self._node.call(self._lib.drax_node_store, self.client.out))
        except BaseException:
            self.close()
            raise

    def enter(self) -> None:
        if self._process != os.getpid():
            advice = f"open it with shared=True, or use drax.connect({self.home!r}) in a worker"
            raise Closed(f"the node runs only in the process that opened it; {advice}")

    def is_starting(self) -> bool:
        return self._node.call(self._lib.drax_node_starting)

    def awaits_data(self) -> bool:
        """One step of the wait of a fleet's first start. Raises Timeout after `start_wait`."""
        detail = detail_new()
        code = self._node.call(self._lib.drax_node_start_poll, detail, len(detail))
        return check(code, text_of(detail)) > 0

    def check_failure(self) -> None:
        """Raises the reason why the node has ended by itself, if it has."""
        detail = detail_new()
        code = self._node.call(self._lib.drax_node_end_wait, 0, detail, len(detail))
        if code != Timeout.code:
            check(code, text_of(detail))

    def is_ready(self, voters: int) -> bool:
        self.check_failure()
        if voters:
            return self._node.call(self._lib.drax_node_voters_wait, voters, 0) == 0
        return self._node.call(self._lib.drax_node_ready_wait, 0) == 0

    def explain(self) -> str:
        self.enter()
        text = detail_new()
        self._node.call(self._lib.drax_node_explain, text, len(text))
        return text_of(text)

    def metrics(self) -> str:
        out = ffi.new(_TEXT)
        try:
            check(self._node.call(self._lib.drax_node_metrics, out))
            return text_of(out[0])
        finally:
            _free(out[0])

    def close(self) -> None:
        self._node.close_all("the node is closed")


class _Standby:
    """The standby of one process, with its log."""

    def __init__(
        self, parent: Any, home: Path, settings: dict[str, object], timeout_ms: int
    ) -> None:
        lib, log = symbols(node=True), _log_open()
        stop = functools.partial(_stop, "drax_node_standby", os.getpid(), log)
        self.handle, detail = Handle(Kind(_STANDBY, stop)), detail_new()
        try:
            with _options(home, settings, log) as options:
                code = lib.drax_node_standby_start(
                    self.handle.out, options, parent, timeout_ms, detail, len(detail)
                )
            check(code, text_of(detail))
        except BaseException:
            self.handle.close()
            raise


class SharedNode:
    """As EmbeddedNode, but it runs in any one of the processes that have opened it.

    A thread of libdrax_node takes over, because Python's threads may be greenlets or not run.
    """

    def __init__(self, home: Path, settings: dict[str, object], timeout_ms: int) -> None:
        _host_check()
        self._lib, self.client = symbols(node=True), Handle(CLIENT)
        self._newest = _Standby(ffi.NULL, home, settings, timeout_ms).handle
        self._standbys = {os.getpid(): self._newest}
        self._closed = False
        try:
            self.home = os.path.realpath(home)
            # The ending keeps a comma in the path from beginning a list of addresses.
            check(symbols(node=False).drax_new(self.client.out, _text(self.home) + b"/."))
        except BaseException:
            self.close()
            raise

    def enter(self) -> Handle:
        """Returns the standby of this process. A forked child gets one at its first call."""
        process = os.getpid()
        if process not in self._standbys:
            new = self._newest.call(_Standby, self.home, {}, 0).handle
            self._newest = self._standbys.setdefault(process, new)
            if self._newest is not new or self._closed:  # another thread was faster
                new.close()
        return self._standbys[process]

    def is_starting(self) -> bool:
        return self.enter().call(self._lib.drax_node_standby_starting)

    def awaits_data(self) -> bool:
        standby, poll, detail = self.enter(), self._lib.drax_node_standby_start_poll, detail_new()
        code = self.client.call(lambda store: standby.call(poll, store, detail, len(detail)))
        return check(code, text_of(detail)) > 0

    def check_failure(self) -> None:
        """Raises the reason why no process runs the node, unless one is taking over."""
        standby = self._standbys.get(os.getpid())
        if standby and standby.call(self._lib.drax_node_standby_check, ffi.NULL, 0):
            detail = detail_new()
            code = standby.call(self._lib.drax_node_standby_check, detail, len(detail))
            check(code, text_of(detail))

    def with_process(self, text: str) -> str:
        """Adds the node's process if it is another, because that one may be stopped."""
        standby = self._standbys.get(os.getpid())
        process = standby.call(self._lib.drax_node_standby_process) if standby else 0
        if process in (0, os.getpid()):
            return text
        return f"{text} (the node runs in process {process})"

    def _ask(self, voters: int) -> tuple[bool, str]:
        standby, ask, text = self.enter(), self._lib.drax_node_standby_ready, detail_new()
        ready = self.client.call(lambda store: standby.call(ask, store, voters, text, len(text)))
        return ready, text_of(text)

    def is_ready(self, voters: int) -> bool:
        ready, _ = self._ask(voters)
        self.check_failure()
        return ready

    def explain(self) -> str:
        ready, text = self._ask(0)
        return text if ready else self.with_process(text)

    def close(self) -> None:
        self._closed = True
        self._newest.close_all("the node is closed")


AnyNode = EmbeddedNode | SharedNode


def _file_call(source: Any, function: Any, file: Path) -> int:
    revision, detail = ffi.new(_REVISION), detail_new()
    code = function(source, _text(os.fspath(file)), revision, detail, len(detail))
    check(code, text_of(detail))
    return revision[0]


def save(client: Handle, file: Path) -> int:
    return client.call(_file_call, symbols(node=True).drax_node_snapshot_save, file)


def restore(file: Path, home: Path) -> int:
    """Creates the data directory `home` from a backup, and returns the revision at which the
    restored cluster starts, which is far above the backup's.

    Restore only one node, and let the others join it with empty directories, because each restored
    directory is a cluster of its own.
    """
    with contextlib.closing(_log_open()) as log, _options(home, {}, log) as options:
        return _file_call(options, symbols(node=True).drax_node_restore_by_clock, file)


class Saved(NamedTuple):
    """The end of a saved node's log. Of several, `max` gives the one with the newest data."""

    term: int
    log_index: int
    revision: int


def save_stopped(file: Path, home: Path) -> Saved:
    """Saves the data of the node in `home` to `file`, for `restore`. It needs no quorum,
    and does not change `home`. Damaged data is left out, with a warning to the logger `drax`.
    The call then writes `file`, unless that is a snapshot already, and raises Storage.
    The node need not be stopped, but the call raises InUse if it writes meanwhile."""
    saved, detail, name = ffi.new(_SAVED), detail_new(), _text(os.fspath(file))
    with contextlib.closing(_log_open()) as log, _options(home, {}, log) as options:
        code = symbols(node=True).drax_node_save(options, name, saved, detail, len(detail))
    check(code, text_of(detail))
    return Saved(saved.term, saved.index, saved.revision)


def new_key(file: Path) -> None:
    """Creates a cluster secret file, for the setting `key`. Raises InUse if the file exists."""
    detail = detail_new()
    code = symbols(node=False).drax_key_new(_text(os.fspath(file)), detail, len(detail))
    check(code, text_of(detail))
