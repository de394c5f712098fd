"""Gets that an embedded node answers on the calling thread."""

import asyncio
import concurrent.futures
import contextlib
import threading
import time
from collections.abc import Iterator
from typing import Any
from unittest import mock

import drax
from test_open import PATIENCE_S, OpenCase

# A get that takes the other path sleeps now and then, which would hide that direct gets never do.
ONLY_DIRECT = """
db = drax.open(sys.argv[1], timeout=60)
db.put("k", "v")
def absent(*_):
    yield from ()  # and returns None, as for a missing key
db._engine.get = absent
"""
GREEN = {
    "gevent": "\nimport gevent.monkey, gevent as green; gevent.monkey.patch_all()",
    "eventlet": "\nos.environ['EVENTLET_NO_GREENDNS'] = 'yes'"
    "\nimport eventlet as green; green.monkey_patch()",
}
BESIDE_A_GREENLET = """
woken = []
green.spawn(lambda: woken.append(green.sleep(0.01)))
while not woken:
    db.get("k")
"""
CTRL_C = """
import signal
signal.signal(signal.SIGALRM, signal.default_int_handler)
while db.get("k") != b"v":  # until one is direct
    pass
for _ in range(50):
    try:
        signal.setitimer(signal.ITIMER_REAL, 0.001)
        while True:
            db.get("k")
    except KeyboardInterrupt:
        pass
db.close()
print(drax.open(sys.argv[1], timeout=60).get("k"))
"""


class NotDirect(Exception):
    pass


def only_direct(db: drax.Node | drax.aio.Node) -> Any:
    refuse = mock.Mock(side_effect=NotDirect)
    return mock.patch.multiple(db._engine, call=refuse, get=refuse)


def attempts() -> Iterator[contextlib.suppress]:
    """A get is not direct while storage is at work."""
    deadline = time.monotonic() + PATIENCE_S
    while time.monotonic() < deadline:
        yield contextlib.suppress(NotDirect)
    raise AssertionError("no get was direct")


class Direct(OpenCase):
    def test_results_are_those_of_a_request(self) -> None:
        db, key = self.open(), "k\0\udcff"
        for value, stale, lease in ((b"v\0", False, None), (b"", True, db.lease(3600).id)):
            index = db.put(key, value, lease=lease)
            for attempt in attempts():
                with attempt, only_direct(db):
                    self.assertEqual(db.get(key, b"default", stale=stale), value)
                    self.assertEqual(db.pair(key, stale=stale), drax.Pair(key, value, index))
                    self.assertEqual(db.pair(key).lease, lease)
                    self.assertEqual(db.pair(key).ttl is None, lease is None)
                    break
        self.assertEqual(db.pair(key, full=True).version, 2)
        self.assertEqual(db.get("absent", b"default"), b"default")
        self.assertRaises(drax.Usage, db.get, key, timeout=-1)

    def test_exists_and_absent_keys_need_no_request(self) -> None:
        db = self.open()
        db.put("k", "v")
        for attempt in attempts():
            with attempt, only_direct(db):
                self.assertEqual((db.exists("k"), db.exists("absent")), (True, False))
                self.assertIsNone(db.get("absent"))
                self.assertRaisesRegex(drax.KeyNotFound, "no such key: 'absent'", db.pair, "absent")
                break

    def test_other_tasks_run_and_can_cancel_a_get(self) -> None:
        async def main() -> None:
            async with drax.aio.open(self.home, timeout=PATIENCE_S) as db:
                await db.put("k", "v")
                task: Any = asyncio.current_task()
                asyncio.get_running_loop().call_soon(task.cancel)
                with self.assertRaises(asyncio.CancelledError):
                    for attempt in attempts():
                        with attempt, only_direct(db):
                            await db.get("k")
                            break

        asyncio.run(main())

    def test_other_greenlets_run(self) -> None:
        for name, patch in GREEN.items():
            with self.subTest(name):
                self.program(patch + ONLY_DIRECT + BESIDE_A_GREENLET)

    def test_ctrl_c(self) -> None:
        self.assertEqual(self.program(ONLY_DIRECT + CTRL_C), "b'v'\n")

    def test_close_from_another_thread(self) -> None:
        def read() -> None:
            while db.get("k") == b"v":
                reading.set()

        db, reading = self.open(), threading.Event()
        db.put("k", "v")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            readers = [pool.submit(read) for _ in range(3)]
            reading.wait(PATIENCE_S)
            db.close()
            for reader in readers:
                self.assertRaises(drax.Closed, reader.result, PATIENCE_S)
