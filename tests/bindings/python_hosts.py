"""python_hosts.py CASE: uses the Python binding where a program is hard to serve.

Each case is a process of its own. It exits with 0 if the binding worked, and may hang otherwise.
"""

import atexit
import ctypes
import gc
import importlib
import os
import resource
import signal
import sys
import threading
import time
from collections.abc import Callable
from typing import Any

PATIENCE_S = 100
LONG_S = 3600
PR_SET_MDWE, PR_MDWE_REFUSE_EXEC_GAIN = 65, 1


def connect() -> Any:
    """Imports the binding late, because some cases have to prepare the process."""
    return importlib.import_module("drax").connect(timeout=PATIENCE_S)


def fork_from_c() -> None:
    """Python's at-fork hooks do not run, as in uWSGI."""
    db = connect()
    cache, lock, lease = db.cache("fork/"), db.lock("fork.lock", ttl=LONG_S), db.lease(LONG_S)
    lock.acquire()
    lease.keep()
    db.put("fork/k", "1")
    child = ctypes.PyDLL(None).fork()
    if child == 0:
        assert (db.get("fork/k"), cache["fork/k"]) == (b"1", b"1")
        assert not lock.held and not lease.alive
        db.close()
        os._exit(0)
    assert os.waitpid(child, 0)[1] == 0
    db.put("fork/k", "2", fence=lock, lease=lease)


def fork_and_close() -> None:
    """A child that never uses the client has no threads, so it may close its descriptors."""
    with connect().cache("close/"):
        child = os.fork()
        if child == 0:
            time.sleep(1.5)
            os._exit(len(os.listdir("/proc/self/task")) - 1)
        assert os.waitpid(child, 0)[1] == 0


def at_every_line(action: Callable[[], object], work: Callable[[], object]) -> None:
    """Runs `work`, and `action` before each distinct line of the binding, as a signal could."""
    seen = set()

    def trace(frame: Any, _event: str, _argument: object) -> Any:
        place = frame.f_code, frame.f_lineno
        if "/drax/_" in frame.f_code.co_filename and place not in seen:
            seen.add(place)
            action()
        return trace

    sys.settrace(trace)
    work()
    sys.settrace(None)
    assert len(seen) > 50


def calls_inside_calls() -> None:
    """A signal handler or __del__ may call the client wherever the program is."""

    def work() -> None:
        with db.lock("inside.lock", ttl=LONG_S) as lock, db.watch("inside/") as watch:
            db.put("inside/k", "1", fence=lock)
            assert watch.get().value == b"1"
        cache.sync()

    db = connect()
    cache = db.cache("inside/")
    at_every_line(lambda: (db.exists("inside/k"), len(cache)), work)


def call_from_del() -> None:
    class Registration:
        def __init__(self) -> None:
            self.db, self.cycle = connect(), self
            self.db.put("del/k", "")

        def __del__(self) -> None:
            deleted.append(self.db.delete_tree("del"))

    deleted: list[int] = []
    Registration()
    gc.collect()
    assert deleted == [1]


def exit_while_a_daemon_waits() -> None:
    """The release at exit is not a loss."""

    def guard() -> None:
        lock.wait_lost()
        os._exit(1)

    thread = threading.Thread(target=guard, daemon=True)
    atexit.register(thread.join)  # runs after the binding's own handler
    lock = connect().lock("daemon", ttl=LONG_S)
    lock.acquire()
    thread.start()
    while sys._current_frames()[thread.ident or 0].f_code.co_name != "thread_sleep":
        time.sleep(0.01)


def green(spawn: Callable[..., Any], join: str) -> None:
    """Greenlets wait side by side, signals stay open, and their handlers can call the client."""

    def goodbye(*_: object) -> None:
        db.delete(name)
        os._exit(0)

    db, name = connect(), f"green/{join}"
    assert sys.modules["drax._sleep"].brief_wait_ms() == 0  # or one call would stop all greenlets
    resource.setrlimit(resource.RLIMIT_NOFILE, (128, 128))  # fewer than there are greenlets
    watches = [db.watch(name) for _ in range(150)]
    waiting = [spawn(watch.get) for watch in watches]
    time.sleep(0)
    db.put(name, "1")
    assert {getattr(each, join)().value for each in waiting} == {b"1"}
    assert not signal.pthread_sigmask(signal.SIG_BLOCK, [])
    signal.signal(signal.SIGALRM, goodbye)
    signal.setitimer(signal.ITIMER_REAL, 0.05)
    db.watch("quiet").get()


def gevent() -> None:
    importlib.import_module("gevent.monkey").patch_all()
    green(sys.modules["gevent"].spawn, "get")


def eventlet() -> None:
    os.environ["EVENTLET_NO_GREENDNS"] = "yes"
    importlib.import_module("eventlet").monkey_patch()
    green(sys.modules["eventlet"].spawn, "wait")


def no_executable_memory() -> None:
    """As under MemoryDenyWriteExecute=yes. Before Linux 6.3, only the mappings are checked."""
    ctypes.CDLL(None).prctl(PR_SET_MDWE, PR_MDWE_REFUSE_EXEC_GAIN, 0, 0, 0)
    db = connect()
    with db.lock("mdwe", ttl=LONG_S), db.lease(LONG_S), db.watch("mdwe") as watch:
        assert watch.get().type == "current"
    with open("/proc/self/maps", encoding="utf-8") as maps:
        assert not [line for line in maps if line.split()[1].startswith("rwx")]


def busy_with_a_lease() -> None:
    """No Python code runs for longer than the TTL."""
    db = connect()
    with db.lease(6) as lease:
        ctypes.PyDLL(None).sleep(7)
        db.put("busy", "", lease=lease)


if __name__ == "__main__":
    globals()[sys.argv[1]]()
