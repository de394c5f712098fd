"""Checks what clients saw against the log of all changes, in the order of their revisions.

The log comes from the store, so it is not trusted: writes_check shows that it consists of exactly
the clients' writes. It is then the order in which they took effect, and every read and every watch
must agree with it. If the revisions also follow real time (linear.revisions_monotonic), the history
is linearizable across keys.

Each check raises AssertionError. This module knows nothing of nodes, clocks or protocols.
"""

import bisect
import collections
from collections.abc import Iterable
from typing import NamedTuple

Pairs = frozenset[tuple[str, bytes | None]]  # keys with their values; None if deleted or missing


class Change(NamedTuple):
    revision: int
    key: str
    value: bytes | None
    previous: bytes | None
    created: int  # 0 for a deletion, like the version
    version: int


class Request(NamedTuple):
    """A write and what it wrote, or a read and what it returned."""

    pairs: Pairs
    revision: int | None  # None for a write whose outcome is unknown


class Watch(NamedTuple):
    """One watch of all keys, across the streams on which it was resumed."""

    start: int
    responses: list[list[Change] | int]  # events, or the revision of a progress notification


def log_of(events: Iterable[tuple[int, str, bytes | None]]) -> list[Change]:
    """Derives the other fields of each change from the revisions, keys and values."""
    log = []
    latest: dict[str, Change] = {}
    for revision, key, value in events:
        old = latest.get(key, Change(0, key, None, None, 0, 0))
        created, version = (0, 0) if value is None else (old.created or revision, old.version + 1)
        latest[key] = Change(revision, key, value, old.value, created, version)
        log.append(latest[key])
    return log


def position_of(log: list[Change], revision: int) -> int:
    """The index of the first change at or after the revision."""
    return bisect.bisect_left(log, revision, key=lambda change: change.revision)


def writes_check(log: list[Change], writes: list[Request]) -> None:
    """Each acknowledged write is one whole revision. Every other revision is a write whose outcome
    was unknown, and no write is used twice."""
    revisions = [change.revision for change in log]
    assert revisions == sorted(revisions), "the log is out of order"
    written = collections.defaultdict(set)
    for change in log:
        written[change.revision].add((change.key, change.value))
    unknown = collections.Counter(write.pairs for write in writes if write.revision is None)
    for write in writes:
        if write.revision is not None:
            found = frozenset(written.pop(write.revision, ()))
            assert found == write.pairs, f"a write was lost or torn: {write}; the log has {found}"
    for revision, pairs in written.items():
        unknown[frozenset(pairs)] -= 1
        assert unknown[frozenset(pairs)] >= 0, (
            f"a write was applied twice, in part, or although it was refused: {revision} {pairs}")


def reads_check(log: list[Change], reads: list[Request]) -> None:
    """Each read returned the state at its revision."""
    state: dict[str, bytes | None] = {}
    applied = 0
    for read in sorted(reads, key=lambda read: read.revision or 0):
        assert read.revision is not None
        end = position_of(log, read.revision + 1)
        state.update((change.key, change.value) for change in log[applied:end])
        applied = end
        expected = {(key, state.get(key)) for key, _ in read.pairs}
        assert read.pairs == expected, f"a read differs from the state: {read}, not {expected}"


def watch_check(log: list[Change], watch: Watch) -> None:
    """The watch got the log from its start on, without a gap, and each revision in one response.
    Each progress notification came after all events up to its revision, and before later ones."""
    position = position_of(log, watch.start)
    delivered = reached = watch.start - 1  # by events; by events or progress
    for response in watch.responses:
        if isinstance(response, int):
            assert position_of(log, response + 1) <= position, (
                f"the progress {response} is ahead of the event {log[position]}")
            assert response >= delivered, f"the progress {response} is behind {delivered}"
            reached = max(reached, response)
            continue
        for event in response:
            due = log[position] if position < len(log) else None
            assert event.revision > reached, f"an event is repeated or late: {event}"
            assert event == due, f"an event is missing or wrong: {due} was due, but {event} came"
            position += 1
        delivered = reached = response[-1].revision
        assert position == position_of(log, reached + 1), f"the revision {reached} is not atomic"
