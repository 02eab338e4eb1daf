"""The batches that a consumer has fetched and not returned yet, in the order of their arrival. Part of `fetcher`."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator
from typing import Final

import msgspec

from barnabas.client.consumer.record_reader import read_records
from barnabas.client.errors import UnreadableRecords
from barnabas.client.positions import ConsumerRecord, Cursor, Position
from barnabas.protocol.records.batch import CorruptRecords, RecordBatch

GoesOn = Callable[[int], bool]
"""Gets the number of records in a partition's next batch, and says whether to continue with that batch."""


class _Chunk(msgspec.Struct):
    """The result of one fetch for a partition: its batches, and whether to skip each of them."""

    position: Position
    batches: deque[tuple[RecordBatch, bool]]
    size: int


class FetchedBatches:
    """`size` counts the bytes of each fetch until all its batches are read."""

    def __init__(self, *, check_crcs: bool) -> None:
        self._check_crcs: Final = check_crcs
        self._chunks: deque[_Chunk] = deque()
        self.size = 0

    def add(self, position: Position, batches: deque[tuple[RecordBatch, bool]], size: int) -> None:
        """Keep the batches that one fetch has brought for a partition."""
        self._chunks.append(_Chunk(position, batches, size))
        self.size += size

    def clear(self) -> None:
        """Drop the batches of all partitions."""
        self._chunks.clear()
        self.size = 0

    def drop(self, position: Position) -> None:
        """Drop the partition's later records, which would otherwise be returned as if there were no gap."""
        self._chunks = deque(chunk for chunk in self._chunks if chunk.position is not position)
        self.size = sum(chunk.size for chunk in self._chunks)

    def has_unread(self, position: Position) -> bool:
        """Whether a batch of this partition is waiting."""
        return any(chunk.position is position and chunk.batches for chunk in self._chunks)

    @property
    def available(self) -> int:
        """The records in the batches of partitions that are not paused."""
        return sum(
            batch.records_count for chunk in self._chunks if not chunk.position.paused for batch, _ in chunk.batches
        )

    @property
    def paused_size(self) -> int:
        """The part of `size` that belongs to paused partitions."""
        return sum(chunk.size for chunk in self._chunks if chunk.position.paused)

    def oldest(self) -> tuple[Position, deque[tuple[RecordBatch, bool]]] | None:
        """The oldest unread batches of a partition that is not paused. Forgets the fetches that are read."""
        for chunk in [chunk for chunk in self._chunks if not chunk.position.paused]:
            if chunk.batches and not chunk.position.at_end:
                return chunk.position, chunk.batches
            self._chunks.remove(chunk)
            self.size -= chunk.size
        return None

    def records(
        self,
        position: Position,
        cursor: Cursor,
        first: tuple[RecordBatch, bool],
        later: deque[tuple[RecordBatch, bool]],
        goes_on: GoesOn | None,
    ) -> Iterator[ConsumerRecord]:
        """The records of `first`, and of the `later` batches for as long as `goes_on` agrees."""
        batch, skipped = first
        while True:
            cursor.epoch = batch.leader_epoch
            try:
                if self._check_crcs and not batch.verify_crc():
                    raise CorruptRecords("its checksum is wrong")
                if not skipped and not batch.is_control:
                    yield from read_records(batch, cursor)
            except CorruptRecords as error:
                place = f"{position.topic}-{position.partition}"
                position.error = UnreadableRecords(f"{place}, batch at offset {batch.base_offset}: {error}")
                self.drop(position)
                raise position.error.again() from None
            cursor.pass_to(batch.next_offset)
            if goes_on is None or not later or cursor.is_at_end or not goes_on(later[0][0].records_count):
                return
            batch, skipped = later.popleft()
