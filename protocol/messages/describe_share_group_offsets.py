"""DescribeShareGroupOffsets, API key 90. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part, ZERO_UUID


class DescribeShareGroupOffsetsRequest(RequestMessage, kw_only=True):
    """DescribeShareGroupOffsetsRequest: versions 0 to 1, flexible from 0."""

    groups: list[DescribeShareGroupOffsetsRequest.DescribeShareGroupOffsetsRequestGroup] = []
    include_finished: bool = False

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("groups", "[]DescribeShareGroupOffsetsRequestGroup", (0, 32767), None, None, -1, (), False, True),
        ("include_finished", "bool", (0, 32767), None, (0, 32767), 10000, False, True, True),
    )
    NAME: ClassVar[str] = "DescribeShareGroupOffsetsRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.DESCRIBE_SHARE_GROUP_OFFSETS

    class DescribeShareGroupOffsetsRequestTopic(Struct, kw_only=True):
        """A struct of DescribeShareGroupOffsetsRequest."""

        topic_name: str = ""
        partitions: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]int32", (0, 32767), None, None, -1, (), False, True),
        )

    class DescribeShareGroupOffsetsRequestGroup(Struct, kw_only=True):
        """A struct of DescribeShareGroupOffsetsRequest."""

        group_id: str = ""
        topics: list[DescribeShareGroupOffsetsRequest.DescribeShareGroupOffsetsRequestTopic] | None = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("group_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("topics", "[]DescribeShareGroupOffsetsRequestTopic", (0, 32767), (0, 32767), None, -1, (), False, True),
        )


class DescribeShareGroupOffsetsResponse(ResponseMessage, kw_only=True):
    """DescribeShareGroupOffsetsResponse: versions 0 to 1, flexible from 0."""

    throttle_time_ms: int = 0
    groups: list[DescribeShareGroupOffsetsResponse.DescribeShareGroupOffsetsResponseGroup] = []
    in_flight: list[int] = []
    letter_obstacles: list[str] = []
    waiting_letters: list[int] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("groups", "[]DescribeShareGroupOffsetsResponseGroup", (0, 32767), None, None, -1, (), False, True),
        ("in_flight", "[]int64", (0, 32767), None, (0, 32767), 10000, (), True, True),
        ("letter_obstacles", "[]string", (0, 32767), None, (0, 32767), 10001, (), True, True),
        ("waiting_letters", "[]int64", (0, 32767), None, (0, 32767), 10002, (), True, True),
    )
    NAME: ClassVar[str] = "DescribeShareGroupOffsetsResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.DESCRIBE_SHARE_GROUP_OFFSETS

    class DescribeShareGroupOffsetsResponsePartition(Struct, kw_only=True):
        """A struct of DescribeShareGroupOffsetsResponse."""

        partition_index: int = 0
        start_offset: int = 0
        leader_epoch: int = 0
        lag: int = -1
        error_code: int = 0
        error_message: str | None = None
        finished: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("start_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("leader_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("lag", "int64", (1, 32767), None, None, -1, -1, True, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("error_message", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
            ("finished", "[]int64", (0, 32767), None, (0, 32767), 10000, (), True, True),
        )

    class DescribeShareGroupOffsetsResponseTopic(Struct, kw_only=True):
        """A struct of DescribeShareGroupOffsetsResponse."""

        topic_name: str = ""
        topic_id: bytes = ZERO_UUID
        partitions: list[DescribeShareGroupOffsetsResponse.DescribeShareGroupOffsetsResponsePartition] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_name", "string", (0, 32767), None, None, -1, "", False, True),
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("partitions", "[]DescribeShareGroupOffsetsResponsePartition", (0, 32767), None, None, -1, (), False, True),
        )

    class DescribeShareGroupOffsetsResponseGroup(Struct, kw_only=True):
        """A struct of DescribeShareGroupOffsetsResponse."""

        group_id: str = ""
        topics: list[DescribeShareGroupOffsetsResponse.DescribeShareGroupOffsetsResponseTopic] = []
        error_code: int = 0
        error_message: str | None = None

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("group_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("topics", "[]DescribeShareGroupOffsetsResponseTopic", (0, 32767), None, None, -1, (), False, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("error_message", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
        )
