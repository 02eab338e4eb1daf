"""Deletes a replica's segments that are past `local.retention.ms` or `.bytes`, once the bucket has them."""

from __future__ import annotations

import errno
from functools import partial
from math import inf
from typing import TYPE_CHECKING

import trio
from msgspec import UNSET

from barnabas.broker.metadata_restore.leader_claims import is_claimed
from barnabas.broker.tiering.resources import Resources, Superseded, check_unchanged
from barnabas.broker.tiering.uploads import outline, segments_after
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.runtime.logging import get_logger
from barnabas.storage.disk.disk import Disk, StorageError
from barnabas.storage.disk.markers import (
    LOCAL_START,
)
from barnabas.storage.disk.waiting import Steps
from barnabas.storage.log.partition_log import SEGMENTS_AT_ONCE
from barnabas.storage.log.retention import locally_expired_segments
from barnabas.storage.remote.decisions import Replica, covered_end
from barnabas.storage.remote.lineage import between, joined
from barnabas.storage.remote.schedule import retained_from

if TYPE_CHECKING:
    from barnabas.broker.partitions.partition import Partition
    from barnabas.broker.tiering.remote_log import RemoteLog
    from barnabas.storage.config import LogConfig
    from barnabas.storage.log.producer_snapshots import ProducerSnapshots
    from barnabas.storage.remote.head import Head, History
    from barnabas.storage.remote.segments import Pages, RemoteSegment

logger = get_logger(__name__)


class LastCopy(Exception):
    """The head lists a segment that the bucket does not have whole."""

    def __init__(self, remote: RemoteLog, segment: RemoteSegment, keys: list[str]) -> None:
        how = f"with DeleteRecords at offset {segment.end}"
        if remote.partition.awaits_bucket:
            how = "by moving the partition's folder away while this broker is stopped"
        super().__init__(
            f"{remote.bucket.url}/{remote.name_of(keys[0])} is missing or has a wrong size, so the offsets from"
            f" {segment.start} on stay on the disk: bring it back, or give the records up {how}"
        )
        self.segment, self.keys = segment, keys


def replica_of(partition: Partition) -> Replica:
    """The replica's log as it is now."""
    log = partition.log
    return Replica(
        partition.leader_epoch, log.log_start_offset, log.local_start_offset, log.log_end_offset, log.epochs.entries()
    )


def is_trusted(head: Head, leader_epoch: int) -> bool:
    """False if the controllers were restored since the head was written. Its writer may have reused an epoch."""
    return not is_claimed(leader_epoch, head.leader_epoch)


def retained_start(partition: Partition, head: Head, now_ms: int, pages: Pages) -> int:
    """The log's start after retention over both tiers. Raises PageNeeded and StorageError."""
    if partition.mirror is not None:
        return head.log.start
    local = [outline(segment, head.log.end, end) for segment, end in segments_after(partition.log, head.log.end)]
    return retained_from(head.log, local, partition.log.config, now_ms, pages)


async def settle_start(resources: Resources, remote: RemoteLog, head: Head) -> None:
    """Take back the bucket's records before the log's start, unless they were given up or have expired.

    Raises Superseded, StorageError and the errors of a `RemoteLog`.
    """
    partition, log, generation = remote.partition, remote.partition.log, remote.partition.log.generation
    if not head.sequence or log.certain_start == log.log_start_offset:
        return

    def first_kept(pages: Pages) -> int:
        check_unchanged(partition, generation)
        return max(log.certain_start, retained_start(partition, head, resources.expiry_time(resources.now_ms()), pages))

    start = await resources.with_pages(remote, first_kept)
    if start < min(log.log_start_offset, head.log.end):
        logger.warning(
            "a log takes back its start from the bucket",
            topic=partition.topic,
            partition=partition.index,
            before=log.log_start_offset,
            start=start,
            advice="if you had deleted these records, delete them again",
        )
        if not await resources.replicas.rewinds.run(partition, _regaining(remote, head, start, generation)):
            raise Superseded
        check_unchanged(partition, generation)
    elif log.certain_start < log.log_start_offset:
        log.markers.order_start(log.log_start_offset)


def _regaining(remote: RemoteLog, head: Head, start: int, generation: int) -> Steps[None]:
    partition, log = remote.partition, remote.partition.log
    if log.generation != generation or start < log.certain_start:  # while it waited for its turn
        raise WireError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    remote.regained_end = log.log_start_offset
    earlier = between(head.log.epochs, start, log.log_start_offset)
    yield from partition.regaining_start(start, joined(earlier, log.epochs.entries()))


def _expired_count(partition: Partition, now_ms: int) -> int:
    log, config = partition.log, partition.log.config
    if not config.remote_storage_enable or config.remote_log_copy_disable or log.is_moving:
        return 0
    return locally_expired_segments(log.segments, config, partition.high_watermark, log.log_end_offset, now_ms)


