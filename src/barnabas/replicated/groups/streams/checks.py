"""The checks of a StreamsGroupHeartbeat that need no group, and those of the tasks that it names."""

from __future__ import annotations

from collections.abc import Mapping

from barnabas.metadata.topic_names import INTERNAL_TOPICS, reason_invalid
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.streams_group_heartbeat import StreamsGroupHeartbeatRequest as Request
from barnabas.protocol.streams_topology import topics_of
from barnabas.replicated.groups.consumer.member import JOIN_EPOCH, LEAVE_STATIC_EPOCH
from barnabas.replicated.groups.streams.tasks import Task
from barnabas.replicated.groups.streams.topology import Topology, invalid_topology, summary


def check_heartbeat(request: Request) -> None:
    """Raises `WireError` for a request that is wrong for every group."""
    if request.topology is not None:
        _check_topics(request.topology)
    for name, value in (
        ("MemberId", request.member_id),
        ("GroupId", request.group_id),
        ("InstanceId", request.instance_id),
        ("RackId", request.rack_id),
    ):
        if value is not None and not value.strip():
            raise invalid(f"{name} can't be empty.")
    epoch = request.member_epoch
    if epoch == JOIN_EPOCH:
        _check_join(request)
    elif epoch == LEAVE_STATIC_EPOCH and request.instance_id is None:
        raise invalid("InstanceId can't be null.")
    elif epoch < LEAVE_STATIC_EPOCH:
        raise invalid(f"MemberEpoch is {epoch}, but must be greater than or equal to -2.")
    if len({tasks is None for tasks in (request.active_tasks, request.standby_tasks, request.warmup_tasks)}) > 1:
        raise invalid("If one task-type is non-null, all must be non-null.")
    if epoch != JOIN_EPOCH and request.topology is not None:
        raise invalid("Topology can only be provided when (re-)joining.")


def _check_topics(topology: Request.Topology) -> None:
    names = topics_of(topology.subtopologies)
    if internal := INTERNAL_TOPICS.intersection(names):
        raise invalid_topology(
            f"Use of Kafka internal topics {summary(internal)} in a Kafka Streams topology is prohibited."
        )
    if illegal := [name for name in names if reason_invalid(name) is not None]:
        raise invalid_topology(f"Topic names {summary(illegal)} are not valid topic names.")
    if any(part.source_topic_regex for part in topology.subtopologies):
        raise invalid("Regular expressions for source topics are not supported yet.")


def _check_join(request: Request) -> None:
    if request.rebalance_timeout_ms == -1:
        raise invalid("RebalanceTimeoutMs must be provided in first request.")
    for role, tasks in (
        ("Active", request.active_tasks),
        ("Standby", request.standby_tasks),
        ("Warmup", request.warmup_tasks),
    ):
        if tasks is None or tasks:
            raise invalid(f"{role}Tasks must be empty when (re-)joining.")
    if request.topology is None:
        raise invalid("Topology must be non-null when (re-)joining.")
    for part in request.topology.subtopologies:
        for topic in part.state_changelog_topics:
            if topic.partitions:
                raise invalid_topology(
                    f"Changelog topic {topic.name} must have an undefined partition count, but it is set to "
                    f"{topic.partitions}."
                )


def check_tasks_exist(request: Request, task_counts: Mapping[str, int]) -> None:
    """Raises `WireError` if the member claims a task that the topology does not have."""
    for ids in (*(request.active_tasks or ()), *(request.standby_tasks or ()), *(request.warmup_tasks or ())):
        name, count = summary([ids.subtopology_id]), task_counts.get(ids.subtopology_id)
        if count is None:
            raise invalid(f"Subtopology {name} does not exist in the topology.")
        for index in ids.partitions:
            if not 0 <= index < count:
                raise invalid(
                    f"Task {index} for subtopology {name} is invalid. Number of tasks for this subtopology: {count}"
                )


def offsets_by_task(offsets: list[Request.TaskOffset], topology: Topology, max_tasks: int) -> dict[Task, int]:
    """The offsets of tasks of known subtopologies. A disk may still hold others. Raises `WireError`."""
    if len(offsets) > max_tasks:
        raise invalid(f"There are {len(offsets)} task offsets, but barnabas.streams.max.tasks is {max_tasks}.")
    found: dict[Task, int] = {}
    for each in offsets:
        if (each.subtopology_id, each.partition) in found:
            raise invalid(
                f"Task offsets contain a duplicate entry for subtopology {summary([each.subtopology_id])} and "
                f"partition {each.partition}."
            )
        found[each.subtopology_id, each.partition] = each.offset
    known = topology.subtopologies
    return {(known[name].subtopology_id, index): offset for (name, index), offset in found.items() if name in known}


def invalid(reason: str) -> WireError:
    """The error for a request that breaks the protocol."""
    return WireError(ErrorCode.INVALID_REQUEST, reason)
