"""What share groups promise, checked against what leaders hand out and confirm, and what coordinators store.

Locks are only in a leader's memory. An outcome is durable when the leader confirms it, and the end of a lock is durable
before the record is delivered again. A deposed leader may not know that yet, and can still hand out what it has in
memory. But it can store nothing once its successor has read the state. So the promises are stated by leader epoch:

- two owners: in one leader epoch, a record is delivered again only after its lock has ended.
- not the owner: a leader takes an outcome only from the member that it has last given the record to.
- not stored: a leader confirms an outcome only after a coordinator has stored it.
- forgotten: no record of a coordinator lowers the start offset, a count or a state. Pruning spares the snapshots.
- deposed leader: a leader confirms no outcome that arrives after a later leader has delivered records. A coordinator
  stores no write of a leader whose successor has read.
- delivered again: once a record is confirmed as accepted or rejected, no leader of that or a later epoch delivers it.
- count goes back: a leader counts each delivery. A later leader may repeat the last count, unless a release was
  confirmed. No count is over the limit.
- lost: a record is stored as complete, or the start offset passes it, only if the application has finished it, it has
  reached the limit, or retention has deleted it.
- aborted read: a group with `read_committed` gets no record of an aborted transaction.
- unconfirmed: `commit` returns only if the leaders have confirmed all outcomes.
- no letter, false letter: the dead-letter topic has the records that were rejected or reached the limit, and no others.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from math import inf
from typing import Final, NamedTuple

from barnabas.replicated.share_state.values import ACKNOWLEDGED, AVAILABLE
from tests.simulation.history.operations import Place
from tests.simulation.world.cluster import Violation

GAP, ACCEPT, RELEASE, REJECT, RENEW = range(5)
ABORTED: Final = "aborted"
"""The end of the values in transactions that will be aborted."""


class Leader(NamedTuple):
    """The number of one share partition in a broker's memory, and the leader epoch that it has now."""

    memory: int
    epoch: int


class Stored(NamedTuple):
    """A share partition at a coordinator. `offsets` has counts and states."""

    start: int
    offsets: Mapping[int, tuple[int, int]]


@dataclass(slots=True)
class Delivery:
    offset: int
    leader: Leader
    owner: str
    count: int
    until: float
    """The lock lasts at least so long."""
    confirmed: int | None = None
    """The outcome, once the leader has confirmed it."""


