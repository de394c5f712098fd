"""Checks the lists and watches of Kubernetes objects against the writes that were acknowledged.

Each object has one writer, which creates it at step 1, raises the step by one with each update, and
may delete it. So a lost write or a missed event shows as a wrong step. Each check raises
AssertionError. This module knows nothing of HTTP or of faults.
"""

import sys
from typing import Any

DELETED = sys.maxsize  # the step of a deleted object


def step_of(item: Any) -> int:
    return int(item["metadata"]["annotations"]["step"])


def version_of(item: Any) -> int:
    return int(item["metadata"]["resourceVersion"])


def steps_of(items: list[Any]) -> dict[str, int]:
    return {item["metadata"]["name"]: step_of(item) for item in items}


class Ledger:
    """The writes to one resource, by the name of the object."""

    def __init__(self) -> None:
        self.sent: dict[str, int] = {}
        self.acknowledged: dict[str, int] = {}
        self.created: dict[str, int] = {}  # the resource version of step 1

    def list_check(self, before: dict[str, int], items: list[Any]) -> None:
        """`before` is a copy of `acknowledged` from before the list was requested."""
        listed = steps_of(items)
        assert len(listed) == len(items), "a list has an object twice"
        for name, step in listed.items():
            assert step <= self.sent.get(name, 0), f"{name} is at step {step}, which nobody sent"
            assert step >= before.get(name, 0), f"{name} is at step {step}, not {before[name]}"
        for name in before.keys() - listed.keys():
            assert self.sent[name] == DELETED, f"{name} is lost"


class View:
    """What a client knows from one list and from the watch events after it."""

    def __init__(self, items: list[Any], version: int) -> None:
        self.steps = steps_of(items)
        self.listed = self.version = version

    def event_take(self, kind: str, item: Any) -> None:
        version = version_of(item)
        if kind != "BOOKMARK":
            name, step = item["metadata"]["name"], step_of(item)
            known = self.steps.get(name, 0)
            what = f"{kind} {name} at step {step} and version {version}"
            assert version > self.version, f"{what} is repeated or late, after {self.version}"
            # The event of a deletion has the last state of the object.
            follows = step == (known if kind == "DELETED" else known + 1)
            assert follows and (kind == "ADDED") == (step == 1 and not known), (
                f"an event was missed: {what} came after step {known}")
            self.steps[name] = DELETED if kind == "DELETED" else step
        self.version = max(self.version, version)

    def complete_check(self, ledger: Ledger, acknowledged: dict[str, int]) -> None:
        """The view must have reached the version of all writes in `acknowledged`."""
        for name, step in acknowledged.items():
            known = self.steps.get(name, DELETED if ledger.created[name] <= self.listed else 0)
            assert known >= step, f"an event was missed: {name} is at step {known}, not {step}"
