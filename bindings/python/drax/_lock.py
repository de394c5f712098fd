"""A lock object, as steps (_steps.py). It stands for a series of grants (_grant.py).

Its methods do not say which grant they mean, and callers (_caller.py) may share it. `Locking._turn`
decides, so that a caller that has lost or failed to get the lock never acts on another's grant:

 1. A grant belongs to the caller that ran `acquire`, and to the caller that it ran for, as in
    `wait_for(lock.acquire())` or `pool.submit(lock.acquire)`. When both have finished, it passes to
    their ancestors.
 2. A caller that has requested the lock means only a grant that belongs to it.
 3. Any other caller works for its nearest ancestor that has requested the lock. If it has none, it
    means the oldest grant that was not released, so a lost grant hides the next one until then.
"""

import functools
import itertools
import types
import weakref
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, NamedTuple

from ._caller import Caller, Lineage, lineage
from ._engine import Steps
from ._grant import Claim, Terms
from ._store import Store
from ._values import Fence, Text
from .errors import CannotLock, Error, Usage

_DELEGABLE = frozenset(("acquire", "release", "wait_lost"))
_moments = itertools.count()  # puts requests and lookups of methods in order


class _Turn:
    """A claim, and the callers that it belongs to."""

    def __init__(self, claim: Claim, requester: Caller, in_block: bool) -> None:
        self.claim = claim
        self.moment = next(_moments)
        self.requester = weakref.ref(requester)
        self.in_block = in_block  # it was made by a `with` block that has not been left yet
        self.released = False
        self.delegated = False  # the requester ran it for another caller
        self.owners = weakref.WeakSet([requester])
        self.ancestors: weakref.WeakSet[Caller] = weakref.WeakSet()
        self.idle_ancestors: weakref.WeakSet[Caller] = weakref.WeakSet()  # those without a turn

    def orphaned(self) -> bool:
        return all(owner.finished() for owner in self.owners)

    def belongs_to(self, caller: Caller) -> bool:
        if caller in self.owners or (caller in self.ancestors and self.orphaned()):
            return True
        requester = self.requester()  # it cannot be seen when a call of `to_thread` has returned
        lent = bool(requester and requester.is_thread) and not (self.in_block or self.delegated)
        return lent and caller in self.idle_ancestors


class _Delegation(NamedTuple):
    """A lock, and the caller that has looked up one of its methods."""

    lock: "Locking"
    callers: Lineage
    turn: _Turn | None  # that the caller meant at the lookup
    moment: int | None  # of the lookup; None if the caller had a grant of its own to release


class Locking:
    """The base of the blocking and the asyncio lock."""

    def __init__(
        self,
        store: Store,
        key: Text,
        ttl: float,
        value: Text | None,
        timeout: float | None,
        on_lost: Callable[[Any], object] | None = None,
    ) -> None:
        self._store, self._engine = store, store._engine
        self._terms = Terms.of(key, ttl, value)
        self._timeout, self._on_lost = timeout, on_lost
        self._granted: dict[_Turn, None] = {}  # and not released, the oldest first
        self._latest: weakref.WeakKeyDictionary[Caller, _Turn] = weakref.WeakKeyDictionary()
        self.key = key

    if not TYPE_CHECKING:

        def __getattribute__(self, name):
            """`wait_for` and executors run a method in another task or thread. Its lookup is the
            only step that happens in the caller that it runs for."""
            found = super().__getattribute__(name)
            if name in _DELEGABLE and getattr(found, "__wrapped__", None) is globals()[name]:
                callers = lineage()  # an override or a wrapper gets the lock itself
                turn = self._turn(callers)
                holds = turn and _is_releasable(turn) and turn.belongs_to(callers[0])
                delegation = _Delegation(self, callers, turn, None if holds else next(_moments))
                return types.MethodType(found.__func__, delegation)
            return found

    @property
    def held(self) -> bool:
        """Whether the lock is held right now. It may be lost later, so give writes `fence=lock`."""
        return self.token != 0

    @property
    def token(self) -> int:
        """The fencing token, which grows with every grant of this key. 0 if the lock is not
        held."""
        turn = self._turn(lineage())
        return turn.claim.token if turn else 0

    @property
    def fence(self) -> Fence:
        """The current grant, as a value that stays the same when the lock is acquired again."""
        return Fence(self.key, self.token)

    def _turn(self, callers: Lineage) -> _Turn | None:
        """The turn that the first caller means. It may have ended, or still wait for its grant."""
        granted = list(self._granted.copy())
        for caller in callers:
            if not (latest := self._latest.get(caller)):
                continue
            if own := [turn for turn in granted if turn.belongs_to(caller)]:
                return next((turn for turn in own if turn.in_block), own[-1])
            if caller is callers[0] or not latest.claim.ended:
                return latest
            # The ancestor is done with the lock, but another of its descendants may hold it.
            return next((turn for turn in granted if caller in turn.idle_ancestors), latest)
        return granted[0] if granted else None

    def _is_idle(self, caller: Caller) -> bool:
        """Whether the caller has no request of its own that waits or has not been released."""
        latest = self._latest.get(caller)
        return not (latest and latest.requester() is caller and not latest.claim.ended)

    @staticmethod
    def _when(steps: Steps[bool], callback: Callable[[], object]) -> None:
        """Runs `steps` in the background, and then `callback` if they return True."""
        raise NotImplementedError


