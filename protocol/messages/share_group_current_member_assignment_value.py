"""ShareGroupCurrentMemberAssignmentValue. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.message import FieldFacts, Message, Struct
from barnabas.protocol.types import Part, ZERO_UUID


class ShareGroupCurrentMemberAssignmentValue(Message, kw_only=True):
    """ShareGroupCurrentMemberAssignmentValue: version 0, flexible from 0."""

    member_epoch: int = 0
    previous_member_epoch: int = 0
    state: int = 0
    assigned_partitions: list[ShareGroupCurrentMemberAssignmentValue.TopicPartitions] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("member_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("previous_member_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("state", "int8", (0, 32767), None, None, -1, 0, False, True),
        ("assigned_partitions", "[]TopicPartitions", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "ShareGroupCurrentMemberAssignmentValue"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0

    class TopicPartitions(Struct, kw_only=True):
        """A struct of ShareGroupCurrentMemberAssignmentValue."""

        topic_id: bytes = ZERO_UUID
        partitions: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("partitions", "[]int32", (0, 32767), None, None, -1, (), False, True),
        )
