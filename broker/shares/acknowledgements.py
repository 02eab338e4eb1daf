"""Checks the form of a member's acknowledgements for one partition, and turns them into ranges of one kind each."""

from __future__ import annotations

from collections.abc import Iterable
from enum import IntEnum
from itertools import groupby
from typing import Final, NamedTuple, Protocol

from barnabas.protocol.errors import ErrorCode, WireError


class Kind(IntEnum):
    """What a member says about a record. The numbers are those of the protocol."""

    GAP = 0
    """There is no record at this offset."""
    ACCEPT = 1
    RELEASE = 2
    REJECT = 3
    RENEW = 4


_KINDS: Final = tuple(Kind)


class Acknowledgement(NamedTuple):
    """`end` is exclusive."""

    first: int
    end: int
    kind: Kind


class AcknowledgementBatch(Protocol):
    """As in ShareFetch and ShareAcknowledge: one kind for all offsets, or one for each."""

    first_offset: int
    last_offset: int
    acknowledge_types: list[int]


def read_acknowledgements(batches: Iterable[AcknowledgementBatch], *, may_renew: bool) -> list[Acknowledgement]:
    """Raises WireError(INVALID_REQUEST). The work depends on the request's size, not on the size of its ranges."""
    found: list[Acknowledgement] = []
    previous, highest = -1, Kind.RENEW if may_renew else Kind.REJECT
    for batch in batches:
        first, last, kinds = batch.first_offset, batch.last_offset, batch.acknowledge_types
        is_in_order = previous <= first <= last
        if not is_in_order or len(kinds) not in (1, last - first + 1) or min(kinds) < 0 or max(kinds) > highest:
            raise WireError(ErrorCode.INVALID_REQUEST)
        previous = last
        if len(kinds) == 1:
            found.append(Acknowledgement(first, last + 1, _KINDS[kinds[0]]))
            continue
        for kind, run in groupby(kinds):
            end = first + len(list(run))
            found.append(Acknowledgement(first, end, _KINDS[kind]))
            first = end
    return found
