"""ShareGroupStatePartitionMetadataValue. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.message import FieldFacts, Message, Struct
from barnabas.protocol.types import Part, ZERO_UUID


class ShareGroupStatePartitionMetadataValue(Message, kw_only=True):
    """ShareGroupStatePartitionMetadataValue: version 0, flexible from 0."""

    initializing_topics: list[ShareGroupStatePartitionMetadataValue.TopicPartitionsInfo] = []
    initialized_topics: list[ShareGroupStatePartitionMetadataValue.TopicPartitionsInfo] = []
    deleting_topics: list[ShareGroupStatePartitionMetadataValue.TopicInfo] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("initializing_topics", "[]TopicPartitionsInfo", (0, 32767), None, None, -1, (), False, True),
        ("initialized_topics", "[]TopicPartitionsInfo", (0, 32767), None, None, -1, (), False, True),
        ("deleting_topics", "[]TopicInfo", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "ShareGroupStatePartitionMetadataValue"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0

    class TopicPartitionsInfo(Struct, kw_only=True):
        """A struct of ShareGroupStatePartitionMetadataValue."""

        topic_id: bytes = ZERO_UUID
        topic_name: str = ""
        partitions: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("topic_name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]int32", (0, 32767), None, None, -1, (), False, True),
        )

    class TopicInfo(Struct, kw_only=True):
        """A struct of ShareGroupStatePartitionMetadataValue."""

        topic_id: bytes = ZERO_UUID
        topic_name: str = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("topic_name", "string", (0, 32767), None, None, -1, "", False, True),
        )
