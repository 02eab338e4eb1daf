"""ConsumerGroupTargetAssignmentMemberValue. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.message import FieldFacts, Message, Struct
from barnabas.protocol.types import Part, ZERO_UUID


class ConsumerGroupTargetAssignmentMemberValue(Message, kw_only=True):
    """ConsumerGroupTargetAssignmentMemberValue: version 0, flexible from 0."""

    topic_partitions: list[ConsumerGroupTargetAssignmentMemberValue.TopicPartition] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("topic_partitions", "[]TopicPartition", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "ConsumerGroupTargetAssignmentMemberValue"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0

    class TopicPartition(Struct, kw_only=True):
        """A struct of ConsumerGroupTargetAssignmentMemberValue."""

        topic_id: bytes = ZERO_UUID
        partitions: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("partitions", "[]int32", (0, 32767), None, None, -1, (), False, True),
        )
