"""A leader's uploads and remote deletions in one leader epoch. The rules are in `storage/remote/decisions.py`.

Each step plans the next head from the last one that the bucket has confirmed, and swaps it in. Only then does it act on
that head: it deletes what is doomed, and writes what is announced. The next step's head has the results. After any
error the head is read again, so a swap with an unknown outcome has no consequence until a later response settles it.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

import trio

from barnabas.broker.tiering.continuing import Continuation
from barnabas.broker.tiering.known_bucket import (
    bucket_to_report,
    check_head,
    known_bucket,
)
from barnabas.broker.tiering.later_epochs import Fenced, ask_for_later_epoch
from barnabas.broker.tiering.local_retention import (
    LastCopy,
    delete_expired,
    gives_up_remote_records,
    is_trusted,
    move_start,
    next_local_start,
    replica_of,
    retained_start,
    synced,
)
from barnabas.broker.tiering.remote_log import REMOTE_ERRORS
from barnabas.broker.tiering.resources import Resources, Superseded
from barnabas.broker.tiering.uploads import (
    due_segment,
    is_settled,
    new_name,
    upload,
    upload_again,
)
from barnabas.protocol.errors import without_frames
from barnabas.runtime.logging import get_logger
from barnabas.storage.bucket.errors import BucketError
from barnabas.storage.disk.waiting import WouldBlock, without_waiting
from barnabas.storage.log.leader_epochs import LeaderEpochs
from barnabas.storage.remote import decisions
from barnabas.storage.remote.decisions import MissingRecords
from barnabas.storage.remote.documents import encode
from barnabas.storage.remote.head import Head
from barnabas.storage.remote.lineage import between, joined
from barnabas.storage.remote.names import index_key, log_key, page_key
from barnabas.storage.remote.schedule import oldest_retained_timestamp
from barnabas.storage.remote.segments import Page, PageNeeded, Pages, full_page

if TYPE_CHECKING:
    from barnabas.broker.partitions.used_buckets import UsedBucket
    from barnabas.broker.tiering.remote_log import RemoteLog
    from barnabas.storage.segments.segment import Segment

logger = get_logger(__name__)

_RECORDING_SECONDS: Final = 5.0

Commit = Callable[[Head], Head]
"""Adds objects that are whole in the bucket to the head that has announced them."""


class UnrecordedBucket(Exception):
    """A leader without its disk could not tell a wrong bucket from this one yet."""

    def __init__(self, url: str) -> None:
        super().__init__(f"uploads wait, because the controllers have not recorded that the partition uses {url}")


class Plan(NamedTuple):
    """The log moves its start first, and then the head follows."""

    start: int
    head: Head


class Writing(NamedTuple):
    """Objects to announce, and the work that writes them."""

    keys: tuple[str, ...]
    write: Callable[[], Awaitable[Commit]]


class Leadership:
    def __init__(self, resources: Resources, remote: RemoteLog) -> None:
        self.epoch: Final = remote.partition.leader_epoch
        self.awaited: int | None = None
        """The last stable offset at which there is more to do."""
        self._resources = resources
        self._remote = remote
        self._partition = remote.partition
        self._head: Head | None = None
        """None while it must be read."""
        self._written: tuple[tuple[str, ...], Commit] | None = None
        self._deleted: frozenset[str] = frozenset()
        self._failed_deletion: BucketError | LastCopy | None = None

    def has_work(self) -> bool:
        """Whether a step would do anything. This sends no request. Raises StorageError."""
        partition, head, now_ms = self._partition, self._head, self._resources.now_ms()
        if head is None:
            return partition.awaits_bucket or partition.log.log_end_offset > 0
        try:
            plan = without_waiting(self._plan, head, {})
        except (PageNeeded, MissingRecords, WouldBlock):
            return True
        return (
            plan.start > partition.log.log_start_offset
            or self._must_swap(head, plan.head)
            or bool(head.doomed)
            or (head.sequence > 0 and not self._resources.descriptions.is_current(partition.topic_id))
            or due_segment(partition.log, plan.head.log.end, now_ms) is not None
            or next_local_start(partition, head, now_ms) is not None
        )

    async def work(self) -> None:
        """Take steps until nothing is left to do now.

        Raises Superseded, Fenced, WrongBucket, MissingRecords, LastCopy, UnrecordedBucket, StorageError and the
        errors of a `RemoteLog`.
        """
        self.awaited = self._failed_deletion = None
        is_done = False
        try:
            while await self._step():
                pass
            if self._failed_deletion is not None:
                raise self._failed_deletion
            is_done = True
        finally:
            self._failed_deletion = None
            if not is_done:
                self._head = None

    async def _step(self) -> bool:
        resources, partition = self._resources, self._partition
        async with resources.urgent_requests if partition.awaits_bucket else resources.requests:
            self._check()
            if self._head is not None and next_local_start(partition, self._head, resources.now_ms()) is not None:
                self._head = None  # it may be days old, and somebody may have emptied the bucket since
            is_fresh = self._head is None
            head = self._head = self._head or await self._read()
            plan = await self._resources.with_pages(self._remote, partial(self._plan, head))
            self._check()
            if plan.start > partition.log.log_start_offset:
                return await self._move_start(plan.start)
            writing = await self._next_writing(plan.head)
            changed = plan.head if writing is None else decisions.with_announced(plan.head, writing.keys)
            if head.sequence or self._must_swap(head, changed):
                await resources.descriptions.write(partition.topic_id)
            if self._must_swap(head, changed):
                head, is_fresh = await self._swap(head, changed), True
            elif not head.sequence and partition.log.config.remote_storage_enable:
                await self._remote.bucket.check_writes()  # the first upload may be days away
                self._check()
            has_deleted = await self._delete_doomed(head)
        if is_fresh:
            has_deleted |= await self._delete_expired(head)
        if writing is not None:
            await self._until_recorded()
            self._written = writing.keys, await writing.write()
        return writing is not None or has_deleted

    async def _until_recorded(self) -> None:
        context, url = self._resources.context, self._remote.bucket.url
        if self._known().url == url:
            return
        with trio.move_on_after(_RECORDING_SECONDS):
            await context.cache.wait_until(lambda _: self._known().url == url)
        self._check()
        if self._known().url != url:
            raise UnrecordedBucket(url)

    async def _delete_expired(self, head: Head) -> bool:
        """Returns whether an object was missing, and is there now. Uploads go on in any case."""
        self._check()
        try:
            await delete_expired(self._resources, self._remote, head)
        except LastCopy as error:
            if await upload_again(self._resources, self._remote, error.segment, error.keys):
                logger.warning("a missing object was uploaded again", name=self._remote.name_of(error.keys[0]))
                return True
            self._failed_deletion = without_frames(error)
        except BucketError as error:
            self._failed_deletion = without_frames(error)
        return False

    def report_bucket(self) -> None:
        """Let the metadata know where the head is, and where it ends."""
        known = self._known()
        if (used := bucket_to_report(self._remote, known)) == known:
            self._resources.replicas.used_buckets.forget(self._partition)
        else:
            self._resources.replicas.used_buckets.report(self._partition, used)

    def _known(self) -> UsedBucket:
        return known_bucket(self._partition, self._resources.context.image())

    def stop_waiting(self) -> None:
        """The leader may serve."""
        if self._partition.awaits_bucket:
            self._partition.awaits_bucket = False
            self._resources.replicas.began_leading(self._partition)
            self._partition.readers.tell_all()

    def _check(self) -> None:
        partition = self._partition
        if partition.error or partition.leader is None or partition.leader_epoch != self.epoch:
            raise Superseded

    # Reading the head

    async def _read(self) -> Head:
        partition = self._partition
        head = await self._remote.read_head()
        self._check()
        known = self._known()
        if decisions.is_fenced(head, self.epoch):
            await ask_for_later_epoch(self._resources, partition, head.leader_epoch)
            raise Fenced(self._remote.folder, head.leader_epoch, self.epoch)
        if partition.log.config.remote_storage_enable:
            check_head(self._remote, head, known)
            head = await Continuation(self._resources, self._remote, self._check).run(head, known.url)
        self._complete_epochs(head)
        self.stop_waiting()
        self.report_bucket()
        return head

    def _complete_epochs(self, head: Head) -> None:
        """If the epochs' file was corrupted, the log knows only those of its local segments."""
        log = self._partition.log
        own = log.epochs.entries()
        if log.has_remote_part and own and log.log_start_offset < own[0][1]:
            shared = decisions.covered_end(head, replica_of(self._partition))
            if own[0][1] <= shared:
                log.epochs = LeaderEpochs(list(joined(between(head.log.epochs, log.log_start_offset, shared), own)))
                log.epochs.dirty = True

    # Changing the head

    def _plan(self, head: Head, pages: Pages) -> Plan:
        self._check()
        partition, now_ms = self._partition, self._resources.now_ms()
        log, config = partition.log, partition.log.config
        trusted = is_trusted(head, self.epoch)
        if self._written is not None and self._written[0] == head.announced:
            head = self._written[1](head)
        head = decisions.with_abandoned(decisions.without_deleted(head, self._deleted), now_ms)
        if gives_up_remote_records(config):
            return Plan(log.local_start_offset, decisions.trimmed(decisions.emptied(head), pages))
        head = decisions.aligned(head, replica_of(partition), pages, is_trusted=trusted)
        expiry_ms = self._resources.expiry_time(now_ms)
        if (oldest := oldest_retained_timestamp(config, expiry_ms)) is not None:
            head = decisions.without_expired_lineages(head, oldest)
        retained = retained_start(partition, head, expiry_ms, pages)
        start = retained if retained <= partition.high_watermark else head.log.start
        return Plan(start, decisions.trimmed(head, pages))

    def _must_swap(self, head: Head, changed: Head) -> bool:
        """The first swap claims the head. A partition needs none before its first upload."""
        if not head.sequence:
            return bool(changed.announced)
        return changed != head or head.leader_epoch != self.epoch

    async def _swap(self, head: Head, changed: Head) -> Head:
        self._check()
        new = decisions.successor(head, changed, self.epoch)
        await self._remote.swap(head, new)
        self._head, self._written, self._deleted = new, None, frozenset()
        self._check()
        self.report_bucket()
        return new

    async def _move_start(self, offset: int) -> bool:
        if offset > self._partition.high_watermark:  # an earlier leader knew more
            self.awaited = offset
            return False
        await move_start(self._resources, self._partition, offset)
        return True

    async def _delete_doomed(self, head: Head) -> bool:
        """Uploads go on if only deletions fail, because the disk would fill up."""
        keys = [key for key in head.doomed if key not in self._deleted]
        if not keys or self._failed_deletion is not None:
            return False
        counters = self._resources.counters[self._partition.topic]
        segments = sum(key.endswith(".log") for key in keys)
        counters.delete_requests += segments
        try:
            await self._remote.bucket.delete([self._remote.name_of(key) for key in keys])
        except BucketError as error:
            counters.delete_errors += segments
            self._failed_deletion = without_frames(error)
            return False
        self._deleted = frozenset(head.doomed)
        return True

    # Writing objects

    async def _next_writing(self, head: Head) -> Writing | None:
        partition, log = self._partition, self._partition.log
        span = full_page(head.log.entries)
        if span is not None and head.log.entries[span.start].start > head.log.start:
            name = new_name(self._resources, partition, head.log.entries[span.start].start)
            return Writing((page_key(name),), partial(self._write_page, name, head, span))
        due = due_segment(log, head.log.end, self._resources.now_ms())
        if due is None:
            return None
        segment, end = due
        if log.recovery_point < end:
            await synced(self._resources, partition)
            self._check()
        if not is_settled(partition, end):
            self.awaited = end
            return None
        name = new_name(self._resources, partition, segment.base_offset)
        return Writing((log_key(name), index_key(name)), partial(self._write_segment, name, segment, head.log.end, end))

    async def _write_page(self, name: str, head: Head, span: slice) -> Commit:
        async with self._resources.requests:
            await self._remote.bucket.put(self._remote.name_of(page_key(name)), encode(Page(head.log.entries[span])))
        return partial(decisions.with_page, name=name, span=span)

    async def _write_segment(self, name: str, segment: Segment, start: int, end: int) -> Commit:
        self._check()
        counters = self._resources.counters[self._partition.topic]
        counters.copy_requests += 1
        try:
            entry, epochs = await upload(self._resources, self._remote, name, segment, start, end)
        except REMOTE_ERRORS:
            counters.copy_errors += 1
            raise
        counters.copy_bytes += entry.log_size
        return partial(decisions.with_segment, segment=entry, epochs=epochs)
