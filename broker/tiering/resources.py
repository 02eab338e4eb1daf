"""What a broker's tiered replicas share: the limits on concurrency and rate, and the metrics."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from functools import cached_property, partial
from math import inf
from typing import TYPE_CHECKING, Final, TypeVar

import trio

from barnabas.backoff import pause_after
from barnabas.broker.fetch.replication_throttle import Throttle
from barnabas.broker.tiering.descriptions import Descriptions
from barnabas.broker.tiering.statistics import TopicCounters
from barnabas.runtime.logging import get_logger
from barnabas.server.configs.reconfiguration import REMOTE_COPIERS, REMOTE_COPY_RATE, named
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.disk.waiting import WouldBlock, without_waiting

if TYPE_CHECKING:
    from barnabas.broker.channels.peer_channels import PeerChannels
    from barnabas.broker.context import BrokerContext
    from barnabas.broker.partitions.partition import Partition
    from barnabas.broker.tiering.remote_log import RemoteLog
    from barnabas.runtime.async_bucket import AsyncBucket
    from barnabas.storage.remote.segments import Pages

log = get_logger(__name__)

T = TypeVar("T")

_MAX_UPLOADS: Final = 4
"""Each upload to a cloud holds about 15 MB."""
_MAX_REQUESTS: Final = 6
_FIRST_PAUSE: Final = 0.25
_URGENT_PAUSE: Final = 2.0
_LONGEST_PAUSE: Final = 30.0
_SAY_AGAIN_SECONDS: Final = 60.0


class Superseded(Exception):
    """The replica's role or its log has changed, so the work that began before is void."""


class Resources:
    """Waiters get their turns in order, and each turn is one step, so all partitions make progress."""

    def __init__(self, context: BrokerContext, bucket: AsyncBucket) -> None:
        self.context: Final = context
        self.replicas: Final = context.replicas
        self.now_ms: Final = context.environment.clock_ms
        self.expiry_time: Final = context.expiry.at
        self.descriptions: Final = Descriptions(bucket, context.cluster_id, context.image)
        self.counters: Final[defaultdict[str, TopicCounters]] = defaultdict(TopicCounters)
        self.requests: Final = trio.CapacityLimiter(_MAX_REQUESTS)
        """For reading and changing heads."""
        self.urgent_requests: Final = trio.CapacityLimiter(_MAX_REQUESTS)
        """For leaders that serve nothing meanwhile."""
        self._uploads = trio.CapacityLimiter(1)
        self._throttle = Throttle(context.broker_id, lambda topic: "*")
        self._throttled = trio.StrictFIFOLock()
        self._said_at = -inf
        self._failing: dict[object, None] = {}
        self._limit_uploads(context.settings.int(REMOTE_COPIERS))
        self._throttle.configure(context.settings.int(REMOTE_COPY_RATE))
        changeable = context.changeable
        changeable.add(named(REMOTE_COPIERS), lambda new: partial(self._limit_uploads, new.int(REMOTE_COPIERS)))
        changeable.add(
            named(REMOTE_COPY_RATE), lambda new: partial(self._throttle.configure, new.int(REMOTE_COPY_RATE))
        )

    @cached_property
    def peers(self) -> PeerChannels:
        """For the rare questions to other replicas."""
        return self.context.channels_to_brokers("tiers", fenced_too=True)

    def _limit_uploads(self, count: int) -> None:
        self._uploads.total_tokens = min(count, _MAX_UPLOADS)

    @asynccontextmanager
    async def upload_turn(self, size: int) -> AsyncIterator[None]:
        """Wait until the limits allow an upload of this many bytes."""
        async with self._uploads:
            async with self._throttled:
                while pause := self._throttle.pause(trio.current_time()):  # noqa: ASYNC110 - the limit may change
                    await trio.sleep(max(pause, 0.001))
                self._throttle.transferred(size, trio.current_time())
            yield

    async def on_disk(self, partition: Partition, work: Callable[[], T]) -> T:
        """Use the log's files in a thread. Raises Superseded if it was truncated, moved or closed meanwhile."""
        generation = partition.log.generation
        try:
            result = await self.context.threads(work)
        except StorageError:
            check_unchanged(partition, generation)  # a file that has just gone is no sign of a bad disk
            raise
        check_unchanged(partition, generation)
        return result

    async def with_pages(self, remote: RemoteLog, read: Callable[[Pages], T]) -> T:
        """Like `RemoteLog.with_pages`, for a function that may read the local log too."""
        while True:
            try:
                return await remote.with_pages(lambda pages: without_waiting(read, pages))
            except WouldBlock as cold:
                await self.on_disk(remote.partition, cold.work)

    def pause_after(self, failures: int, *, is_urgent: bool = False) -> float:
        """Seconds until the next attempt. `is_urgent`: a leader serves nothing meanwhile."""
        pause = pause_after(failures - 1, _FIRST_PAUSE, _URGENT_PAUSE if is_urgent else _LONGEST_PAUSE)
        return pause * self.context.rng.uniform(0.75, 1.0)

    def failed(self, who: object, what: str, reason: str) -> None:
        """Warn at once, and then once a minute for all partitions together."""
        self._failing[who] = None
        if trio.current_time() >= self._said_at + _SAY_AGAIN_SECONDS:
            self._said_at = trio.current_time()
            log.warning(
                "tiered storage is failing",
                what=what,
                reason=reason,
                failing=len(self._failing),
                effect="segments stay on this broker's disk until the bucket has them, and it keeps trying",
            )

    def recovered(self, who: object, *, is_gone: bool = False) -> None:
        """Its work has succeeded, or is not needed any more."""
        if who in self._failing:
            del self._failing[who]
            if not self._failing and not is_gone:
                log.info("tiered storage works again")


def check_unchanged(partition: Partition, generation: int) -> None:
    """Raise Superseded unless the log still has the files and records that it had in this generation."""
    if partition.error or not partition.log.is_as_in(generation):
        raise Superseded
