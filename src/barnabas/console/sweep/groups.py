"""The requests of a pass for groups of all types. A broker lists the groups that it coordinates, so none is looked up.

Each request is for many groups. Groups without members are not described.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from sys import intern
from typing import Final

from barnabas.client.errors import BrokerError, check
from barnabas.client.groups.subscriptions import decode_assignment
from barnabas.console.sweep.brokers import Brokers, batches
from barnabas.console.sweep.facts import GroupFacts, Position
from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.errors import ErrorCode, MalformedMessage
from barnabas.protocol.messages.consumer_group_describe import (
    ConsumerGroupDescribeRequest,
    ConsumerGroupDescribeResponse,
)
from barnabas.protocol.messages.describe_groups import DescribeGroupsRequest, DescribeGroupsResponse
from barnabas.protocol.messages.describe_share_group_offsets import (
    DescribeShareGroupOffsetsRequest,
    DescribeShareGroupOffsetsResponse,
)
from barnabas.protocol.messages.list_groups import ListGroupsRequest, ListGroupsResponse
from barnabas.protocol.messages.offset_fetch import OffsetFetchRequest, OffsetFetchResponse
from barnabas.protocol.messages.share_group_describe import ShareGroupDescribeRequest, ShareGroupDescribeResponse
from barnabas.protocol.messages.streams_group_describe import StreamsGroupDescribeRequest, StreamsGroupDescribeResponse

_GROUPS_AT_ONCE: Final = 50
_FETCH_OF_MANY: Final = 8
_FETCH_WITH_NAMES: Final = 9

_Groups = Mapping[str, GroupFacts]


async def read_groups(brokers: Brokers, names: Collection[str] | None) -> tuple[dict[str, GroupFacts], set[int]]:
    """These groups, or all that the user may see, and the brokers that have told everything about theirs."""
    found: dict[str, GroupFacts] = {}
    complete: set[int] = set()

    async def ask(broker: int) -> None:
        response = await brokers.ask(broker, ListGroupsRequest(), ListGroupsResponse)
        check(response.error_code, "groups")
        by_type: dict[str, list[ListGroupsResponse.ListedGroup]] = {}
        for each in response.groups:
            if names is None or each.group_id in names:
                by_type.setdefault(each.group_type.lower() or "classic", []).append(each)
        for kind, listed in by_type.items():
            for batch in batches(listed, _GROUPS_AT_ONCE):
                groups = {
                    g.group_id: GroupFacts(g.group_id, kind, intern(g.group_state), intern(g.protocol_type), broker)
                    for g in batch
                }
                await (_share_offsets if kind == "share" else _offsets)(brokers, broker, groups)
                await _members(brokers, broker, kind, groups)
                found.update(groups)
        complete.add(broker)

    if names is None or names:
        await brokers.each("groups", ask)
    return found, complete


def _is_told(brokers: Brokers, code: int) -> bool:
    if code and code != ErrorCode.GROUP_ID_NOT_FOUND:
        brokers.miss("some groups", BrokerError(code, "some groups"))
    return not code


async def _offsets(brokers: Brokers, broker: int, groups: _Groups) -> None:
    new = OffsetFetchRequest
    takes_many = brokers.version(broker, ApiKey.OFFSET_FETCH) >= _FETCH_OF_MANY
    for names in batches(groups, len(groups) if takes_many else 1):
        message = new(groups=[new.OffsetFetchRequestGroup(group_id=name, topics=None) for name in names])
        for each in (await brokers.ask(broker, message, OffsetFetchResponse, _FETCH_WITH_NAMES)).groups:
            if _is_told(brokers, each.error_code):
                positions = {
                    intern(topic.name): tuple(
                        Position(p.partition_index, p.committed_offset)
                        for p in topic.partitions
                        if p.committed_offset >= 0
                    )
                    for topic in each.topics
                }
                groups[each.group_id if takes_many else names[0]].positions = positions


async def _share_offsets(brokers: Brokers, broker: int, groups: _Groups) -> None:
    new = DescribeShareGroupOffsetsRequest
    message = new(groups=[new.DescribeShareGroupOffsetsRequestGroup(group_id=name, topics=None) for name in groups])
    for each in (await brokers.ask(broker, message, DescribeShareGroupOffsetsResponse)).groups:
        codes = [each.error_code, *(p.error_code for topic in each.topics for p in topic.partitions)]
        if all(_is_told(brokers, code) for code in codes):
            groups[each.group_id].positions = {
                intern(topic.topic_name): tuple(
                    Position(p.partition_index, p.start_offset, p.lag) for p in topic.partitions if p.start_offset >= 0
                )
                for topic in each.topics
            }


async def _members(brokers: Brokers, broker: int, kind: str, groups: _Groups) -> None:
    names = [name for name, group in groups.items() if group.state != "Empty"]
    for group in groups.values():
        group.members = 0 if group.state == "Empty" else None
    if not names:
        return
    if kind == "classic":
        for old in (await brokers.ask(broker, DescribeGroupsRequest(groups=names), DescribeGroupsResponse)).groups:
            if _is_told(brokers, old.error_code):
                _note(groups[old.group_id], old.group_state, old.members, _classic_topics(old))
    elif kind == "streams":
        streams = await brokers.ask(broker, StreamsGroupDescribeRequest(group_ids=names), StreamsGroupDescribeResponse)
        for app in streams.groups:
            if _is_told(brokers, app.error_code):
                parts = (app.topology.subtopologies if app.topology is not None else None) or ()
                _note(groups[app.group_id], app.group_state, app.members, (t for p in parts for t in p.source_topics))
    elif kind in ("consumer", "share"):
        response = await (
            brokers.ask(broker, ShareGroupDescribeRequest(group_ids=names), ShareGroupDescribeResponse)
            if kind == "share"
            else brokers.ask(broker, ConsumerGroupDescribeRequest(group_ids=names), ConsumerGroupDescribeResponse)
        )
        for each in response.groups:
            if _is_told(brokers, each.error_code):
                topics = (part.topic_name for member in each.members for part in member.assignment.topic_partitions)
                _note(groups[each.group_id], each.group_state, each.members, topics)


def _classic_topics(group: DescribeGroupsResponse.DescribedGroup) -> set[str]:
    topics: set[str] = set()
    for member in group.members if group.protocol_type == "consumer" else ():
        with suppress(MalformedMessage):  # the group's page reports it
            topics.update(topic for topic, _ in decode_assignment(member.member_assignment))
    return topics


def _note(group: GroupFacts, state: str, members: Sequence[object], assigned: Iterable[str]) -> None:
    group.state, group.members = intern(state), len(members)
    if group.positions is not None:
        for topic in assigned:
            group.positions.setdefault(topic, ())
