"""Requests for the members and offsets of many groups of one coordinator. `Admin` and the console both send these."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, NamedTuple, TypeVar

from barnabas.client.admin.concurrency import only
from barnabas.client.admin_types import GroupDescription, GroupMember, ShareOffset
from barnabas.client.errors import BrokerError, check
from barnabas.client.groups.committed import OffsetAndMetadata, without_counts
from barnabas.client.groups.subscriptions import decode_assignment
from barnabas.client.metadata import Node
from barnabas.protocol.errors import ErrorCode, MalformedMessage
from barnabas.protocol.message import RequestMessage
from barnabas.protocol.messages.consumer_group_describe import (
    ConsumerGroupDescribeRequest,
    ConsumerGroupDescribeResponse,
)
from barnabas.protocol.messages.describe_groups import DescribeGroupsRequest, DescribeGroupsResponse
from barnabas.protocol.messages.describe_share_group_offsets import (
    DescribeShareGroupOffsetsRequest,
    DescribeShareGroupOffsetsResponse,
)
from barnabas.protocol.messages.offset_fetch import OffsetFetchRequest, OffsetFetchResponse
from barnabas.protocol.messages.share_group_describe import ShareGroupDescribeRequest, ShareGroupDescribeResponse
from barnabas.protocol.messages.streams_group_describe import StreamsGroupDescribeRequest, StreamsGroupDescribeResponse
from barnabas.protocol.types import TopicPartition, by_topic

T = TypeVar("T")
Committed = dict[TopicPartition, OffsetAndMetadata]
ShareOffsets = dict[TopicPartition, ShareOffset | BrokerError]

GROUP_TYPES: Final = ("consumer", "classic", "share", "streams")
_FETCH_OF_MANY: Final = 8
_FETCH_WITH_NAMES: Final = 9


class DescribedGroup(NamedTuple):
    """`topics`: those that the members read. `malformed`: why a member's assignment is missing from `group`."""

    group: GroupDescription
    topics: set[str]
    malformed: BrokerError | None = None


@dataclass(frozen=True, slots=True)
class GroupRequests:
    """Each method returns a result or an error for each group, and raises ClientError if the whole request fails.

    `send` takes a request, the type of its response and its highest version. It owns the timeout and any retries.
    """

    node: Node
    send: Callable[[RequestMessage, Any, int | None], Awaitable[Any]]
    fetch_versions: tuple[int, int] | None = None
    """The broker's versions of OffsetFetch. Before Kafka 3.0, a request has room for only one group."""

    async def offsets(self, groups: Sequence[str], *, raw: bool = False) -> dict[str, Committed | BrokerError]:
        """All committed offsets. With `raw`, their metadata includes what Barnabas's own consumer has added."""
        if len(groups) > 1 and (self.fetch_versions is None or self.fetch_versions[1] < _FETCH_OF_MANY):
            return {group: (await self.offsets([group], raw=raw))[group] for group in groups}
        new = OffsetFetchRequest
        message = new(groups=[new.OffsetFetchRequestGroup(group_id=group, topics=None) for group in groups])
        found = await self._ask("group", groups, message, OffsetFetchResponse, _committed, _FETCH_WITH_NAMES)
        return {name: it if raw or isinstance(it, BrokerError) else without_counts(it) for name, it in found.items()}

    async def share_offsets(self, groups: Sequence[str]) -> dict[str, ShareOffsets | BrokerError]:
        """The start offset and lag in each partition that a share group knows."""
        message = share_offsets_request(dict.fromkeys(groups))
        return await self._ask("share group", groups, message, DescribeShareGroupOffsetsResponse, _share_offsets)

    async def describe(self, kind: str, groups: list[str]) -> dict[str, DescribedGroup | BrokerError]:
        """`kind` is one of GROUP_TYPES. For a group of another type, the error is GROUP_ID_NOT_FOUND."""
        if kind == "classic":
            classic = DescribeGroupsRequest(groups=groups)
            return await self._ask("group", groups, classic, DescribeGroupsResponse, self._classic)
        if kind == "share":
            share = ShareGroupDescribeRequest(group_ids=groups)
            return await self._ask("share group", groups, share, ShareGroupDescribeResponse, self._modern)
        if kind == "streams":
            streams = StreamsGroupDescribeRequest(group_ids=groups)
            return await self._ask("group", groups, streams, StreamsGroupDescribeResponse, self._streams)
        message = ConsumerGroupDescribeRequest(group_ids=groups)
        return await self._ask("group", groups, message, ConsumerGroupDescribeResponse, self._modern)

    async def _ask(
        self,
        noun: str,
        groups: Sequence[str],
        message: RequestMessage,
        response_type: type,
        decode: Callable[[str, Any], T],
        version: int | None = None,
    ) -> dict[str, T | BrokerError]:
        entries = (await self.send(message, response_type, version)).groups if groups else ()
        by_name: Mapping[str, Any] = {entry.group_id: entry for entry in entries}
        results: dict[str, T | BrokerError] = {}
        for group in groups:
            what = f"{noun} {group}"
            try:  # old versions of OffsetFetch do not name their only group
                entry = only(entries if len(groups) == 1 else [by_name[group]] if group in by_name else [], what)
                check(entry.error_code, what, getattr(entry, "error_message", None))
                results[group] = decode(group, entry)
            except BrokerError as error:
                results[group] = error
        return results

    def _classic(self, group: str, found: DescribeGroupsResponse.DescribedGroup) -> DescribedGroup:
        if found.group_state == "Dead":  # the response of brokers before KIP-1043 for an unknown group
            raise BrokerError(ErrorCode.GROUP_ID_NOT_FOUND, f"group {group}")
        members, malformed = list[GroupMember](), None
        for each in found.members:
            try:
                assigned = decode_assignment(each.member_assignment) if found.protocol_type in ("consumer", "") else []
            except MalformedMessage as error:
                what, assigned = f"group {group}, member {each.member_id}", []
                malformed = malformed or BrokerError(ErrorCode.INCONSISTENT_GROUP_PROTOCOL, what, str(error))
            members.append(_member(each, each.group_instance_id, assigned))
        described = GroupDescription(group, "classic", found.group_state, found.protocol_data, -1, self.node, members)
        return DescribedGroup(described, {topic for each in members for topic, _ in each.assigned}, malformed)

    def _modern(
        self,
        group: str,
        found: ConsumerGroupDescribeResponse.DescribedGroup | ShareGroupDescribeResponse.DescribedGroup,
    ) -> DescribedGroup:
        kind = "share" if isinstance(found, ShareGroupDescribeResponse.DescribedGroup) else "consumer"
        members, topics = list[GroupMember](), set[str]()
        for each in found.members:
            parts = each.assignment.topic_partitions
            topics.update(part.topic_name for part in parts)
            assigned = ((part.topic_name, number) for part in parts for number in part.partitions)
            members.append(_member(each, getattr(each, "instance_id", None), assigned))
        state, assignor, epoch = found.group_state, found.assignor_name, found.group_epoch
        return DescribedGroup(GroupDescription(group, kind, state, assignor, epoch, self.node, members), topics)

    def _streams(self, group: str, found: StreamsGroupDescribeResponse.DescribedGroup) -> DescribedGroup:
        """A member gets each task's partition in all inputs of the task, even in one that has fewer partitions."""
        parts = (found.topology.subtopologies if found.topology is not None else None) or ()
        inputs = {p.subtopology_id: [*p.source_topics, *(t.name for t in p.repartition_source_topics)] for p in parts}
        members: list[GroupMember] = []
        for each in found.members:
            tasks = each.assignment.active_tasks
            assigned = ((name, n) for t in tasks for name in inputs.get(t.subtopology_id, ()) for n in t.partitions)
            members.append(_member(each, each.instance_id, assigned))
        state, assignor, epoch = found.group_state, found.assignor_name or "", found.group_epoch
        described = GroupDescription(group, "streams", state, assignor, epoch, self.node, members)
        return DescribedGroup(described, {topic for part in parts for topic in part.source_topics})


