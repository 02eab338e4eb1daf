"""Delays this broker's commits while a backup reads its moment: the offsets of all groups, and the ends of all logs.

The hold is in front of the coordinators, and writes nothing. A delayed EndTxn is just a request that arrives late.

These rules hold:

- A hold is granted once the commits that were decided before it have all their markers.
- No commit is decided during a hold. A request that cannot wait ends the hold first, and the backup tries again.
- A hold ends after `LEASE_SECONDS`, and nothing extends it. Commits then run for as long as they have waited.
- No transaction fails because it waits: the hold ends before its timeout, and before an abort or a new producer.
"""

from __future__ import annotations

from collections.abc import Callable
from math import inf
from typing import TYPE_CHECKING, Final

from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.server.timers import STOOD_STILL

if TYPE_CHECKING:
    from barnabas.broker.coordinators.coordinators import Coordinators
    from barnabas.broker.coordinators.shard import Shard
    from barnabas.replicated.responses import Waiter
    from barnabas.replicated.transactions.machine import TransactionCoordinator
    from barnabas.server.timers import Timer, TimerSource

LEASE_SECONDS: Final = 1.5
"""Users are promised two seconds, and the commit itself takes some of them."""


class _Hold:
    def __init__(self, number: int, shards: list[Shard[TransactionCoordinator]], waiter: Waiter, timer: Timer) -> None:
        self.number: Final = number
        self.shards: Final = shards
        self.waiter: Waiter | None = waiter
        """None once the hold is granted."""
        self.timer = timer
        self.committing: Final = {
            each.transactional_id: shard.machine
            for shard in shards
            for each in shard.machine
            if shard.machine.is_committing(each.transactional_id)
        }
        self.delayed: Final[dict[str, list[Callable[[], None]]]] = {}
        self.first_delay = inf


class CommitHold:
    """`clock` returns seconds, and `clock_ms` the wall clock in ms."""

    def __init__(
        self,
        coordinators: Coordinators[TransactionCoordinator],
        timers: TimerSource,
        clock: Callable[[], float],
        clock_ms: Callable[[], int],
    ) -> None:
        self._coordinators: Final = coordinators
        self._timers: Final = timers
        self._clock: Final = clock
        self._clock_ms: Final = clock_ms
        self._hold: _Hold | None = None
        self._last_number = 0
        self._rests_until = -inf

    # For the backup

    def begin(self, waiter: Waiter) -> None:
        """Responds with the hold's number, and the partitions of the coordinators that it covers."""
        now = self._clock()
        if self._hold is not None or now < self._rests_until:
            waiter.fail(WireError(ErrorCode.CONCURRENT_TRANSACTIONS))
        elif self._coordinators.loading:
            waiter.fail(WireError(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS))
        else:
            self._last_number = max(self._last_number + 1, self._clock_ms())  # so a restart repeats no number
            timer = self._timers.call_at(now + LEASE_SECONDS, self._end)
            self._hold = _Hold(self._last_number, list(self._coordinators.shards()), waiter, timer)
            self._grant_if_settled()

    def release(self, number: int) -> bool:
        """End this hold. Returns whether it has lasted until now, with the same coordinators."""
        self.coordinators_changed()
        if self._hold is None or self._hold.number != number:
            return False
        self._end()
        return True

    # For the coordinators

    def admit_commit(self, transactional_id: str, decide: Callable[[], None]) -> None:
        """Call `decide` now, or when the hold ends."""
        hold = self._hold
        if hold is None or (timeout_ms := self._times_out_ms(transactional_id)) is None:
            decide()
            return
        now = self._clock()
        hold.delayed.setdefault(transactional_id, []).append(decide)
        hold.first_delay = min(hold.first_delay, now)
        # After a longer stall than this margin, the coordinator itself waits before it aborts.
        latest = now + (timeout_ms - self._clock_ms()) / 1000 - STOOD_STILL
        if latest < hold.timer.deadline:
            hold.timer.cancel()
            hold.timer = self._timers.call_at(latest, self._end)

    def make_way(self, transactional_id: str) -> None:
        """An abort or a new producer must not overtake a delayed commit."""
        if self._hold is not None and transactional_id in self._hold.delayed:
            self._end()

    def markers_written(self, transactional_id: str) -> None:
        committing = {} if self._hold is None else self._hold.committing
        if transactional_id in committing and not committing[transactional_id].is_committing(transactional_id):
            del committing[transactional_id]
            self._grant_if_settled()

    def coordinators_changed(self) -> None:
        """A coordinator that comes or goes may send markers that the hold has not waited for."""
        coordinators, hold = self._coordinators, self._hold
        if hold is not None and (coordinators.loading or list(coordinators.shards()) != hold.shards):
            self._end()

    def _times_out_ms(self, transactional_id: str) -> int | None:
        """None if a commit of this id would decide nothing."""
        try:
            return self._coordinators.shard(transactional_id).machine.times_out_ms(transactional_id)
        except WireError:
            return None

    def _grant_if_settled(self) -> None:
        hold = self._hold
        if hold is not None and hold.waiter is not None and not hold.committing:
            waiter, hold.waiter = hold.waiter, None
            waiter.reply((hold.number, [shard.partition for shard in hold.shards]))

    def _end(self) -> None:
        hold, self._hold = self._hold, None
        assert hold is not None
        hold.timer.cancel()
        now = self._clock()
        self._rests_until = now + min(now - hold.first_delay, LEASE_SECONDS)
        for decisions in hold.delayed.values():
            for decide in decisions:
                decide()
        if hold.waiter is not None:
            hold.waiter.fail(WireError(ErrorCode.REQUEST_TIMED_OUT))
