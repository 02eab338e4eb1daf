"""StreamsGroupCurrentMemberAssignmentValue. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.message import FieldFacts, Message, Struct


class StreamsGroupCurrentMemberAssignmentValue(Message, kw_only=True):
    """StreamsGroupCurrentMemberAssignmentValue: version 0, flexible from 0."""

    member_epoch: int = 0
    previous_member_epoch: int = 0
    state: int = 0
    active_tasks: list[StreamsGroupCurrentMemberAssignmentValue.TaskIds] = []
    standby_tasks: list[StreamsGroupCurrentMemberAssignmentValue.TaskIds] = []
    warmup_tasks: list[StreamsGroupCurrentMemberAssignmentValue.TaskIds] = []
    active_tasks_pending_revocation: list[StreamsGroupCurrentMemberAssignmentValue.TaskIds] = []
    standby_tasks_pending_revocation: list[StreamsGroupCurrentMemberAssignmentValue.TaskIds] = []
    warmup_tasks_pending_revocation: list[StreamsGroupCurrentMemberAssignmentValue.TaskIds] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("member_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("previous_member_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("state", "int8", (0, 32767), None, None, -1, 0, False, True),
        ("active_tasks", "[]TaskIds", (0, 32767), None, None, -1, (), False, True),
        ("standby_tasks", "[]TaskIds", (0, 32767), None, None, -1, (), False, True),
        ("warmup_tasks", "[]TaskIds", (0, 32767), None, None, -1, (), False, True),
        ("active_tasks_pending_revocation", "[]TaskIds", (0, 32767), None, None, -1, (), False, True),
        ("standby_tasks_pending_revocation", "[]TaskIds", (0, 32767), None, None, -1, (), False, True),
        ("warmup_tasks_pending_revocation", "[]TaskIds", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "StreamsGroupCurrentMemberAssignmentValue"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0

    class TaskIds(Struct, kw_only=True):
        """A struct of StreamsGroupCurrentMemberAssignmentValue."""

        subtopology_id: str = ""
        partitions: list[int] = []
        assignment_epochs: list[int] | None = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("subtopology_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]int32", (0, 32767), None, None, -1, (), False, True),
            ("assignment_epochs", "[]int32", (0, 32767), (0, 32767), (0, 32767), 0, (), False, True),
        )
