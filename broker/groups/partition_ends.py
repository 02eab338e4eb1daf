"""Asks partition leaders for the end offsets that consumers may read, to compute a group's lag."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence, Set
from functools import partial
from itertools import chain, islice, zip_longest
from typing import TYPE_CHECKING, Final, TypeAlias, cast

import trio

from barnabas.broker.channels.peer_channels import PeerChannels, PeerUnavailable
from barnabas.net.portions import in_portions
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.lag import (
    FETCH_VERSION,
    MAX_SPANS,
    Counts,
    Span,
    Unread,
    count_records,
    first_to_count,
    is_counted,
)
from barnabas.protocol.messages.fetch import FetchRequest, FetchResponse
from barnabas.protocol.messages.list_offsets import ListOffsetsRequest, ListOffsetsResponse
from barnabas.protocol.types import TopicPartition
from barnabas.runtime.logging import get_logger

if TYPE_CHECKING:
    from barnabas.metadata.image import MetadataImage

log = get_logger(__name__)

_CONSUMER: Final = -1
_LATEST: Final = -1
EARLIEST: Final = -2
_PARTITIONS_IN_A_REQUEST: Final = 500
"""The leader answers a request in one turn of its event loop."""

Ends: TypeAlias = dict[TopicPartition, int | WireError]


async def ends_of(
    partitions: Iterable[TopicPartition], image: MetadataImage, peers: PeerChannels, point: int = _LATEST
) -> Ends:
    """The high watermark of each partition, or with EARLIEST its start, or the reason why it is not known."""
    ends: Ends = dict.fromkeys(partitions, WireError(ErrorCode.LEADER_NOT_AVAILABLE))
    by_leader: defaultdict[int, list[TopicPartition]] = defaultdict(list)
    async for name, index in in_portions(sorted(ends)):
        topic = image.topics.by_name(name)
        state = None if topic is None else topic.partitions.get(index)
        if state is not None and state.leader >= 0:
            by_leader[state.leader].append((name, index))
    async with trio.open_nursery() as nursery:
        for leader, led in by_leader.items():
            nursery.start_soon(_ask, peers, leader, led, point, ends)
    return ends


async def _ask(peers: PeerChannels, leader: int, partitions: Sequence[TopicPartition], point: int, ends: Ends) -> None:
    for first in range(0, len(partitions), _PARTITIONS_IN_A_REQUEST):
        request = _list_offsets(partitions[first : first + _PARTITIONS_IN_A_REQUEST], point)
        try:
            response = cast(ListOffsetsResponse, await peers.request(leader, request))
        except PeerUnavailable as error:
            log.debug("lags are not known for some partitions", leader=leader, reason=str(error))
            return
        for answered in response.topics:
            for part in answered.partitions:
                end = WireError(ErrorCode.of(part.error_code)) if part.error_code else part.offset
                ends[answered.name, part.partition_index] = end


def _list_offsets(partitions: Iterable[TopicPartition], point: int) -> ListOffsetsRequest:
    topics: dict[str, ListOffsetsRequest.ListOffsetsTopic] = {}
    for name, index in partitions:
        topic = topics.setdefault(name, ListOffsetsRequest.ListOffsetsTopic(name=name))
        topic.partitions.append(ListOffsetsRequest.ListOffsetsPartition(partition_index=index, timestamp=point))
    return ListOffsetsRequest(replica_id=_CONSUMER, topics=list(topics.values()))


async def counts_of(
    short: Mapping[TopicPartition, Set[Span]], image: MetadataImage, peers: PeerChannels, known: Counts
) -> Counts:
    """The records in short spans of this image's partitions. `known` is the previous result."""
    counts: dict[Span, Unread] = {}
    led: defaultdict[int, list[list[Span]]] = defaultdict(list)
    async for (name, index), spans in in_portions(short.items()):
        if (topic := image.topics.by_name(name)) is not None:
            counts |= {span: known[span] for span in spans if is_counted(span, known)}
            led[topic.partitions[index].leader].append(first_to_count(span for span in spans if span not in counts))
    for leader, by_partition in led.items():
        wanted = islice(filter(None, chain.from_iterable(zip_longest(*by_partition))), MAX_SPANS)
        counts |= await count_records(list(wanted), partial(_fetch, peers, leader), {})
    return counts


async def _fetch(peers: PeerChannels, leader: int, request: FetchRequest) -> FetchResponse | None:
    try:
        return cast(FetchResponse, await peers.request(leader, request, FETCH_VERSION))
    except PeerUnavailable as error:
        log.debug("lags may include transaction markers", leader=leader, reason=str(error))
        return None
