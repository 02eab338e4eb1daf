"""Fixes the offsets of a scan, and reads them with a consumer that has no group."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any, Final

from barnabas.client.cluster import Bootstrap, Cluster
from barnabas.client.columns import Columns
from barnabas.client.consumer import Consumer
from barnabas.client.errors import BrokerError, TimedOut
from barnabas.client.offsets import OffsetSpec
from barnabas.client.positions import Position
from barnabas.frames.errors import RecordsGone
from barnabas.frames.selection import Extent, Spans
from barnabas.protocol.errors import ErrorCode

MAX_RECORDS: Final = 20_000
_AGAIN: Final = "scan the topic again"


def consumer_for(bootstrap: Bootstrap | Cluster, settings: Mapping[str, Any]) -> Consumer:
    usual: dict[str, Any] = {"client_id": "barnabas-scan", **settings}
    return Consumer(bootstrap, auto_offset_reset="none", **usual)


async def fix_extent(
    consumer: Consumer, topic: str, partitions: Collection[int] | None, since: int | None, until: int | None
) -> Extent:
    view = await consumer.cluster.topic(topic)
    for partition in partitions or ():
        await consumer.cluster.check_partition(topic, partition)
    numbers = sorted(view.partitions if partitions is None else set(partitions))
    ends = await offsets_at(consumer, topic, dict.fromkeys(numbers, 0), "latest")
    starts = await offsets_at(consumer, topic, ends, "earliest" if since is None else since)
    return Extent(topic, view.topic_id, {each: range(starts[each], ends[each]) for each in numbers}, since, until)


async def offsets_at(consumer: Consumer, topic: str, ends: Mapping[int, int], point: OffsetSpec) -> dict[int, int]:
    """A partition without a record that late gets its entry in `ends`."""
    found = await consumer.offsets({(topic, partition): point for partition in ends})
    return {partition: ends[partition] if offset < 0 else offset for (_, partition), offset in found.items()}


class Pass:
    """One reading of some spans of an extent."""

    def __init__(self, consumer: Consumer, extent: Extent, spans: Spans, limit: int | None = None) -> None:
        """A partition ends early once it has given `limit` records."""
        self._consumer: Final = consumer
        self._extent: Final = extent
        self._positions: Final = {
            partition: Position(extent.topic, partition, span.start, span.stop)
            for partition, span in spans.items()
            if span
        }
        self._left: Final = {} if limit is None else dict.fromkeys(self._positions, limit)
        self._limit: Final = min(limit or MAX_RECORDS, MAX_RECORDS)

    @property
    def offsets_left(self) -> int:
        return sum(max((each.end or 0) - each.offset, 0) for each in self._positions.values())

    async def start(self) -> None:
        topic = self._extent.topic
        if (await self._consumer.cluster.topic(topic)).topic_id != self._extent.topic_id:
            raise RecordsGone(f"the topic {topic} was deleted and created again after the scan began; {_AGAIN}")
        self._consumer._assign_positions(self._positions.values())

    async def next(self) -> Columns | None:
        """The next records in the extent's times, or None at the end."""
        while left := self.offsets_left:
            columns = await self._read()
            if columns is None and self.offsets_left == left:
                behind = next(each for each in self._positions.values() if not each.at_end)
                raise TimedOut(
                    f"{behind}: no record arrived for {self._consumer.cluster.request_timeout:g} s, though the end "
                    "is not reached; `barnabas topic describe` shows whether the partition has a leader"
                )
            if columns is not None and len(columns := self._extent.in_time(columns)):
                self._count(columns)
                return columns
        return None

    async def _read(self) -> Columns | None:
        try:
            return await self._consumer.read_columns(self._limit, self._consumer.cluster.request_timeout)
        except BrokerError as error:
            if error.code != ErrorCode.OFFSET_OUT_OF_RANGE:
                raise
            raise RecordsGone(f"{error.what}: records were deleted after the scan began; {_AGAIN}") from None
        finally:
            self._consumer._release_records()  # DuckDB's threads come and go, and their records would be read again

    def _count(self, columns: Columns) -> None:
        if columns.partition in self._left:
            self._left[columns.partition] -= len(columns)
            if self._left[columns.partition] <= 0:
                self._consumer.pause(self._positions.pop(columns.partition).topic_partition)
