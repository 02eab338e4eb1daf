"""ReadShareGroupStateSummary, API key 87. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part, ZERO_UUID


class ReadShareGroupStateSummaryRequest(RequestMessage, kw_only=True):
    """ReadShareGroupStateSummaryRequest: versions 0 to 1, flexible from 0."""

    group_id: str = ""
    topics: list[ReadShareGroupStateSummaryRequest.ReadStateSummaryData] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("group_id", "string", (0, 32767), None, None, -1, "", False, True),
        ("topics", "[]ReadStateSummaryData", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "ReadShareGroupStateSummaryRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.READ_SHARE_GROUP_STATE_SUMMARY

    class PartitionData(Struct, kw_only=True):
        """A struct of ReadShareGroupStateSummaryRequest."""

        partition: int = 0
        leader_epoch: int = 0
        include_finished: bool = False

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("leader_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("include_finished", "bool", (0, 32767), None, (0, 32767), 10000, False, True, True),
        )

    class ReadStateSummaryData(Struct, kw_only=True):
        """A struct of ReadShareGroupStateSummaryRequest."""

        topic_id: bytes = ZERO_UUID
        partitions: list[ReadShareGroupStateSummaryRequest.PartitionData] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("partitions", "[]PartitionData", (0, 32767), None, None, -1, (), False, True),
        )


class ReadShareGroupStateSummaryResponse(ResponseMessage, kw_only=True):
    """ReadShareGroupStateSummaryResponse: versions 0 to 1, flexible from 0."""

    results: list[ReadShareGroupStateSummaryResponse.ReadStateSummaryResult] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("results", "[]ReadStateSummaryResult", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "ReadShareGroupStateSummaryResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.READ_SHARE_GROUP_STATE_SUMMARY

    class PartitionResult(Struct, kw_only=True):
        """A struct of ReadShareGroupStateSummaryResponse."""

        partition: int = 0
        error_code: int = 0
        error_message: str | None = None
        state_epoch: int = 0
        leader_epoch: int = 0
        start_offset: int = 0
        delivery_complete_count: int = -1
        waiting_letters: int = 0
        finished: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("error_message", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
            ("state_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("leader_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("start_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("delivery_complete_count", "int32", (1, 32767), None, None, -1, -1, True, True),
            ("waiting_letters", "int64", (0, 32767), None, (0, 32767), 10000, 0, True, True),
            ("finished", "[]int64", (0, 32767), None, (0, 32767), 10001, (), True, True),
        )

    class ReadStateSummaryResult(Struct, kw_only=True):
        """A struct of ReadShareGroupStateSummaryResponse."""

        topic_id: bytes = ZERO_UUID
        partitions: list[ReadShareGroupStateSummaryResponse.PartitionResult] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("partitions", "[]PartitionResult", (0, 32767), None, None, -1, (), False, True),
        )
