"""Replays the records of streams groups.

Compaction may have removed older records, so a tombstone may name something that does not exist. A member exists from
the first record that names it. A group begins with its first record, and ends with the tombstone of its epoch. It
replaces any group of another type: compaction during the load may have removed that group's tombstone.
"""

from __future__ import annotations

from collections.abc import MutableMapping
from typing import Any

from msgspec.structs import replace

from barnabas.replicated.groups.consumer.group import NO_ASSIGNMENT
from barnabas.replicated.groups.consumer.member import LEAVE_EPOCH
from barnabas.replicated.groups.group import Group
from barnabas.replicated.groups.streams.context import StreamsContext
from barnabas.replicated.groups.streams.deadline_kinds import INITIAL_DELAY
from barnabas.replicated.groups.streams.group import StreamsGroup
from barnabas.replicated.groups.streams.member import StreamsMember
from barnabas.replicated.groups.streams.records import basis_of, reached, told
from barnabas.replicated.groups.streams.tasks import NO_TASKS, tasks_of
from barnabas.replicated.groups.streams.topology import Topology
from barnabas.replicated.records import Record


def replay(record: Record, groups: MutableMapping[str, Group], context: StreamsContext) -> None:
    """Replay a record of a streams group."""
    key: Any = record.key
    group = groups.get(key.group_id)
    if record.value is not None:
        if not isinstance(group, StreamsGroup):
            group = groups[key.group_id] = StreamsGroup(key.group_id)
        _replay_value(group, key, record.value)
    elif isinstance(group, StreamsGroup):
        if key.NAME != "StreamsGroupMetadataKey":
            _replay_tombstone(group, key, context)
        else:
            for member_id in group.members:  # compaction has removed their tombstones
                context.forget(group.id, member_id)
            context.deadlines.cancel((INITIAL_DELAY, group.id, ""))
            del groups[group.id]


def _replay_value(group: StreamsGroup, key: Any, value: Any) -> None:
    match key.NAME:
        case "StreamsGroupMetadataKey":
            group.epoch, group.basis = value.epoch, basis_of(value)
        case "StreamsGroupTopologyKey":
            group.topology, group.layout = Topology(value), None
        case "StreamsGroupTargetAssignmentMetadataKey":
            group.assignment_epoch, group.assignment_timestamp_ms = value.assignment_epoch, value.assignment_timestamp
        case "StreamsGroupTargetAssignmentMemberKey":
            group.target[key.member_id] = tasks_of(value.active_tasks, value.standby_tasks, value.warmup_tasks)
        case name:
            old = group.members.get(key.member_id) or StreamsMember(id=key.member_id)
            new = told(old, value) if name == "StreamsGroupMemberMetadataKey" else reached(old, value)
            group.replay_member(key.member_id, new)


def _replay_tombstone(group: StreamsGroup, key: Any, context: StreamsContext) -> None:
    match key.NAME:
        case "StreamsGroupTopologyKey":
            group.topology, group.layout = None, None
        case "StreamsGroupTargetAssignmentMetadataKey":
            group.assignment_epoch, group.assignment_timestamp_ms = NO_ASSIGNMENT, 0
        case "StreamsGroupTargetAssignmentMemberKey":
            group.target.pop(key.member_id, None)
        case "StreamsGroupMemberMetadataKey":
            group.replay_member(key.member_id, None)
            context.forget(group.id, key.member_id)
        case _:
            if (old := group.members.get(key.member_id)) is not None:
                left = replace(old, epoch=LEAVE_EPOCH, assigned=NO_TASKS, revoking=NO_TASKS, since={})
                group.replay_member(old.id, left)
