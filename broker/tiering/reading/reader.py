"""Joins the parts of this folder, and keeps track of the replicas whose remote records are being read."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial
from typing import TYPE_CHECKING, Final, TypeVar

import trio

from barnabas.broker.tiering.reading.cache import KEPT_IDLE
from barnabas.broker.tiering.reading.catalog import Catalog, Unreadable
from barnabas.broker.tiering.reading.downloads import CachedPart, Downloads
from barnabas.broker.tiering.reading.records import RecordReader
from barnabas.broker.tiering.reading.searches import Searches
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.records.batch import CorruptRecords

if TYPE_CHECKING:
    from barnabas.broker.context import BrokerContext
    from barnabas.broker.fetch.replication_throttle import Throttle
    from barnabas.broker.partitions.partition import Partition
    from barnabas.broker.partitions.remote_logs import LeaderHas, RemoteState
    from barnabas.broker.tiering.reading.statistics import ReadStatistics
    from barnabas.broker.tiering.remote_log import RemoteLog
    from barnabas.storage.disk.disk import Disk

T = TypeVar("T")

_SWEEP_SECONDS: Final = 10.0


class BucketReader:
    """For `capacity` and `disk` see `Downloads`."""

    def __init__(
        self,
        context: BrokerContext,
        remote_log: Callable[[Partition], RemoteLog],
        throttle: Throttle,
        statistics: ReadStatistics,
        *,
        capacity: int,
        disk: Disk | None,
    ) -> None:
        self._context: Final = context
        self._statistics: Final = statistics
        self._catalog: Final = Catalog(statistics)
        self._downloads: Final = Downloads(context, self._catalog, throttle, statistics, capacity=capacity, disk=disk)
        self.records: Final = RecordReader(self._catalog, self._downloads, statistics, context.spawn)
        self.searches: Final = Searches(self._catalog, statistics, context.threads)
        self._parts: Final[dict[Partition, CachedPart]] = {}
        self._remote_log: Final = remote_log
        self._is_sweeping = False

    def part_of(self, partition: Partition) -> CachedPart:
        """What is known of the replica's remote records. After an election or a truncation, that is nothing."""
        part = self._parts.get(partition)
        if part is None or not part.is_current:
            self._forget(partition)
            part = self._parts[partition] = CachedPart(self._remote_log(partition))
            if not self._is_sweeping:
                self._is_sweeping = True
                self._context.spawn(self._sweep)
        part.used_at = trio.current_time()
        return part

    def _forget(self, partition: Partition) -> None:
        part = self._parts.pop(partition, None)
        if part is not None:
            for download in [each for each in part.downloads if each.file is not None]:
                self._downloads.drop(download)

    async def _sweep(self) -> None:
        """Give back the disk space and memory that nobody uses, and end when nothing is left or the broker stops."""
        try:
            await self._sweep_until_empty()
        except trio.Cancelled:
            self._downloads.close()
            raise

    async def _sweep_until_empty(self) -> None:
        while self._parts or self._statistics.cache_bytes:
            await trio.sleep(_SWEEP_SECONDS)
            idle_since = trio.current_time() - KEPT_IDLE
            for partition, part in list(self._parts.items()):
                if not part.is_current or part.used_at <= idle_since:
                    self._forget(partition)
            self._downloads.drop_unused(idle_since)
            await self._downloads.close_unwanted()
        self._catalog.forget_all()
        self._is_sweeping = False

    def search(
        self,
        partition: Partition,
        search: Callable[[RemoteLog], Awaitable[T]],
        seconds: float,
        then: Callable[[T | WireError], None],
    ) -> None:
        """Run one of the `searches` for at most so many seconds, and call `then` with its result."""

        async def run() -> None:
            result: T | WireError = WireError(ErrorCode.REQUEST_TIMED_OUT, "The bucket did not answer in time.")
            with trio.move_on_after(seconds):
                try:
                    result = await self._attempt(partition, search)
                except WireError as error:
                    result = WireError(error.code, error.message)
            then(result)

        self._context.spawn(run)

    async def state_at(self, partition: Partition, offset: int, leader_has: LeaderHas) -> RemoteState:
        """See `RemoteLogs`."""
        self._statistics.state_builds += 1
        try:
            return await self._attempt(partition, partial(self.searches.state_at, offset=offset, leader_has=leader_has))
        except WireError:
            self._statistics.state_errors += 1
            raise

    async def _attempt(self, partition: Partition, search: Callable[[RemoteLog], Awaitable[T]]) -> T:
        remote = self.part_of(partition).remote
        try:
            return await self._catalog.attempt(remote, partial(search, remote))
        except Unreadable as error:
            raise WireError(ErrorCode.KAFKA_STORAGE_ERROR, str(error)) from None
        except CorruptRecords as error:
            raise WireError(ErrorCode.CORRUPT_MESSAGE, str(error)) from None
