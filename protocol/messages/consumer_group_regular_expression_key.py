"""ConsumerGroupRegularExpressionKey. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.message import FieldFacts, Message


class ConsumerGroupRegularExpressionKey(Message, kw_only=True):
    """ConsumerGroupRegularExpressionKey: version 0, never flexible."""

    group_id: str = ""
    regular_expression: str = ""

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("group_id", "string", (0, 0), None, None, -1, "", False, True),
        ("regular_expression", "string", (0, 0), None, None, -1, "", False, True),
    )
    NAME: ClassVar[str] = "ConsumerGroupRegularExpressionKey"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = None
