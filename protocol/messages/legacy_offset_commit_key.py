"""LegacyOffsetCommitKey. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.message import FieldFacts, Message


class LegacyOffsetCommitKey(Message, kw_only=True):
    """LegacyOffsetCommitKey: version 0, never flexible."""

    group: str = ""
    topic: str = ""
    partition: int = 0

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("group", "string", (0, 0), None, None, -1, "", False, True),
        ("topic", "string", (0, 0), None, None, -1, "", False, True),
        ("partition", "int32", (0, 0), None, None, -1, 0, False, True),
    )
    NAME: ClassVar[str] = "LegacyOffsetCommitKey"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = None
