"""StreamsGroupDescribe of one group."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import TypeAlias

from barnabas.protocol.errors import WireError
from barnabas.protocol.messages.streams_group_describe import StreamsGroupDescribeResponse as Response
from barnabas.replicated.groups.streams.context import StreamsContext
from barnabas.replicated.groups.streams.group import StreamsGroup
from barnabas.replicated.groups.streams.member import StreamsMember, TaskOffsets
from barnabas.replicated.groups.streams.tasks import NO_TASKS, Task, Tasks, listed
from barnabas.replicated.groups.streams.topology import TopicInfo, Topology
from barnabas.replicated.groups.streams_config import STICKY

DescribedGroup: TypeAlias = Response.DescribedGroup


def describe_group(context: StreamsContext, group: StreamsGroup) -> DescribedGroup:
    """The group with its members. Once it is ready, its internal topics show their real numbers of partitions."""
    described = DescribedGroup(
        group_id=group.id,
        group_state=group.state_name,
        group_epoch=group.epoch,
        assignment_epoch=group.assignment_epoch,
        assignor_name=STICKY,
        members=[
            _member(member, group.target.get(member.id, NO_TASKS), context.offsets_of(group.id, member.id))
            for member in group.members.values()
        ],
    )
    if group.topology is not None:
        partitions: Mapping[str, int] = {}
        with suppress(WireError):  # heartbeats report why the topology cannot work
            partitions = context.layout_of(group, group.topology).partitions
        described.topology = _topology(group.topology, partitions)
    return described


def _topology(topology: Topology, partitions: Mapping[str, int]) -> Response.Topology:
    subtopologies = [
        Response.Subtopology(
            subtopology_id=name,
            source_topics=sorted(part.source_topics),
            repartition_sink_topics=sorted(part.repartition_sink_topics),
            state_changelog_topics=_topics(part.state_changelog_topics, partitions),
            repartition_source_topics=_topics(part.repartition_source_topics, partitions),
        )
        for name, part in sorted(topology.subtopologies.items())
    ]
    return Response.Topology(epoch=topology.epoch, subtopologies=subtopologies)


def _topics(topics: Iterable[TopicInfo], partitions: Mapping[str, int]) -> list[Response.TopicInfo]:
    return [
        Response.TopicInfo(
            name=topic.name,
            partitions=partitions.get(topic.name, topic.partitions),
            replication_factor=topic.replication_factor,
            topic_configs=[Response.KeyValue(key=config.key, value=config.value) for config in topic.topic_configs],
        )
        for topic in sorted(topics, key=lambda topic: topic.name)
    ]


def _member(member: StreamsMember, target: Tasks, offsets: TaskOffsets) -> Response.Member:
    endpoint = member.endpoint
    return Response.Member(
        member_id=member.id,
        member_epoch=member.epoch,
        instance_id=member.instance_id,
        rack_id=member.rack_id,
        client_id=member.client_id,
        client_host=member.client_host,
        topology_epoch=member.topology_epoch,
        process_id=member.process_id,
        user_endpoint=None if endpoint is None else Response.Endpoint(host=endpoint[0], port=endpoint[1]),
        client_tags=[Response.KeyValue(key=key, value=value) for key, value in sorted(member.tags.items())],
        task_offsets=_offsets(offsets.reached),
        task_end_offsets=_offsets(offsets.ends),
        assignment=_assignment(member.assigned),
        target_assignment=_assignment(target),
    )


def _offsets(offsets: Mapping[Task, int]) -> list[Response.TaskOffset]:
    return [
        Response.TaskOffset(subtopology_id=name, partition=index, offset=offset)
        for (name, index), offset in sorted(offsets.items())
    ]


def _assignment(tasks: Tasks) -> Response.Assignment:
    return Response.Assignment(
        active_tasks=listed(tasks.active, Response.TaskIds), standby_tasks=listed(tasks.standby, Response.TaskIds)
    )
