"""The records of streams groups in `__consumer_offsets`, in Apache Kafka's formats: how they are made and read."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

import msgspec
from msgspec.structs import replace

from barnabas.protocol.messages.streams_group_current_member_assignment_key import (
    StreamsGroupCurrentMemberAssignmentKey as CurrentKey,
)
from barnabas.protocol.messages.streams_group_current_member_assignment_value import (
    StreamsGroupCurrentMemberAssignmentValue as CurrentValue,
)
from barnabas.protocol.messages.streams_group_member_metadata_key import StreamsGroupMemberMetadataKey as MemberKey
from barnabas.protocol.messages.streams_group_member_metadata_value import (
    StreamsGroupMemberMetadataValue as MemberValue,
)
from barnabas.protocol.messages.streams_group_metadata_key import StreamsGroupMetadataKey as EpochKey
from barnabas.protocol.messages.streams_group_metadata_value import StreamsGroupMetadataValue as EpochValue
from barnabas.protocol.messages.streams_group_target_assignment_member_key import (
    StreamsGroupTargetAssignmentMemberKey as TargetKey,
)
from barnabas.protocol.messages.streams_group_target_assignment_member_value import (
    StreamsGroupTargetAssignmentMemberValue as TargetValue,
)
from barnabas.protocol.messages.streams_group_target_assignment_metadata_key import (
    StreamsGroupTargetAssignmentMetadataKey as AssignmentEpochKey,
)
from barnabas.protocol.messages.streams_group_target_assignment_metadata_value import (
    StreamsGroupTargetAssignmentMetadataValue as AssignmentEpochValue,
)
from barnabas.protocol.messages.streams_group_topology_key import StreamsGroupTopologyKey
from barnabas.replicated.groups.streams.member import MemberState, StreamsMember
from barnabas.replicated.groups.streams.tasks import Task, Tasks, by_subtopology, listed, tasks_of
from barnabas.replicated.groups.streams.topology import Topology
from barnabas.replicated.records import Record


class Basis(msgspec.Struct, frozen=True):
    """What a group's epoch stands for, besides its members. If any of it changes, the epoch grows."""

    metadata_hash: int = 0
    ready_topology_epoch: int = -1
    """The topology's epoch if all its topics are as they should be, or -1."""
    assignor_settings: Mapping[str, str] = msgspec.field(default_factory=dict)


def epoch_record(group_id: str, epoch: int, basis: Basis) -> Record:
    """The group's epoch."""
    settings = sorted(basis.assignor_settings.items())
    value = EpochValue(
        epoch=epoch,
        metadata_hash=basis.metadata_hash,
        validated_topology_epoch=basis.ready_topology_epoch,
        last_assignment_configs=[EpochValue.LastAssignmentConfig(key=key, value=text) for key, text in settings],
    )
    return Record(EpochKey(group_id=group_id), value)


def basis_of(value: EpochValue) -> Basis:
    """The reverse of `epoch_record`."""
    settings = {config.key: config.value for config in value.last_assignment_configs or ()}
    return Basis(value.metadata_hash, value.validated_topology_epoch, settings)


def topology_record(group_id: str, topology: Topology) -> Record:
    """The group's topology."""
    return Record(StreamsGroupTopologyKey(group_id=group_id), topology.value)


def member_record(group_id: str, member: StreamsMember) -> Record:
    """What the member has said about itself."""
    endpoint = member.endpoint
    value = MemberValue(
        instance_id=member.instance_id,
        rack_id=member.rack_id,
        client_id=member.client_id,
        client_host=member.client_host,
        rebalance_timeout_ms=member.rebalance_timeout_ms,
        topology_epoch=member.topology_epoch,
        process_id=member.process_id,
        user_endpoint=None if endpoint is None else MemberValue.Endpoint(host=endpoint[0], port=endpoint[1]),
        client_tags=[MemberValue.KeyValue(key=key, value=text) for key, text in sorted(member.tags.items())],
    )
    return Record(MemberKey(group_id=group_id, member_id=member.id), value)


