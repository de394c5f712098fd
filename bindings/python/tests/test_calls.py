"""How often a request calls into C. Each call releases the GIL, which costs context switches if
other threads are waiting for it."""

import asyncio
import os
import signal
import subprocess
import sys
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest import mock

import drax
from drax import _engine, _native, _sleep, _steps

PATIENCE_S = 60
# Counts from before the import, because the package keeps some functions in tables.
COUNT = """
import _cffi_backend, concurrent.futures, sys
calls = []
class Counting:
    def __init__(self, library):
        self.library = library
    def __dir__(self):
        return dir(self.library)
    def __getattr__(self, name):
        found = getattr(self.library, name)
        return (lambda *given: (calls.append(name), found(*given))[1]) if callable(found) else found
class Counted(_cffi_backend.FFI):
    def dlopen(self, name):
        return Counting(super().dlopen(name))
_cffi_backend.FFI = Counted
import drax
drax._sleep.BRIEF_WAIT_MS = 60_000  # so that a slow response does not change the count
db = drax.connect(sys.argv[1], timeout=60)
grant, thread = db.acquire("lock", ttl=3600), concurrent.futures.ThreadPoolExecutor(1)
for call in (
    lambda: db.put("k", "v", ttl=3600, fence=grant),
    lambda: db.get("k"),
    lambda: db.pair("k", full=True),
    lambda: db.txn([drax.txn.value("k", "=", "v")] * 50),
):
    calls.clear()
    thread.submit(call).result()
    print(len(calls))
calls.clear()
db.get("k")
print(len(calls))
cache, counts = db.cache(""), []
for _ in range(10):  # a heartbeat may arrive before any one of them
    calls.clear()
    assert cache["k"] == b"v"
    counts.append(len(calls))
print(min(counts))
grant.release()
"""
FORK = """
import contextlib, os, threading, time, drax
drax._sleep.BRIEF_WAIT_MS = 2000
db = drax.connect("127.0.0.1:1", timeout=60)
threading.Thread(target=db.get, args=["k"], daemon=True).start()
while not db._engine.client._uses:  # the future of the call
    time.sleep(0.01)
time.sleep(0.1)
if os.fork() == 0:
    with contextlib.suppress(drax.Error):
        db.get("k", timeout=0.01)
    db.close()
    os._exit(bool(db._engine.client.out[0]))
os._exit(bool(os.wait()[1]))
"""


