"""ConsumerGroupDescribe, API key 69. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

import msgspec

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part, ZERO_UUID


class ConsumerGroupDescribeRequest(RequestMessage, kw_only=True):
    """ConsumerGroupDescribeRequest: versions 0 to 1, flexible from 0."""

    group_ids: list[str] = []
    include_authorized_operations: bool = False

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("group_ids", "[]string", (0, 32767), None, None, -1, (), False, True),
        ("include_authorized_operations", "bool", (0, 32767), None, None, -1, False, False, True),
    )
    NAME: ClassVar[str] = "ConsumerGroupDescribeRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.CONSUMER_GROUP_DESCRIBE


class ConsumerGroupDescribeResponse(ResponseMessage, kw_only=True):
    """ConsumerGroupDescribeResponse: versions 0 to 1, flexible from 0."""

    throttle_time_ms: int = 0
    groups: list[ConsumerGroupDescribeResponse.DescribedGroup] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("groups", "[]DescribedGroup", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "ConsumerGroupDescribeResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.CONSUMER_GROUP_DESCRIBE

    class TopicPartitions(Struct, kw_only=True):
        """A struct of ConsumerGroupDescribeResponse."""

        topic_id: bytes = ZERO_UUID
        topic_name: str = ""
        partitions: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("topic_name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]int32", (0, 32767), None, None, -1, (), False, True),
        )

    class Assignment(Struct, kw_only=True):
        """A struct of ConsumerGroupDescribeResponse."""

        topic_partitions: list[ConsumerGroupDescribeResponse.TopicPartitions] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_partitions", "[]TopicPartitions", (0, 32767), None, None, -1, (), False, True),
        )

    class Member(Struct, kw_only=True):
        """A struct of ConsumerGroupDescribeResponse."""

        member_id: str = ""
        instance_id: str | None = None
        rack_id: str | None = None
        member_epoch: int = 0
        client_id: str = ""
        client_host: str = ""
        subscribed_topic_names: list[str] = []
        subscribed_topic_regex: str | None = None
        assignment: ConsumerGroupDescribeResponse.Assignment = msgspec.field(default_factory=lambda: ConsumerGroupDescribeResponse.Assignment())
        target_assignment: ConsumerGroupDescribeResponse.Assignment = msgspec.field(default_factory=lambda: ConsumerGroupDescribeResponse.Assignment())
        member_type: int = -1

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("member_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("instance_id", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
            ("rack_id", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
            ("member_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("client_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("client_host", "string", (0, 32767), None, None, -1, "", False, True),
            ("subscribed_topic_names", "[]string", (0, 32767), None, None, -1, (), False, True),
            ("subscribed_topic_regex", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
            ("assignment", "Assignment", (0, 32767), None, None, -1, (), False, True),
            ("target_assignment", "Assignment", (0, 32767), None, None, -1, (), False, True),
            ("member_type", "int8", (1, 32767), None, None, -1, -1, True, True),
        )

    class DescribedGroup(Struct, kw_only=True):
        """A struct of ConsumerGroupDescribeResponse."""

        error_code: int = 0
        error_message: str | None = None
        group_id: str = ""
        group_state: str = ""
        group_epoch: int = 0
        assignment_epoch: int = 0
        assignor_name: str = ""
        members: list[ConsumerGroupDescribeResponse.Member] = []
        authorized_operations: int = -2147483648

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("error_message", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
            ("group_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("group_state", "string", (0, 32767), None, None, -1, "", False, True),
            ("group_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("assignment_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("assignor_name", "string", (0, 32767), None, None, -1, "", False, True),
            ("members", "[]Member", (0, 32767), None, None, -1, (), False, True),
            ("authorized_operations", "int32", (0, 32767), None, None, -1, -2147483648, False, True),
        )
