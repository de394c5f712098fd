"""A list of several pages is from one revision, whatever happens between two pages."""

import asyncio
import contextlib
from collections.abc import Callable, Iterator
from typing import Any
from unittest import mock

import drax
from drax import _store, txn
from drax._steps import block
from test_open import PATIENCE_S, until
from test_shared import SharedCase

KEYS = "d/a", "d/b", "d/c", "d/d", "d/e", "d/f"


@contextlib.contextmanager
def between_pages(action: Callable[[], object]) -> Iterator[None]:
    def read(*arguments: Any, **options: Any) -> Any:
        page = yield from original(*arguments, **options)
        if page["more"]:
            action()
        return page

    original = _store._read
    with mock.patch.object(_store, "_read", read):
        yield


class Pages(SharedCase):
    def setUp(self) -> None:
        super().setUp()
        self.host, self.db = self.share(), self.share()
        for key in KEYS:
            self.db.put(key, bytes(600_000))
        self.mark()

    def mark(self) -> None:
        """Changes the first and the last key in one revision."""
        self.marked = self.db.txn(then=[txn.touch(KEYS[0]), txn.touch(KEYS[-1])]).revision

    def assert_from(self, revision: int, pairs: list[drax.Pair]) -> None:
        self.assertEqual(sorted(pair.key for pair in pairs), list(KEYS))
        self.assertEqual((pairs[0].index, pairs[-1].index), (revision, revision))

    def test_writes_between_pages_are_not_seen(self) -> None:
        async def in_a_task() -> list[drax.Pair]:
            async with drax.aio.connect(self.home, timeout=PATIENCE_S) as db:
                return await db.get_range("d/", "d0")

        for read in (
            lambda: self.db.list("d"),
            lambda: self.db.get_prefix("d/", reverse=True, stale=True),
            lambda: asyncio.run(in_a_task()),
        ):
            before = self.marked
            with between_pages(self.mark):
                self.assert_from(before, read())
            self.assertGreater(self.marked, before)

    def test_a_list_starts_again_at_another_node(self) -> None:
        def take_over() -> None:
            if self.marked == before:
                self.host.close()
                self.mark()

        before = self.marked
        with between_pages(take_over):
            pairs = self.db.list("d")
        self.assertGreater(self.marked, before)
        self.assert_from(self.marked, pairs)

    def test_a_list_that_keeps_losing_its_view_ends(self) -> None:
        def read(*arguments: Any, view: int, **options: Any) -> Any:
            return original(*arguments, view=view and view + 1, **options)

        original = _store._read
        with mock.patch.object(_store, "_read", read):
            self.assertRaises(drax.Compacted, self.db.list, "d")

    def test_a_list_that_is_given_up_frees_its_view(self) -> None:
        def read(*arguments: Any, view: int, **options: Any) -> Any:
            if view and not views:
                views.append(view)
                raise asyncio.CancelledError
            return original(*arguments, view=view, **options)

        def is_freed() -> bool:
            with contextlib.suppress(drax.Compacted):
                return not block(original(self.db, "list", "d", view=views[0], timeout=None))
            return True

        tasks, original = drax.aio.connect(self.home, timeout=PATIENCE_S), _store._read
        self.addCleanup(tasks._engine.close)
        for call in lambda: self.db.list("d"), lambda: asyncio.run(tasks.list("d")):
            views: list[int] = []
            with mock.patch.object(_store, "_read", read):
                self.assertRaises(asyncio.CancelledError, call)
            until(is_freed)
