"""DescribeShareGroupOffsets (v0, v1): where share groups start in their partitions. v1 adds the lag.

Only a group's coordinator knows all its partitions. For named partitions any broker responds. A partition that the
group has not read, or that does not exist, has the start offset -1 and no error.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Final

from barnabas.broker.groups.share_offsets import Progress
from barnabas.broker.parts import BrokerParts
from barnabas.protocol.errors import WireError
from barnabas.protocol.messages.describe_share_group_offsets import (
    DescribeShareGroupOffsetsRequest,
    DescribeShareGroupOffsetsResponse,
)
from barnabas.protocol.types import ZERO_UUID
from barnabas.replicated.share_state.values import ShareKey
from barnabas.server.requests.dispatch import Handler

if TYPE_CHECKING:
    from barnabas.server.requests.dispatch import Request

_AskedGroup = DescribeShareGroupOffsetsRequest.DescribeShareGroupOffsetsRequestGroup
_AskedTopic = DescribeShareGroupOffsetsRequest.DescribeShareGroupOffsetsRequestTopic
_Group = DescribeShareGroupOffsetsResponse.DescribeShareGroupOffsetsResponseGroup
_Topic = DescribeShareGroupOffsetsResponse.DescribeShareGroupOffsetsResponseTopic
_Partition = DescribeShareGroupOffsetsResponse.DescribeShareGroupOffsetsResponsePartition


def make_handler(parts: BrokerParts) -> Handler:
    return DescribeShareGroupOffsetsHandler(parts).handle


class DescribeShareGroupOffsetsHandler:
    def __init__(self, parts: BrokerParts) -> None:
        self._image: Final = parts.image
        self._offsets: Final = parts.share_offsets
        self._delivery: Final = parts.share_delivery

    async def handle(self, request: Request[DescribeShareGroupOffsetsRequest]) -> None:
        """The groups are answered in the order of the request."""
        response = DescribeShareGroupOffsetsResponse()
        for asked in request.body.groups:
            group, progress = await self._group(asked, request.body.include_finished)
            keys = self._keys(asked)
            waiting = {key: each.waiting_letters for key, each in progress.items() if each.waiting_letters}
            obstacles = map(self._delivery.letter_obstacle, keys & waiting.keys())
            response.groups.append(group)
            response.in_flight.append(sum(map(self._delivery.in_flight, keys)))
            response.letter_obstacles.append(min(filter(None, obstacles), default=""))
            response.waiting_letters.append(sum(waiting.values()))
        request.reply(response)

    def _keys(self, asked: _AskedGroup) -> set[ShareKey]:
        ids = self._image().topics.ids
        return {
            ShareKey(asked.group_id, ids.get(topic.topic_name, ZERO_UUID), index)
            for topic in asked.topics or ()
            for index in topic.partitions
        }

    async def _group(self, asked: _AskedGroup, include_finished: bool) -> tuple[_Group, Mapping[ShareKey, Progress]]:
        try:
            topics = await self._all_topics(asked.group_id) if asked.topics is None else asked.topics
        except WireError as error:
            message = error.message or error.code.text
            return _Group(group_id=asked.group_id, error_code=error.code, error_message=message), {}
        ids = self._image().topics.ids
        with_ids = [(topic, ids.get(topic.topic_name, ZERO_UUID)) for topic in topics]
        keys = [ShareKey(asked.group_id, topic_id, index) for topic, topic_id in with_ids for index in topic.partitions]
        progress = await self._offsets.progress(keys, include_finished=include_finished)
        described = [_topic(asked.group_id, *each, progress) for each in with_ids]
        return _Group(group_id=asked.group_id, topics=described), progress

    async def _all_topics(self, group_id: str) -> list[_AskedTopic]:
        partitions = await self._offsets.decide(group_id, lambda share, _: share.initialized(group_id))
        known = self._image().topics.by_id
        topics: dict[str, list[int]] = {}
        for topic_id, index in partitions:
            if topic_id in known:
                topics.setdefault(known[topic_id].name, []).append(index)
        return [_AskedTopic(topic_name=name, partitions=topics[name]) for name in sorted(topics)]


def _topic(group_id: str, asked: _AskedTopic, topic_id: bytes, progress: Mapping[ShareKey, Progress]) -> _Topic:
    topic = _Topic(topic_name=asked.topic_name, topic_id=topic_id)
    for index in asked.partitions:
        found = progress.get(ShareKey(group_id, topic_id, index), Progress())
        partition = _Partition(
            partition_index=index,
            start_offset=found.start_offset,
            leader_epoch=found.leader_epoch,
            lag=found.lag,
            finished=list(found.finished),
        )
        if found.error is not None:
            partition.error_code, partition.error_message = found.error.code, found.error.message
        topic.partitions.append(partition)
    return topic
