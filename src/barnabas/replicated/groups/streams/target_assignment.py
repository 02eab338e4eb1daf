"""Asks the assignor for a streams group's new target, and records it for the members whose target has changed."""

from __future__ import annotations

from collections.abc import Mapping

from barnabas.replicated.groups.draft import Draft
from barnabas.replicated.groups.streams.assignor import Candidate, assign
from barnabas.replicated.groups.streams.group import StreamsGroup
from barnabas.replicated.groups.streams.layout import Layout
from barnabas.replicated.groups.streams.member import StreamsMember, TaskOffsets
from barnabas.replicated.groups.streams.records import assignment_epoch_record, target_record
from barnabas.replicated.groups.streams.tasks import NO_TASKS, Tasks
from barnabas.replicated.groups.streams.topology import Topology
from barnabas.replicated.groups.streams_config import StreamsConfig


def candidate(member: StreamsMember, target: Tasks | None, offsets: TaskOffsets) -> Candidate:
    """The member as the assignor sees it."""
    return Candidate(
        process_id=member.process_id,
        tags=member.tags,
        assigned=member.assigned,
        target=target or NO_TASKS,
        offsets=offsets.reached,
    )


def new_target(
    members: Mapping[str, Candidate], topology: Topology, layout: Layout, config: StreamsConfig
) -> dict[str, Tasks]:
    """The target of each member. All are empty unless the group is ready."""
    stateful = {name for name, part in topology.subtopologies.items() if part.state_changelog_topics}
    return assign(members, layout.tasks, stateful, config.standby_replicas.value, config.rack_tags)


def record_target(group: StreamsGroup, target: Mapping[str, Tasks], epoch: int, draft: Draft) -> None:
    """Write the targets that have changed, and their epoch.

    A large group's targets do not fit into one batch. Their epoch comes last: without it, they are computed again.
    """
    draft.may_be_split = True
    for member_id, tasks in target.items():
        if group.target.get(member_id) != tasks:
            draft.records.append(target_record(group.id, member_id, tasks))
    draft.records.append(assignment_epoch_record(group.id, epoch, draft.now_ms))
