"""Which records of one partition a share group has delivered, to whom, and how often (KIP-932). A pure core.

    AVAILABLE ──acquire──► ACQUIRED ──accept──► ACKNOWLEDGED
        ▲                   │    └──reject, or the last delivery ends──► (ARCHIVING ──dead letter──►) ARCHIVED
        └──release, timeout─┘

The ledger covers the offsets from `start` to `end`. Everything before `start` is complete, and nothing from `end` on
was delivered. The limit on record locks bounds the records in between that are not complete. Complete neighbours are
one span. So neither the backlog nor the records that have passed a stuck one cost memory.

Locks exist only in memory. Every other change is decided first, which sets a span's `target`. `next_write` collects the
decisions for the share coordinator. They take effect in `replay`, once they are durable, or are undone by `roll_back`.
Until then nobody can acquire or acknowledge these records. So these rules hold, also for the next leader:

- A record has at most one owner, and only its owner can acknowledge it.
- A delivery count never goes back, because the previous count is durable before the next delivery.
- The start never passes a record that is not complete.

The driver has one write under way at a time, and calls `expire` at `next_deadline`.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Sequence
from math import inf
from operator import attrgetter
from typing import Final

import msgspec

from barnabas.broker.shares.acknowledgements import Acknowledgement, Kind
from barnabas.broker.shares.spans import COMPLETE, Span, Spans, State
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.replicated.share_state.values import StateBatch

_FIRST: Final = attrgetter("first")
_MAX_IN_WRITE: Final = 5000
"""A write becomes one record of the state topic, with 20 bytes for each span."""
_MAX_COMPLETE: Final = 2**31 - 1
"""The stored count has 32 bits. A gap in a compacted log can have more offsets."""
_ANY_DELIVERIES: Final = 1000
"""Above every delivery limit, because the share coordinator keeps the batch with the highest count."""
_IN_TRANSITION: Final = "The record state is invalid. The acknowledgement of delivery could not be completed."


class Rules(msgspec.Struct, frozen=True):
    """The group's settings that the ledger needs."""

    lock_duration: float
    delivery_limit: int
    max_locks: int
    may_renew: bool = True
    has_dead_letters: bool = False
    counts_complete: bool = False
    """Whether complete records after the start count against `max_locks`, as in Apache Kafka."""


class Write(msgspec.Struct, frozen=True):
    """The state after some decisions."""

    start: int
    complete: int
    """The number of complete records after `start`. The group's lag leaves them out."""
    batches: list[StateBatch]
    spans: list[Span]
    is_partial: bool = False
    """Whether some decisions did not fit, and wait for the next write."""

    @property
    def has_dead_letters(self) -> bool:
        return any(batch.delivery_state == State.ARCHIVING for batch in self.batches)


class Claim:
    """The records that one fetch acquires from one partition."""

    __slots__ = ("batch_size", "is_exact", "is_full", "left", "owner", "spans", "suspects_left", "taken")

    def __init__(self, owner: Hashable, limit: int, batch_size: int, *, is_exact: bool) -> None:
        """Unless the claim `is_exact`, it gets the whole batch in which it reaches `limit` records."""
        self.owner: Final = owner
        self.left = limit
        self.batch_size: Final = batch_size
        self.is_exact: Final = is_exact
        self.spans: Final[list[Span]] = []
        self.taken = 0
        self.is_full = limit <= 0
        self.suspects_left: int | None = None
        """Set if the claim is for records that have failed several times."""


