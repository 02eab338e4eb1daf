"""WriteShareGroupState, API key 85. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part, ZERO_UUID


class WriteShareGroupStateRequest(RequestMessage, kw_only=True):
    """WriteShareGroupStateRequest: versions 0 to 1, flexible from 0."""

    group_id: str = ""
    topics: list[WriteShareGroupStateRequest.WriteStateData] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("group_id", "string", (0, 32767), None, None, -1, "", False, True),
        ("topics", "[]WriteStateData", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "WriteShareGroupStateRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.WRITE_SHARE_GROUP_STATE

    class StateBatch(Struct, kw_only=True):
        """A struct of WriteShareGroupStateRequest."""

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

    class PartitionData(Struct, kw_only=True):
        """A struct of WriteShareGroupStateRequest."""

        partition: int = 0
        state_epoch: int = 0
        leader_epoch: int = 0
        start_offset: int = 0
        delivery_complete_count: int = -1
        state_batches: list[WriteShareGroupStateRequest.StateBatch] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("state_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("leader_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("start_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("delivery_complete_count", "int32", (1, 32767), None, None, -1, -1, True, True),
            ("state_batches", "[]StateBatch", (0, 32767), None, None, -1, (), False, True),
        )

    class WriteStateData(Struct, kw_only=True):
        """A struct of WriteShareGroupStateRequest."""

        topic_id: bytes = ZERO_UUID
        partitions: list[WriteShareGroupStateRequest.PartitionData] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("partitions", "[]PartitionData", (0, 32767), None, None, -1, (), False, True),
        )


class WriteShareGroupStateResponse(ResponseMessage, kw_only=True):
    """WriteShareGroupStateResponse: versions 0 to 1, flexible from 0."""

    results: list[WriteShareGroupStateResponse.WriteStateResult] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("results", "[]WriteStateResult", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "WriteShareGroupStateResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.WRITE_SHARE_GROUP_STATE

    class PartitionResult(Struct, kw_only=True):
        """A struct of WriteShareGroupStateResponse."""

        partition: int = 0
        error_code: int = 0
        error_message: str | None = None

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("error_message", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
        )

    class WriteStateResult(Struct, kw_only=True):
        """A struct of WriteShareGroupStateResponse."""

        topic_id: bytes = ZERO_UUID
        partitions: list[WriteShareGroupStateResponse.PartitionResult] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("partitions", "[]PartitionResult", (0, 32767), None, None, -1, (), False, True),
        )
