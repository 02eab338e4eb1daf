"""ConsumerGroupRegularExpressionValue. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.message import FieldFacts, Message


class ConsumerGroupRegularExpressionValue(Message, kw_only=True):
    """ConsumerGroupRegularExpressionValue: version 0, flexible from 0."""

    topics: list[str] = []
    version: int = 0
    timestamp: int = 0

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("topics", "[]string", (0, 32767), None, None, -1, (), False, True),
        ("version", "int64", (0, 32767), None, None, -1, 0, False, True),
        ("timestamp", "int64", (0, 32767), None, None, -1, 0, False, True),
    )
    NAME: ClassVar[str] = "ConsumerGroupRegularExpressionValue"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
