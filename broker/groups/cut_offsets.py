"""Asks leaders where their logs were truncated, to correct committed offsets (`metadata/log_cuts.py`)."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import lru_cache
from typing import TYPE_CHECKING, Final, NamedTuple, TypeVar, cast

import trio

from barnabas.broker.channels.peer_channels import PeerChannels, PeerUnavailable
from barnabas.metadata.log_cuts import Cut, cuts_after, within_cuts
from barnabas.protocol.messages.offset_for_leader_epoch import (
    OffsetForLeaderEpochRequest,
    OffsetForLeaderEpochResponse,
)
from barnabas.runtime.logging import get_logger

if TYPE_CHECKING:
    from barnabas.metadata.delta import MetadataDelta
    from barnabas.metadata.image import MetadataImage
    from barnabas.metadata.topics import PartitionImage
    from barnabas.protocol.types import TopicIdPartition

log = get_logger(__name__)

K = TypeVar("K")

_TIMEOUT: Final = 3.0
_REMEMBERED_MOVES: Final = 10_000


class Position(NamedTuple):
    """A group's offset, and the leader epoch in which it was stored."""

    partition: PartitionImage
    offset: int
    epoch: int


def _report_move(group: str, topic: str, partition: int, committed: int, offset: int) -> None:
    log.warning(
        "a group moves back to where its log may have lost records",
        group=group,
        topic=topic,
        partition=partition,
        committed=committed,
        offset=offset,
    )


class CutOffsets:
    """A response holds until the partition's next cut."""

    def __init__(self, image: Callable[[], MetadataImage], peers: PeerChannels) -> None:
        self._image: Final = image
        self._peers: Final = peers
        self._known: dict[TopicIdPartition, tuple[int, dict[int, int]]] = {}
        self.report_move: Final = lru_cache(_REMEMBERED_MOVES)(_report_move)
        """Warns only once, because lag monitors ask for the same offset again and again."""

    def apply_delta(self, delta: MetadataDelta, image: MetadataImage) -> None:
        """Forget deleted topics."""
        if delta.topics.deleted:
            self._known = {key: each for key, each in self._known.items() if key[0] in image.topics.by_id}

    async def left_of(self, positions: Mapping[K, Position]) -> dict[K, int]:
        """The offsets that count now. A position is left out if it depends on a leader that does not respond."""
        found: dict[K, int] = {}

        async def find(key: K, position: Position, cuts: list[Cut]) -> None:
            located: list[Cut] = []
            for epoch, given in cuts:
                offset = await self._start_of(position.partition, epoch + given + 1) if given < 0 else given
                if offset is None:
                    return
                located.append((epoch, offset))
            found[key] = within_cuts(position.offset, position.epoch, located)

        with trio.move_on_after(_TIMEOUT):
            async with trio.open_nursery() as nursery:
                for key, position in positions.items():
                    nursery.start_soon(find, key, position, cuts_after(position.partition.past_cuts, position.epoch))
        return found

    async def _start_of(self, partition: PartitionImage, epoch: int) -> int | None:
        known = self._known.get(partition.key)
        if known is None or known[0] != partition.cut_epoch:
            known = self._known[partition.key] = (partition.cut_epoch, {})
        starts, topic = known[1], self._image().topics.by_id.get(partition.topic_id)
        if epoch in starts or topic is None or partition.leader < 0:
            return starts.get(epoch)
        new = OffsetForLeaderEpochRequest
        asked = new.OffsetForLeaderPartition(
            partition=partition.index, current_leader_epoch=partition.leader_epoch, leader_epoch=epoch - 1
        )
        request = new(replica_id=-1, topics=[new.OffsetForLeaderTopic(topic=topic.name, partitions=[asked])])
        try:
            response = cast(OffsetForLeaderEpochResponse, await self._peers.request(partition.leader, request))
        except PeerUnavailable:
            return None
        part = response.topics[0].partitions[0]
        if not part.error_code and part.end_offset >= 0:
            starts[epoch] = part.end_offset
        return starts.get(epoch)
