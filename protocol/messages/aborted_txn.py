"""AbortedTxn. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.message import FieldFacts, Message


class AbortedTxn(Message, kw_only=True):
    """AbortedTxn: version 0, never flexible."""

    producer_id: int = 0
    first_offset: int = 0
    last_offset: int = 0
    last_stable_offset: int = 0

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("producer_id", "int64", (0, 32767), None, None, -1, 0, False, True),
        ("first_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
        ("last_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
        ("last_stable_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
    )
    NAME: ClassVar[str] = "AbortedTxn"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = None
