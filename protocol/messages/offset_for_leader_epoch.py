"""OffsetForLeaderEpoch, API key 23. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part


class OffsetForLeaderEpochRequest(RequestMessage, kw_only=True):
    """OffsetForLeaderEpochRequest: versions 2 to 4, flexible from 4."""

    replica_id: int = -2
    topics: list[OffsetForLeaderEpochRequest.OffsetForLeaderTopic] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("replica_id", "int32", (3, 32767), None, None, -1, -2, True, True),
        ("topics", "[]OffsetForLeaderTopic", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "OffsetForLeaderEpochRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (2, 4)
    FLEXIBLE_FROM: ClassVar[int | None] = 4
    API_KEY: ClassVar[ApiKey] = ApiKey.OFFSET_FOR_LEADER_EPOCH

    class OffsetForLeaderPartition(Struct, kw_only=True):
        """A struct of OffsetForLeaderEpochRequest."""

        partition: int = 0
        current_leader_epoch: int = -1
        leader_epoch: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("current_leader_epoch", "int32", (2, 32767), None, None, -1, -1, True, True),
            ("leader_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
        )

    class OffsetForLeaderTopic(Struct, kw_only=True):
        """A struct of OffsetForLeaderEpochRequest."""

        topic: str = ""
        partitions: list[OffsetForLeaderEpochRequest.OffsetForLeaderPartition] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]OffsetForLeaderPartition", (0, 32767), None, None, -1, (), False, True),
        )


class OffsetForLeaderEpochResponse(ResponseMessage, kw_only=True):
    """OffsetForLeaderEpochResponse: versions 2 to 4, flexible from 4."""

    throttle_time_ms: int = 0
    topics: list[OffsetForLeaderEpochResponse.OffsetForLeaderTopicResult] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (2, 32767), None, None, -1, 0, True, True),
        ("topics", "[]OffsetForLeaderTopicResult", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "OffsetForLeaderEpochResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (2, 4)
    FLEXIBLE_FROM: ClassVar[int | None] = 4
    API_KEY: ClassVar[ApiKey] = ApiKey.OFFSET_FOR_LEADER_EPOCH

    class EpochEndOffset(Struct, kw_only=True):
        """A struct of OffsetForLeaderEpochResponse."""

        error_code: int = 0
        partition: int = 0
        leader_epoch: int = -1
        end_offset: int = -1

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("partition", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("leader_epoch", "int32", (1, 32767), None, None, -1, -1, True, True),
            ("end_offset", "int64", (0, 32767), None, None, -1, -1, False, True),
        )

    class OffsetForLeaderTopicResult(Struct, kw_only=True):
        """A struct of OffsetForLeaderEpochResponse."""

        topic: str = ""
        partitions: list[OffsetForLeaderEpochResponse.EpochEndOffset] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]EpochEndOffset", (0, 32767), None, None, -1, (), False, True),
        )
