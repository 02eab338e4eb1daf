"""StreamsGroupTargetAssignmentMemberValue. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.message import FieldFacts, Message, Struct


class StreamsGroupTargetAssignmentMemberValue(Message, kw_only=True):
    """StreamsGroupTargetAssignmentMemberValue: version 0, flexible from 0."""

    active_tasks: list[StreamsGroupTargetAssignmentMemberValue.TaskIds] = []
    standby_tasks: list[StreamsGroupTargetAssignmentMemberValue.TaskIds] = []
    warmup_tasks: list[StreamsGroupTargetAssignmentMemberValue.TaskIds] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("active_tasks", "[]TaskIds", (0, 32767), None, None, -1, (), False, True),
        ("standby_tasks", "[]TaskIds", (0, 32767), None, None, -1, (), False, True),
        ("warmup_tasks", "[]TaskIds", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "StreamsGroupTargetAssignmentMemberValue"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0

    class TaskIds(Struct, kw_only=True):
        """A struct of StreamsGroupTargetAssignmentMemberValue."""

        subtopology_id: str = ""
        partitions: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("subtopology_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]int32", (0, 32767), None, None, -1, (), False, True),
        )
