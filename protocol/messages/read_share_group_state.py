"""ReadShareGroupState, API key 84. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part, ZERO_UUID


class ReadShareGroupStateRequest(RequestMessage, kw_only=True):
    """ReadShareGroupStateRequest: version 0, flexible from 0."""

    group_id: str = ""
    topics: list[ReadShareGroupStateRequest.ReadStateData] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("group_id", "string", (0, 32767), None, None, -1, "", False, True),
        ("topics", "[]ReadStateData", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "ReadShareGroupStateRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.READ_SHARE_GROUP_STATE

    class Cut(Struct, kw_only=True):
        """A struct of ReadShareGroupStateRequest."""

        epoch: int = 0
        offset: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("offset", "int64", (0, 32767), None, None, -1, 0, False, True),
        )

    class PartitionData(Struct, kw_only=True):
        """A struct of ReadShareGroupStateRequest."""

        partition: int = 0
        leader_epoch: int = 0
        cuts: list[ReadShareGroupStateRequest.Cut] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("leader_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("cuts", "[]Cut", (0, 32767), None, (0, 32767), 10000, (), True, True),
        )

    class ReadStateData(Struct, kw_only=True):
        """A struct of ReadShareGroupStateRequest."""

        topic_id: bytes = ZERO_UUID
        partitions: list[ReadShareGroupStateRequest.PartitionData] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("partitions", "[]PartitionData", (0, 32767), None, None, -1, (), False, True),
        )


class ReadShareGroupStateResponse(ResponseMessage, kw_only=True):
    """ReadShareGroupStateResponse: version 0, flexible from 0."""

    results: list[ReadShareGroupStateResponse.ReadStateResult] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("results", "[]ReadStateResult", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "ReadShareGroupStateResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.READ_SHARE_GROUP_STATE

    class StateBatch(Struct, kw_only=True):
        """A struct of ReadShareGroupStateResponse."""

        first_offset: int = 0
        last_offset: int = 0
        delivery_state: int = 0
        delivery_count: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("first_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("last_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("delivery_state", "int8", (0, 32767), None, None, -1, 0, False, True),
            ("delivery_count", "int16", (0, 32767), None, None, -1, 0, False, True),
        )

    class PartitionResult(Struct, kw_only=True):
        """A struct of ReadShareGroupStateResponse."""

        partition: int = 0
        error_code: int = 0
        error_message: str | None = None
        state_epoch: int = 0
        start_offset: int = 0
        state_batches: list[ReadShareGroupStateResponse.StateBatch] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("error_message", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
            ("state_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("start_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("state_batches", "[]StateBatch", (0, 32767), None, None, -1, (), False, True),
        )

    class ReadStateResult(Struct, kw_only=True):
        """A struct of ReadShareGroupStateResponse."""

        topic_id: bytes = ZERO_UUID
        partitions: list[ReadShareGroupStateResponse.PartitionResult] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("partitions", "[]PartitionResult", (0, 32767), None, None, -1, (), False, True),
        )
