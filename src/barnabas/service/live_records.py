"""A sum over a compacted topic that compaction keeps, and a lost record changes. Both leave holes in the offsets."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from typing import Final

from barnabas.client.cluster import Cluster
from barnabas.client.consumer import Consumer
from barnabas.client.errors import UnreadableRecords


class LiveRecords:
    """The last record of each key, unless that is a tombstone."""

    def __init__(self, topic: str) -> None:
        self._topic: Final = topic
        self._live: Final = defaultdict[int, dict[bytes | None, int]](dict)
        self._positions: Final = defaultdict[int, int](int)
        self.written_to: Final = defaultdict[int, int](int)
        """For each partition, the offset after its last committed record."""

    async def sums(self, cluster: Cluster, ends: Mapping[int, int]) -> dict[int, int]:
        """Read on to these ends, and add up the offsets in each partition. A corrupt topic has no sums."""
        try:
            for number, end in ends.items():
                if self._positions[number] < end:
                    await self._read(cluster, number, end)
        except UnreadableRecords:
            return {}  # the service's own reader reports the corruption, with its remedy
        return {number: sum(self._live[number].values()) for number in ends}

    async def _read(self, cluster: Cluster, number: int, end: int) -> None:
        live = self._live[number]
        async with Consumer[bytes | None, bytes | None](cluster, fetch_max_wait=0.01, tracing=False) as consumer:
            await consumer.assign({(self._topic, number): self._positions[number]}, stop_at_end=True)
            async for columns in consumer.columns():
                for key, value, offset in zip(columns.keys, columns.values, columns.offsets, strict=True):
                    if offset >= end:
                        break
                    self._positions[number] = self.written_to[number] = live[key] = offset + 1
                    if key is None or value is None:
                        del live[key]
        self._positions[number] = end
