"""Copies one closed segment to the bucket, with its index."""

from __future__ import annotations

from copy import copy
from functools import partial
from itertools import dropwhile
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from barnabas.broker.tiering.resources import Resources, Superseded, check_unchanged
from barnabas.runtime.steps import take_steps
from barnabas.storage.disk.disk import File, StorageError
from barnabas.storage.disk.waiting import retrying
from barnabas.storage.log.retention import newest_timestamp
from barnabas.storage.producers.state import ProducerStates
from barnabas.storage.remote.documents import CorruptObject
from barnabas.storage.remote.index import SegmentIndex, index_of
from barnabas.storage.remote.lineage import Epochs, between
from barnabas.storage.remote.names import index_key, log_key, unique_name
from barnabas.storage.remote.schedule import LocalSegment, is_due
from barnabas.storage.remote.segments import RemoteSegment

if TYPE_CHECKING:
    from barnabas.broker.partitions.partition import Partition
    from barnabas.broker.tiering.remote_log import RemoteLog
    from barnabas.storage.log.partition_log import PartitionLog
    from barnabas.storage.log.producer_snapshots import ProducerSnapshots
    from barnabas.storage.segments.checked_batches import CheckedBatches
    from barnabas.storage.segments.segment import Segment
    from barnabas.storage.segments.transaction_index import AbortedTransaction

_RANDOM_BYTES: Final = 8


def new_name(resources: Resources, partition: Partition, offset: int) -> str:
    """For one attempt to upload a segment or a page."""
    return unique_name(offset, partition.leader_epoch, resources.context.rng.randbytes(_RANDOM_BYTES))


def segments_after(log: PartitionLog, offset: int) -> list[tuple[Segment, int]]:
    """The local segments that have records from `offset` on, each with its end. The active one may be the last."""
    segments = log.segments
    ends = [*(segment.base_offset for segment in segments[1:]), log.log_end_offset]
    return [
        (segment, end) for segment, end in zip(segments, ends, strict=False) if end > max(offset, segment.base_offset)
    ]


def outline(segment: Segment, offset: int, end: int) -> LocalSegment:
    """The segment's records from `offset` on. Raises StorageError."""
    before = segment.end_before(offset) if offset > segment.base_offset else 0
    return LocalSegment(end, segment.size - before, newest_timestamp(segment), segment.appended_ms)


def due_segment(log: PartitionLog, remote_end: int, now_ms: int) -> tuple[Segment, int] | None:
    """The next segment to upload with its end, if it is closed and has waited for long enough."""
    config = log.config
    if not config.remote_storage_enable or config.remote_log_copy_disable or log.active.base_offset <= remote_end:
        return None
    lacking = segments_after(log, remote_end)
    if not lacking or lacking[0][0] is log.active:
        return None
    segment, end = lacking[0]
    later_bytes = sum(later.size for later, _ in lacking[1:])
    return lacking[0] if is_due(config, outline(segment, 0, end), later_bytes, now_ms) else None


def is_settled(partition: Partition, offset: int) -> bool:
    """Whether the records before `offset` are committed and durable, and their transactions have ended."""
    return offset <= min(partition.last_stable_offset, partition.log.recovery_point)


def aborted_in(log: PartitionLog, segment: Segment, end: int) -> tuple[AbortedTransaction, ...]:
    """The aborted transactions with records in the segment. Their markers may be in later segments."""
    found: list[AbortedTransaction] = []
    for later in dropwhile(lambda each: each is not segment, log.segments):
        for aborted in later.transaction_index.after(segment.base_offset) if len(later.transaction_index) else ():
            if aborted.first_offset < end:
                found.append(aborted)
            if aborted.last_stable_offset >= end:
                return tuple(found)
    return tuple(found)


async def upload(
    resources: Resources, remote: RemoteLog, name: str, segment: Segment, start: int, end: int
) -> tuple[RemoteSegment, Epochs]:
    """Write the objects of an announced name. Returns the entry that serves `start` to `end`, and its epochs.

    Raises Superseded, StorageError, CorruptBatch, and the errors of a `RemoteLog`.
    """
    partition, log = remote.partition, remote.partition.log
    generation = log.generation

    def check() -> tuple[File, LocalSegment]:
        check_unchanged(partition, generation)
        if segment not in log.segments:
            raise Superseded
        return segment.file(), outline(segment, start, end)

    async with resources.upload_turn(segment.size):
        file, part = await take_steps(resources.context.threads, retrying(check))
        index = await _index(resources, partition, segment, end)
        data = index.encode()
        try:
            await remote.bucket.put_file(remote.name_of(log_key(name)), file, index.log_size)
        except StorageError:
            check_unchanged(partition, generation)
            raise
        await remote.bucket.put(remote.name_of(index_key(name)), data)
    check_unchanged(partition, generation)  # after a truncation the object may have a mixture of two logs
    latest = index.max_timestamp if index.max_timestamp >= 0 else part.max_timestamp
    appended_ms = min(part.appended_ms, resources.now_ms())  # the clock may have been ahead
    entry = RemoteSegment(name, start, end, part.bytes, latest, index.log_size, len(data), appended_ms=appended_ms)
    return entry, index.epochs


async def upload_again(resources: Resources, remote: RemoteLog, listed: RemoteSegment, keys: list[str]) -> bool:
    """Write these objects of a listed segment again. Returns False unless the log has the very same segment."""
    partition, log = remote.partition, remote.partition.log
    generation = log.generation
    async with resources.upload_turn(listed.log_size):
        check_unchanged(partition, generation)
        segment, end = next(iter(segments_after(log, listed.end - 1)), (None, 0))
        if segment is None or listed.is_cut or (end, segment.size) != (listed.end, listed.log_size):
            return False
        file, data = segment.file(), (await _index(resources, partition, segment, end)).encode()
        if listed.index_key in keys:
            if len(data) != listed.index_size:
                return False
            await remote.bucket.put(remote.name_of(listed.index_key), data)
        if listed.log_key in keys:
            try:
                await remote.bucket.put_file(remote.name_of(listed.log_key), file, listed.log_size)
            except StorageError:
                check_unchanged(partition, generation)
                raise
    return not await remote.missing_objects(listed)


async def _index(resources: Resources, partition: Partition, segment: Segment, end: int) -> SegmentIndex:
    log = partition.log
    generation = log.generation
    aborted = await take_steps(resources.context.threads, retrying(partial(aborted_in, log, segment, end)))
    check_unchanged(partition, generation)
    if segment not in log.segments:
        raise Superseded
    epochs = between(log.epochs.entries(), segment.base_offset, end)
    batches = log.checked_batches(segment)
    read = partial(_read_index, segment.file().path, batches, log.snapshots, segment.base_offset, end)
    return replace(await resources.on_disk(partition, read), aborted=aborted, epochs=epochs)


def _read_index(path: str, batches: CheckedBatches, snapshots: ProducerSnapshots, base: int, end: int) -> SegmentIndex:
    at_base, at_end = snapshots.read(base), snapshots.read(end)
    if not at_end:
        states = ProducerStates.from_snapshot(at_base, base) if at_base else ProducerStates(base)
        for batch in copy(batches):
            states.replay(batch)
        at_end = states.to_snapshot()
    index = index_of(path, batches.portions(), base, end)
    if batches.next_offset > end:
        raise CorruptObject(path, f"its batches go beyond offset {end}, where the next segment begins")
    return replace(index, producers_at_base=at_base, producers_at_end=at_end)
