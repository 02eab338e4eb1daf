"""Reconciles a new leader's log with tiered storage, if the log may have lost its start or its end.

The cause does not matter: a lost or old disk, an unclean election, or the cut that reverses or recovers a mirror.

1. A log whose start nobody has ordered gets the bucket's start back.
2. A log that is behind the bucket goes on at the bucket's end, or at the cut.
3. The leader claims the head, so that no earlier leader adds to it. The head sets aside what follows a cut.
4. Transactions that have lost their markers get them again. A mirror gets its source's instead.

Each step follows from the log and the head alone, so the next leader finishes what a crash has interrupted.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Final

from msgspec import UNSET
from msgspec.structs import replace

from barnabas.broker.tiering.known_bucket import WrongBucket, is_all_reported, lacks_uploaded
from barnabas.broker.tiering.local_retention import (
    LastCopy,
    first_last_copy,
    is_trusted,
    replica_of,
    settle_start,
    synced,
)
from barnabas.broker.tiering.resources import Superseded
from barnabas.broker.tiering.uploads import new_name, segments_after, upload, upload_again
from barnabas.metadata.records import LeaderRecoveryState
from barnabas.metadata.uploads import Uploaded
from barnabas.runtime.logging import get_logger
from barnabas.runtime.steps import take_steps
from barnabas.server.remote_batches import producers_before, read_batches
from barnabas.storage.disk.markers import (
    DOUBTED_START,
    LOCAL_START,
)
from barnabas.storage.disk.waiting import Steps, retrying
from barnabas.storage.producers.state import ProducerStates
from barnabas.storage.remote import decisions
from barnabas.storage.remote.cut_transactions import lost_markers, open_before
from barnabas.storage.remote.documents import CorruptObject
from barnabas.storage.remote.names import index_key, log_key

if TYPE_CHECKING:
    from barnabas.broker.partitions.partition import Partition
    from barnabas.broker.tiering.remote_log import RemoteLog
    from barnabas.broker.tiering.resources import Resources
    from barnabas.metadata.image import MetadataImage
    from barnabas.protocol.records.batch import RecordBatch
    from barnabas.storage.log.partition_log import PartitionLog
    from barnabas.storage.remote.head import Head, History
    from barnabas.storage.remote.segments import RemoteSegment

logger = get_logger(__name__)


def _may_span_cut(partition: Partition, cut_offset: int) -> bool:
    """Whether a transaction that began in the remote part may have been open at a mirror's cut.

    Raises StorageError and WouldBlock.
    """
    log, start = partition.log, partition.log.local_start_offset
    if not log.has_remote_part or cut_offset < start:
        return False
    return bool(open_before(log.snapshots.load(start, start, log.recovery_messages), start))


def _may_lack_end(log: PartitionLog) -> bool:
    end = log.log_end_offset
    return not end or log.is_short or (log.findings.was_empty and end == log.findings.end)


def must_await_bucket(partition: Partition, image: MetadataImage, *, has_just_led: bool) -> bool:
    """Whether a new leader may serve nothing before these steps. Others go on while the bucket is down.

    Raises StorageError and WouldBlock.
    """
    log, state = partition.log, image.topics.partition(*partition.key)
    if state is None or state.blank or not state.leader_epoch or not log.config.remote_storage_enable:
        return False
    mirror, end = image.mirrors.partition(*partition.key), log.log_end_offset
    is_at_cut = mirror.cut_offset >= 0 and replica_of(partition).last_epoch < mirror.cut_epoch
    if is_at_cut and (end < mirror.cut_offset or end == log.log_start_offset or open_before(log.producers, end)):
        return True
    if has_just_led:
        return False
    may_have_head = bool(state.bucket or LOCAL_START in log.markers or log.markers.last(DOUBTED_START))
    return (
        state.leader_recovery_state == LeaderRecoveryState.RECOVERING
        or (len(state.isr) == 1 and _may_lack_end(log))
        or (log.certain_start < log.log_start_offset and (may_have_head or not is_all_reported(partition, image)))
        or (not is_at_cut and lacks_uploaded(partition, Uploaded(*state.uploaded)))
        or (log.has_remote_part and bool(open_before(log.producers, log.local_start_offset)))
        or _may_span_cut(partition, mirror.cut_offset)
    )


def going_on_from(partition: Partition, history: History, producers: ProducerStates, now_ms: int) -> Steps[None]:
    """A rewind to an empty log at the producers' end, with the history before it."""
    end, snapshot = producers.end_offset, (yield producers.to_snapshot)
    start = min(max(history.start, partition.log.certain_start), end)
    yield from partition.restarting_after_remote(
        end, now_ms, log_start_offset=start, epochs=history.epochs, producers=snapshot
    )