_Subject = Locking | _Delegation


def _opened(subject: _Subject) -> tuple[Locking, Lineage]:
    """The lock, and the caller that a method runs for, with its ancestors."""
    return subject[:2] if isinstance(subject, _Delegation) else (subject, lineage())


def _opened_for_turn(subject: _Subject) -> tuple[Locking, Lineage]:
    """As `_opened`. A method that was stored before the request, as `threading.Condition` does,
    acts for whoever calls it."""
    lock, origin = _opened(subject)
    if not isinstance(subject, _Delegation):
        return lock, origin
    own = lock._latest.get(lineage()[0])
    asked_later = (
        own and not own.delegated and subject.moment is not None and own.moment > subject.moment
    )
    stored = asked_later or lock._turn(origin) is not subject.turn
    return lock, lineage() if stored else origin


def _turn_meant(self: Locking, origin: Lineage) -> _Turn | None:
    """A thread of a pool means its own grant, unless it has acquired that for somebody else."""
    runner = lineage()[0]
    own = self._latest.get(runner)
    if own and not own.claim.ended and (origin[0] in own.owners or len(own.owners) == 1):
        return self._turn((runner,))
    return self._turn(origin)


def _turn_new(self: Locking, origin: Lineage, in_block: bool) -> _Turn:
    self._engine.enter()
    requester, *ancestors = lineage()
    principal, own = origin[0], self._latest.get(requester)
    if own and own.requester() is requester and principal in own.owners and not own.claim.over():
        raise Usage("this thread or task already holds or has requested the lock")
    turn = _Turn(Claim(self._store, self._terms), requester, in_block)
    turn.delegated = principal is not requester
    turn.ancestors.update(ancestors)
    turn.idle_ancestors.update(filter(self._is_idle, ancestors))
    if self._is_idle(principal):
        turn.owners.add(principal)
    for earlier in self._granted.copy():
        replaced = any(owner in earlier.owners for owner in turn.owners)
        if (replaced or earlier.orphaned()) and earlier.claim.over():
            self._granted.pop(earlier, None)
            earlier.claim.abandon()
    for owner in turn.owners:
        self._latest[owner] = turn
    return turn


def _acquire(self: Locking, origin: Lineage, timeout: float | None, in_block: bool) -> Steps[bool]:
    turn = _turn_new(self, origin, in_block)
    try:
        yield from turn.claim.request(self._timeout if timeout is None else timeout)
        self._granted[turn] = None
        if in_block:
            turn.claim.block_enter()
        if self._on_lost:
            self._when(turn.claim.wait_for_loss(), functools.partial(self._on_lost, self))
        return True
    except BaseException as error:
        self._granted.pop(turn, None)
        turn.in_block = False
        turn.claim.abandon()
        if isinstance(error, CannotLock):
            return False
        raise


def acquire(self: _Subject, *, timeout: float | None = None) -> Steps[bool]:
    """Waits for the lock. Returns False after `timeout`, which defaults to the lock's own. A
    timeout of 0 tries once. Raises Unavailable if no node has answered a second later."""
    return _acquire(*_opened(self), timeout, in_block=False)


def _is_releasable(turn: _Turn) -> bool:
    return turn.claim.granted_token != 0 and not turn.released


def _release(self: Locking, turn: _Turn, timeout: float | None) -> Steps[None]:
    seconds = self._engine.seconds(timeout)
    turn.released = True
    self._granted.pop(turn, None)
    requester = turn.requester()
    if turn.delegated and requester and requester is not lineage()[0] and not turn.claim.over():
        if self._latest.get(requester) is turn:  # a thread of a pool stays free to help others
            self._latest.pop(requester, None)
    yield from turn.claim.release(seconds)


def release(self: _Subject, *, timeout: float | None = None) -> Steps[None]:
    """Releases the lock. Raises LockLost if it was lost, so others may have held it meanwhile."""
    lock, origin = _opened_for_turn(self)
    turn = _turn_meant(lock, origin)
    if turn and turn.released and not turn.claim.lost:
        # As with threading.Lock, a holder may leave the release to another caller.
        turn = next((turn for turn in lock._granted.copy() if not turn.in_block), None)
    if not (turn and _is_releasable(turn)):
        raise Usage("the lock is not held")
    yield from _release(lock, turn, timeout)


def wait_lost(self: _Subject, timeout: float | None = None) -> Steps[bool]:
    """Waits until the lock is no longer held. Returns False if it still is after `timeout`."""
    turn = _turn_meant(*_opened_for_turn(self))
    return (yield from turn.claim.wait(timeout)) if turn else True


def enter(self: Locking) -> Steps[None]:
    if not (yield from _acquire(self, lineage(), None, in_block=True)):
        raise CannotLock(f"another client holds {self.key!r}")


def leave(self: Locking, failure: BaseException | None) -> Steps[None]:
    """Leaves a `with` block. An exception from the block takes precedence."""
    turn = _turn_meant(self, lineage())
    if turn and not (turn.in_block or _is_releasable(turn)):
        # An exit stack or a test fixture can enter the block in one task and leave it in another.
        entered = (turn for turn in self._granted.copy() if turn.in_block and turn.orphaned())
        turn = next(entered, None)
    try:
        if turn:
            turn.in_block = False
            if _is_releasable(turn):
                yield from _release(self, turn, None)
    except Error:
        if failure is None:
            raise
