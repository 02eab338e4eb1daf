"""DescribeProducers, API key 61. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part


class DescribeProducersRequest(RequestMessage, kw_only=True):
    """DescribeProducersRequest: version 0, flexible from 0."""

    topics: list[DescribeProducersRequest.TopicRequest] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("topics", "[]TopicRequest", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "DescribeProducersRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.DESCRIBE_PRODUCERS

    class TopicRequest(Struct, kw_only=True):
        """A struct of DescribeProducersRequest."""

        name: str = ""
        partition_indexes: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partition_indexes", "[]int32", (0, 32767), None, None, -1, (), False, True),
        )


class DescribeProducersResponse(ResponseMessage, kw_only=True):
    """DescribeProducersResponse: version 0, flexible from 0."""

    throttle_time_ms: int = 0
    topics: list[DescribeProducersResponse.TopicResponse] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("topics", "[]TopicResponse", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "DescribeProducersResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.DESCRIBE_PRODUCERS

    class ProducerState(Struct, kw_only=True):
        """A struct of DescribeProducersResponse."""

        producer_id: int = 0
        producer_epoch: int = 0
        last_sequence: int = -1
        last_timestamp: int = -1
        coordinator_epoch: int = 0
        current_txn_start_offset: int = -1

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("producer_id", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("producer_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("last_sequence", "int32", (0, 32767), None, None, -1, -1, False, True),
            ("last_timestamp", "int64", (0, 32767), None, None, -1, -1, False, True),
            ("coordinator_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("current_txn_start_offset", "int64", (0, 32767), None, None, -1, -1, False, True),
        )

    class PartitionResponse(Struct, kw_only=True):
        """A struct of DescribeProducersResponse."""

        partition_index: int = 0
        error_code: int = 0
        error_message: str | None = None
        active_producers: list[DescribeProducersResponse.ProducerState] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("error_message", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
            ("active_producers", "[]ProducerState", (0, 32767), None, None, -1, (), False, True),
        )

    class TopicResponse(Struct, kw_only=True):
        """A struct of DescribeProducersResponse."""

        name: str = ""
        partitions: list[DescribeProducersResponse.PartitionResponse] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]PartitionResponse", (0, 32767), None, None, -1, (), False, True),
        )
