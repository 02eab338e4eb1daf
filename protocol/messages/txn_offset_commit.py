"""TxnOffsetCommit, API key 28. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part, ZERO_UUID


class TxnOffsetCommitRequest(RequestMessage, kw_only=True):
    """TxnOffsetCommitRequest: versions 0 to 6, flexible from 3."""

    transactional_id: str = ""
    group_id: str = ""
    producer_id: int = 0
    producer_epoch: int = 0
    generation_id_or_member_epoch: int = -1
    member_id: str = ""
    group_instance_id: str | None = None
    topics: list[TxnOffsetCommitRequest.TxnOffsetCommitRequestTopic] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("transactional_id", "string", (0, 32767), None, None, -1, "", False, True),
        ("group_id", "string", (0, 32767), None, None, -1, "", False, True),
        ("producer_id", "int64", (0, 32767), None, None, -1, 0, False, True),
        ("producer_epoch", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("generation_id_or_member_epoch", "int32", (3, 32767), None, None, -1, -1, False, True),
        ("member_id", "string", (3, 32767), None, None, -1, "", False, True),
        ("group_instance_id", "string", (3, 32767), (3, 32767), None, -1, None, False, True),
        ("topics", "[]TxnOffsetCommitRequestTopic", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "TxnOffsetCommitRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 6)
    FLEXIBLE_FROM: ClassVar[int | None] = 3
    API_KEY: ClassVar[ApiKey] = ApiKey.TXN_OFFSET_COMMIT

    class TxnOffsetCommitRequestPartition(Struct, kw_only=True):
        """A struct of TxnOffsetCommitRequest."""

        partition_index: int = 0
        committed_offset: int = 0
        committed_leader_epoch: int = -1
        committed_metadata: str | None = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("committed_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("committed_leader_epoch", "int32", (2, 32767), None, None, -1, -1, True, True),
            ("committed_metadata", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        )

    class TxnOffsetCommitRequestTopic(Struct, kw_only=True):
        """A struct of TxnOffsetCommitRequest."""

        name: str = ""
        topic_id: bytes = ZERO_UUID
        partitions: list[TxnOffsetCommitRequest.TxnOffsetCommitRequestPartition] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 5), None, None, -1, "", True, True),
            ("topic_id", "uuid", (6, 32767), None, None, -1, ZERO_UUID, True, True),
            ("partitions", "[]TxnOffsetCommitRequestPartition", (0, 32767), None, None, -1, (), False, True),
        )


class TxnOffsetCommitResponse(ResponseMessage, kw_only=True):
    """TxnOffsetCommitResponse: versions 0 to 6, flexible from 3."""

    throttle_time_ms: int = 0
    topics: list[TxnOffsetCommitResponse.TxnOffsetCommitResponseTopic] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("topics", "[]TxnOffsetCommitResponseTopic", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "TxnOffsetCommitResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 6)
    FLEXIBLE_FROM: ClassVar[int | None] = 3
    API_KEY: ClassVar[ApiKey] = ApiKey.TXN_OFFSET_COMMIT

    class TxnOffsetCommitResponsePartition(Struct, kw_only=True):
        """A struct of TxnOffsetCommitResponse."""

        partition_index: int = 0
        error_code: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        )

    class TxnOffsetCommitResponseTopic(Struct, kw_only=True):
        """A struct of TxnOffsetCommitResponse."""

        name: str = ""
        topic_id: bytes = ZERO_UUID
        partitions: list[TxnOffsetCommitResponse.TxnOffsetCommitResponsePartition] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 5), None, None, -1, "", True, True),
            ("topic_id", "uuid", (6, 32767), None, None, -1, ZERO_UUID, True, True),
            ("partitions", "[]TxnOffsetCommitResponsePartition", (0, 32767), None, None, -1, (), False, True),
        )
