"""ShareUpdateKey. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.message import FieldFacts, Message
from barnabas.protocol.types import ZERO_UUID


class ShareUpdateKey(Message, kw_only=True):
    """ShareUpdateKey: version 0, never flexible."""

    group_id: str = ""
    topic_id: bytes = ZERO_UUID
    partition: int = 0

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("group_id", "string", (0, 0), None, None, -1, "", False, True),
        ("topic_id", "uuid", (0, 0), None, None, -1, ZERO_UUID, False, True),
        ("partition", "int32", (0, 0), None, None, -1, 0, False, True),
    )
    NAME: ClassVar[str] = "ShareUpdateKey"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = None
