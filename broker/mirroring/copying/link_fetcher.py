"""Fetches for one link: finds the source's leaders of the partitions that this broker leads, and gives each a lane.

A partition gets a lane only after fresh metadata has shown that the source's topic is still the same. After any error
it comes back here. This task also asks for the bounds of the source's logs, after an offset was out of range and at the
end of a promotion.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Final, Literal

import trio

from barnabas.backoff import ExponentialBackoff
from barnabas.broker.mirroring.copying.lane import Lane, Shared, SourcePartition
from barnabas.broker.mirroring.copying.limits import FetchMemory, Throttle
from barnabas.broker.mirroring.copying.partition_copy import PartitionCopy
from barnabas.client.cluster import Cluster
from barnabas.client.errors import BrokerError, ClientError
from barnabas.client.metadata import Node, TopicView
from barnabas.client.offsets import ask_for_offsets
from barnabas.metadata.mirror_records import MirrorLinkRecord, MirrorState, StopReason
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.types import ZERO_UUID
from barnabas.runtime.logging import get_logger

log = get_logger(__name__)

_LANES: Final = 4
"""Lanes to one broker of the source. While one stores its response, the others' are on their way."""
_SHORTEST_PAUSE: Final = 0.05
_LONGEST_PAUSE: Final = 1.0
_METADATA_SECONDS: Final = 10.0
_OFFSETS_TIMEOUT: Final = 5.0
_ROUTINE: Final = frozenset(
    {ErrorCode.NONE, ErrorCode.NETWORK_EXCEPTION, ErrorCode.OFFSET_OUT_OF_RANGE, ErrorCode.FENCED_LEADER_EPOCH}
)


