"""AlterPartition, API key 56. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part, ZERO_UUID


class AlterPartitionRequest(RequestMessage, kw_only=True):
    """AlterPartitionRequest: versions 2 to 3, flexible from 0."""

    broker_id: int = 0
    broker_epoch: int = -1
    topics: list[AlterPartitionRequest.TopicData] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("broker_id", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("broker_epoch", "int64", (0, 32767), None, None, -1, -1, False, True),
        ("topics", "[]TopicData", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "AlterPartitionRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (2, 3)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.ALTER_PARTITION

    class BrokerState(Struct, kw_only=True):
        """A struct of AlterPartitionRequest."""

        broker_id: int = 0
        broker_epoch: int = -1

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("broker_id", "int32", (3, 32767), None, None, -1, 0, False, True),
            ("broker_epoch", "int64", (3, 32767), None, None, -1, -1, False, True),
        )

    class PartitionData(Struct, kw_only=True):
        """A struct of AlterPartitionRequest."""

        partition_index: int = 0
        leader_epoch: int = 0
        new_isr: list[int] = []
        new_isr_with_epochs: list[AlterPartitionRequest.BrokerState] = []
        leader_recovery_state: int = 0
        partition_epoch: int = 0
        is_lossless: bool = False

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("leader_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("new_isr", "[]int32", (0, 2), None, None, -1, (), False, True),
            ("new_isr_with_epochs", "[]BrokerState", (3, 32767), None, None, -1, (), False, True),
            ("leader_recovery_state", "int8", (1, 32767), None, None, -1, 0, False, True),
            ("partition_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("is_lossless", "bool", (0, 32767), None, (0, 32767), 10000, False, True, True),
        )

    class TopicData(Struct, kw_only=True):
        """A struct of AlterPartitionRequest."""

        topic_id: bytes = ZERO_UUID
        partitions: list[AlterPartitionRequest.PartitionData] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", (2, 32767), None, None, -1, ZERO_UUID, True, True),
            ("partitions", "[]PartitionData", (0, 32767), None, None, -1, (), False, True),
        )


class AlterPartitionResponse(ResponseMessage, kw_only=True):
    """AlterPartitionResponse: versions 2 to 3, flexible from 0."""

    throttle_time_ms: int = 0
    error_code: int = 0
    topics: list[AlterPartitionResponse.TopicData] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("topics", "[]TopicData", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "AlterPartitionResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (2, 3)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.ALTER_PARTITION

    class PartitionData(Struct, kw_only=True):
        """A struct of AlterPartitionResponse."""

        partition_index: int = 0
        error_code: int = 0
        leader_id: int = 0
        leader_epoch: int = 0
        isr: list[int] = []
        leader_recovery_state: int = 0
        partition_epoch: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("leader_id", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("leader_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("isr", "[]int32", (0, 32767), None, None, -1, (), False, True),
            ("leader_recovery_state", "int8", (1, 32767), None, None, -1, 0, True, True),
            ("partition_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
        )

    class TopicData(Struct, kw_only=True):
        """A struct of AlterPartitionResponse."""

        topic_id: bytes = ZERO_UUID
        partitions: list[AlterPartitionResponse.PartitionData] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", (2, 32767), None, None, -1, ZERO_UUID, True, True),
            ("partitions", "[]PartitionData", (0, 32767), None, None, -1, (), False, True),
        )
