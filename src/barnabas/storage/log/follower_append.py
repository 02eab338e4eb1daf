"""Checks a leader's batches before a follower writes any of them."""

from __future__ import annotations

from barnabas.compiled import compiled
from barnabas.protocol.errors import RemoteProtocolError
from barnabas.protocol.records.batch import CorruptRecords, RecordBatch, iter_batches
from barnabas.storage.disk.disk import Buffer
from barnabas.storage.segments.segment import MAX_RELATIVE_OFFSET


class UnexpectedOffset(RemoteProtocolError):
    """A batch begins before the end of the log, or of the batch before it."""


@compiled
def batches_to_append(
    records: Buffer, end_offset: int, *, empty: bool, leader_epoch: int | None, verify: bool
) -> list[RecordBatch]:
    """The complete batches in `records`, up to the first one with a later epoch than `leader_epoch`.

    `end_offset` is the end of the log. If the log is `empty`, the first batch may begin before it, but must reach it.
    Raises CorruptRecords and UnexpectedOffset.
    """
    good: list[RecordBatch] = []
    expected = end_offset
    for batch in iter_batches(records):
        if leader_epoch is not None and batch.leader_epoch > leader_epoch:
            break
        if batch.last_offset_delta < 0:
            raise CorruptRecords(f"the batch at {batch.base_offset} ends at {batch.last_offset}")
        if verify and not batch.verify_crc():
            raise CorruptRecords(f"the CRC of the batch at {batch.base_offset} is wrong")
        if batch.base_offset < expected and (good or not empty or batch.last_offset < end_offset):
            raise UnexpectedOffset(f"a batch at {batch.base_offset}..{batch.last_offset} where {expected} is next")
        good.append(batch)
        expected = batch.base_offset + batch.last_offset_delta + 1
    return good


@compiled
def runs(batches: list[RecordBatch], segment_bytes: int) -> list[tuple[list[RecordBatch], int, int]]:
    """Cut into runs that each fit into one segment, each with its size and its largest timestamp. A batch that is too
    large is a run by itself.
    """
    first, found = batches[0], []
    run, size, latest = [first], first.size, first.max_timestamp
    for batch in batches[1:]:
        last_offset = batch.base_offset + batch.last_offset_delta
        if size + batch.size > segment_bytes or last_offset - run[0].base_offset > MAX_RELATIVE_OFFSET:
            found.append((run, size, latest))
            run, size, latest = [], 0, batch.max_timestamp
        run.append(batch)
        size += batch.size
        if batch.max_timestamp > latest:
            latest = batch.max_timestamp
    found.append((run, size, latest))
    return found
