"""What the active segment keeps in memory, so that readers of new records need no search."""

from __future__ import annotations

from array import array
from bisect import bisect_right
from typing import Final

from barnabas.compiled import compiled

_TAIL_BATCHES: Final = 1024
_MAX_BATCHES: Final = 2 * _TAIL_BATCHES


@compiled
class Tail:
    """The ends of the latest batches of a segment: the offset and the position after each, both ascending.

    The first pair is only the start of the first batch.
    """

    __slots__ = ("offsets", "positions")

    def __init__(self, offset: int, position: int) -> None:
        self.offsets = array("q", (offset,))
        self.positions = array("q", (position,))

    @compiled
    def add(self, next_offset: int, end_position: int) -> None:
        """A batch was appended."""
        self.offsets.append(next_offset)
        self.positions.append(end_position)
        if len(self.offsets) > _MAX_BATCHES:
            del self.offsets[:_TAIL_BATCHES], self.positions[:_TAIL_BATCHES]

    def reset(self, offset: int, position: int) -> None:
        """Forget everything, except that the segment ends at `offset` at `position`."""
        self.offsets = array("q", (offset,))
        self.positions = array("q", (position,))

    def end_before(self, offset: int) -> int:
        """The end of the last batch that is entirely below `offset`. `offset` must not be before the first
        known one.
        """
        return self.positions[bisect_right(self.offsets, offset) - 1]

    @compiled
    def span(self, offset: int, limit_offset: int) -> tuple[int, int, int] | None:
        """The batches from the one with `offset` on that end below `limit_offset`: their position, the end of the first
        one, and the end of all. None if there are none, or if `offset` is too old.
        """
        offsets, positions = self.offsets, self.positions
        first, end = bisect_right(offsets, offset), bisect_right(offsets, limit_offset)
        return (positions[first - 1], positions[first], positions[end - 1]) if 0 < first < end else None
