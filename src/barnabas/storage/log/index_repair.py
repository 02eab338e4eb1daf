"""Rebuilds the missing or damaged indexes of segments that recovery does not read. Each repair adds a note."""

from __future__ import annotations

from contextlib import suppress
from itertools import chain, pairwise
from typing import Final

from barnabas.storage.disk.reserve import if_there_is_room
from barnabas.storage.log.producer_snapshots import ProducerSnapshots, load_producers
from barnabas.storage.segments import scan
from barnabas.storage.segments.checked_batches import CheckedBatches, DamagedBatch
from barnabas.storage.segments.segment import Segment
from barnabas.storage.segments.segment_list import SegmentList
from barnabas.storage.segments.transaction_index import aborted_by

_ABORT: Final = b"\x08\0\0\0\0\x0c"
"""The key of a marker that aborts, between its length and that of the value. Markers are never compressed."""


def check_indexes(segments: list[Segment], notes: list[str]) -> None:
    for segment in segments:
        if not segment.has_indexes:
            notes.append(f"{segment.name}: an index is missing or damaged; both are rebuilt")
            segment.rebuild_indexes()


def check_transaction_indexes(
    segments: list[Segment], snapshots: ProducerSnapshots, notes: list[str], first: int = 0
) -> None:
    """`segments` are the first ones of the log. Raises CorruptRecords."""
    producers = None
    for number, segment in enumerate(segments[first:], first):
        index = segment.transaction_index
        if index.check() or not (index.exists or index.has_checksum or _may_have_aborts(segment)):
            producers = None
        else:
            if producers is None or segment.base_offset in snapshots:
                producers = load_producers(snapshots, SegmentList(segments[:number]), segment.base_offset, notes)
            ended = (aborted_by(producers, producers.replay(batch)) for batch in CheckedBatches(segment))
            # Another program's index may differ, or be left out, without being wrong.
            harm = index.has_checksum and ("damaged" if index.exists else "missing")
            if index.rebuild(list(filter(None, ended))) and harm:
                notes.append(f"{index.path} is {harm}, and is rebuilt")
        segment.release()


def _may_have_aborts(segment: Segment) -> bool:
    """A search is many times as fast as a replay, and after an upgrade every segment needs one."""
    portions = (
        segment.file().read(position, scan.BATCHES_AT_ONCE + len(_ABORT))
        for position in range(0, segment.size, scan.BATCHES_AT_ONCE)
    )
    return any(_ABORT in portion.tobytes() for portion in portions)


def index_gaps(segment: Segment) -> None:
    """For a segment that Apache Kafka or an earlier release may have compacted."""
    position, end_offset, gaps = 0, segment.base_offset, []
    with suppress(DamagedBatch):  # readers are refused there
        for batch in CheckedBatches(segment):
            if batch.base_offset > end_offset:
                gaps.append((position, end_offset, batch.base_offset, batch.crc))
            position, end_offset = position + batch.size, batch.next_offset
    _write_gaps(segment, gaps)


def pin_moved_batches(segment: Segment, end_offset: int, notes: list[str]) -> None:
    """Beside a gap, only the offset index can show that a bit of a batch's base offset has flipped.

    Such a batch gets its right offset in the gap index, so that readers are refused there. Call this before anything
    rebuilds the offset index. The next segment begins at `end_offset`, which is -1 if there is none.
    """
    if not segment.has_indexes:
        return
    gaps: list[tuple[int, int, int, int]] = []
    start, end = segment.base_offset, scan.Header(segment.size, 0, end_offset, end_offset, -1, -1)
    entries = segment.offset_index.entries()
    last_offset = position = -1
    for header, following in pairwise(chain(segment.headers(), [end])):
        while position < header.position:
            last_offset, position = next(entries, (-1, segment.size))
        base = header.base_offset + last_offset - header.last_offset
        would_fit = position == header.position > 0 and start <= base and last_offset < following.base_offset
        if would_fit and (base ^ header.base_offset).bit_count() == 1 and not _has_time_entry(segment, header):
            gaps.append((position, start, base, next(segment.batches(position)).crc))
            notes.append(
                f"{segment.log_path}: the batch at byte {position} begins at {header.base_offset}, but its index says"
                f" {base}. If the batch is right, stop this broker and remove the segment's .index and .gaps"
            )
        start = header.last_offset + 1
    if gaps:
        _write_gaps(segment, gaps)
    segment.release()


def _has_time_entry(segment: Segment, header: scan.Header) -> bool:
    return segment.time_index.lookup(header.max_timestamp + 1) == (header.max_timestamp, header.last_offset)


def _write_gaps(segment: Segment, gaps: list[tuple[int, int, int, int]]) -> None:
    with if_there_is_room():
        segment.gap_index.create()
        segment.gap_index.replace(gaps)
        for file in segment.gap_index.take_unsynced():
            file.fdatasync()
    segment.release()
