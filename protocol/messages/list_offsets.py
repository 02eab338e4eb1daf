"""ListOffsets, API key 2. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part


class ListOffsetsRequest(RequestMessage, kw_only=True):
    """ListOffsetsRequest: versions 1 to 11, flexible from 6."""

    replica_id: int = 0
    isolation_level: int = 0
    topics: list[ListOffsetsRequest.ListOffsetsTopic] = []
    timeout_ms: int = 0

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("replica_id", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("isolation_level", "int8", (2, 32767), None, None, -1, 0, False, True),
        ("topics", "[]ListOffsetsTopic", (0, 32767), None, None, -1, (), False, True),
        ("timeout_ms", "int32", (10, 32767), None, None, -1, 0, True, True),
    )
    NAME: ClassVar[str] = "ListOffsetsRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (1, 11)
    FLEXIBLE_FROM: ClassVar[int | None] = 6
    API_KEY: ClassVar[ApiKey] = ApiKey.LIST_OFFSETS

    class ListOffsetsPartition(Struct, kw_only=True):
        """A struct of ListOffsetsRequest."""

        partition_index: int = 0
        current_leader_epoch: int = -1
        timestamp: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("current_leader_epoch", "int32", (4, 32767), None, None, -1, -1, True, True),
            ("timestamp", "int64", (0, 32767), None, None, -1, 0, False, True),
        )

    class ListOffsetsTopic(Struct, kw_only=True):
        """A struct of ListOffsetsRequest."""

        name: str = ""
        partitions: list[ListOffsetsRequest.ListOffsetsPartition] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]ListOffsetsPartition", (0, 32767), None, None, -1, (), False, True),
        )


class ListOffsetsResponse(ResponseMessage, kw_only=True):
    """ListOffsetsResponse: versions 1 to 11, flexible from 6."""

    throttle_time_ms: int = 0
    topics: list[ListOffsetsResponse.ListOffsetsTopicResponse] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (2, 32767), None, None, -1, 0, True, True),
        ("topics", "[]ListOffsetsTopicResponse", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "ListOffsetsResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (1, 11)
    FLEXIBLE_FROM: ClassVar[int | None] = 6
    API_KEY: ClassVar[ApiKey] = ApiKey.LIST_OFFSETS

    class ListOffsetsPartitionResponse(Struct, kw_only=True):
        """A struct of ListOffsetsResponse."""

        partition_index: int = 0
        error_code: int = 0
        timestamp: int = -1
        offset: int = -1
        leader_epoch: int = -1

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("timestamp", "int64", (1, 32767), None, None, -1, -1, False, True),
            ("offset", "int64", (1, 32767), None, None, -1, -1, False, True),
            ("leader_epoch", "int32", (4, 32767), None, None, -1, -1, False, True),
        )

    class ListOffsetsTopicResponse(Struct, kw_only=True):
        """A struct of ListOffsetsResponse."""

        name: str = ""
        partitions: list[ListOffsetsResponse.ListOffsetsPartitionResponse] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]ListOffsetsPartitionResponse", (0, 32767), None, None, -1, (), False, True),
        )
