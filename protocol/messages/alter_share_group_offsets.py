"""AlterShareGroupOffsets, API key 91. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part, ZERO_UUID


class AlterShareGroupOffsetsRequest(RequestMessage, kw_only=True):
    """AlterShareGroupOffsetsRequest: version 0, flexible from 0."""

    group_id: str = ""
    topics: list[AlterShareGroupOffsetsRequest.AlterShareGroupOffsetsRequestTopic] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("group_id", "string", (0, 32767), None, None, -1, "", False, True),
        ("topics", "[]AlterShareGroupOffsetsRequestTopic", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "AlterShareGroupOffsetsRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.ALTER_SHARE_GROUP_OFFSETS

    class AlterShareGroupOffsetsRequestPartition(Struct, kw_only=True):
        """A struct of AlterShareGroupOffsetsRequest."""

        partition_index: int = 0
        start_offset: int = 0
        finished: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("start_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("finished", "[]int64", (0, 32767), None, (0, 32767), 10000, (), True, True),
        )

    class AlterShareGroupOffsetsRequestTopic(Struct, kw_only=True):
        """A struct of AlterShareGroupOffsetsRequest."""

        topic_name: str = ""
        partitions: list[AlterShareGroupOffsetsRequest.AlterShareGroupOffsetsRequestPartition] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]AlterShareGroupOffsetsRequestPartition", (0, 32767), None, None, -1, (), False, True),
        )


class AlterShareGroupOffsetsResponse(ResponseMessage, kw_only=True):
    """AlterShareGroupOffsetsResponse: version 0, flexible from 0."""

    throttle_time_ms: int = 0
    error_code: int = 0
    error_message: str | None = None
    responses: list[AlterShareGroupOffsetsResponse.AlterShareGroupOffsetsResponseTopic] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("error_message", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("responses", "[]AlterShareGroupOffsetsResponseTopic", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "AlterShareGroupOffsetsResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.ALTER_SHARE_GROUP_OFFSETS

    class AlterShareGroupOffsetsResponsePartition(Struct, kw_only=True):
        """A struct of AlterShareGroupOffsetsResponse."""

        partition_index: int = 0
        error_code: int = 0
        error_message: str | None = None

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("error_message", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
        )

    class AlterShareGroupOffsetsResponseTopic(Struct, kw_only=True):
        """A struct of AlterShareGroupOffsetsResponse."""

        topic_name: str = ""
        topic_id: bytes = ZERO_UUID
        partitions: list[AlterShareGroupOffsetsResponse.AlterShareGroupOffsetsResponsePartition] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_name", "string", (0, 32767), None, None, -1, "", False, True),
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("partitions", "[]AlterShareGroupOffsetsResponsePartition", (0, 32767), None, None, -1, (), False, True),
        )