class Calls(unittest.TestCase):
    def test_a_request_is_one_call_and_another_frees_it(self) -> None:
        with drax.local(timeout=PATIENCE_S) as db:
            command = [sys.executable, "-c", COUNT, db.endpoints]
            printed = subprocess.check_output(command, text=True, timeout=3 * PATIENCE_S)
        # A txn has a list of results. The last two are the main thread's, and a cache's.
        self.assertEqual(printed.split(), ["2", "2", "2", "3", "2", "0"])

    def test_a_get_is_the_same_whether_or_not_its_value_is_copied_at_once(self) -> None:
        node = self.enterContext(drax.local(timeout=PATIENCE_S))
        db = self.enterContext(drax.connect(node.endpoints, timeout=PATIENCE_S))
        room = _native.ffi.sizeof(_native.VALUE)
        values = {f"k{size}": os.urandom(size) for size in (0, 1, room - 1, room, room + 1)}
        index = min(db.put(key, value) for key, value in values.items())
        for wait_ms in 0, 1000 * PATIENCE_S:
            with self.subTest(wait_ms), mock.patch.object(_sleep, "BRIEF_WAIT_MS", wait_ms):
                self.assertEqual({key: db.get(key, b"default") for key in values}, values)
                self.assertEqual(db.get("missing", b"default"), b"default")
                self.assertIsNone(db.get("k1", revision=index))
                self.assertRaises(drax.Error, db.get, "k" * 5000)
        self.assertEqual(db._engine.client._uses, set())

    def test_a_put_is_the_same_whether_or_not_its_index_comes_at_once(self) -> None:
        db = self.enterContext(drax.local(timeout=PATIENCE_S))
        for wait_ms in 0, 1000 * PATIENCE_S:
            with self.subTest(wait_ms), mock.patch.object(_sleep, "BRIEF_WAIT_MS", wait_ms):
                index = db.put("k", b"\xff", ttl=3600)
                found = db.pair("k")
                self.assertEqual((found.value, found.index), (b"\xff", index))
                self.assertGreater(found.ttl or 0, 3000)
                self.assertRaises(drax.Error, db.put, "k" * 5000, "v")
        self.assertEqual(db._engine.client._uses, set())

    def test_the_import_leaves_asyncio_and_the_c_parser_alone(self) -> None:
        program = "import drax, sys; print({'asyncio', 'cffi'} & set(sys.modules), drax.aio.open)"
        printed = subprocess.check_output([sys.executable, "-c", program], text=True)
        self.assertTrue(printed.startswith("set() <function open"), printed)

    def test_a_response_may_come_after_the_brief_wait(self) -> None:
        db = self.enterContext(drax.local(timeout=PATIENCE_S))
        pool = self.enterContext(ThreadPoolExecutor())
        with db.acquire("lock", ttl=3600):
            waiting = pool.submit(db.acquire, "lock")
            self.assertRaises(TimeoutError, waiting.result, 10 * _sleep.BRIEF_WAIT_MS / 1000)
        waiting.result(PATIENCE_S).release()

    def test_a_child_can_destroy_a_client_in_which_another_thread_waited(self) -> None:
        subprocess.run([sys.executable, "-c", FORK], timeout=3 * PATIENCE_S, check=True)

    def test_a_close_ends_a_brief_wait_for_a_lock_as_closed(self) -> None:
        node = self.enterContext(drax.local(timeout=PATIENCE_S))
        db, waits, poll = drax.connect(node.endpoints), threading.Event(), _engine.Future.poll
        close_all = db._engine.client.close_all

        def announced(future: _engine.Future, wait_ms: int = 0) -> object:
            waits.set()
            return poll(future, 1000 * PATIENCE_S)

        def after_the_waiter(reason: str) -> None:
            waiting.exception(PATIENCE_S)
            close_all(reason)

        with node.acquire("lock", ttl=3600), ThreadPoolExecutor() as pool:
            with mock.patch.object(_engine.Future, "poll", announced):
                waiting = pool.submit(db.acquire, "lock")
                self.assertTrue(waits.wait(PATIENCE_S))
            with mock.patch.object(db._engine.client, "close_all", after_the_waiter):
                db.close()
        self.assertIsInstance(waiting.exception(), drax.Closed)

    def test_a_close_destroys_no_object_that_is_being_created(self) -> None:
        db, survived = drax.connect("127.0.0.1:1"), []

        def constructor(client: Any, out: Any) -> Any:
            code = _native.lib.drax_future_new(client, out)
            db.close()  # as another thread can, while libdrax has only just stored the pointer
            survived.append(bool(out[0]))
            return code

        handle = db._engine.open(_native.FUTURE, constructor)
        self.assertEqual(survived, [True])
        self.assertFalse(handle.out[0] or db._engine.client.out[0])

    def test_a_task_does_not_wait_inside_libdrax(self) -> None:
        async def main() -> None:
            async with drax.aio.connect("127.0.0.1:1", timeout=PATIENCE_S) as nowhere:
                with self.assertRaises(TimeoutError) as raised:
                    await asyncio.wait_for(nowhere.get("k"), 0.01)
                self.assertNotIsInstance(raised.exception, drax.Error)

        with mock.patch.object(_sleep, "BRIEF_WAIT_MS", 2000 * PATIENCE_S):
            self.enterContext(ThreadPoolExecutor()).submit(lambda: asyncio.run(main())).result()

    def test_a_loop_keeps_one_descriptor_until_it_or_the_client_is_closed(self) -> None:
        async def waits() -> None:
            for _ in range(3):
                with self.assertRaises(drax.Unavailable):
                    await db.get("k")
                kept.append(_steps._descriptors - before)

        async def closes() -> None:
            await waits()
            await db.close()
            self.assertLessEqual(_steps._descriptors, before)

        db, before = drax.aio.connect("127.0.0.1:1", timeout=0.01), _steps._descriptors.copy()
        for main in waits, closes:
            kept: list[set[int]] = []
            asyncio.run(main())
            self.assertEqual((len(kept[0]), kept), (1, [kept[0]] * 3))
            self.assertLessEqual(_steps._descriptors, before)

    def test_a_signal_handler_can_destroy_the_client_of_a_waiting_call(self) -> None:
        """Only the destruction waits until the client's locks are released."""
        db, destroyed = drax.connect("127.0.0.1:1", timeout=PATIENCE_S), []

        def handler(*_: object) -> None:
            db.close()
            destroyed.append(not db._engine.client.out[0])

        self.addCleanup(signal.signal, signal.SIGALRM, signal.signal(signal.SIGALRM, handler))
        with mock.patch.object(_sleep, "BRIEF_WAIT_MS", 2000):
            signal.setitimer(signal.ITIMER_REAL, 1.1)  # between two wake-ups of the main thread
            self.assertRaises(drax.Closed, db.get, "k")
        self.assertEqual(destroyed, [True])