def _closes_at_ms(partition: Partition) -> float:
    """Other logs apply `segment.ms` when the next record comes, but a quiet topic must reach the bucket too."""
    log, config = partition.log, partition.log.config
    is_copied = config.remote_storage_enable and not config.remote_log_copy_disable and partition.leader is not None
    if not is_copied or log.is_moving or not log.active.size:
        return inf
    return log.active.created_ms + config.segment_ms - log.active.jitter_ms(config)


def next_local_deadline_ms(partition: Partition, now_ms: int) -> float:
    """The next time at which a segment is closed or expires because of when it was made."""
    log, kept_ms = partition.log, partition.log.config.effective_local_retention_ms
    expiries = (each.created_ms + kept_ms for each in log.segments[1:] if kept_ms >= 0)
    return min(_closes_at_ms(partition), next((time for time in expiries if time >= now_ms), inf))


def roll_if_expired(resources: Resources, partition: Partition) -> None:
    """Close an active segment that is past `segment.ms` or local retention, so that it can go. Raises StorageError."""
    now_ms = resources.now_ms()
    if now_ms > _closes_at_ms(partition) or _expired_count(partition, now_ms) == len(partition.log.segments):
        partition.log.roll(now_ms)
        resources.replicas.flusher.appended(partition, now_ms)


def next_local_start(partition: Partition, head: Head | None, now_ms: int) -> int | None:
    """Where the local segments should begin, if any can go. Without a head: if the bucket had all of them."""
    limit = partition.log.log_end_offset
    count = min(_expired_count(partition, now_ms), SEGMENTS_AT_ONCE)
    if count and head is not None:
        is_final = is_trusted(head, partition.leader_epoch) and head.reopened_from is UNSET
        limit = covered_end(head, replica_of(partition)) if is_final else 0
    bases = (segment.base_offset for segment in partition.log.segments[1 : count + 1])
    return max((base for base in bases if base <= limit), default=None)


async def delete_expired(resources: Resources, remote: RemoteLog, head: Head) -> None:
    """Delete what this head covers. The replica has just read or written it.

    Raises Superseded, LastCopy, StorageError and the errors of a `RemoteLog`.
    """
    partition = remote.partition
    start = next_local_start(partition, head, resources.now_ms())
    if start is None:
        return
    log, generation = partition.log, partition.log.generation

    def check() -> None:
        is_kept = partition.error or not log.is_as_in(generation) or log.is_moving
        if is_kept or not log.config.remote_storage_enable or log.local_start_offset >= start:
            raise Superseded

    await _check_objects(resources, remote, head, start)
    check()
    if log.recovery_point < start:  # the flush writes the leader epochs of these segments
        await synced(resources, partition)
        check()
    await resources.on_disk(partition, partial(_sync, log.disk, log.directory, log.snapshots, start))
    check()
    log.markers.add(LOCAL_START, start)
    await resources.on_disk(partition, partial(log.disk.fsync_directory, log.directory))
    try:
        check()
    except Superseded:
        if log.is_as_in(log.generation):  # a rewind removes the file itself
            log.markers.remove(LOCAL_START, after=log.segments[0].base_offset)  # else the next start would delete them
        raise
    resources.replicas.removals.add(log.advance_local_start(start))


async def _check_objects(resources: Resources, remote: RemoteLog, head: Head, end: int) -> None:
    async with resources.requests:
        if missing := await first_last_copy(remote, head.log, end):
            if (await remote.read_head()).log.start != head.log.start:
                raise Superseded
            raise LastCopy(remote, *missing)


async def first_last_copy(remote: RemoteLog, history: History, end: int) -> tuple[RemoteSegment, list[str]] | None:
    """The first segment before `end` that has records on this disk and lacks objects, with their keys."""
    log = remote.partition.log
    offset = max(log.local_start_offset, history.start)
    end = min(end, history.shared_end(log.epochs.entries(), log.log_end_offset))
    while offset < end:
        segment = await remote.with_pages(partial(history.segment_at, offset))
        assert segment is not None
        if keys := await remote.missing_objects(segment):
            return segment, keys
        offset = segment.end
    return None


async def synced(resources: Resources, partition: Partition) -> None:
    """Wait until the log is durable, or closed."""
    done = trio.Event()
    resources.replicas.flusher.sync_then(partition, done.set)
    await done.wait()


def _sync(disk: Disk, directory: str, snapshots: ProducerSnapshots, start: int) -> None:
    """Nothing else will have the producers' state. The segment after the deleted ones must survive a crash too."""
    snapshots.write_waiting()
    try:
        disk.open(snapshots.path(start)).fdatasync()
    except StorageError as error:
        if error.errno != errno.ENOENT:  # recovery removes corrupt snapshots
            raise
    disk.fsync_directory(directory)


def gives_up_remote_records(config: LogConfig) -> bool:
    """Whether the topic is no longer tiered, so that each replica starts with its local segments."""
    return config.remote_log_delete_on_disable and not config.remote_storage_enable


async def move_start(resources: Resources, partition: Partition, offset: int) -> None:
    """Wait until the log durably starts at `offset`, or was truncated or closed."""
    done = trio.Event()
    resources.replicas.log_starts.move_to(partition, offset, done.set)
    await done.wait()
