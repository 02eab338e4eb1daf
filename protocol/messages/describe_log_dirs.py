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

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (3, 32767), None, None, -1, 0, True, True),
        ("results", "[]DescribeLogDirsResult", (0, 32767), None, None, -1, (), False, True),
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
