"""The segments of a log, oldest first, and the lookup of a segment by offset."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Sequence

import msgspec

from barnabas.compiled import compiled
from barnabas.storage.disk.disk import LogSlice
from barnabas.storage.disk.markers import NEWEST, Markers
from barnabas.storage.segments.segment import Segment
from barnabas.storage.segments.transaction_index import AbortedTransaction


class BatchPosition(msgspec.Struct, frozen=True):
    """The place of a batch."""

    number: int
    """The segment's number in the list."""
    position: int
    """The position in the segment's log file."""
    size: int
    """The size of the batch in bytes."""


class SegmentList(list[Segment]):
    """Segments by base offset. Each ends where the next one begins. Only an abandoned log has no segments."""

    __slots__ = ()

    @property
    def bytes(self) -> int:
        """The size of all log files."""
        return sum(segment.size for segment in self)

    def number_of(self, offset: int) -> int:
        """The number of the segment with `offset`, if there is one."""
        if offset >= self[-1].base_offset:
            return len(self) - 1
        return max(0, bisect_right(self, offset, key=_base_offset) - 1)

    def end_of(self, number: int, log_end_offset: int) -> int:
        """The offset at which segment `number` ends, exclusive."""
        return self[number + 1].base_offset if number + 1 < len(self) else log_end_offset

    def locate(self, offset: int) -> BatchPosition | None:
        """The first batch that ends at `offset` or later."""
        for number in range(self.number_of(offset), len(self)):
            found = self[number].find(offset)
            if found is not None:
                return BatchPosition(number, found.position, found.size)
        return None

    @compiled
    def has_aborts_from(self, offset: int) -> bool:
        """Whether a transaction was aborted in the segment with `offset`, or in a later one. Reads no file."""
        for segment in reversed(self):
            if segment.transaction_index:
                return True
            if segment.base_offset <= offset:
                break
        return False

    def aborted_transactions(self, offset: int, records: LogSlice, log_end_offset: int) -> list[AbortedTransaction]:
        """The aborted transactions that end at `offset` or later, and begin before the end of `records`, according to
        the index.
        """
        number = self.number_of(offset)
        while number + 1 < len(self) and self[number].log_path != records.file.path:
            number += 1
        upper_bound = self[number].upper_bound(records.offset + records.size)
        if upper_bound is None:
            upper_bound = self.end_of(number, log_end_offset)
        found: list[AbortedTransaction] = []
        for segment in self[number:]:
            for aborted in segment.transaction_index.after(offset) if len(segment.transaction_index) else ():
                if aborted.first_offset < upper_bound:
                    found.append(aborted)
                if aborted.last_stable_offset >= upper_bound:
                    return found
        return found

    def replace(self, old: Sequence[Segment], new: Segment) -> None:
        """Replace neighbouring segments by one."""
        number = self.index(old[0])
        self[number : number + len(old)] = [new]

    def remove_from(self, number: int, markers: Markers) -> None:
        """Remove segments with their files, the newest first, so that an interruption leaves no gap."""
        while len(self) > number:
            markers.remove(NEWEST)
            self.pop().remove()


def _base_offset(segment: Segment) -> int:
    return segment.base_offset
