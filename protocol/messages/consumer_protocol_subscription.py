"""ConsumerProtocolSubscription. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.message import FieldFacts, Message, Struct
from barnabas.protocol.types import Part


class ConsumerProtocolSubscription(Message, kw_only=True):
    """ConsumerProtocolSubscription: versions 0 to 3, never flexible."""

    topics: list[str] = []
    user_data: bytes | None = None
    owned_partitions: list[ConsumerProtocolSubscription.TopicPartition] = []
    generation_id: int = -1
    rack_id: str | None = None

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("topics", "[]string", (0, 32767), None, None, -1, (), False, True),
        ("user_data", "bytes", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("owned_partitions", "[]TopicPartition", (1, 32767), None, None, -1, (), True, True),
        ("generation_id", "int32", (2, 32767), None, None, -1, -1, True, True),
        ("rack_id", "string", (3, 32767), (3, 32767), None, -1, None, True, True),
    )
    NAME: ClassVar[str] = "ConsumerProtocolSubscription"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 3)
    FLEXIBLE_FROM: ClassVar[int | None] = None

    class TopicPartition(Struct, kw_only=True):
        """A struct of ConsumerProtocolSubscription."""

        topic: str = ""
        partitions: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic", "string", (1, 32767), None, None, -1, "", False, True),
            ("partitions", "[]int32", (1, 32767), None, None, -1, (), False, True),
        )
