"""Chooses the records of one batch that compaction keeps.

A data batch keeps the records that are the last of their key. Tombstones also stay until their time is over. If all
records stay, the batch is not changed at all. Otherwise it keeps its base and last offset, codec, producer, sequence,
epoch and flags, and its remaining records keep their offsets and timestamps.

When a batch with tombstones is cleaned for the first time, it gets a delete horizon: the time after which they may be
removed. So does a marker whose transaction has no records left. The horizon takes the place of the base timestamp, a
flag says so, and the records' timestamps are relative to it (KIP-534).

Records are copied as they are, except for the deltas of their timestamps. A batch that expands to many megabytes is
read twice as a stream, once to choose and once to copy, so that it is never in memory as a whole.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final, TypeAlias

from barnabas.protocol.records import loops
from barnabas.protocol.records.batch import (
    CONTROL_FLAG,
    DELETE_HORIZON_FLAG,
    NO_TIMESTAMP,
    TIMESTAMP_TYPE_FLAG,
    TRANSACTIONAL_FLAG,
    RecordBatch,
)
from barnabas.protocol.records.builder import assemble_batch
from barnabas.protocol.records.compression import compress, compress_pieces
from barnabas.protocol.types import Buffer
from barnabas.storage.compaction.offset_map import OffsetMap

_EMPTY_FLAGS: Final = TIMESTAMP_TYPE_FLAG | TRANSACTIONAL_FLAG | CONTROL_FLAG
_NEVER_MS: Final = 1 << 62
"""The latest delete horizon. Timestamps relative to it fit into 64 bits, even negative ones."""
_MAX_HELD_BYTES: Final = 4 * 1024 * 1024

_Runs: TypeAlias = Iterable[tuple[Buffer, int]]
"""The bytes of a batch's records in parts, each with the number of its records."""


class BatchFilter:
    """One round of cleaning uses one."""

    __slots__ = ("_horizon_ms", "_keep_from", "_map", "_now_ms", "keyless", "removed_below")

    def __init__(self, keys: OffsetMap, now_ms: int, delete_retention_ms: int, keep_from: float) -> None:
        """No tombstone or marker expires in a batch that reaches `keep_from`."""
        self._keep_from = keep_from
        self._map = keys
        self._now_ms = now_ms
        self._horizon_ms = min(now_ms + delete_retention_ms, _NEVER_MS)
        self.keyless = 0
        """Records without a key, which a compacted topic must not have. They were removed."""
        self.removed_below = 0
        """The end of the last batch that has lost records after its horizon. Until then, a tombstone goes only if a
        later record replaces it, and nobody can miss it.
        """

    def clean(self, batch: RecordBatch, *, discard: bool, keep_empty: bool) -> RecordBatch | None:
        """The remainder of `batch`, or None if nothing is left.

        `discard`: no reader needs its records, because its transaction was aborted, or because it is a marker whose
        transaction has no records left. `keep_empty`: its header must stay. Raises CorruptRecords.
        """
        horizon_ms = batch.delete_horizon_ms
        expired = horizon_ms is not None and horizon_ms <= self._now_ms and batch.last_offset < self._keep_from
        left = self._remainder(batch, discard=discard, keep_empty=keep_empty, expired=expired)
        if expired and (0 if left is None else left.records_count) < batch.records_count:
            self.removed_below = batch.next_offset
        return left

    def _remainder(self, batch: RecordBatch, *, discard: bool, keep_empty: bool, expired: bool) -> RecordBatch | None:
        horizon_ms = batch.delete_horizon_ms
        empty = _empty(batch) if keep_empty else None
        if not batch.records_count or (discard and (expired or not batch.is_control)):
            return empty
        if batch.is_control:
            return self._set_horizon(batch) if discard and horizon_ms is None else batch
        keep, has_tombstones, size = bytearray(), False, 0
        latest: list[int] = []
        held: list[tuple[Buffer, int]] = []
        for data, (stays, timestamp, tombstones_stay, keyless) in self._map.choose(batch, expired):
            size += len(data)
            if size <= _MAX_HELD_BYTES:
                held.append((data, len(stays)))
            keep += stays
            latest.append(timestamp)
            has_tombstones |= tombstones_stay
            self.keyless += keyless
        if 1 not in keep:
            return empty
        new_horizon_ms = self._horizon_ms if has_tombstones and horizon_ms is None else None
        if new_horizon_ms is None and 0 not in keep:
            return batch
        runs = held if size <= _MAX_HELD_BYTES else _runs(batch)
        return _rebuild(
            batch, runs, keep, batch.max_timestamp if batch.log_append_time else max(latest), new_horizon_ms
        )

    def _set_horizon(self, batch: RecordBatch) -> RecordBatch:
        latest = max(record.timestamp for record in batch.records())
        return _rebuild(batch, _runs(batch), bytearray([True] * batch.records_count), latest, self._horizon_ms)


def _runs(batch: RecordBatch) -> _Runs:
    for data, outline in batch.stream():
        yield data, len(outline[0])


def _retained(runs: _Runs, keep: bytearray, old_base: int, new_base: int) -> Iterator[Buffer]:
    first = 0
    for data, count in runs:
        yield loops.retain(data, keep[first : first + count], old_base, new_base)
        first += count


def _rebuild(
    batch: RecordBatch, runs: _Runs, keep: bytearray, max_timestamp: int, new_horizon_ms: int | None
) -> RecordBatch:
    """The batch with only the records whose byte in `keep` is 1, and perhaps a delete horizon."""
    base, attributes = batch.base_timestamp, batch.attributes
    if new_horizon_ms is not None:
        base, attributes = new_horizon_ms, attributes | DELETE_HORIZON_FLAG
    pieces = _retained(runs, keep, batch.base_timestamp, base)
    if isinstance(runs, list):  # zstd then knows the size, and needs less memory and time
        body = compress(batch.compression, b"".join(pieces))
    else:
        body = b"".join(compress_pieces(batch.compression, filter(None, pieces)))
    return _batch(batch, attributes, base, max_timestamp, keep.count(1), body)


def _empty(batch: RecordBatch) -> RecordBatch:
    """The batch without records. It still shows the producer's last sequence number, and where the batch ended."""
    return _batch(batch, batch.attributes & _EMPTY_FLAGS, NO_TIMESTAMP, batch.max_timestamp, 0, b"")


def _batch(
    batch: RecordBatch, attributes: int, base_timestamp: int, max_timestamp: int, count: int, body: Buffer
) -> RecordBatch:
    data = assemble_batch(
        body,
        base_offset=batch.base_offset,
        leader_epoch=batch.leader_epoch,
        attributes=attributes,
        last_offset_delta=batch.last_offset_delta,
        base_timestamp=base_timestamp,
        max_timestamp=max_timestamp,
        producer=(batch.producer_id, batch.producer_epoch, batch.base_sequence),
        count=count,
    )
    return RecordBatch(data)
