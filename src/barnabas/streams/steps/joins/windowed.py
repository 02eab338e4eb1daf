"""The join of two streams: records with one key pair up if their timestamps are close enough.

Each side keeps its records in a window store, where the other side looks for partners. A pair's result comes at once,
with the later of the two timestamps.

A left or outer join also reports the records that find no partner. They wait in a backlog until their window has
closed, so that no result says "no partner" just before the partner comes (KAFKA-10847). The join's time is the highest
timestamp that either side has brought. If one side can be ahead, see `Lead`.
"""

from __future__ import annotations

from collections.abc import Mapping
from math import inf
from operator import itemgetter
from typing import Any, Final

import msgspec

from barnabas.streams.state import WindowStore
from barnabas.streams.state.timed import FOREVER
from barnabas.streams.steps.aggregates.fold import spare
from barnabas.streams.steps.batch import Batch
from barnabas.streams.steps.joins.backlog import Backlog
from barnabas.streams.steps.joins.joiner import Joiner, Side
from barnabas.streams.steps.joins.lead import Lead
from barnabas.streams.steps.silence import CHECK_INTERVAL, Silence
from barnabas.streams.steps.step import JITTER, Context, Held, Step, WindowedStep
from barnabas.streams.steps.tables import NO_KEY, NO_VALUE

Timed = tuple[int, Any]
"""A timestamp and a value."""


class JoinWindow(msgspec.Struct, frozen=True):
    """A right record may be `before` ms older than its left partner, or `after` ms newer."""

    before: int
    after: int
    grace: int
    silence: int | None = None
    """After so long without a record, the clock closes windows."""
    is_eager: bool = False
    """Whether a record without a partner is reported at once. A pair may then follow. SQL's dialect needs this."""
    is_strict: bool = False
    """Whether a record is late if it may have missed a partner, or if a partner's window has closed in a join that
    reports those. It still pairs up with the others. Otherwise it gets the results that are left, as in Kafka Streams.
    """
    is_grace_given: bool = True

    @property
    def retention(self) -> int:
        return self.before + self.after + self.grace

    def reach(self, side: Side) -> int:
        """How much newer than a record of this side its partner may be."""
        return self.after if side is Side.LEFT else self.before

    def last_closed(self, side: Side, time: int) -> int:
        """The highest timestamp of this side whose window has closed at this time."""
        return time - self.reach(side) - self.grace - 1


class MarkSide(Step):
    """Tells the join from which side each value comes."""

    def __init__(self, context: Context, side: Side) -> None:
        super().__init__(context)
        self._side: Final = side

    def process(self, batch: Batch) -> None:
        self.forward(batch.with_values([(self._side, value) for value in batch.values]))


