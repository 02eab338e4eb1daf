"""OffsetCommit, API key 8. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part, ZERO_UUID


class OffsetCommitRequest(RequestMessage, kw_only=True):
    """OffsetCommitRequest: versions 2 to 10, flexible from 8."""

    group_id: str = ""
    generation_id_or_member_epoch: int = -1
    member_id: str = ""
    group_instance_id: str | None = None
    retention_time_ms: int = -1
    topics: list[OffsetCommitRequest.OffsetCommitRequestTopic] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("group_id", "string", (0, 32767), None, None, -1, "", False, True),
        ("generation_id_or_member_epoch", "int32", (1, 32767), None, None, -1, -1, True, True),
        ("member_id", "string", (1, 32767), None, None, -1, "", True, True),
        ("group_instance_id", "string", (7, 32767), (7, 32767), None, -1, None, False, True),
        ("retention_time_ms", "int64", (2, 4), None, None, -1, -1, True, True),
        ("topics", "[]OffsetCommitRequestTopic", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "OffsetCommitRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (2, 10)
    FLEXIBLE_FROM: ClassVar[int | None] = 8
    API_KEY: ClassVar[ApiKey] = ApiKey.OFFSET_COMMIT

    class OffsetCommitRequestPartition(Struct, kw_only=True):
        """A struct of OffsetCommitRequest."""

        partition_index: int = 0
        committed_offset: int = 0
        committed_leader_epoch: int = -1
        committed_metadata: str | None = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("committed_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("committed_leader_epoch", "int32", (6, 32767), None, None, -1, -1, True, True),
            ("committed_metadata", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        )

    class OffsetCommitRequestTopic(Struct, kw_only=True):
        """A struct of OffsetCommitRequest."""

        name: str = ""
        topic_id: bytes = ZERO_UUID
        partitions: list[OffsetCommitRequest.OffsetCommitRequestPartition] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 9), None, None, -1, "", True, True),
            ("topic_id", "uuid", (10, 32767), None, None, -1, ZERO_UUID, True, True),
            ("partitions", "[]OffsetCommitRequestPartition", (0, 32767), None, None, -1, (), False, True),
        )


class OffsetCommitResponse(ResponseMessage, kw_only=True):
    """OffsetCommitResponse: versions 2 to 10, flexible from 8."""

    throttle_time_ms: int = 0
    topics: list[OffsetCommitResponse.OffsetCommitResponseTopic] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (3, 32767), None, None, -1, 0, True, True),
        ("topics", "[]OffsetCommitResponseTopic", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "OffsetCommitResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (2, 10)
    FLEXIBLE_FROM: ClassVar[int | None] = 8
    API_KEY: ClassVar[ApiKey] = ApiKey.OFFSET_COMMIT

    class OffsetCommitResponsePartition(Struct, kw_only=True):
        """A struct of OffsetCommitResponse."""

        partition_index: int = 0
        error_code: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        )

    class OffsetCommitResponseTopic(Struct, kw_only=True):
        """A struct of OffsetCommitResponse."""

        name: str = ""
        topic_id: bytes = ZERO_UUID
        partitions: list[OffsetCommitResponse.OffsetCommitResponsePartition] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 9), None, None, -1, "", True, True),
            ("topic_id", "uuid", (10, 32767), None, None, -1, ZERO_UUID, True, True),
            ("partitions", "[]OffsetCommitResponsePartition", (0, 32767), None, None, -1, (), False, True),
        )
