"""ConsumerGroupPartitionMetadataValue. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.message import FieldFacts, Message, Struct
from barnabas.protocol.types import Part, ZERO_UUID


class ConsumerGroupPartitionMetadataValue(Message, kw_only=True):
    """ConsumerGroupPartitionMetadataValue: version 0, flexible from 0."""

    topics: list[ConsumerGroupPartitionMetadataValue.TopicMetadata] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("topics", "[]TopicMetadata", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "ConsumerGroupPartitionMetadataValue"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0

    class PartitionMetadata(Struct, kw_only=True):
        """A struct of ConsumerGroupPartitionMetadataValue."""

        partition: int = 0
        racks: list[str] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("racks", "[]string", (0, 32767), None, None, -1, (), False, True),
        )

    class TopicMetadata(Struct, kw_only=True):
        """A struct of ConsumerGroupPartitionMetadataValue."""

        topic_id: bytes = ZERO_UUID
        topic_name: str = ""
        num_partitions: int = 0
        partition_metadata: list[ConsumerGroupPartitionMetadataValue.PartitionMetadata] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("topic_name", "string", (0, 32767), None, None, -1, "", False, True),
            ("num_partitions", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("partition_metadata", "[]PartitionMetadata", (0, 32767), None, None, -1, (), False, True),
        )
