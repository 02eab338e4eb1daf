"""DescribeLogDirs, API key 35. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part


class DescribeLogDirsRequest(RequestMessage, kw_only=True):
    """DescribeLogDirsRequest: versions 1 to 5, flexible from 2."""

    topics: list[DescribeLogDirsRequest.DescribableLogDirTopic] | None = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("topics", "[]DescribableLogDirTopic", (0, 32767), (0, 32767), None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "DescribeLogDirsRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (1, 5)
    FLEXIBLE_FROM: ClassVar[int | None] = 2
    API_KEY: ClassVar[ApiKey] = ApiKey.DESCRIBE_LOG_DIRS

    class DescribableLogDirTopic(Struct, kw_only=True):
        """A struct of DescribeLogDirsRequest."""

        topic: str = ""
        partitions: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]int32", (0, 32767), None, None, -1, (), False, True),
        )


class DescribeLogDirsResponse(ResponseMessage, kw_only=True):
    """DescribeLogDirsResponse: versions 1 to 5, flexible from 2."""

    throttle_time_ms: int = 0
    error_code: int = 0
    results: list[DescribeLogDirsResponse.DescribeLogDirsResult] = []
    now_ms: int = -1
    set_aside: list[DescribeLogDirsResponse.SetAsideLog] = []
    almost_full: list[str] = []
    rooms: list[int] = []
    tiers: list[DescribeLogDirsResponse.TieredReplica] = []
    failing_apis: list[str] = []
    damaged: list[str] = []
    refusals: list[DescribeLogDirsResponse.Refusal] = []
    repairs: list[DescribeLogDirsResponse.Repair] = []
    losses: list[DescribeLogDirsResponse.Loss] = []
    audit_errors: list[str] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (3, 32767), None, None, -1, 0, True, True),
        ("results", "[]DescribeLogDirsResult", (0, 32767), None, None, -1, (), False, True),
        ("now_ms", "int64", (2, 32767), None, (2, 32767), 10000, -1, True, True),
        ("set_aside", "[]SetAsideLog", (2, 32767), None, (2, 32767), 10001, (), True, True),
        ("almost_full", "[]string", (2, 32767), None, (2, 32767), 10002, (), True, True),
        ("rooms", "[]int64", (2, 32767), None, (2, 32767), 10003, (), True, True),
        ("tiers", "[]TieredReplica", (2, 32767), None, (2, 32767), 10004, (), True, True),
        ("failing_apis", "[]string", (2, 32767), None, (2, 32767), 10005, (), True, True),
        ("damaged", "[]string", (2, 32767), None, (2, 32767), 10006, (), True, True),
        ("refusals", "[]Refusal", (2, 32767), None, (2, 32767), 10008, (), True, True),
        ("repairs", "[]Repair", (2, 32767), None, (2, 32767), 10009, (), True, True),
        ("losses", "[]Loss", (2, 32767), None, (2, 32767), 10010, (), True, True),
        ("audit_errors", "[]string", (2, 32767), None, (2, 32767), 10011, (), True, True),
    )
    NAME: ClassVar[str] = "DescribeLogDirsResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (1, 5)
    FLEXIBLE_FROM: ClassVar[int | None] = 2
    API_KEY: ClassVar[ApiKey] = ApiKey.DESCRIBE_LOG_DIRS

    class DescribeLogDirsPartition(Struct, kw_only=True):
        """A struct of DescribeLogDirsResponse."""

        partition_index: int = 0
        partition_size: int = 0
        offset_lag: int = 0
        is_future_key: bool = False

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("partition_size", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("offset_lag", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("is_future_key", "bool", (0, 32767), None, None, -1, False, False, True),
        )

    class DescribeLogDirsTopic(Struct, kw_only=True):
        """A struct of DescribeLogDirsResponse."""

        name: str = ""
        partitions: list[DescribeLogDirsResponse.DescribeLogDirsPartition] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]DescribeLogDirsPartition", (0, 32767), None, None, -1, (), False, True),
        )

    class DescribeLogDirsResult(Struct, kw_only=True):
        """A struct of DescribeLogDirsResponse."""

        error_code: int = 0
        log_dir: str = ""
        topics: list[DescribeLogDirsResponse.DescribeLogDirsTopic] = []
        total_bytes: int = -1
        usable_bytes: int = -1
        is_cordoned: bool = False

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("log_dir", "string", (0, 32767), None, None, -1, "", False, True),
            ("topics", "[]DescribeLogDirsTopic", (0, 32767), None, None, -1, (), False, True),
            ("total_bytes", "int64", (4, 32767), None, None, -1, -1, True, True),
            ("usable_bytes", "int64", (4, 32767), None, None, -1, -1, True, True),
            ("is_cordoned", "bool", (5, 32767), None, None, -1, False, True, True),
        )

    class SetAsideLog(Struct, kw_only=True):
        """A struct of DescribeLogDirsResponse."""

        log_dir: str = ""
        folder: str = ""
        size: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("log_dir", "string", (0, 32767), None, None, -1, "", False, True),
            ("folder", "string", (0, 32767), None, None, -1, "", False, True),
            ("size", "int64", (0, 32767), None, None, -1, 0, False, True),
        )

    class TieredReplica(Struct, kw_only=True):
        """A struct of DescribeLogDirsResponse."""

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
            ("topic", "string", (0, 32767), None, None, -1, "", False, True),
            ("partition", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("is_leader", "bool", (0, 32767), None, None, -1, False, False, True),
            ("awaits_restore", "bool", (0, 32767), None, None, -1, False, False, True),
            ("start_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("local_start_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("end_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("local_bytes", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("remote_end_offset", "int64", (0, 32767), None, None, -1, -1, False, True),
            ("remote_bytes", "int64", (0, 32767), None, None, -1, -1, False, True),
            ("remote_segments", "int64", (0, 32767), None, None, -1, -1, False, True),
            ("lag_bytes", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("lag_segments", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("lag_ms", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("error", "string", (0, 32767), None, None, -1, "", False, True),
            ("note", "string", (2, 32767), None, (2, 32767), 0, "", True, True),
        )

    class Refusal(Struct, kw_only=True):
        """A struct of DescribeLogDirsResponse."""

        topic: str = ""
        partition: int = 0
        code: int = 0
        reason: str = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic", "string", (0, 32767), None, None, -1, "", False, True),
            ("partition", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("reason", "string", (0, 32767), None, None, -1, "", False, True),
        )

    class Repair(Struct, kw_only=True):
        """A struct of DescribeLogDirsResponse."""

        topic: str = ""
        partition: int = 0
        problem: str = ""
        waits_for: str = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic", "string", (0, 32767), None, None, -1, "", False, True),
            ("partition", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("problem", "string", (0, 32767), None, None, -1, "", False, True),
            ("waits_for", "string", (0, 32767), None, None, -1, "", False, True),
        )

    class Loss(Struct, kw_only=True):
        """A struct of DescribeLogDirsResponse."""

        topic: str = ""
        partition: int = 0
        start: int = 0
        end: int = 0
        is_exact: bool = False
        time_ms: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic", "string", (0, 32767), None, None, -1, "", False, True),
            ("partition", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("start", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("end", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("is_exact", "bool", (0, 32767), None, None, -1, False, False, True),
            ("time_ms", "int64", (0, 32767), None, None, -1, 0, False, True),
        )
