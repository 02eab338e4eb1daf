"""Admin calls for share groups: their members, start offsets and lag."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from barnabas.client.admin.concurrency import only
from barnabas.client.admin.group_batches import ask_about_group, ask_about_groups, coordinator_of
from barnabas.client.admin.group_requests import DescribedGroup, GroupRequests, ShareOffsets, share_offsets_request
from barnabas.client.admin_types import GroupDescription
from barnabas.client.cluster import Cluster
from barnabas.client.errors import BrokerError, ClientError, check, error_of
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.alter_share_group_offsets import (
    AlterShareGroupOffsetsRequest,
    AlterShareGroupOffsetsResponse,
)
from barnabas.protocol.messages.delete_share_group_offsets import (
    DeleteShareGroupOffsetsRequest,
    DeleteShareGroupOffsetsResponse,
)
from barnabas.protocol.messages.describe_share_group_offsets import DescribeShareGroupOffsetsResponse
from barnabas.protocol.types import TopicPartition

Ranges = tuple[tuple[int, int], ...]
"""Ranges of offsets in their order, each as its first offset and its end."""


async def describe_share_groups(cluster: Cluster, groups: Iterable[str]) -> dict[str, GroupDescription | ClientError]:
    """Describe these groups. The error is GROUP_ID_NOT_FOUND if a group is no share group."""
    found = await ask_about_groups(cluster, groups, lambda requests, batch: requests.describe("share", batch))
    return {group: each.group if isinstance(each, DescribedGroup) else each for group, each in found.items()}


async def share_group_offsets(cluster: Cluster, group: str) -> ShareOffsets:
    """The start offset and lag in each partition that the group knows."""
    return await ask_about_group(cluster, group, GroupRequests.share_offsets)


async def offsets_of_share_groups(cluster: Cluster, groups: Iterable[str]) -> dict[str, ShareOffsets | ClientError]:
    """The same for many groups."""
    return await ask_about_groups(cluster, groups, GroupRequests.share_offsets)


async def share_group_progress(cluster: Cluster, group: str) -> dict[TopicPartition, tuple[int, Ranges] | BrokerError]:
    """The start offset and the finished ranges after it, where the group has begun. Apache Kafka tells of no ranges."""
    what, message = f"share group {group}", share_offsets_request({group: None})
    message.include_finished = True
    response = await coordinator_of(cluster, group).ask(
        message, DescribeShareGroupOffsetsResponse, lambda r: only(r.groups, what).error_code
    )
    found = response.groups[0]
    check(found.error_code, what, found.error_message)
    return {
        (topic.topic_name, p.partition_index): (
            error_of(p.error_code, f"{topic.topic_name}-{p.partition_index} of {what}", p.error_message)
            or (p.start_offset, tuple(zip(p.finished[::2], p.finished[1::2], strict=True)))
        )
        for topic in found.topics
        for p in topic.partitions
        if p.error_code or p.start_offset >= 0
    }


async def alter_share_group_offsets(
    cluster: Cluster,
    group: str,
    offsets: Mapping[TopicPartition, int],
    finished: Mapping[TopicPartition, Ranges] | None = None,
) -> dict[TopicPartition, BrokerError | None]:
    """Set start offsets, and the finished ranges after them. Raises BrokerError (NON_EMPTY_GROUP) if it has members."""
    what, new = f"share group {group}", AlterShareGroupOffsetsRequest
    topics: dict[str, AlterShareGroupOffsetsRequest.AlterShareGroupOffsetsRequestTopic] = {}
    for (name, number), offset in sorted(offsets.items()):
        topic = topics.setdefault(name, new.AlterShareGroupOffsetsRequestTopic(topic_name=name))
        bounds = [bound for each in (finished or {}).get((name, number), ()) for bound in each]
        topic.partitions.append(
            new.AlterShareGroupOffsetsRequestPartition(partition_index=number, start_offset=offset, finished=bounds)
        )
    response = await coordinator_of(cluster, group).ask(
        new(group_id=group, topics=list(topics.values())), AlterShareGroupOffsetsResponse, lambda r: r.error_code
    )
    check(response.error_code, what, response.error_message)
    responses = {(t.topic_name, p.partition_index): p for t in response.responses for p in t.partitions}
    results: dict[TopicPartition, BrokerError | None] = {}
    for tp in offsets:
        where, result = f"{tp[0]}-{tp[1]} of {what}", responses.get(tp)
        results[tp] = _left_out(where) if result is None else error_of(result.error_code, where, result.error_message)
    return results


async def delete_share_group_offsets(
    cluster: Cluster, group: str, topics: Iterable[str]
) -> dict[str, BrokerError | None]:
    """Delete the group's state of these topics. Raises BrokerError (NON_EMPTY_GROUP) if the group has members."""
    what, new, names = f"share group {group}", DeleteShareGroupOffsetsRequest, list(dict.fromkeys(topics))
    response = await coordinator_of(cluster, group).ask(
        new(group_id=group, topics=[new.DeleteShareGroupOffsetsRequestTopic(topic_name=name) for name in names]),
        DeleteShareGroupOffsetsResponse,
        lambda r: r.error_code,
    )
    check(response.error_code, what, response.error_message)
    responses = {topic.topic_name: topic for topic in response.responses}
    results: dict[str, BrokerError | None] = {}
    for name in names:
        where, result = f"topic {name} of {what}", responses.get(name)
        results[name] = _left_out(where) if result is None else error_of(result.error_code, where, result.error_message)
    return results


def _left_out(what: str) -> BrokerError:
    return BrokerError(ErrorCode.UNKNOWN_SERVER_ERROR, what, "The broker's answer leaves it out.")
