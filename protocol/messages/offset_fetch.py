"""OffsetFetch, API key 9. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part, ZERO_UUID


class OffsetFetchRequest(RequestMessage, kw_only=True):
    """OffsetFetchRequest: versions 1 to 10, flexible from 6."""

    group_id: str = ""
    topics: list[OffsetFetchRequest.OffsetFetchRequestTopic] | None = []
    groups: list[OffsetFetchRequest.OffsetFetchRequestGroup] = []
    require_stable: bool = False

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("group_id", "string", (0, 7), None, None, -1, "", False, True),
        ("topics", "[]OffsetFetchRequestTopic", (0, 7), (2, 7), None, -1, (), False, True),
        ("groups", "[]OffsetFetchRequestGroup", (8, 32767), None, None, -1, (), False, True),
        ("require_stable", "bool", (7, 32767), None, None, -1, False, False, True),
    )
    NAME: ClassVar[str] = "OffsetFetchRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (1, 10)
    FLEXIBLE_FROM: ClassVar[int | None] = 6
    API_KEY: ClassVar[ApiKey] = ApiKey.OFFSET_FETCH

    class OffsetFetchRequestTopic(Struct, kw_only=True):
        """A struct of OffsetFetchRequest."""

        name: str = ""
        partition_indexes: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 7), None, None, -1, "", False, True),
            ("partition_indexes", "[]int32", (0, 7), None, None, -1, (), False, True),
        )

    class OffsetFetchRequestTopics(Struct, kw_only=True):
        """A struct of OffsetFetchRequest."""

        name: str = ""
        topic_id: bytes = ZERO_UUID
        partition_indexes: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (8, 9), None, None, -1, "", True, True),
            ("topic_id", "uuid", (10, 32767), None, None, -1, ZERO_UUID, True, True),
            ("partition_indexes", "[]int32", (8, 32767), None, None, -1, (), False, True),
        )

    class OffsetFetchRequestGroup(Struct, kw_only=True):
        """A struct of OffsetFetchRequest."""

        group_id: str = ""
        member_id: str | None = None
        member_epoch: int = -1
        topics: list[OffsetFetchRequest.OffsetFetchRequestTopics] | None = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("group_id", "string", (8, 32767), None, None, -1, "", False, True),
            ("member_id", "string", (9, 32767), (9, 32767), None, -1, None, True, True),
            ("member_epoch", "int32", (9, 32767), None, None, -1, -1, True, True),
            ("topics", "[]OffsetFetchRequestTopics", (8, 32767), (8, 32767), None, -1, (), False, True),
        )


class OffsetFetchResponse(ResponseMessage, kw_only=True):
    """OffsetFetchResponse: versions 1 to 10, flexible from 6."""

    throttle_time_ms: int = 0
    topics: list[OffsetFetchResponse.OffsetFetchResponseTopic] = []
    error_code: int = 0
    groups: list[OffsetFetchResponse.OffsetFetchResponseGroup] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (3, 32767), None, None, -1, 0, True, True),
        ("topics", "[]OffsetFetchResponseTopic", (0, 7), None, None, -1, (), False, True),
        ("error_code", "int16", (2, 7), None, None, -1, 0, True, True),
        ("groups", "[]OffsetFetchResponseGroup", (8, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "OffsetFetchResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (1, 10)
    FLEXIBLE_FROM: ClassVar[int | None] = 6
    API_KEY: ClassVar[ApiKey] = ApiKey.OFFSET_FETCH

    class OffsetFetchResponsePartition(Struct, kw_only=True):
        """A struct of OffsetFetchResponse."""

        partition_index: int = 0
        committed_offset: int = 0
        committed_leader_epoch: int = -1
        metadata: str | None = ""
        error_code: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 7), None, None, -1, 0, False, True),
            ("committed_offset", "int64", (0, 7), None, None, -1, 0, False, True),
            ("committed_leader_epoch", "int32", (5, 7), None, None, -1, -1, True, True),
            ("metadata", "string", (0, 7), (0, 7), None, -1, "", False, True),
            ("error_code", "int16", (0, 7), None, None, -1, 0, False, True),
        )

    class OffsetFetchResponseTopic(Struct, kw_only=True):
        """A struct of OffsetFetchResponse."""

        name: str = ""
        partitions: list[OffsetFetchResponse.OffsetFetchResponsePartition] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 7), None, None, -1, "", False, True),
            ("partitions", "[]OffsetFetchResponsePartition", (0, 7), None, None, -1, (), False, True),
        )

    class OffsetFetchResponsePartitions(Struct, kw_only=True):
        """A struct of OffsetFetchResponse."""

        partition_index: int = 0
        committed_offset: int = 0
        committed_leader_epoch: int = -1
        metadata: str | None = ""
        error_code: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (8, 32767), None, None, -1, 0, False, True),
            ("committed_offset", "int64", (8, 32767), None, None, -1, 0, False, True),
            ("committed_leader_epoch", "int32", (8, 32767), None, None, -1, -1, True, True),
            ("metadata", "string", (8, 32767), (8, 32767), None, -1, "", False, True),
            ("error_code", "int16", (8, 32767), None, None, -1, 0, False, True),
        )

    class OffsetFetchResponseTopics(Struct, kw_only=True):
        """A struct of OffsetFetchResponse."""

        name: str = ""
        topic_id: bytes = ZERO_UUID
        partitions: list[OffsetFetchResponse.OffsetFetchResponsePartitions] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (8, 9), None, None, -1, "", True, True),
            ("topic_id", "uuid", (10, 32767), None, None, -1, ZERO_UUID, True, True),
            ("partitions", "[]OffsetFetchResponsePartitions", (8, 32767), None, None, -1, (), False, True),
        )

    class OffsetFetchResponseGroup(Struct, kw_only=True):
        """A struct of OffsetFetchResponse."""

        group_id: str = ""
        topics: list[OffsetFetchResponse.OffsetFetchResponseTopics] = []
        error_code: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("group_id", "string", (8, 32767), None, None, -1, "", False, True),
            ("topics", "[]OffsetFetchResponseTopics", (8, 32767), None, None, -1, (), False, True),
            ("error_code", "int16", (8, 32767), None, None, -1, 0, False, True),
        )
