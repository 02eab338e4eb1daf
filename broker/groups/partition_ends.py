"""Asks the leaders of partitions how far consumers may read. A group's lag is counted up to there."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from typing import TYPE_CHECKING, Final, TypeAlias, cast

import trio

from barnabas.broker.channels.peer_channels import PeerChannels, PeerUnavailable
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.list_offsets import ListOffsetsRequest, ListOffsetsResponse
from barnabas.runtime.logging import get_logger

if TYPE_CHECKING:
    from barnabas.metadata.image import MetadataImage

log = get_logger("barnabas.broker.group_lag")

_CONSUMER: Final = -1
_LATEST: Final = -1

NamedPartition: TypeAlias = tuple[str, int]
Ends: TypeAlias = dict[NamedPartition, int | WireError]


async def ends_of(partitions: Iterable[NamedPartition], image: MetadataImage, peers: PeerChannels) -> Ends:
    """The high watermark of each partition, or the reason why it is not known."""
    ends: Ends = dict.fromkeys(partitions, WireError(ErrorCode.LEADER_NOT_AVAILABLE))
    by_leader: defaultdict[int, list[NamedPartition]] = defaultdict(list)
    for name, index in sorted(ends):
        topic = image.topics.by_name(name)
        state = None if topic is None else topic.partitions.get(index)
        if state is not None and state.leader >= 0:
            by_leader[state.leader].append((name, index))
    async with trio.open_nursery() as nursery:
        for leader, led in by_leader.items():
            nursery.start_soon(_ask, peers, leader, led, ends)
    return ends


async def _ask(peers: PeerChannels, leader: int, partitions: Iterable[NamedPartition], ends: Ends) -> None:
    topics: dict[str, ListOffsetsRequest.ListOffsetsTopic] = {}
    for name, index in partitions:
        topic = topics.setdefault(name, ListOffsetsRequest.ListOffsetsTopic(name=name))
        topic.partitions.append(ListOffsetsRequest.ListOffsetsPartition(partition_index=index, timestamp=_LATEST))
    request = ListOffsetsRequest(replica_id=_CONSUMER, topics=list(topics.values()))
    try:
        response = cast(ListOffsetsResponse, await peers.request(leader, request))
    except PeerUnavailable as error:
        log.debug("lags are not known for some partitions", leader=leader, reason=str(error))
        return
    for answered in response.topics:
        for answer in answered.partitions:
            end = WireError(ErrorCode.of(answer.error_code)) if answer.error_code else answer.offset
            ends[answered.name, answer.partition_index] = end