class LinkFetcher:
    """`connect` makes the client, and `count` gets the size of all that is stored."""

    def __init__(
        self,
        link: MirrorLinkRecord,
        connect: Callable[[], Cluster],
        memory: FetchMemory,
        count: Callable[[int], None],
    ) -> None:
        self.link: Final = link
        self.throttle: Final = Throttle(link.throttle)
        self._connect: Final = connect
        self._memory: Final = memory
        self._count: Final = count
        self._copies: Final[dict[PartitionCopy, Lane | None]] = {}
        self._out_of_range: Final[dict[PartitionCopy, None]] = {}
        self._lanes: Final[dict[tuple[Node, int], Lane]] = {}
        self._scope: Final = trio.CancelScope()
        self._work = trio.Event()
        self._last_problem = ""

    def add(self, copy: PartitionCopy) -> None:
        """Fetch this partition for as long as it is copying."""
        if copy not in self._copies or copy.topic.state == MirrorState.PROMOTING:
            self._copies.setdefault(copy, None)
            self._work.set()

    def close(self) -> None:
        """Stop at once, and close the connections."""
        self._scope.cancel()
        for copy in self._copies:  # a task that is already awake runs on until it next waits
            self._unplace(copy)

    async def run(self) -> None:
        """Runs until it is closed."""
        with self._scope:
            while True:
                try:
                    cluster = self._connect()
                    break
                except ClientError as error:  # such as a Kerberos library that this broker lacks
                    self._fail(self._copies, str(error))
                await trio.sleep(_METADATA_SECONDS)
            async with cluster, trio.open_nursery() as nursery:
                await self._keep_placing(
                    Shared(cluster, self._memory, self.throttle, self._take_back, self._count), nursery
                )

    async def _keep_placing(self, shared: Shared, nursery: trio.Nursery) -> None:
        backoff = ExponentialBackoff(_SHORTEST_PAUSE, _LONGEST_PAUSE)
        while True:
            self._work = trio.Event()
            await self._round(shared, nursery)
            await trio.sleep(backoff.next())
            if not any(
                lane is None or copy.topic.state == MirrorState.PROMOTING for copy, lane in self._copies.items()
            ):
                backoff.reset()
                self._last_problem = ""
                with trio.move_on_after(_METADATA_SECONDS):
                    await self._work.wait()

    async def _round(self, shared: Shared, nursery: trio.Nursery) -> None:
        for copy in [copy for copy in self._copies if not copy.is_copying]:
            self._unplace(copy)
            del self._copies[copy]
        copies, cluster = list(self._copies), shared.cluster
        out_of_range = list(self._out_of_range)
        self._out_of_range.clear()
        if not copies:
            return
        # Without an id, the view would take the lower epochs of a new topic for stale ones.
        cluster.view.topics = {name: each for name, each in cluster.view.topics.items() if each.topic_id != ZERO_UUID}
        try:
            await cluster.refresh({copy.partition.topic for copy in copies})
        except ClientError as error:
            self._fail([copy for copy in copies if self._copies[copy] is None], str(error))
            return
        found = {copy: at for copy in copies if (at := self._find(cluster, copy)) is not None}
        await self._check_range(cluster, [copy for copy in out_of_range if copy in found])
        for copy in copies:
            if copy not in found or not copy.is_copying or self._scope.cancel_called:
                self._unplace(copy)
            elif copy not in self._out_of_range:
                self._assign(copy, *found[copy], shared, nursery)
        await self._check_ends(cluster, [copy for copy in found if copy.may_be_complete])

    def _fail(self, copies: Iterable[PartitionCopy], problem: str) -> None:
        for copy in copies:
            copy.problem = problem
        if problem != self._last_problem:
            self._last_problem = problem
            log.warning("the mirror's source cannot be reached", link=self.link.name, reason=problem)

    # Leaders

    def _find(self, cluster: Cluster, copy: PartitionCopy) -> tuple[Node, SourcePartition] | None:
        """The source's leader of this partition. Without one, the copy is told why."""
        name, index, view = copy.partition.topic, copy.partition.index, cluster.view
        topic = view.topics.get(name)
        if self.link.source_cluster_id and view.cluster_id not in (None, self.link.source_cluster_id):
            copy.problem = (
                f"cluster {view.cluster_id} answers at the source's address, not {self.link.source_cluster_id}"
            )
        elif topic is None or topic.error == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
            copy.problem = f"the source has no topic {name} any more"
        elif topic.error:
            copy.problem = str(BrokerError(topic.error, f"the source's topic {name}"))
        elif (difference := _difference(topic, copy)) is not None:
            copy.problem = difference
            copy.suspect(StopReason.TOPIC_REPLACED, 0, difference)
            return None
        elif (leader := view.leader(name, index)) is None:
            copy.problem = f"the source has no leader for {name}-{index}"
        else:
            copy.acquit(StopReason.TOPIC_REPLACED)
            return leader, SourcePartition((name, topic.topic_id, index), view.leader_epoch(name, index))
        copy.acquit(StopReason.TOPIC_REPLACED)
        return None

    def _assign(
        self, copy: PartitionCopy, leader: Node, source: SourcePartition, shared: Shared, nursery: trio.Nursery
    ) -> None:
        lane = self._copies[copy]
        if lane is not None and (lane.node, lane.copies[copy]) == (leader, source):
            return
        self._unplace(copy)
        loads = [len(each.copies) if (each := self._lanes.get((leader, n))) else 0 for n in range(_LANES)]
        key = leader, loads.index(min(loads))
        lane = self._lanes.get(key)
        if lane is None:
            lane = self._lanes[key] = Lane(shared, *key)
            nursery.start_soon(self._run_lane, key)
        lane.add(copy, source)
        self._copies[copy] = lane

    async def _run_lane(self, key: tuple[Node, int]) -> None:
        await self._lanes[key].run()
        del self._lanes[key]

    def _unplace(self, copy: PartitionCopy) -> None:
        if (lane := self._copies[copy]) is not None:
            lane.remove(copy)
            self._copies[copy] = None

    def _take_back(self, copy: PartitionCopy, error: ErrorCode) -> None:
        self._copies[copy] = None
        if error == ErrorCode.OFFSET_OUT_OF_RANGE:
            self._out_of_range[copy] = None
        elif error == ErrorCode.CORRUPT_MESSAGE and copy.is_copying:
            copy.stop(StopReason.UNREADABLE, copy.end_offset, f"the source's batch at {copy.end_offset} is corrupt")
        elif error not in _ROUTINE:
            copy.problem = str(BrokerError(error, f"the source's {copy.partition.topic}-{copy.partition.index}"))
        self._work.set()

    # The bounds of the source's logs

    async def _check_range(self, cluster: Cluster, copies: list[PartitionCopy]) -> None:
        starts = await _offsets(cluster, copies, "earliest")
        for copy, end in (await _offsets(cluster, list(starts), "latest")).items():
            if copy.is_copying:
                copy.out_of_range(starts[copy], end)

    async def _check_ends(self, cluster: Cluster, copies: list[PartitionCopy]) -> None:
        """A new leader's high watermark may lag behind acknowledged records. Then it refuses ListOffsets, not Fetch."""
        ends = await _offsets(cluster, [copy for copy in copies if self._is_confirmed(copy)], "latest")
        for copy, end in ends.items():
            if self._is_confirmed(copy):
                copy.source_ends_at(end)

    def _is_confirmed(self, copy: PartitionCopy) -> bool:
        lane = self._copies[copy]
        return lane is not None and lane.has_confirmed(copy)


def _difference(topic: TopicView, copy: PartitionCopy) -> str | None:
    """The sign that the source's topic is not the one that was copied, or None."""
    ids = {topic.topic_id, copy.topic.source_topic_id}
    partition, last_epoch = topic.partitions.get(copy.partition.index), copy.last_source_epoch
    if len(ids) > 1 and ZERO_UUID not in ids:
        return f"the source's topic {topic.name} was deleted and created again"
    if partition is not None and last_epoch is not None and 0 <= partition.leader_epoch < last_epoch:
        return f"the source's topic {topic.name} seems to be a new one: its leader epoch has gone back"
    return None


async def _offsets(
    cluster: Cluster, copies: list[PartitionCopy], point: Literal["earliest", "latest"]
) -> dict[PartitionCopy, int]:
    """The offsets that the source tells. The other partitions get a problem."""
    if not copies:
        return {}
    partitions = {(copy.partition.topic, copy.partition.index): copy for copy in copies}
    offsets: dict[PartitionCopy, int] = {}
    for topic_partition, response in (
        await ask_for_offsets(cluster, dict.fromkeys(partitions, point), timeout_seconds=_OFFSETS_TIMEOUT)
    ).items():
        if isinstance(response, ClientError):
            partitions[topic_partition].problem = str(response)
        elif response.offset >= 0:
            offsets[partitions[topic_partition]] = response.offset
    return offsets
