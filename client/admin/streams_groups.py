"""Describes the groups of Kafka Streams applications that use `group.protocol=streams`."""

from __future__ import annotations

from barnabas.client.admin.one_by_one import only
from barnabas.client.admin_types import GroupDescription, GroupMember
from barnabas.client.cluster import Cluster
from barnabas.client.coordinator import Coordinator
from barnabas.client.errors import BrokerError, check
from barnabas.client.metadata import Node
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.streams_group_describe import StreamsGroupDescribeRequest, StreamsGroupDescribeResponse


async def describe_streams_group(
    cluster: Cluster, coordinator: Coordinator, node: Node, group: str
) -> GroupDescription | None:
    """None if there is no such streams group. A member's partitions are those that its active tasks read."""
    try:
        response = await coordinator.ask(
            StreamsGroupDescribeRequest(group_ids=[group]),
            StreamsGroupDescribeResponse,
            lambda response: only(response.groups, f"group {group}").error_code,
        )
        found = response.groups[0]
        check(found.error_code, f"group {group}", found.error_message)
    except BrokerError as error:
        if error.code in (ErrorCode.UNSUPPORTED_VERSION, ErrorCode.GROUP_ID_NOT_FOUND):
            return None
        raise
    inputs = {
        part.subtopology_id: [*part.source_topics, *(topic.name for topic in part.repartition_source_topics)]
        for part in (found.topology.subtopologies if found.topology is not None else None) or ()
    }
    # The inputs of one subtopology may differ in their numbers of partitions.
    topics = (await cluster.refresh({name for names in inputs.values() for name in names})).topics
    members = []
    for member in found.members:
        assigned = frozenset(
            (name, index)
            for tasks in member.assignment.active_tasks
            for name in inputs.get(tasks.subtopology_id, ())
            for index in tasks.partitions
            if name in topics and index in topics[name].partitions
        )
        host = member.client_host.lstrip("/")
        members.append(GroupMember(member.member_id, member.instance_id, member.client_id, host, assigned))
    assignor = found.assignor_name or ""
    return GroupDescription(group, "streams", found.group_state, assignor, found.group_epoch, node, members)
