"""Barnabas' additions to DescribeLogDirs: the broker's clock, the logs that it has set aside, the directories that are
too full to take records, the room that each has for more replicas, the two tiers of each tiered replica, the APIs
that a test makes fail, and the damage that readers have met.

These are tagged fields with numbers far above those that Apache Kafka gives out: its clients skip them, and its brokers
leave them out.
"""

from __future__ import annotations

from typing import ClassVar, Final

import msgspec

from barnabas.protocol.message import MAX_VERSION, FieldFacts, ResponseMessage, Struct
from barnabas.protocol.messages.describe_log_dirs import DescribeLogDirsRequest, DescribeLogDirsResponse

_FLEXIBLE: Final = (2, MAX_VERSION)
_FIRST_TAG: Final = 10_000


class LogDirsAnswer(DescribeLogDirsResponse, kw_only=True):
    """See the module. `now_ms` is the broker's clock when it answered, -1 if it did not say. `rooms` has a
    number of bytes for each of `results`, or none.
    """

    now_ms: int = -1
    set_aside: list[LogDirsAnswer.SetAsideLog] = msgspec.field(default_factory=list)
    almost_full: list[str] = msgspec.field(default_factory=list)
    rooms: list[int] = msgspec.field(default_factory=list)
    tiers: list[LogDirsAnswer.TieredReplica] = msgspec.field(default_factory=list)
    failing_apis: list[str] = msgspec.field(default_factory=list)
    damaged: list[str] = msgspec.field(default_factory=list)
    disputed_starts: list[str] = msgspec.field(default_factory=list)

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        *DescribeLogDirsResponse.FIELDS,
        ("now_ms", "int64", _FLEXIBLE, None, _FLEXIBLE, _FIRST_TAG, -1, True, True),
        ("set_aside", "[]SetAsideLog", _FLEXIBLE, None, _FLEXIBLE, _FIRST_TAG + 1, (), True, True),
        ("almost_full", "[]string", _FLEXIBLE, None, _FLEXIBLE, _FIRST_TAG + 2, (), True, True),
        ("rooms", "[]int64", _FLEXIBLE, None, _FLEXIBLE, _FIRST_TAG + 3, (), True, True),
        ("tiers", "[]TieredReplica", _FLEXIBLE, None, _FLEXIBLE, _FIRST_TAG + 4, (), True, True),
        ("failing_apis", "[]string", _FLEXIBLE, None, _FLEXIBLE, _FIRST_TAG + 5, (), True, True),
        ("damaged", "[]string", _FLEXIBLE, None, _FLEXIBLE, _FIRST_TAG + 6, (), True, True),
        ("disputed_starts", "[]string", _FLEXIBLE, None, _FLEXIBLE, _FIRST_TAG + 7, (), True, True),
    )

    class SetAsideLog(Struct, kw_only=True):
        """A folder in a log directory that no replica uses, and its size in bytes."""

        log_dir: str = ""
        folder: str = ""
        size: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("log_dir", "string", (0, MAX_VERSION), None, None, -1, "", False, True),
            ("folder", "string", (0, MAX_VERSION), None, None, -1, "", False, True),
            ("size", "int64", (0, MAX_VERSION), None, None, -1, 0, False, True),
        )

    class TieredReplica(Struct, kw_only=True):
        """The fields mean what they do in the client's `ReplicaTiers`. -1 stands for an unknown number."""

        topic: str = ""
        partition: int = 0
        is_leader: bool = False
        awaits_restore: bool = False
        start_offset: int = 0
        local_start_offset: int = 0
        end_offset: int = 0
        local_bytes: int = 0
        remote_end_offset: int = -1
        remote_bytes: int = -1
        remote_segments: int = -1
        lag_bytes: int = 0
        lag_segments: int = 0
        lag_ms: int = 0
        error: str = ""
        note: str = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic", "string", (0, MAX_VERSION), None, None, -1, "", False, True),
            ("partition", "int32", (0, MAX_VERSION), None, None, -1, 0, False, True),
            ("is_leader", "bool", (0, MAX_VERSION), None, None, -1, False, False, True),
            ("awaits_restore", "bool", (0, MAX_VERSION), None, None, -1, False, False, True),
            ("start_offset", "int64", (0, MAX_VERSION), None, None, -1, 0, False, True),
            ("local_start_offset", "int64", (0, MAX_VERSION), None, None, -1, 0, False, True),
            ("end_offset", "int64", (0, MAX_VERSION), None, None, -1, 0, False, True),
            ("local_bytes", "int64", (0, MAX_VERSION), None, None, -1, 0, False, True),
            ("remote_end_offset", "int64", (0, MAX_VERSION), None, None, -1, -1, False, True),
            ("remote_bytes", "int64", (0, MAX_VERSION), None, None, -1, -1, False, True),
            ("remote_segments", "int64", (0, MAX_VERSION), None, None, -1, -1, False, True),
            ("lag_bytes", "int64", (0, MAX_VERSION), None, None, -1, 0, False, True),
            ("lag_segments", "int64", (0, MAX_VERSION), None, None, -1, 0, False, True),
            ("lag_ms", "int64", (0, MAX_VERSION), None, None, -1, 0, False, True),
            ("error", "string", (0, MAX_VERSION), None, None, -1, "", False, True),
            ("note", "string", _FLEXIBLE, None, _FLEXIBLE, 0, "", True, True),
        )


class LogDirsQuestion(DescribeLogDirsRequest):
    """The request, for callers that want the response with these additions."""

    ANSWER: ClassVar[type[ResponseMessage] | None] = LogDirsAnswer
