"""ShareUpdateValue. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.message import FieldFacts, Message, Struct


class ShareUpdateValue(Message, kw_only=True):
    """ShareUpdateValue: version 0, flexible from 0."""

    snapshot_epoch: int = 0
    leader_epoch: int = 0
    start_offset: int = 0
    delivery_complete_count: int = -1
    state_batches: list[ShareUpdateValue.StateBatch] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("snapshot_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("leader_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("start_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
        ("delivery_complete_count", "int32", (0, 32767), None, (0, 32767), 0, -1, False, True),
        ("state_batches", "[]StateBatch", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "ShareUpdateValue"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0

    class StateBatch(Struct, kw_only=True):
        """A struct of ShareUpdateValue."""

        first_offset: int = 0
        last_offset: int = 0
        delivery_state: int = 0
        delivery_count: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("first_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("last_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("delivery_state", "int8", (0, 32767), None, None, -1, 0, False, True),
            ("delivery_count", "int16", (0, 32767), None, None, -1, 0, False, True),
        )
