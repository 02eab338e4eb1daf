"""ConsumerProtocolAssignment. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.message import FieldFacts, Message, Struct
from barnabas.protocol.types import Part


class ConsumerProtocolAssignment(Message, kw_only=True):
    """ConsumerProtocolAssignment: versions 0 to 3, never flexible."""

    assigned_partitions: list[ConsumerProtocolAssignment.TopicPartition] = []
    user_data: bytes | None = None

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("assigned_partitions", "[]TopicPartition", (0, 32767), None, None, -1, (), False, True),
        ("user_data", "bytes", (0, 32767), (0, 32767), None, -1, None, False, True),
    )
    NAME: ClassVar[str] = "ConsumerProtocolAssignment"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 3)
    FLEXIBLE_FROM: ClassVar[int | None] = None

    class TopicPartition(Struct, kw_only=True):
        """A struct of ConsumerProtocolAssignment."""

        topic: str = ""
        partitions: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]int32", (0, 32767), None, None, -1, (), False, True),
        )