class Ledger:
    """Times are in seconds."""

    __slots__ = (
        "_complete",
        "_decided",
        "_deleted",
        "_is_ahead",
        "_search_from",
        "end",
        "next_deadline",
        "rules",
        "spans",
        "start",
    )

    def __init__(self, rules: Rules, start: int, stored: Iterable[StateBatch] = ()) -> None:
        """`stored` is in the order of offsets."""
        self.rules = rules
        self.start = self.end = start
        self.spans: Final = Spans()
        self.next_deadline = inf
        """No lock ends before this time."""
        self._decided: list[Span] = []
        self._complete = 0
        self._search_from = start
        """No record before this offset is available."""
        self._deleted = 0
        """The log has no records before this offset."""
        for each in stored:
            self._load(each)
        self._move_start()
        self._is_ahead = self.start > start
        """A write whose response was lost has completed the first records. The stored start must follow, for the
        lag.
        """

    def _load(self, stored: StateBatch) -> None:
        first, end, state = max(stored.first_offset, self.end), stored.last_offset + 1, State(stored.delivery_state)
        if first < end:
            self._grow(first)
            state = State.AVAILABLE if state is State.ACQUIRED else state
            span = Span(first, end, state, stored.delivery_count, first_size=end - first)
            span.is_rejected = state is State.ARCHIVING and stored.delivery_count < self.rules.delivery_limit
            self.spans.append(span)
            self.end = end
            self._complete += end - first if state in COMPLETE else 0

    def __str__(self) -> str:
        return f"{self.start}..{self.end} in {len(self.spans)} spans"

    @property
    def locked(self) -> int:
        """The number of records that members hold."""
        return sum(span.end - span.first for span in self.spans if span.state is State.ACQUIRED)

    # Delivering

    def _room(self) -> int:
        """How many new records the limit on locks allows."""
        rules = self.rules
        return rules.max_locks - (self.end - self.start) + (0 if rules.counts_complete else self._complete)

    def next_offset(self) -> int | None:
        """The first offset that a member can acquire. None while the limit on locks allows none."""
        if self._search_from < self.end:
            spans = self.spans
            for number in range(spans.number_of(self._search_from), len(spans)):
                if spans[number].is_available:
                    self._search_from = spans[number].first
                    return self._search_from
            self._search_from = self.end
        return self.end if self._room() > 0 else None

    def acquire(self, claim: Claim, first: int, end: int, now: float) -> bool:
        """Lock the available records of the log's batch with these offsets. Returns whether the claim got any."""
        taken = claim.taken
        if end > self.end and (room := self._room()) > 0:
            if claim.is_exact:
                claim.left = min(claim.left, room)
            if first == self.end and self._extend(claim, end):
                return True
            self._grow(end)
        is_new_batch = True
        for span in self.spans.between(first, end):
            if claim.is_full:
                break
            if span.is_available:
                low = max(first, span.first)
                if count := self._allowed(claim, span, min(end, span.end) - low):
                    self._lock(claim, self.spans.cut(span, low, low + count), now, is_new_batch)
                    is_new_batch = False
        claim.is_full |= claim.left <= 0
        return claim.taken > taken

    def _extend(self, claim: Claim, end: int) -> bool:
        """The usual case, done quickly: a whole new batch joins the new records that the claim has just acquired."""
        last, count = claim.spans[-1] if claim.spans else None, end - self.end
        if last is None or last.end != self.end or last.deliveries != 1:
            return False
        if count > claim.left if claim.is_exact else last.first_size >= claim.batch_size:
            return False
        last.end = self.end = end
        last.first_size += count
        claim.taken += count
        claim.left -= count
        claim.is_full = claim.left <= 0
        return True

    def _allowed(self, claim: Claim, span: Span, count: int) -> int:
        """How many of these `count` records the claim gets.

        One record that crashes its consumer must not use up the deliveries of its neighbours. So from half of the limit
        on, records come apart from others, in portions that halve with each delivery. The last delivery comes alone.
        """
        limit = self.rules.delivery_limit
        halvings = span.deliveries - max(2, (limit + 1) // 2) + 1
        if claim.is_exact:
            count = min(count, claim.left)
        if claim.spans and (halvings > 0 or claim.suspects_left is not None):
            if span.deliveries + 1 != claim.spans[0].deliveries:
                count = 0
        elif halvings > 0:
            claim.suspects_left = 1 if span.deliveries >= limit - 1 else max(1, span.first_size >> halvings)
        if claim.suspects_left is not None:
            count = min(count, claim.suspects_left)
            claim.suspects_left -= count
        claim.is_full = not count or claim.suspects_left == 0
        return count

    def _lock(self, claim: Claim, span: Span, now: float, is_new_batch: bool) -> None:
        count = span.end - span.first
        claim.left -= count
        claim.taken += count
        span.deliveries += 1
        last = claim.spans[-1] if claim.spans else None
        if (
            last is not None
            and (last.end, last.deliveries) == (span.first, span.deliveries)
            and (claim.is_exact or not is_new_batch or last.end - last.first < claim.batch_size)
        ):
            del self.spans[self.spans.number_of(span.first)]
            last.end = span.end
            span = last
        else:
            span.state, span.owner, span.deadline = State.ACQUIRED, claim.owner, now + self.rules.lock_duration
            self.next_deadline = min(self.next_deadline, span.deadline)
            claim.spans.append(span)
        if span.deliveries == 1:
            span.first_size = span.end - span.first

    def _grow(self, end: int) -> None:
        if end > self.end:
            self.spans.append(Span(self.end, end, State.AVAILABLE))
            self.end = end

    # Deciding

    def skip(self, first: int, end: int) -> None:
        """Archive the available offsets in this range, because their records were aborted or compacted away."""
        self._grow(end)
        for span in self.spans.between(first, end):
            if span.is_available:
                self._decide(self.spans.cut(span, first, end), State.ARCHIVED)

    def log_starts_at(self, offset: int) -> None:
        """Archive the records that the log has deleted. Acknowledgements for them succeed, and do nothing."""
        self._deleted = offset
        self._grow(offset)
        for span in self.spans.between(self.start, offset):
            if span.target is None and span.state in (State.AVAILABLE, State.ACQUIRED):
                self._decide(self.spans.cut(span, span.first, offset), State.ARCHIVED)

    def acknowledge(self, owner: Hashable, acknowledgements: Sequence[Acknowledgement], now: float) -> bool:
        """Take all acknowledgements, or none with a WireError. Returns whether the response must wait for a write."""
        floor = previous = max(self.start, self._deleted)
        for first, end, kind in acknowledgements:
            if end > floor:
                if max(first, floor) < previous:
                    raise WireError(ErrorCode.INVALID_RECORD_STATE, _IN_TRANSITION)
                self._check_held(owner, max(first, floor), end, kind)
                previous = end
        decided = len(self._decided)
        for first, end, kind in acknowledgements:
            for span in self.spans.between(max(first, floor), end):
                self._acknowledge(self.spans.cut(span, max(first, floor), end), kind, now)
        return len(self._decided) > decided

    def _check_held(self, owner: Hashable, first: int, end: int, kind: Kind) -> None:
        if not self.spans:
            message = "Batch record not found. The request batch offsets are not found in the cache."
            raise WireError(ErrorCode.INVALID_RECORD_STATE, message)
        if end > self.end:
            which = "first" if first >= self.end else "last"
            message = f"Batch record not found. The {which} offset in request is past acquired records."
            raise WireError(ErrorCode.INVALID_REQUEST, message)
        for span in self.spans.between(first, end):
            if span.state is not State.ACQUIRED:
                message = "The batch cannot be acknowledged. The batch is not in the acquired state."
            elif span.owner != owner:
                message = "Member is not the owner of batch record"
            elif span.target is not None:
                message = _IN_TRANSITION
            elif kind is Kind.RENEW and not self.rules.may_renew:
                message = "Renewing acquisition locks is not enabled for the group."
            else:
                continue
            raise WireError(ErrorCode.INVALID_RECORD_STATE, message)

    def _acknowledge(self, span: Span, kind: Kind, now: float) -> None:
        if kind is Kind.ACCEPT:
            self._decide(span, State.ACKNOWLEDGED)
        elif kind is Kind.RENEW:
            span.deadline = now + self.rules.lock_duration
            self.next_deadline = min(self.next_deadline, span.deadline)
        elif kind is Kind.RELEASE:
            self._give_back(span)
        elif kind is Kind.REJECT:
            self._give_up(span, is_rejected=True)
        else:
            self._decide(span, State.ARCHIVED)

    def expire(self, now: float) -> int:
        """End the locks that are due. Returns the number of their records."""
        count = 0
        if now >= self.next_deadline:
            self.next_deadline = inf
            for span in self.spans:
                if span.state is State.ACQUIRED and span.target is None:
                    if span.deadline <= now:
                        count += span.end - span.first
                        self._give_back(span)
                    else:
                        self.next_deadline = min(self.next_deadline, span.deadline)
        return count

    def release_all(self, owner: Hashable) -> None:
        """The member has gone. If a write for its records fails, their locks count as expired."""
        for span in self.spans:
            if span.state is State.ACQUIRED and span.owner == owner:
                span.deadline = -inf
                if span.target is None:
                    self._give_back(span)

    def dead_letters(self) -> list[Span]:
        """The records that wait to be written to the dead-letter topic."""
        return [span for span in self.spans if span.state is State.ARCHIVING and span.target is None]

    def archive(self, letters: Iterable[Span]) -> None:
        """These `dead_letters` are durable in their topic."""
        for span in letters:
            self._decide(span, State.ARCHIVED)

    def _give_back(self, span: Span) -> None:
        if span.deliveries >= self.rules.delivery_limit:
            self._give_up(span, is_rejected=False)
        else:
            self._decide(span, State.AVAILABLE)

    def _give_up(self, span: Span, *, is_rejected: bool) -> None:
        span.is_rejected = is_rejected
        self._decide(span, State.ARCHIVING if self.rules.has_dead_letters else State.ARCHIVED)

    def _decide(self, span: Span, target: State) -> None:
        span.target = target
        self._decided.append(span)

    # Writing

    @property
    def has_decisions(self) -> bool:
        """Whether `next_write` has something new."""
        return bool(self._decided) or self._is_ahead

    def next_write(self) -> Write:
        """The decisions so far, as many as fit. The previous write must have been replayed or rolled back."""
        decided = sorted(self._decided, key=_FIRST)
        spans, self._decided = decided[:_MAX_IN_WRITE], decided[_MAX_IN_WRITE:]
        start, first_left = self.start, self._decided[0] if self._decided else None
        for span in self.spans:
            if span is first_left or (span.state not in COMPLETE and span.target not in COMPLETE):
                break
            start = span.end
        complete = self._complete - (start - self.start)
        batches: list[StateBatch] = []
        for span in spans:
            assert span.target is not None
            complete += span.end - span.first if span.target in COMPLETE else 0
            if span.end > start:
                first, (state, deliveries) = span.first, self._as_stored(span, start)
                if batches and batches[-1] == StateBatch(batches[-1].first_offset, first - 1, state, deliveries):
                    first = batches.pop().first_offset
                batches.append(StateBatch(first, span.end - 1, state, deliveries))
        return Write(start, min(complete, _MAX_COMPLETE), batches, spans, is_partial=first_left is not None)

    def _as_stored(self, span: Span, start: int) -> tuple[State, int]:
        """The share coordinator joins only neighbours with the same state and count. So all complete records far from
        the start get the same, or the stored state would grow for as long as one record is stuck.
        """
        assert span.target is not None
        if span.target in COMPLETE and span.first >= start + self.rules.max_locks:
            return State.ARCHIVED, _ANY_DELIVERIES
        return span.target, span.deliveries

    def replay(self, write: Write) -> None:
        """The write is durable."""
        self._is_ahead = False
        for span in write.spans:
            assert span.target is not None
            span.state, span.target, span.owner = span.target, None, None
            if span.state in COMPLETE:
                self._complete += span.end - span.first
        self._settle(write.spans)

    def roll_back(self, write: Write) -> None:
        """The write has failed, so its records keep their state and their owner."""
        for span in write.spans:
            span.target = None
            if span.state is State.ACQUIRED:
                self.next_deadline = min(self.next_deadline, span.deadline)
        self._settle(write.spans)

    def _settle(self, spans: list[Span]) -> None:
        if spans:
            first, end = spans[0].first, spans[-1].end
            self._search_from = min(self._search_from, first)
            self._move_start()
            if end > self.start:
                self.spans.join(first, end)

    def _move_start(self) -> None:
        count = 0
        for span in self.spans:
            if span.state not in COMPLETE:
                break
            count += 1
            self._complete -= span.end - span.first
            self.start = span.end
        del self.spans[:count]
