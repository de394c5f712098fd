"""The checks in objects.py accept a correct history, and report each kind of fault."""

import unittest
from typing import Any

from objects import DELETED, Ledger, View


def item(name: str, step: int, version: int = 0) -> Any:
    return {"metadata": {"name": name, "resourceVersion": version, "annotations": {"step": step}}}


class Checks(unittest.TestCase):
    def setUp(self) -> None:
        self.ledger = Ledger()
        self.ledger.sent = {"a": 3, "b": DELETED}
        self.ledger.created = {"a": 5, "b": 11}
        self.acknowledged = {"a": 2, "b": DELETED}
        self.view = View([item("a", 1)], 10)

    def test_lists(self) -> None:
        self.ledger.list_check(self.acknowledged, [item("a", 2)])
        self.ledger.list_check(self.acknowledged, [item("a", 3)])
        for items, problem in [
            ([], "a is lost"),
            ([item("a", 1)], "a is at step 1"),
            ([item("a", 4)], "nobody sent"),
            ([item("a", 2), item("a", 2)], "twice"),
            ([item("a", 2), item("b", 1)], "b is at step 1"),
        ]:
            with self.assertRaisesRegex(AssertionError, problem):
                self.ledger.list_check(self.acknowledged, items)

    def test_a_view_is_complete_only_with_all_events(self) -> None:
        for event in [("ADDED", item("b", 1, 11)), ("MODIFIED", item("a", 2, 12)),
                      ("DELETED", item("b", 1, 13))]:
            with self.assertRaisesRegex(AssertionError, "missed"):
                self.view.complete_check(self.ledger, self.acknowledged)
            self.view.event_take(*event)
        self.view.complete_check(self.ledger, self.acknowledged)
        View([item("a", 2)], 13).complete_check(self.ledger, self.acknowledged)

    def test_faulty_events(self) -> None:
        self.view.event_take("BOOKMARK", item("", 0, 11))
        for kind, faulty, problem in [
            ("MODIFIED", item("a", 2, 11), "late"),
            ("MODIFIED", item("a", 3, 12), "missed"),
            ("MODIFIED", item("b", 1, 12), "missed"),
            ("DELETED", item("a", 2, 12), "missed"),
            ("ADDED", item("a", 2, 12), "missed"),
        ]:
            self.assertRaisesRegex(AssertionError, problem, self.view.event_take, kind, faulty)
