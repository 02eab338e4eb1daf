"""ShareGroupStatePartitionMetadataKey. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.message import FieldFacts, Message
from barnabas.protocol.types import Part


class ShareGroupStatePartitionMetadataKey(Message, kw_only=True):
    """ShareGroupStatePartitionMetadataKey: version 0, never flexible."""

    group_id: str = ""

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("group_id", "string", (0, 0), None, None, -1, "", False, True),
    )
    NAME: ClassVar[str] = "ShareGroupStatePartitionMetadataKey"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = None
