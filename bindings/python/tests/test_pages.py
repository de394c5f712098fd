"""A list of several pages is from one revision, whatever happens between two pages."""

import asyncio
import contextlib
import os
import re
import select
import signal
import socket
import socketserver
import threading
import time
from collections.abc import Callable
from typing import Any
from unittest import mock

import drax
from drax import _native, _store, txn
from drax._steps import block
from test_open import PATIENCE_S, OpenCase, until

KEYS = "d/a", "d/b", "d/c", "d/d", "d/e", "d/f"
# The option `view` with an id, which is an unsigned integer of msgpack.
LATER_PAGE = re.compile(rb"\xa4view([\x01-\x7f]|\xcc.|\xcd.{2}|\xce.{4}|\xcf.{8})", re.DOTALL)


def view_of(request: bytes) -> int:
    found = LATER_PAGE.search(request)
    return int.from_bytes(found[1][1:] or found[1]) if found else 0


class Relay(socketserver.ThreadingTCPServer):
    """Stands before a node, and sends it what `between_pages` makes of a later page's request."""

    daemon_threads = True

    def __init__(self, addr: str) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.endpoints = f"127.0.0.1:{self.server_address[1]}"
        self.between_pages: Callable[[bytes], bytes] = bytes
        self._port = int(addr.rpartition(":")[2])
        threading.Thread(target=self.serve_forever, args=[0.01], daemon=True).start()

    def finish_request(self, request: Any, client_address: object) -> None:
        with contextlib.suppress(OSError), socket.socket() as node:
            node.connect(("127.0.0.1", self._port))
            while True:
                source = select.select([request, node], [], [])[0][0]
                if not (data := source.recv(1 << 20)):
                    return
                if source is node:
                    request.sendall(data)
                else:
                    node.sendall(self.between_pages(data) if view_of(data) else data)


class Pages(OpenCase):
    def setUp(self) -> None:
        super().setUp()
        self.settings = {"addr": self.address(), "raft_addr": self.address()}
        self.node = self.open(**self.settings)
        self.relay = self.enterContext(Relay(self.settings["addr"]))
        self.addCleanup(self.relay.shutdown)
        self.db = self.enterContext(self.connect(drax))
        for key in KEYS:
            self.node.put(key, bytes(600_000))
        self.mark()

    def connect(self, module: Any, timeout: float = PATIENCE_S) -> Any:
        return module.connect(self.relay.endpoints, timeout=timeout, discovery=False)

    def mark(self, request: bytes = b"") -> bytes:
        """Changes the first and the last key in one revision."""
        self.marked = self.node.txn(then=[txn.touch(KEYS[0]), txn.touch(KEYS[-1])]).revision
        return request

    def assert_from(self, revision: int, pairs: list[drax.Pair]) -> None:
        self.assertEqual(sorted(pair.key for pair in pairs), list(KEYS))
        self.assertEqual((pairs[0].index, pairs[-1].index), (revision, revision))

    def test_writes_between_pages_are_not_seen(self) -> None:
        async def in_a_task() -> list[drax.Pair]:
            async with self.connect(drax.aio) as db:
                return await db.get_range("d/", "d0")

        self.relay.between_pages = self.mark
        for read in (
            lambda: self.db.list("d"),
            lambda: self.db.get_prefix("d/", reverse=True, stale=True),
            lambda: asyncio.run(in_a_task()),
        ):
            before = self.marked
            self.assert_from(before, read())
            self.assertGreater(self.marked, before)

    def test_a_list_starts_again_after_a_restart_of_its_node(self) -> None:
        def take_over(request: bytes) -> bytes:
            if self.marked == before:
                self.node.close()
                self.node = self.open(**self.settings)
                self.mark()
            return request

        before = self.marked
        self.relay.between_pages = take_over
        pairs = self.db.list("d")
        self.assertGreater(self.marked, before)
        self.assert_from(self.marked, pairs)

    def test_a_list_that_keeps_losing_its_view_ends(self) -> None:
        def with_another_view(request: bytes) -> bytes:
            if b"\xa5limit" in request:  # it closes the view
                return request
            return LATER_PAGE.sub(lambda id_: id_[0][:-1] + bytes([id_[0][-1] ^ 64]), request)

        self.relay.between_pages = with_another_view
        self.assertRaises(drax.Compacted, self.db.list, "d")

    def test_a_list_that_is_given_up_frees_its_view(self) -> None:
        def withhold(request: bytes) -> bytes:
            if views:
                return request
            views.append(view_of(request))
            os.kill(os.getpid(), signal.SIGINT)  # asyncio turns it into a cancellation
            return b""

        def is_freed() -> bool:
            with contextlib.suppress(drax.Compacted):
                return not block(_store._read(self.node, "list", "d", view=views[0], timeout=None))
            return True

        tasks = self.connect(drax.aio)
        self.addCleanup(tasks._engine.close)
        self.relay.between_pages = withhold
        for call in lambda: self.db.list("d"), lambda: asyncio.run(tasks.list("d")):
            views: list[int] = []
            self.assertRaises(KeyboardInterrupt, call)
            until(is_freed)

    def test_only_the_timeout_of_a_call_covers_all_pages(self) -> None:
        def slowly(request: bytes) -> bytes:
            time.sleep(0.4)
            return request

        for key in KEYS:
            self.node.put(key + "2", bytes(600_000))
        self.relay.between_pages = slowly
        db = self.enterContext(self.connect(drax, timeout=1.5))
        self.assertEqual(len(db.list("d")), 2 * len(KEYS))
        self.assertRaises((drax.Timeout, drax.Unavailable), db.list, "d", timeout=1.5)

    def test_other_tasks_run_while_a_list_is_copied(self) -> None:
        turns, original = 0, _native._pairs
        turns_seen: list[int] = []

        def copy(*arguments: Any) -> list[drax.Pair]:
            turns_seen.append(turns)
            return original(*arguments)

        async def main() -> None:
            nonlocal turns
            async with self.connect(drax.aio) as db:
                listing = asyncio.create_task(db.list("d"))
                while not listing.done():
                    turns += 1
                    await asyncio.sleep(0)
                self.assert_from(self.marked, listing.result())

        with mock.patch.object(_native, "_pairs", copy):
            asyncio.run(main())
        self.assertGreater(len(set(turns_seen)), 2)