def share_offsets_request(groups: Mapping[str, Iterable[TopicPartition] | None]) -> DescribeShareGroupOffsetsRequest:
    """The request for these partitions of each share group. None stands for all that the group knows."""
    new, request = DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequest()
    for group, partitions in groups.items():
        indexes = by_topic(sorted(partitions or ()))
        topics = [new.DescribeShareGroupOffsetsRequestTopic(topic_name=t, partitions=p) for t, p in indexes.items()]
        wanted = None if partitions is None else topics
        request.groups.append(new.DescribeShareGroupOffsetsRequestGroup(group_id=group, topics=wanted))
    return request


def _member(member: Any, instance: str | None, assigned: Iterable[TopicPartition]) -> GroupMember:
    """Each type of group has its own class for a member."""
    host = member.client_host.lstrip("/")
    return GroupMember(member.member_id, instance, member.client_id, host, frozenset(assigned))


def _committed(group: str, found: OffsetFetchResponse.OffsetFetchResponseGroup) -> Committed:
    offsets: Committed = {}
    for topic in found.topics:
        for p in topic.partitions:
            if p.error_code:
                raise BrokerError(
                    p.error_code, f"committed offset of {topic.name}-{p.partition_index} in group {group}"
                )
            if p.committed_offset >= 0:
                offset = OffsetAndMetadata(p.committed_offset, p.metadata or "", p.committed_leader_epoch)
                offsets[topic.name, p.partition_index] = offset
    return offsets


def _share_offsets(
    group: str, found: DescribeShareGroupOffsetsResponse.DescribeShareGroupOffsetsResponseGroup
) -> ShareOffsets:
    offsets: ShareOffsets = {}
    for topic in found.topics:
        for p in topic.partitions:
            what = f"{topic.topic_name}-{p.partition_index} of share group {group}"
            offsets[topic.topic_name, p.partition_index] = (
                BrokerError(p.error_code, what, p.error_message)
                if p.error_code
                else ShareOffset(p.start_offset if p.start_offset >= 0 else None, p.lag if p.lag >= 0 else None)
            )
    return dict(sorted(offsets.items()))