async def producers_at(remote: RemoteLog, history: History, offset: int) -> ProducerStates:
    """The producers after the history's last whole batch before `offset`. None are known where it starts."""
    if offset <= max(history.restored_end, history.start):
        return ProducerStates(offset)
    segment = await _segment_at(remote, history, offset - 1)
    index = await remote.read_index(segment)
    return await producers_before(remote.bucket, remote.name_of(segment.log_key), index, offset)


async def _segment_at(remote: RemoteLog, history: History, offset: int) -> RemoteSegment:
    segment = await remote.with_pages(partial(history.segment_at, offset))
    if segment is None:
        raise CorruptObject(remote.folder, f"no segment has offset {offset}")
    return segment


class Continuation:
    """`check` raises if the leadership has ended."""

    def __init__(self, resources: Resources, remote: RemoteLog, check: Callable[[], None]) -> None:
        self._resources: Final = resources
        self._remote: Final = remote
        self._partition: Final = remote.partition
        self._check: Final = check

    async def run(self, head: Head, known_url: str) -> Head:
        """Take the steps that are needed, and return the head after them."""
        partition, log = self._partition, self._partition.log
        await settle_start(self._resources, self._remote, head)
        self._check()
        if not head.sequence:
            return head
        mirror = self._resources.context.image().mirrors.partition(*partition.key)
        is_cut = mirror.cut_offset >= 0 and head.leader_epoch < mirror.cut_epoch <= partition.leader_epoch
        end = min(head.log.end, mirror.cut_offset) if is_cut else head.log.end
        is_at_cut = is_cut and replica_of(partition).last_epoch < mirror.cut_epoch
        is_behind = decisions.is_behind(head, replica_of(partition), end)
        self._check_bucket(known_url, is_behind=is_behind)
        if head.reopened_from is not UNSET and not is_cut:
            return await self._reopen(head, head.reopened_from, is_behind=is_behind)
        if not is_cut and head.log.end < log.local_start_offset and await self._may_span(mirror.cut_offset):
            return await self._reopen(head, head.log.end, is_behind=is_behind)
        reopens = is_at_cut and partition.awaits_bucket and not is_behind and self._has_remote_transaction(head, end)
        if reopens:
            head, end = await self._with_local_tail(head), log.log_end_offset
        if is_behind or reopens:
            partition.awaits_bucket = True
            await self._go_on_at(head.log, end, is_cut=is_cut)
            self._remote.went_on_at = -1 if is_cut else end
        if not (is_behind or is_trusted(head, partition.leader_epoch)):
            return head
        covered = decisions.covered_end(head, replica_of(partition))
        if is_at_cut:
            first_open = log.producers.unstable.first_open
            kept = covered if first_open is None else min(covered, max(first_open, log.local_start_offset))
            head = await self._claim(head, await self._remote.with_pages(partial(decisions.set_aside_from, head, kept)))
        elif covered < head.log.end:
            return head
        elif partition.awaits_bucket:
            head = await self._claim(head, head)
        if partition.mirror is None and not is_cut:
            await self._end_transactions(head.log)
        return head

    def _check_bucket(self, known_url: str, *, is_behind: bool) -> None:
        """Raises WrongBucket if the log needs remote records, and they were uploaded to another bucket."""
        partition, log = self._partition, self._partition.log
        is_short = is_behind or (partition.awaits_bucket and (not log.log_end_offset or log.is_short))
        if is_short and known_url not in ("", self._remote.bucket.url):
            partition.awaits_bucket = True
            raise WrongBucket(
                f"the partition has records in {known_url}, and {self._remote.bucket.url} may be an outdated copy:"
                " bring back the earlier URL until the partition works, or restore the topic from the copy under"
                " another name"
            )

    async def _may_span(self, cut_offset: int) -> bool:
        def check() -> bool:
            self._check()
            return _may_span_cut(self._partition, cut_offset)

        return await take_steps(self._resources.context.threads, retrying(check))

    async def _reopen(self, head: Head, first: int, *, is_behind: bool) -> Head:
        """An earlier leader has set aside what this log counts on, and has not uploaded it with the new outcomes."""
        partition, remote = self._partition, self._remote
        partition.awaits_bucket = True
        whole = head if is_behind else await remote.with_pages(partial(decisions.aligned, head, replica_of(partition)))
        head = await self._claim(head, replace(whole, reopened_from=first))
        if not is_behind:
            head = await self._with_local_tail(head)
        first = min(max(first, head.log.start, partition.log.log_start_offset), head.log.end)
        await self._make_anew(head.log, await producers_at(remote, head.log, first), head.log.end)
        shorter = await remote.with_pages(partial(decisions.set_aside_from, head, first))
        return await self._claim(head, replace(shorter, reopened_from=UNSET))

    def _check_waiting(self) -> None:
        """If tiering is turned off meanwhile, the leader serves at once."""
        self._check()
        if not self._partition.awaits_bucket:
            raise Superseded

    def _has_remote_transaction(self, head: Head, end: int) -> bool:
        log = self._partition.log
        is_joined = (
            head.log.start < log.local_start_offset <= end == decisions.covered_end(head, replica_of(self._partition))
        )
        return is_joined and log.has_remote_part and bool(open_before(log.producers, log.local_start_offset))

    async def _with_local_tail(self, head: Head) -> Head:
        """The log is about to be made anew, so the bucket must have all of it. These heads claim nothing yet."""
        resources, partition = self._resources, self._partition
        partition.log.roll(resources.now_ms())
        for segment, end in segments_after(partition.log, head.log.end):
            name = new_name(resources, partition, segment.base_offset)
            tidy = decisions.with_abandoned(head, resources.now_ms())
            head = await self._swap(
                head, decisions.with_announced(tidy, (log_key(name), index_key(name))), head.leader_epoch
            )
            entry, epochs = await upload(resources, self._remote, name, segment, head.log.end, end)
            head = await self._swap(head, decisions.with_segment(head, entry, epochs), head.leader_epoch)
        return head

    async def _claim(self, head: Head, changed: Head) -> Head:
        return await self._swap(head, changed, self._partition.leader_epoch)

    async def _swap(self, head: Head, changed: Head, epoch: int) -> Head:
        self._check()
        new = decisions.successor(head, changed, epoch)
        await self._remote.swap(head, new)
        self._check()
        return new

    async def _go_on_at(self, history: History, end: int, *, is_cut: bool) -> None:
        """A mirror's source may end a transaction otherwise than the indexes say. So its records return to the disk,
        and are uploaded again when it has ended.
        """
        partition = self._partition
        producers = await producers_at(self._remote, history, end)
        end, first_open = producers.end_offset, producers.unstable.first_open
        if is_cut and first_open is not None:
            first = max(first_open, history.start, partition.log.log_start_offset)
            producers = await producers_at(self._remote, history, first)
        await self._make_anew(history, producers, end)

    async def _make_anew(self, history: History, producers: ProducerStates, end: int) -> None:
        """Replace the log with the history's records from the producers' end up to `end`."""
        partition, before = self._partition, self._partition.log.log_end_offset
        while missing := await first_last_copy(self._remote, history, end):
            if not await upload_again(self._resources, self._remote, *missing):
                raise LastCopy(self._remote, *missing)
        self._check_waiting()
        rewind = going_on_from(partition, history, producers, self._resources.now_ms())
        if not await self._resources.replicas.rewinds.run(partition, rewind):
            raise Superseded
        self._check_waiting()
        await self._download(history, producers.end_offset, end)
        logger.warning(
            "a log goes on from the bucket", topic=partition.topic, partition=partition.index, before=before, end=end
        )

    async def _download(self, history: History, offset: int, end: int) -> None:
        remote = self._remote

        def append(appended_ms: int, batch: RecordBatch) -> None:
            self._check_waiting()
            self._partition.append_from_remote(batch, self._resources.now_ms(), appended_ms)

        while (offset := max(offset, history.start)) < end:
            segment = await _segment_at(remote, history, offset)
            index, offsets = await remote.read_index(segment), range(offset, min(segment.end, end))
            take = partial(append, segment.appended_ms)
            await read_batches(remote.bucket, remote.name_of(segment.log_key), index, offsets, take)
            await synced(self._resources, self._partition)
            self._check()
            offset = segment.end

    async def _end_transactions(self, history: History) -> None:
        partition, replicas = self._partition, self._resources.replicas
        if not partition.awaits_bucket or history.start == history.end:
            return
        if not open_before(partition.log.producers, history.end):
            return
        last = await self._remote.read_index(await _segment_at(self._remote, history, history.end - 1))
        self._check_waiting()
        assert partition.leader is not None
        now_ms = self._resources.now_ms()
        markers = lost_markers(open_before(partition.log.producers, history.end), last, now_ms)
        partition.append_checked(partition.leader, markers, replicas.clock(), now_ms)
        partition.leader.epoch_start_offset = partition.log.log_end_offset  # no follower is in sync without them
        await synced(self._resources, partition)
        self._check()