@dataclass(slots=True)
class Queue:
    """One partition as one group sees it."""

    name: str
    lock_seconds: float
    limit: int
    counts: Counter[str]
    deliveries: dict[int, list[Delivery]] = field(default_factory=lambda: defaultdict(list))
    decided: dict[int, set[int]] = field(default_factory=lambda: defaultdict(set))
    """By offset, the outcomes that applications have chosen."""
    values: dict[int, str] = field(default_factory=dict)
    """What applications were given."""
    confirmed: set[tuple[int, str]] = field(default_factory=set)
    """Offsets and members."""
    log_start: int = 0
    start: int = 0
    kept: dict[int, tuple[int, int]] = field(default_factory=dict)
    """The highest count and state that any coordinator has stored for an offset."""
    dropped: dict[int, float] = field(default_factory=dict)
    """Offsets that were stored as complete without a reason, and when. They must have no record."""
    newest_epoch: int = -1
    """The highest one in which records were delivered."""

    # Leaders

    def delivered(self, leader: Leader, owner: str, offsets: range, count: int, now: float) -> None:
        for offset in offsets:
            what = f"{self.name} {offset} goes to {owner} in epoch {leader.epoch} with count {count}"
            if count > self.limit:
                raise Violation(f"over the limit: {what}")
            for earlier in self.deliveries[offset]:
                if earlier.leader.epoch > leader.epoch:
                    self.counts["queues: deliveries by a deposed leader"] += 1
                elif anomaly := _anomaly(earlier, leader, count, now):
                    raise Violation(f"{anomaly}: {what}, after {earlier}")
            self.counts["queues: deliveries" if count == 1 else "queues: later deliveries"] += 1
            self.deliveries[offset].append(Delivery(offset, leader, owner, count, now + self.lock_seconds))
        self.newest_epoch = max(self.newest_epoch, leader.epoch)

    def took(self, leader: Leader, owner: str, offsets: range, kind: int, now: float) -> list[Delivery]:
        """The leader has taken an outcome for records that are not complete. Returns their deliveries."""
        held = []
        for offset in offsets:
            last = next((each for each in self.deliveries[offset][::-1] if each.leader.memory == leader.memory), None)
            if last is None or last.owner != owner:
                raise Violation(f"not the owner: {owner} settles {self.name} {offset}, whose last delivery is {last}")
            if kind == RENEW:
                self.counts["queues: renewals"] += 1
                last.until = now + self.lock_seconds if last.until > -inf else -inf
            else:
                last.until = -inf if kind == RELEASE else last.until
                held.append(last)
        return held

    def confirms(self, leader: Leader, held: Iterable[Delivery], kind: int, newest_epoch: int) -> None:
        """`leader` and `newest_epoch` are as they were when the outcome arrived."""
        for delivery in held:
            if newest_epoch > leader.epoch:
                raise Violation(f"deposed leader: {self.name} confirms {delivery} after deliveries in {newest_epoch}")
            least = delivery.count, AVAILABLE if kind == RELEASE else ACKNOWLEDGED
            if delivery.offset >= self.start and self.kept.get(delivery.offset, (0, 0)) < least:
                raise Violation(f"not stored: {self.name} confirms outcome {kind} of {delivery}")
            delivery.confirmed = kind

    def left(self, leader: Leader, owner: str) -> None:
        """The member's session has ended."""
        for deliveries in self.deliveries.values():
            for each in deliveries:
                if each.owner == owner and each.leader.memory == leader.memory:
                    each.until = -inf

    def locked(self, now: float) -> list[int]:
        """The offsets that some member probably holds."""
        return [
            at for at, each in self.deliveries.items() if each and each[-1].confirmed is None and each[-1].until > now
        ]

    # Coordinators

    def stored(self, before: Stored | None, after: Stored, now: float) -> None:
        """A coordinator has replayed a record. `before` is None after an initialisation."""
        if before is not None:
            kept = (after.offsets.get(at, (0, 0)) >= was for at, was in before.offsets.items() if at >= after.start)
            if after.start < before.start or not all(kept):
                raise Violation(f"forgotten: {self.name} was {before}, and is {after}")
        complete = [offset for offset, (_, state) in after.offsets.items() if state != AVAILABLE]
        for offset in (*range(self.start, after.start), *complete):
            if offset >= self.log_start and not self._is_finished(offset):
                self.dropped.setdefault(offset, now)
        for offset, value in after.offsets.items():
            self.kept[offset] = max(value, self.kept.get(offset, value))
        self.start = max(self.start, after.start)

    def _is_finished(self, offset: int) -> bool:
        return ACCEPT in self.decided[offset] or self._deserves_letter(offset)

    def _needs_letter(self, offset: int) -> bool:
        """Of a record that is complete."""
        return offset >= self.log_start and ACCEPT not in self.decided[offset]

    def _deserves_letter(self, offset: int) -> bool:
        return REJECT in self.decided[offset] or any(each.count >= self.limit for each in self.deliveries[offset])

    # Applications

    def got(self, offset: int, value: str, *, read_committed: bool) -> None:
        if read_committed and value.endswith(ABORTED):
            raise Violation(f"aborted read: {self.name} {offset} is {value}")
        if self.values.setdefault(offset, value) != value:
            raise Violation(f"inconsistent offsets: {self.name} {offset} is {self.values[offset]} and {value}")

    def committed(self, offset: int, owner: str) -> None:
        if (offset, owner) not in self.confirmed:
            raise Violation(f"unconfirmed: {owner} has committed {self.name} {offset}")

    # In the end

    def anomalies(self, records: Mapping[int, str], letters: Mapping[int, str | None] | None) -> Iterator[str]:
        """`records` are those that the group should see. `letters` is None if it has no dead-letter topic."""
        for offset, value in records.items():
            if offset in self.dropped:
                yield f"lost: {self.name} {offset} ({value}) was stored as complete at {self.dropped[offset]:.3f} s"
            elif self.values.get(offset, value) != value:
                yield f"inconsistent offsets: {self.name} {offset} is {value}, and was read as {self.values[offset]}"
            elif letters is not None and offset not in letters and self._needs_letter(offset):
                yield f"no letter: {self.name} {offset} ({value}) had {self.deliveries[offset]}"
        for offset, copy in (letters or {}).items():
            if not self._deserves_letter(offset) or copy not in (None, records.get(offset, copy)):
                yield f"false letter: {self.name} {offset} ({copy}) had {self.deliveries[offset]}"


def _anomaly(earlier: Delivery, leader: Leader, count: int, now: float) -> str | None:
    is_same = earlier.leader.memory == leader.memory
    if earlier.confirmed in (GAP, ACCEPT, REJECT):
        return "delivered again"
    if (is_same or earlier.leader.epoch == leader.epoch) and now < earlier.until:
        return "two owners"
    if count < earlier.count + (is_same or earlier.confirmed == RELEASE):
        return "count goes back"
    return None


QueueKey = tuple[str, Place]
"""The group, and the partition."""
