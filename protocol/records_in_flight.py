"""Barnabas' addition to DescribeShareGroupOffsets: how many records members hold, and why dead letters wait.

Only a partition's leader knows that. So a broker counts the partitions that the request names and that it leads, and a
client asks each leader. This is a tagged field that Apache Kafka's clients skip, and that its brokers leave out.
"""

from __future__ import annotations

from typing import ClassVar, Final

import msgspec

from barnabas.protocol.message import MAX_VERSION, FieldFacts, ResponseMessage
from barnabas.protocol.messages.describe_share_group_offsets import (
    DescribeShareGroupOffsetsRequest,
    DescribeShareGroupOffsetsResponse,
)

_ALL: Final = (0, MAX_VERSION)
_TAG: Final = 10_000


class InFlightAnswer(DescribeShareGroupOffsetsResponse, kw_only=True):
    """See the module. `in_flight` has a number for each of the first `groups`. Any others were refused."""

    in_flight: list[int] = msgspec.field(default_factory=list)
    letter_obstacles: list[str] = msgspec.field(default_factory=list)
    """In the same order. The text is empty for a group whose dead letters do not wait."""
    waiting_letters: list[int] = msgspec.field(default_factory=list)
    """In the same order: the records that are stored as waiting for their letters. Any broker knows this."""

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        *DescribeShareGroupOffsetsResponse.FIELDS,
        ("in_flight", "[]int64", _ALL, None, _ALL, _TAG, (), True, True),
        ("letter_obstacles", "[]string", _ALL, None, _ALL, _TAG + 1, (), True, True),
        ("waiting_letters", "[]int64", _ALL, None, _ALL, _TAG + 2, (), True, True),
    )


class InFlightQuestion(DescribeShareGroupOffsetsRequest):
    """The request, for callers that want the response with this addition."""

    ANSWER: ClassVar[type[ResponseMessage] | None] = InFlightAnswer
