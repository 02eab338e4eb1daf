"""ConsumerGroupHeartbeat, API key 68. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part, ZERO_UUID


class ConsumerGroupHeartbeatRequest(RequestMessage, kw_only=True):
    """ConsumerGroupHeartbeatRequest: versions 0 to 1, flexible from 0."""

    group_id: str = ""
    member_id: str = ""
    member_epoch: int = 0
    instance_id: str | None = None
    rack_id: str | None = None
    rebalance_timeout_ms: int = -1
    subscribed_topic_names: list[str] | None = None
    subscribed_topic_regex: str | None = None
    server_assignor: str | None = None
    topic_partitions: list[ConsumerGroupHeartbeatRequest.TopicPartitions] | None = None

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("group_id", "string", (0, 32767), None, None, -1, "", False, True),
        ("member_id", "string", (0, 32767), None, None, -1, "", False, True),
        ("member_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("instance_id", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("rack_id", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("rebalance_timeout_ms", "int32", (0, 32767), None, None, -1, -1, False, True),
        ("subscribed_topic_names", "[]string", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("subscribed_topic_regex", "string", (1, 32767), (1, 32767), None, -1, None, False, True),
        ("server_assignor", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("topic_partitions", "[]TopicPartitions", (0, 32767), (0, 32767), None, -1, None, False, True),
    )
    NAME: ClassVar[str] = "ConsumerGroupHeartbeatRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.CONSUMER_GROUP_HEARTBEAT

    class TopicPartitions(Struct, kw_only=True):
        """A struct of ConsumerGroupHeartbeatRequest."""

        topic_id: bytes = ZERO_UUID
        partitions: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("partitions", "[]int32", (0, 32767), None, None, -1, (), False, True),
        )


class ConsumerGroupHeartbeatResponse(ResponseMessage, kw_only=True):
    """ConsumerGroupHeartbeatResponse: versions 0 to 1, flexible from 0."""

    throttle_time_ms: int = 0
    error_code: int = 0
    error_message: str | None = None
    member_id: str | None = None
    member_epoch: int = 0
    heartbeat_interval_ms: int = 0
    assignment: ConsumerGroupHeartbeatResponse.Assignment | None = None

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("error_message", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("member_id", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("member_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("heartbeat_interval_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("assignment", "Assignment", (0, 32767), (0, 32767), None, -1, None, False, True),
    )
    NAME: ClassVar[str] = "ConsumerGroupHeartbeatResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.CONSUMER_GROUP_HEARTBEAT

    class TopicPartitions(Struct, kw_only=True):
        """A struct of ConsumerGroupHeartbeatResponse."""

        topic_id: bytes = ZERO_UUID
        partitions: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("partitions", "[]int32", (0, 32767), None, None, -1, (), False, True),
        )

    class Assignment(Struct, kw_only=True):
        """A struct of ConsumerGroupHeartbeatResponse."""

        topic_partitions: list[ConsumerGroupHeartbeatResponse.TopicPartitions] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_partitions", "[]TopicPartitions", (0, 32767), None, None, -1, (), False, True),
        )
