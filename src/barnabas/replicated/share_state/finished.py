"""The finished records after a share partition's start offset, as a backup saves and restores them.

They travel as a flat list, in which each range has its first offset and its end: `[5, 8, 9, 10]` is 5, 6, 7 and 9.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import pairwise
from typing import Final

from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.replicated.share_state.values import ACKNOWLEDGED, ARCHIVED, StateBatch

_MAX_RANGES: Final = 40_000
"""More would not fit into a snapshot. A finished range follows an unfinished record, and the locks bound those."""


def finished_in(batches: Iterable[StateBatch]) -> tuple[int, ...]:
    """`batches` are combined."""
    bounds: list[int] = []
    for each in batches:
        if each.delivery_state in (ACKNOWLEDGED, ARCHIVED):
            if bounds and bounds[-1] == each.first_offset:
                bounds[-1] = each.last_offset + 1
            else:
                bounds += each.first_offset, each.last_offset + 1
    return tuple(bounds[: 2 * _MAX_RANGES])


def as_batches(start_offset: int, finished: Sequence[int]) -> list[StateBatch]:
    """Raises WireError unless the ranges are in order, apart, and not before the start offset."""
    is_ordered = all(first < second for first, second in pairwise(finished))
    if finished and not (is_ordered and 0 <= start_offset <= finished[0] and len(finished) % 2 == 0):
        raise WireError(ErrorCode.INVALID_REQUEST, "Finished ranges must follow the start offset, in order.")
    if len(finished) > 2 * _MAX_RANGES:
        raise WireError(ErrorCode.INVALID_REQUEST, f"A partition can have at most {_MAX_RANGES} finished ranges.")
    return [StateBatch(first, end - 1, ARCHIVED, 1) for first, end in zip(finished[::2], finished[1::2], strict=True)]
