"""Compares two histories of a partition by their leader epochs.

Only one leader writes in an epoch. So if two logs have a record of the same epoch at the same offset, they are equal up
to there.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TypeAlias

Epochs: TypeAlias = Sequence[tuple[int, int]]
"""(leader epoch, start offset), oldest first."""


def shared_end(own: Epochs, own_end: int, other: Epochs, other_end: int) -> int:
    """The offset up to which a replica's log equals the history in the bucket, which is `other`. At most both ends.

    A log knows no epochs below its start, and a corrupt file may take more. Nothing there can contradict the bucket, so
    the bucket's earlier epochs count as shared, if they lead up to the first epoch that the log knows.
    """
    own_ends = dict(_ends(own, own_end))
    for epoch, end in reversed(_ends(other, other_end)):
        if epoch in own_ends:
            return min(end, own_ends[epoch])
    first_epoch, first_offset = own[0] if own else (None, own_end)
    later = (start for epoch, start in other if first_epoch is not None and epoch > first_epoch)
    return min(first_offset, next(later, other_end), own_end, other_end)


def _ends(epochs: Epochs, end: int) -> list[tuple[int, int]]:
    ends = [start for _, start in epochs[1:]] + [end]
    return [(epoch, min(until, end)) for (epoch, _), until in zip(epochs, ends, strict=False)]


def between(epochs: Epochs, start: int, end: int) -> tuple[tuple[int, int], ...]:
    """The epochs of the offsets from `start` to `end`. The first one begins at `start` or later."""
    earlier = [(epoch, start) for epoch, begins in epochs if begins <= start < end]
    return (*earlier[-1:], *((epoch, begins) for epoch, begins in epochs if start < begins < end))


def joined(earlier: Epochs, later: Epochs) -> tuple[tuple[int, int], ...]:
    """The epochs of one history, from two lists that each know a part of it. `later` wins where both know."""
    if not later:
        return tuple(earlier)
    first_epoch, first_offset = later[0]
    before = [(epoch, start) for epoch, start in earlier if start < first_offset and epoch <= first_epoch]
    return (*before, *later[1:]) if before and before[-1][0] == first_epoch else (*before, *later)
