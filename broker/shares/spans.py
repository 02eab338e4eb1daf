"""The state of a share partition's records, as ranges of offsets. Memory grows with the ranges, not the records."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Hashable
from enum import IntEnum
from operator import attrgetter
from typing import Final

import msgspec
from msgspec.structs import replace


class State(IntEnum):
    """The state of a record. The numbers are those of `__share_group_state`."""

    AVAILABLE = 0
    ACQUIRED = 1
    ACKNOWLEDGED = 2
    ARCHIVING = 3
    """On its way to the dead-letter topic."""
    ARCHIVED = 4


COMPLETE: Final = (State.ACKNOWLEDGED, State.ARCHIVED)
_FIRST: Final = attrgetter("first")


class Span(msgspec.Struct, eq=False, gc=False):
    """The records from `first` up to `end`, exclusive. They all have the same state."""

    first: int
    end: int
    state: State
    deliveries: int = 0
    owner: Hashable = None
    """The member that holds the lock."""
    deadline: float = 0.0
    """When the lock ends."""
    first_size: int = 0
    """The number of records that were delivered together the first time."""
    target: State | None = None
    """The next state, while it is not durable yet. Such a span is never split or joined."""
    is_rejected: bool = False

    @property
    def is_available(self) -> bool:
        return self.state is State.AVAILABLE and self.target is None

    def joins(self, other: Span) -> bool:
        """Whether nothing tells the two apart any more."""
        if self.target is not None or other.target is not None:
            return False
        if self.state in COMPLETE:
            return other.state in COMPLETE
        is_alike = self.deliveries == other.deliveries and self.first_size == other.first_size
        return is_alike and self.state is other.state is State.AVAILABLE


class Spans(list[Span]):
    """Spans in the order of their offsets. Each begins where the previous one ends."""

    __slots__ = ()

    def number_of(self, offset: int) -> int:
        """The number of the span with `offset`, or of the nearest one."""
        return max(0, bisect_right(self, offset, key=_FIRST) - 1)

    def between(self, first: int, end: int) -> list[Span]:
        """The spans that have an offset in this range."""
        if not self or first >= end or first >= self[-1].end or end <= self[0].first:
            return []
        return self[self.number_of(first) : self.number_of(end - 1) + 1]

    def cut(self, span: Span, first: int, end: int) -> Span:
        """Shrink `span` to its offsets in this range, and return it. The rest becomes spans of its own."""
        if first > span.first or end < span.end:
            number = self.number_of(span.first)
            if end < span.end:
                self.insert(number + 1, replace(span, first=end))
                span.end = end
            if first > span.first:
                self.insert(number, replace(span, end=first))
                span.first = first
        return span

    def join(self, first: int, end: int) -> None:
        """Join the spans in and next to this range that are alike."""
        low, high = self.number_of(first - 1), self.number_of(end) + 1
        joined: list[Span] = []
        for span in self[low:high]:
            if joined and joined[-1].joins(span):
                joined[-1].end = span.end
            else:
                joined.append(span)
        self[low:high] = joined
