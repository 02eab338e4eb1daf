"""DescribeTopicPartitions, API key 75. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part, ZERO_UUID


class DescribeTopicPartitionsRequest(RequestMessage, kw_only=True):
    """DescribeTopicPartitionsRequest: version 0, flexible from 0."""

    topics: list[DescribeTopicPartitionsRequest.TopicRequest] = []
    response_partition_limit: int = 2000
    cursor: DescribeTopicPartitionsRequest.Cursor | None = None

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("topics", "[]TopicRequest", (0, 32767), None, None, -1, (), False, True),
        ("response_partition_limit", "int32", (0, 32767), None, None, -1, 2000, False, True),
        ("cursor", "Cursor", (0, 32767), (0, 32767), None, -1, None, False, True),
    )
    NAME: ClassVar[str] = "DescribeTopicPartitionsRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.DESCRIBE_TOPIC_PARTITIONS

    class TopicRequest(Struct, kw_only=True):
        """A struct of DescribeTopicPartitionsRequest."""

        name: str = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
        )

    class Cursor(Struct, kw_only=True):
        """A struct of DescribeTopicPartitionsRequest."""

        topic_name: str = ""
        partition_index: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
        )


class DescribeTopicPartitionsResponse(ResponseMessage, kw_only=True):
    """DescribeTopicPartitionsResponse: version 0, flexible from 0."""

    throttle_time_ms: int = 0
    topics: list[DescribeTopicPartitionsResponse.DescribeTopicPartitionsResponseTopic] = []
    next_cursor: DescribeTopicPartitionsResponse.Cursor | None = None

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, True, True),
        ("topics", "[]DescribeTopicPartitionsResponseTopic", (0, 32767), None, None, -1, (), False, True),
        ("next_cursor", "Cursor", (0, 32767), (0, 32767), None, -1, None, False, True),
    )
    NAME: ClassVar[str] = "DescribeTopicPartitionsResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.DESCRIBE_TOPIC_PARTITIONS

    class DescribeTopicPartitionsResponsePartition(Struct, kw_only=True):
        """A struct of DescribeTopicPartitionsResponse."""

        error_code: int = 0
        partition_index: int = 0
        leader_id: int = 0
        leader_epoch: int = -1
        replica_nodes: list[int] = []
        isr_nodes: list[int] = []
        eligible_leader_replicas: list[int] | None = None
        last_known_elr: list[int] | None = None
        offline_replicas: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("leader_id", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("leader_epoch", "int32", (0, 32767), None, None, -1, -1, True, True),
            ("replica_nodes", "[]int32", (0, 32767), None, None, -1, (), False, True),
            ("isr_nodes", "[]int32", (0, 32767), None, None, -1, (), False, True),
            ("eligible_leader_replicas", "[]int32", (0, 32767), (0, 32767), None, -1, None, False, True),
            ("last_known_elr", "[]int32", (0, 32767), (0, 32767), None, -1, None, False, True),
            ("offline_replicas", "[]int32", (0, 32767), None, None, -1, (), True, True),
        )

    class DescribeTopicPartitionsResponseTopic(Struct, kw_only=True):
        """A struct of DescribeTopicPartitionsResponse."""

        error_code: int = 0
        name: str | None = ""
        topic_id: bytes = ZERO_UUID
        is_internal: bool = False
        partitions: list[DescribeTopicPartitionsResponse.DescribeTopicPartitionsResponsePartition] = []
        topic_authorized_operations: int = -2147483648

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("name", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, True, True),
            ("is_internal", "bool", (0, 32767), None, None, -1, False, True, True),
            ("partitions", "[]DescribeTopicPartitionsResponsePartition", (0, 32767), None, None, -1, (), False, True),
            ("topic_authorized_operations", "int32", (0, 32767), None, None, -1, -2147483648, False, True),
        )

    class Cursor(Struct, kw_only=True):
        """A struct of DescribeTopicPartitionsResponse."""

        topic_name: str = ""
        partition_index: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
        )