class WindowJoin(WindowedStep):
    """Takes the records of two `MarkSide` steps. Only the sides that the joiner keeps have a backlog."""

    def __init__(
        self,
        context: Context,
        joiner: Joiner,
        window: JoinWindow,
        stores: Mapping[Side, str],
        backlogs: Mapping[Side, str],
    ) -> None:
        super().__init__(context)
        self._joiner: Final = joiner
        self._window: Final = window
        self._stores: Final[dict[Side, WindowStore[Any, Any]]] = {side: context.store(stores[side]) for side in Side}
        self._unmatched: Final = {side: Backlog(context.store(name)) for side, name in backlogs.items()}
        self.time_mark = f"{stores[Side.LEFT]}/time"
        self._limit_mark: Final = f"{stores[Side.LEFT]}/limit"
        self._followed_mark: Final = f"{stores[Side.LEFT]}/followed"
        self._settled_mark: Final = f"{stores[Side.LEFT]}/settled"
        """The windows that end before it have closed, also if the grace has been raised since."""
        self._is_strict: Final = window.is_strict and not context.skips_late
        self._limit = FOREVER
        self._silent_time = -1
        self._newest_marks: Final = {side: f"{stores[side]}/newest" for side in Side}
        """Each side's highest timestamp. Unlike in its store, records without a value count, as in Kafka Streams."""
        self._silence: Final = Silence(context, None if window.silence is None else window.silence / 1000)
        self._lead: Final = Lead(context.quiet_after) if context.has_two_clocks else None
        self._lead_mark: Final = f"{stores[Side.LEFT]}/lead" if self._lead else self.time_mark
        self._has_news = False
        self._waited_out, self._next_ask = -1, -inf

    def start(self) -> None:
        marks = self.context.marks
        if self._is_strict and self._unmatched and self.time_mark in marks:
            # Without the mark, windows may have closed under no grace at all.
            time = min(marks[self.time_mark], marks.get(self._limit_mark, FOREVER))
            marks.setdefault(self._settled_mark, time - (self._window.grace if self._window.is_grace_given else 0))
        if self._lead and self._is_ahead:
            self._lead.observe(self._slower(), self.context.marks[self._lead_mark], self.context.now)

    def process(self, batch: Batch) -> None:
        self._silence.begin()
        self._silent_time = -1
        if not self._lead:
            self._expire_up_to(min(max(batch.timestamps), self._limit))
        for marked in batch.singles():
            (side, value), timestamp = marked.values[0], marked.timestamps[0]
            record = marked.with_values([value])
            if has_key := record.keys[0] is not None:
                self._raise_mark(self._newest_marks[side], timestamp)
            time = min(self._raise_mark(self.time_mark, self._slower() if self._lead else timestamp), self._limit)
            if value is None:
                self.context.null(record, 0, NO_VALUE)
            elif has_key:
                if timestamp >= time:
                    self._close_windows(time)
                self._pair_up(side, record, time)
            elif self._joiner.keeps(side):
                self._forward_alone(side, record)
            else:
                self.context.null(record, 0, NO_KEY)
        if self._lead:
            self._raise_mark(self._lead_mark, max(batch.timestamps))
            self._has_news = True

    def limit_time(self, limit: int) -> None:
        marks = self.context.marks
        marks.setdefault(self._limit_mark, marks.get(self.time_mark, -1))
        self._limit = self._raise_mark(self._limit_mark, limit)
        self._close_windows(min(self._unlimited_time(), limit))
        if limit < FOREVER:
            self._expire_up_to(self._limit)
        else:
            del marks[self._limit_mark]

    def wanted_time(self) -> int | None:
        return time if (time := self._unlimited_time()) > self._limit else None

    def stride_to(self, time: int) -> int:
        return self._stride(time, self._unlimited_time())

    def held(self) -> Held | None:
        oldest = {side: at for side, backlog in self._unmatched.items() if (at := backlog.oldest()) is not None}
        dues = [at + self._window.reach(side) + self._window.grace + 1 for side, at in oldest.items()]
        if self._is_ahead:
            time = self.context.marks.get(self.time_mark, -1)
            due = min((it for it in dues if it <= time), default=FOREVER)
            return Held(min([time, *oldest.values()]), due, self.time_mark)
        return Held(min(oldest.values()), min(dues), self.time_mark) if oldest else None

    @property
    def awaits_time(self) -> bool:
        """Not while a side is ahead: the other partitions' time may be that side's, and would lift the limit to it."""
        return not self._is_ahead and any(backlog.may_have_records for backlog in self._unmatched.values())

    def follow(self, time: int) -> None:
        enough = self.context.marks.get(self.time_mark, time) + self._window.retention + 1
        self._silent_time = max(self._silent_time, min(time, enough))
        self._raise_mark(self._followed_mark, min(self._silent_time, self._limit))
        self._close_windows(min(self._silent_time, self._limit))

    def next_deadline(self) -> float | None:
        if not self._lead or not self._is_ahead:
            return self._silence.next_check
        if self._waited_out > self.context.marks.get(self.time_mark, -1):
            return self.context.now
        return min(max(self._lead.due_at, self._next_ask), self._silence.next_check or inf)

    def tick(self, now: float) -> None:
        """In a silence, time goes on from the newest record, until all windows have closed."""
        if self._lead:
            self._wait_for_slower(self._lead, now)
        if (silent_for := self._silence.measure(now)) is not None:
            self._silent_time = (
                self.context.marks.get(self._lead_mark, self.context.marks.get(self.time_mark, 0)) + silent_for
            )
            self._close_windows(min(self._silent_time, self._limit))
            if silent_for > self._window.retention:
                self._silence.next_check = None

    @property
    def _is_ahead(self) -> bool:
        return self.context.marks.get(self._lead_mark, -1) > self.context.marks.get(self.time_mark, -1)

    def _slower(self) -> int:
        marks, (left, right) = self.context.marks, self._newest_marks.values()
        return min(marks.get(left, -1), marks.get(right, -1))

    def _wait_for_slower(self, lead: Lead, now: float) -> None:
        """A side is not quiet while its records wait. The task would have taken those before the last one."""
        marks, has_news, self._has_news = self.context.marks, self._has_news, False
        heard_until = self._silence.began_at
        if has_news:
            lead.observe(self._slower(), marks[self._lead_mark], heard_until)
        elif now >= max(lead.due_at, self._next_ask):
            heard_until, self._next_ask = self.context.caught_up_at(), now + CHECK_INTERVAL
        self._waited_out = max(self._waited_out, lead.take(heard_until))
        if has_news or self._waited_out > marks.get(self.time_mark, -1):
            time = self._waited_out if self._limit < FOREVER else self._stride(self._waited_out, FOREVER)
            time = min(self._raise_mark(self.time_mark, time), self._limit)
            self._close_windows(time)
            self._expire_up_to(time)

    def _stride(self, time: int, limit: int) -> int:
        for side, backlog in self._unmatched.items():
            last = self._window.last_closed(side, min(time, limit))
            if (found := backlog.time_of_record(self.STRIDE, last)) is not None:
                time = found + self._window.reach(side) + self._window.grace + 1
        return time

    def _unlimited_time(self) -> int:
        return max(self.context.marks.get(self.time_mark, -1), self._silent_time)

    def _expire_up_to(self, time: int) -> None:
        for store in self._stores.values():
            store.expire_up_to(time)

    def _raise_mark(self, name: str, timestamp: int) -> int:
        marks = self.context.marks
        marks[name] = max(timestamp, marks.get(name, timestamp))
        return marks[name]

    def _pair_up(self, side: Side, record: Batch, time: int) -> None:
        key, timestamp = record.keys[0], record.timestamps[0]
        self._stores[side].savepoint()
        try:
            partners = self._partners(side, key, timestamp, time)
            is_late = self._is_strict and timestamp <= self._window.last_closed(side, time)
            if self._is_strict and side.other in self._unmatched and partners:
                first = self.context.marks.get(self._settled_mark, -1) - self._window.reach(side.other)
                is_late |= partners[0][0] < first
                partners = [partner for partner in partners if partner[0] >= first]
            results = self._store_and_join(side, record, partners, time, is_late=is_late)
        except Exception as error:  # noqa: BLE001 - the policy decides
            self._stores[side].roll_back()
            self.context.failed(record, 0, error)
            return
        if is_late or (not results and timestamp <= self._window.last_closed(side, time)):
            self.context.late(record, 0, f"the window of the timestamp {timestamp} has closed; the newest is {time}")
        elif (past := max(time, self.context.marks.get(self._followed_mark, -1)) - timestamp - self._window.grace) > 0:
            self.context.out_of_order(1)
            # A partner may have been reported as alone. Otherwise, none is lost before it expires.
            harmless = 0 if side.other in self._unmatched else self._window.reach(side)
            self.context.overtaken(past > harmless + JITTER)
        if backlog := self._unmatched.get(side.other):
            for at in {at for at, _ in partners}:
                backlog.discard(key, at)
        for at, result in results:
            self.forward(record.caused([0], [key], [result], [max(timestamp, at)]))

    def _partners(self, side: Side, key: Any, timestamp: int, time: int) -> list[Timed]:
        """The records of the other side that are close enough, and have not expired."""
        window, with_edge = self._window, self.context.is_governed or self._is_strict
        oldest = min(self.context.marks.get(self._newest_marks[side.other], 0), time) - window.retention + 1
        earliest, latest = max(oldest - with_edge, timestamp - window.reach(side.other)), timestamp + window.reach(side)
        found = self._stores[side.other].fetch(key, earliest, latest, with_edge=with_edge)
        return [(at, partner) for at, partner, _ in found]

    def _store_and_join(
        self, side: Side, record: Batch, partners: list[Timed], time: int, *, is_late: bool
    ) -> list[Timed]:
        key, value, timestamp = record.keys[0], record.values[0], record.timestamps[0]
        store = self._stores[side]
        store.put(key, timestamp, value, timestamp)
        if not partners and not is_late and self._joiner.keeps(side):
            grace = self._window.grace if self.context.is_governed or self._is_strict else 0
            if self._window.is_eager or timestamp + self._window.reach(side) + grace < time:
                return [(timestamp, self._joiner.join(side, value, None))]
            self._unmatched[side].add(key, value, timestamp, record.headers[0])
        # The user's function may change the value, so each further partner gets a copy.
        values = [value, *(spare(value, store.value_serde) for _ in partners[1:])]
        return [
            (at, self._joiner.join(side, one, partner)) for one, (at, partner) in zip(values, partners, strict=False)
        ]

    def _close_windows(self, time: int) -> None:
        """Report the records for which no partner can come any more. Of one timestamp, the right ones go first."""
        if self._is_strict and self._unmatched:
            self._raise_mark(self._settled_mark, time - self._window.grace)
        closed = [
            (record.timestamps[0], side, record)
            for side in (Side.RIGHT, Side.LEFT)
            if side in self._unmatched
            for record in self._unmatched[side].take_until(self._window.last_closed(side, time)).singles()
        ]
        for _, side, record in sorted(closed, key=itemgetter(0)):
            self._forward_alone(side, record)

    def _forward_alone(self, side: Side, record: Batch) -> None:
        record, results = self.apply(self._joiner.join, record, [side], record.values, [None])
        self.forward(record.with_values(results))