def told(member: StreamsMember, value: MemberValue) -> StreamsMember:
    """The member after a `member_record`."""
    endpoint = value.user_endpoint
    return replace(
        member,
        instance_id=value.instance_id,
        rack_id=value.rack_id,
        client_id=value.client_id,
        client_host=value.client_host,
        rebalance_timeout_ms=value.rebalance_timeout_ms,
        topology_epoch=value.topology_epoch,
        process_id=value.process_id,
        endpoint=None if endpoint is None else (endpoint.host, endpoint.port),
        tags={tag.key: tag.value for tag in value.client_tags},
    )


def target_record(group_id: str, member_id: str, tasks: Tasks) -> Record:
    """The member's target."""
    value = TargetValue(
        active_tasks=listed(tasks.active, TargetValue.TaskIds), standby_tasks=listed(tasks.standby, TargetValue.TaskIds)
    )
    return Record(TargetKey(group_id=group_id, member_id=member_id), value)


def assignment_epoch_record(group_id: str, epoch: int, timestamp_ms: int) -> Record:
    """The epoch for which the targets were computed, and when."""
    value = AssignmentEpochValue(assignment_epoch=epoch, assignment_timestamp=timestamp_ms)
    return Record(AssignmentEpochKey(group_id=group_id), value)


def current_record(group_id: str, member: StreamsMember) -> Record:
    """How far the member has come towards its target."""
    value = CurrentValue(
        member_epoch=member.epoch,
        previous_member_epoch=member.previous_epoch,
        state=member.state.value,
        active_tasks=_with_epochs(member.assigned.active, member.since),
        standby_tasks=listed(member.assigned.standby, CurrentValue.TaskIds),
        active_tasks_pending_revocation=_with_epochs(member.revoking.active, member.since),
        standby_tasks_pending_revocation=listed(member.revoking.standby, CurrentValue.TaskIds),
    )
    return Record(CurrentKey(group_id=group_id, member_id=member.id), value)


def _with_epochs(tasks: Iterable[Task], since: Mapping[Task, int]) -> list[CurrentValue.TaskIds]:
    return [
        CurrentValue.TaskIds(
            subtopology_id=name, partitions=partitions, assignment_epochs=[since[name, index] for index in partitions]
        )
        for name, partitions in by_subtopology(tasks)
    ]


def reached(member: StreamsMember, value: CurrentValue) -> StreamsMember:
    """The member after a `current_record`. Before Kafka 4.2, tasks have no epochs of their own."""
    since: dict[Task, int] = {}
    for ids in (*value.active_tasks, *value.active_tasks_pending_revocation):
        epochs = ids.assignment_epochs or []
        if len(epochs) != len(ids.partitions):
            epochs = [value.member_epoch] * len(ids.partitions)
        since.update(((ids.subtopology_id, index), epoch) for index, epoch in zip(ids.partitions, epochs, strict=True))
    return replace(
        member,
        epoch=value.member_epoch,
        previous_epoch=value.previous_member_epoch,
        state=MemberState.of(value.state),
        assigned=tasks_of(value.active_tasks, value.standby_tasks, value.warmup_tasks),
        revoking=tasks_of(
            value.active_tasks_pending_revocation,
            value.standby_tasks_pending_revocation,
            value.warmup_tasks_pending_revocation,
        ),
        since=since,
    )


def departure_records(group_id: str, member_id: str) -> list[Record]:
    """The tombstones of a member, in the order that Apache Kafka needs."""
    return [Record(key(group_id=group_id, member_id=member_id), None) for key in (CurrentKey, TargetKey, MemberKey)]


def group_tombstones(group_id: str) -> list[Record]:
    """The tombstones of a group without members, in the order that Apache Kafka needs."""
    return [Record(key(group_id=group_id), None) for key in (AssignmentEpochKey, EpochKey, StreamsGroupTopologyKey)]
