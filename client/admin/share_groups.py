"""Admin calls for share groups: their members, start offsets and lag."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from barnabas.client.admin.one_by_one import for_each, only
from barnabas.client.admin_types import GroupDescription, GroupMember, ShareOffset
from barnabas.client.cluster import Cluster
from barnabas.client.coordinator import Coordinator, CoordinatorKind
from barnabas.client.errors import BrokerError, ClientError, check
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.alter_share_group_offsets import (
    AlterShareGroupOffsetsRequest,
    AlterShareGroupOffsetsResponse,
)
from barnabas.protocol.messages.delete_share_group_offsets import (
    DeleteShareGroupOffsetsRequest,
    DeleteShareGroupOffsetsResponse,
)
from barnabas.protocol.messages.describe_share_group_offsets import (
    DescribeShareGroupOffsetsRequest,
    DescribeShareGroupOffsetsResponse,
)
from barnabas.protocol.messages.share_group_describe import ShareGroupDescribeRequest, ShareGroupDescribeResponse
from barnabas.protocol.types import TopicPartition


def _coordinator(cluster: Cluster, group: str) -> Coordinator:
    return Coordinator(cluster, CoordinatorKind.GROUP, group, shares_connection=True)


async def describe_share_groups(cluster: Cluster, groups: Iterable[str]) -> dict[str, GroupDescription | ClientError]:
    """Describe these groups. The error is GROUP_ID_NOT_FOUND if a group is no share group."""
    return await for_each(groups, lambda group: describe_share_group(_coordinator(cluster, group), group))


async def describe_share_group(coordinator: Coordinator, group: str) -> GroupDescription:
    """Describe one group. Raises ClientError."""
    what, node = f"share group {group}", await coordinator.find()
    response = await coordinator.ask(
        ShareGroupDescribeRequest(group_ids=[group]),
        ShareGroupDescribeResponse,
        lambda answer: only(answer.groups, what).error_code,
    )
    [found] = response.groups
    check(found.error_code, what, found.error_message)
    members = [
        GroupMember(
            member.member_id,
            None,
            member.client_id,
            member.client_host.lstrip("/"),
            frozenset((t.topic_name, number) for t in member.assignment.topic_partitions for number in t.partitions),
        )
        for member in found.members
    ]
    return GroupDescription(group, "share", found.group_state, found.assignor_name, found.group_epoch, node, members)


async def share_group_offsets(cluster: Cluster, group: str) -> dict[TopicPartition, ShareOffset | BrokerError]:
    """The start offset and lag in each partition that the group knows."""
    what, new = f"share group {group}", DescribeShareGroupOffsetsRequest
    response = await _coordinator(cluster, group).ask(
        new(groups=[new.DescribeShareGroupOffsetsRequestGroup(group_id=group, topics=None)]),
        DescribeShareGroupOffsetsResponse,
        lambda answer: only(answer.groups, what).error_code,
    )
    [found] = response.groups
    check(found.error_code, what, found.error_message)
    offsets: dict[TopicPartition, ShareOffset | BrokerError] = {}
    for topic in found.topics:
        for p in topic.partitions:
            offsets[topic.topic_name, p.partition_index] = _error(
                p.error_code, f"{topic.topic_name}-{p.partition_index} of {what}", p.error_message
            ) or ShareOffset(p.start_offset if p.start_offset >= 0 else None, p.lag if p.lag >= 0 else None)
    return dict(sorted(offsets.items()))


async def alter_share_group_offsets(
    cluster: Cluster, group: str, offsets: Mapping[TopicPartition, int]
) -> dict[TopicPartition, BrokerError | None]:
    """Set start offsets. Raises BrokerError (NON_EMPTY_GROUP) if the group has members."""
    what, new = f"share group {group}", AlterShareGroupOffsetsRequest
    topics: dict[str, AlterShareGroupOffsetsRequest.AlterShareGroupOffsetsRequestTopic] = {}
    for (name, number), offset in sorted(offsets.items()):
        topic = topics.setdefault(name, new.AlterShareGroupOffsetsRequestTopic(topic_name=name))
        topic.partitions.append(new.AlterShareGroupOffsetsRequestPartition(partition_index=number, start_offset=offset))
    response = await _coordinator(cluster, group).ask(
        new(group_id=group, topics=list(topics.values())), AlterShareGroupOffsetsResponse, lambda r: r.error_code
    )
    check(response.error_code, what, response.error_message)
    responses = {(t.topic_name, p.partition_index): p for t in response.responses for p in t.partitions}
    results: dict[TopicPartition, BrokerError | None] = {}
    for place in offsets:
        where, answer = f"{place[0]}-{place[1]} of {what}", responses.get(place)
        results[place] = _left_out(where) if answer is None else _error(answer.error_code, where, answer.error_message)
    return results


async def delete_share_group_offsets(
    cluster: Cluster, group: str, topics: Iterable[str]
) -> dict[str, BrokerError | None]:
    """Delete the group's state of these topics. Raises BrokerError (NON_EMPTY_GROUP) if the group has members."""
    what, new, names = f"share group {group}", DeleteShareGroupOffsetsRequest, list(dict.fromkeys(topics))
    response = await _coordinator(cluster, group).ask(
        new(group_id=group, topics=[new.DeleteShareGroupOffsetsRequestTopic(topic_name=name) for name in names]),
        DeleteShareGroupOffsetsResponse,
        lambda r: r.error_code,
    )
    check(response.error_code, what, response.error_message)
    responses = {topic.topic_name: topic for topic in response.responses}
    results: dict[str, BrokerError | None] = {}
    for name in names:
        where, answer = f"topic {name} of {what}", responses.get(name)
        results[name] = _left_out(where) if answer is None else _error(answer.error_code, where, answer.error_message)
    return results


def _error(code: int, what: str, message: str | None) -> BrokerError | None:
    return BrokerError(code, what, message) if code else None


def _left_out(what: str) -> BrokerError:
    return BrokerError(ErrorCode.UNKNOWN_SERVER_ERROR, what, "The broker's answer leaves it out.")
