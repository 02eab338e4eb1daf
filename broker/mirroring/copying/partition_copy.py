"""One mirrored partition on its leader, for one leader epoch: what it takes from the source, and when it stops.

It never waits. The source's responses, changes of the metadata and moves of the high watermark arrive as calls. What
the next leader must know goes into a `report`, which is open until the metadata has a newer version of the partition's
record. Meanwhile nothing is appended that depends on it.

These rules hold:

- Below its end, the log has the source's batches and no others. If that cannot stay true, the partition stops.
- It skips to the source's start only if it knows no source epoch for its end: it has neither copied anything nor been
  level with the source, or an operator has told it to go on.
- It deletes only what the source has deleted, and only below its own high watermark.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from math import inf
from typing import Final

import msgspec
from msgspec.structs import replace

from barnabas.broker.mirroring.copying import batches, outcomes, sealing, source_epochs
from barnabas.broker.mirroring.copying.batches import CannotCopy
from barnabas.broker.mirroring.copying.lag import Lag
from barnabas.broker.partitions.leader import LeaderRole
from barnabas.broker.partitions.partition import Partition
from barnabas.broker.partitions.remote_logs import is_remote, remote_logs_or_error
from barnabas.broker.replicas.replica_manager import ReplicaManager
from barnabas.metadata.mirror_records import MirrorPartitionRecord, MirrorState, MirrorTopicRecord, StopReason
from barnabas.protocol.records.batch import RecordBatch, iter_batches
from barnabas.runtime.logging import get_logger
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.disk.waiting import WouldBlock, retrying, without_waiting
from barnabas.storage.segments.checked_batches import CorruptBatch

log = get_logger(__name__)

_MAX_UNREPLICATED: Final = 32 << 20
"""Bytes by which the leader may be ahead of its followers. More would drive them out of the ISR."""
_SHORTEST_REPORT_MS: Final = 150_000
"""The least time between two reports that a compacted copy is level. An old one can only cause a needless stop."""
_DOUBT_SECONDS: Final = 5.0
"""A sign that a stale response could also explain must last for this long."""
_RETRY_SECONDS: Final = 1.0


class Progress(msgspec.Struct, frozen=True):
    """How a partition's copy stands. `source_end_offset` is -1 until the source has responded."""

    source_end_offset: int
    copied_offset: int
    lag_records: int
    lag_seconds: float
    seconds_since_contact: float
    open_transactions: int
    problem: str
    start_offset: int
    source_start_offset: int


class PartitionCopy:
    """`send_report` is called when there is a new `report`."""

    def __init__(
        self,
        partition: Partition,
        role: LeaderRole,
        topic: MirrorTopicRecord,
        record: MirrorPartitionRecord,
        manager: ReplicaManager,
        send_report: Callable[[PartitionCopy], None],
    ) -> None:
        self.partition: Final = partition
        self.leader_epoch: Final = role.leader_epoch
        self.topic = topic
        self.record = record
        self.report: MirrorPartitionRecord | None = None
        self.lag: Final = Lag(manager.clock())
        self.problem = ""
        """Why the source gives no records now."""
        self.question: outcomes.Outcome | None = None
        """What the source must confirm before `take` goes on."""
        self.needs_retention = False
        """Whether `take` has met cleaned records, and goes on only with `retention_ms`."""
        self._confirmed: Final[set[outcomes.Outcome]] = set()
        self._role: Final = role
        self._manager: Final = manager
        self._send_report: Final = send_report
        self._is_closed = False
        self._has_source_end = False
        self._source_start = 0
        self._source_stable = -1
        self._is_trimming = False
        self._last_timestamp = -1
        self._caught_up_ms = record.caught_up_ms
        self._unreplicated: deque[tuple[int, int]] | None = None
        """End offset and size of the appends above the high watermark."""
        self._unreplicated_bytes = 0
        self._rests_until = 0.0
        self._doubts: dict[StopReason, float] = {}

    # State

    @property
    def is_leading(self) -> bool:
        """Whether its leader epoch still lasts."""
        partition = self.partition
        is_same = partition.leader is self._role and self._role.leader_epoch == self.leader_epoch
        return is_same and not (self._is_closed or partition.error)

    @property
    def is_copying(self) -> bool:
        """Whether it needs the source."""
        if self.record.stop_reason or self.record.end_offset >= 0 or (self.report and self.report.stop_reason):
            return False
        return self.topic.state <= MirrorState.PROMOTING and not self._has_source_end and self.is_leading

    @property
    def awaits_report(self) -> bool:
        """Whether it takes no records until the metadata has their source epochs, or knows of their gaps."""
        new, old = self.report, self.record
        return new is not None and (new.source_epochs != old.source_epochs or new.was_compacted != old.was_compacted)

    def is_ready(self, now: float) -> bool:
        """Whether it could take records now, if it `is_copying`."""
        is_full = self._unreplicated_bytes > _MAX_UNREPLICATED
        is_held = self.partition.awaits_bucket or self.partition in self._manager.rewinds
        return not (is_full or now < self._rests_until or self.awaits_report or is_held)

    @property
    def end_offset(self) -> int:
        return self.partition.log.log_end_offset

    @property
    def source_start(self) -> int:
        return self._source_start

    @property
    def last_source_epoch(self) -> int | None:
        """The source's epoch of the last copied record, or None if nothing was copied. See also `of_empty_copy`."""
        return source_epochs.span_at(self.record.source_epochs, self.end_offset - 1)[0]

    @property
    def may_be_complete(self) -> bool:
        """Whether a promotion could end here: the copy has all that it knows of, and no open transaction."""
        is_level = self.lag.source_end == self.end_offset and self.partition.log.producers.unstable.first_open is None
        return self.topic.state == MirrorState.PROMOTING and is_level and self.is_copying

    async def last_batch(self) -> RecordBatch | None:
        """The last copied batch, unless it is gone or corrupt. Raises NotDownloaded, WireError and StorageError."""
        return await self._manager.background.take(retrying(lambda: self._last_local() or self._last_remote()))

    def _last_local(self) -> RecordBatch | None:
        replica_log = self.partition.log
        if not self.is_leading or replica_log.local_start_offset == self.end_offset:
            return None
        try:
            return next(replica_log.read_batches(self.end_offset - 1), None)
        except CorruptBatch:
            return None
        except StorageError as error:
            self._manager.storage_failed(error)
            return None

    def _last_remote(self) -> RecordBatch | None:
        end = self.end_offset
        if not self.is_leading or not is_remote(self.partition, end - 1):
            return None
        remote = remote_logs_or_error(self._manager.remote)
        found = remote.locate(self.partition, end - 1, 1, end, min_one_batch=True, wake=self.changed_now)
        return None if found is None else next(iter_batches(found.read()), None)

    def progress(self) -> Progress:
        """The figures for status and metrics."""
        manager, lag, now = self._manager, self.lag, self._manager.clock()
        copied, has_ended = self._role.high_watermark, self.record.end_offset >= 0
        age = (manager.wall_clock_ms() - self._last_timestamp) / 1000 if self._last_timestamp >= 0 else 0.0
        return Progress(
            source_end_offset=lag.source_end,
            copied_offset=self.record.end_offset if has_ended else copied,
            lag_records=0 if has_ended else lag.records(copied),
            lag_seconds=0.0 if has_ended else lag.seconds(copied, now, age),
            seconds_since_contact=now - lag.heard_at,
            open_transactions=sum(state.txn_first_offset >= 0 for state in self.partition.log.producers),
            problem=self.problem if self.is_copying else "",
            start_offset=self.partition.log.log_start_offset,
            source_start_offset=self._source_start,
        )

    # The metadata and the replicas

    def heed(self, topic: MirrorTopicRecord, record: MirrorPartitionRecord) -> None:
        """The metadata may have changed."""
        if record.version != self.record.version:
            if record.caught_up_ms != (self.report or self.record).caught_up_ms:  # the controller has backdated it
                self._caught_up_ms = record.caught_up_ms
            self.report = None
        if topic.state == MirrorState.COPYING and self._has_source_end:  # the promotion was called off
            self._has_source_end, self.report = False, None
        self.topic, self.record = topic, record
        self.changed_now()

    def close(self) -> None:
        """The topic is no mirror any more, or this broker does not lead in this epoch any more."""
        self._is_closed, self.report = True, None
        self.partition.readers.unwatch(self)

    def changed_now(self) -> None:
        """Do what the log and the metadata allow now. See `Watcher`."""
        if not self.is_leading:
            return
        self.partition.readers.watch(self, from_follower=False)
        while self._unreplicated and self._unreplicated[0][0] <= self._role.high_watermark:
            self._unreplicated_bytes -= self._unreplicated.popleft()[1]
        if self.partition.awaits_bucket or self.partition in self._manager.rewinds:
            return
        if self._has_source_end or self.record.end_offset >= 0 or self.topic.state == MirrorState.FAILING_OVER:
            try:
                self._end()
            except WouldBlock as cold:
                self._manager.load_then([cold.work], self.changed_now)
            except StorageError as error:
                self._manager.storage_failed(error)
        else:
            self._maybe_trim()

    high_watermark_moved = changed_now

    def _submit(self, report: MirrorPartitionRecord) -> None:
        if report != self.report:
            self.report = report
            self._send_report(self)

    def _maybe_trim(self) -> None:
        start = min(self._source_start, self._role.high_watermark)
        if start > self.partition.log.log_start_offset and not self._is_trimming:
            self._is_trimming = True
            self._manager.log_starts.move_to(self.partition, start, self._trimmed)

    def _trimmed(self) -> None:
        self._is_trimming = False

    def _end(self) -> None:
        """Take the next step of `sealing.py`."""
        record, replica_log = self.record, self.partition.log
        if record.sealed or self._role.high_watermark < self.end_offset:
            return
        if record.end_offset >= 0 and sealing.has_seal(replica_log, record.end_offset):
            self._submit(replace(record, sealed=True))
        elif 0 <= record.end_offset <= self.end_offset and sealing.has_only_markers_from(
            replica_log, record.end_offset
        ):
            append_seal(self._manager, self.partition, self._role, record.end_offset)
        else:
            self._submit(replace(record, end_offset=self.end_offset))

    # The source's responses

    def stop(self, reason: StopReason, offset: int, detail: str) -> None:
        """Copy nothing more until an operator acts."""
        if self.is_copying:
            topic, index = self.partition.topic, self.partition.index
            log.error("mirror stopped", link=self.topic.link, topic=topic, partition=index, reason=detail)
            self._submit(replace(self.record, stop_reason=reason, stop_offset=offset, stop_detail=detail))

    def suspect(self, reason: StopReason, offset: int, detail: str) -> None:
        """Stop if this goes on for a while, without a call of `acquit`."""
        now = self._manager.clock()
        if now - self._doubts.setdefault(reason, now) >= _DOUBT_SECONDS:
            self.stop(reason, offset, detail)

    def acquit(self, reason: StopReason) -> None:
        """There is no sign of this any more."""
        self._doubts.pop(reason, None)

    def diverged(self, source_epoch: int, source_end: int) -> None:
        """The source's last epoch in common with the copy ends at `source_end`."""
        offset = source_epochs.shared_end(self.record.source_epochs, self.end_offset, source_epoch, source_end)
        detail = (
            f"the source has lost records, as after an unclean election: the copy's offsets {offset} to"
            f" {self.end_offset - 1} are gone there, or belong to other records"
        )
        self.stop(StopReason.DIVERGED, offset, detail)

    def out_of_range(self, source_start: int, source_end: int) -> None:
        """The source does not have the offset at the copy's end. These are the bounds of its log."""
        end = self.end_offset
        if source_end < end:
            self.stop(StopReason.DIVERGED, source_end, f"the source ends at {source_end}, and the copy at {end}")
        elif source_start <= end:
            self.problem = f"the source refuses offset {end}, although its log has {source_start} to {source_end}"
        elif self.last_source_epoch is not None:
            detail = f"the source deleted the offsets {end} to {source_start - 1} before they were copied"
            self.stop(StopReason.OUTRUN, source_start, detail)
        elif self.is_ready(self._manager.clock()):
            restarting = self.partition.restarting(source_start, self._manager.wall_clock_ms())
            self._manager.rewinds.add(self.partition, restarting)

    def told(self, start: int, stable: int) -> None:
        """The source's log start and last stable offset."""
        self._source_start, self._source_stable = start, stable

    def heard(self, source_end: int, at: float) -> None:
        """The source's log agreed with the copy at that time, and ended here. Its records have been offered."""
        if at >= self._rests_until:
            self.problem = ""
        self.lag.heard(source_end, at, self._role.high_watermark)
        self._maybe_trim()
        replica_log = self.partition.log
        if replica_log.log_end_offset < source_end:
            return
        is_empty = replica_log.log_start_offset == replica_log.log_end_offset
        if is_empty and not self.record.source_epochs and self.report is None:
            self._submit(replace(self.record, source_epochs=source_epochs.of_empty_copy(self.end_offset)))
        first_open = replica_log.producers.unstable.first_open
        if first_open is None or self._source_stable <= max(first_open, self._source_start):
            self.acquit(StopReason.OUTRUN)
        elif replica_log.config.compact:
            self.suspect(StopReason.OUTRUN, 0, _lost_marker(first_open))
        else:
            self.problem = (
                f"the source has forgotten the transaction at {first_open} without a marker. It holds up read_committed"
                " consumers here, until a failover aborts it or the topic is deleted and copied again"
            )
        if replica_log.config.compact:
            self._record_caught_up()

    def source_ends_at(self, offset: int) -> None:
        """During a promotion, the source's leader has confirmed the end of its log."""
        if self.may_be_complete and offset == self.end_offset:
            self._has_source_end = True
            self.changed_now()

    def rest(self, problem: str) -> None:
        """Fetch again in a moment."""
        self.problem, self._rests_until = problem, self._manager.clock() + _RETRY_SECONDS

    def take(self, records: memoryview, retention_ms: float | None) -> int:
        """Store some of the first batches, which were fetched at the log's end. Returns their size.

        If that is 0, it takes nothing more of these records, unless it `awaits_report`, `needs_retention` or has a
        `question`. `retention_ms` is from `source_cleaner.py`, and must be newer than the records.
        """
        replica_log, manager = self.partition.log, self._manager
        end, now = replica_log.log_end_offset, manager.clock()
        self.question, self.needs_retention = None, False
        if not self.is_copying or self.awaits_report or self.partition in manager.rewinds:
            return 0
        try:
            taken = batches.next_slice(records, end, is_empty=replica_log.log_start_offset == end)
            if retention_ms is None and taken and batches.has_gaps(taken, end):
                self.needs_retention = True
                return 0
            retention_ms = inf if retention_ms is None else retention_ms
            is_compacted = replica_log.config.compact or retention_ms < inf
            if taken and is_compacted:
                self._date_the_end(taken[0])
            if taken:
                batches.check_restored(taken[0], self.last_source_epoch, replica_log.producers.unstable.first_open)
            if not taken or not self._has_epoch(taken, records):
                return 0
            if is_compacted:
                self._check_cleaned(taken, min(retention_ms, replica_log.config.delete_retention_ms))
            if self._reports_first_gap(taken) or (not is_compacted and self._has_question(taken)):
                return 0
        except CannotCopy as error:
            self.stop(error.reason, error.offset, str(error))
            return 0
        except WouldBlock as cold:
            manager.load_then([cold.work], lambda: None)
            self.rest("")
            return 0
        size, now_ms = sum(batch.size for batch in taken), manager.wall_clock_ms()
        if not manager.disk_space.may_write(replica_log.disk, size, manager.clock(), by_client=True):
            self.rest("the disk of this partition's leader is full")
            return 0
        try:
            self.partition.append_mirrored(self._role, records, taken, now, now_ms)
        except StorageError as error:
            manager.storage_failed(error)
            self.rest(str(error))
            return 0
        manager.flusher.appended(self.partition, now_ms)
        self._record_appended(taken, size)
        return size

    def _has_question(self, taken: list[RecordBatch]) -> bool:
        doubtful = outcomes.across_epochs(taken, self.partition.log.producers, self.record.source_epochs)
        self.question = next((each for each in doubtful if each not in self._confirmed), None)
        return self.question is not None

    def on_response(self, question: outcomes.Outcome, *, agrees: bool) -> None:
        """The source has said how that transaction ended."""
        if agrees:
            self._confirmed.add(question)
            return
        detail = (
            f"the source has lost the marker of the transaction at {question.first_offset}, and its producer's next"
            " marker has the opposite outcome. Delete the copy, and copy the topic again once the source has no"
            f" records before {self.end_offset}"
        )
        self.stop(StopReason.UNREADABLE, self.end_offset, detail)

    def _record_appended(self, taken: list[RecordBatch], size: int) -> None:
        self._confirmed.clear()
        self._last_timestamp = taken[-1].max_timestamp
        if self._role.high_watermark < self.end_offset:
            self._unreplicated = self._unreplicated or deque()
            self._unreplicated.append((self.end_offset, size))
            self._unreplicated_bytes += size

    def _has_epoch(self, taken: list[RecordBatch], records: memoryview) -> bool:
        """Whether the metadata has the source epoch of these batches. If not, it gets those of all `records`."""
        epochs, end = self.record.source_epochs, self.end_offset
        epoch, until = source_epochs.span_at(epochs, max(taken[0].base_offset, end))
        if epoch == taken[0].leader_epoch and taken[-1].last_offset < until:
            return True
        known = source_epochs.continued(epochs, end, batches.starts(records), self._role.high_watermark)
        self._submit(replace(self.record, source_epochs=known, caught_up_ms=self._caught_up_ms))
        return False

    # Compacted topics. The source's cleaner keeps a tombstone or a marker for `delete.retention.ms` after it has
    # removed the records before it. A copy that has those records must get there within that time.

    def _record_caught_up(self) -> None:
        self._caught_up_ms = self._manager.wall_clock_ms()
        pause = max(self.partition.log.config.delete_retention_ms // 4, _SHORTEST_REPORT_MS)
        reported = self.record.caught_up_ms
        if self.report is None and (reported <= 0 or self._caught_up_ms - reported > pause):
            self._submit(replace(self.record, caught_up_ms=self._caught_up_ms))

    def _reports_first_gap(self, taken: list[RecordBatch]) -> bool:
        """A gap may be the only trace of a policy that has come and gone. It makes a promotion compare the records."""
        if self.record.was_compacted or not batches.has_gaps(taken, self.end_offset):
            return False
        self._caught_up_ms = max(self._caught_up_ms, 0)
        self._submit(replace(self.report or self.record, caught_up_ms=self._caught_up_ms))
        return True

    def _date_the_end(self, coming: RecordBatch) -> None:
        """A reversed link begins with records of any age. The source's next batch is its seal, which tells the time."""
        now_ms = self._manager.wall_clock_ms()
        if self.partition.log.log_start_offset == self.end_offset:
            self._caught_up_ms = now_ms
        elif self._caught_up_ms < 0:
            nearest = coming if coming.base_offset == self.end_offset else without_waiting(self._last_local)
            self._caught_up_ms = 0 if nearest is None else min(max(nearest.max_timestamp, 0), now_ms)

    def _check_cleaned(self, taken: list[RecordBatch], retention_ms: float) -> None:
        replica_log, now_ms = self.partition.log, self._manager.wall_clock_ms()
        if replica_log.log_start_offset == self.end_offset:
            self._record_caught_up()
        is_late = not self._caught_up_ms or now_ms - self._caught_up_ms > retention_ms
        if is_late and batches.has_gaps(taken, self.end_offset):
            detail = (
                "the copy was behind for longer than delete.retention.ms, so the source's cleaner may have removed"
                " tombstones or markers before they were copied. If this happens again, raise that setting there"
            )
            raise CannotCopy(StopReason.OUTRUN, 0, detail)
        ended: set[int] = set()
        for batch in taken:
            if batch.is_control and batch.producer_id not in ended:
                ended.add(batch.producer_id)
                state = replica_log.producers.get(batch.producer_id)
                if not batch.records_count and state is not None and state.txn_first_offset >= 0:
                    raise CannotCopy(StopReason.OUTRUN, 0, _lost_marker(state.txn_first_offset))


def _lost_marker(first_offset: int) -> str:
    return f"the source's cleaner removed the marker of the transaction at {first_offset} before it was copied"


def append_seal(manager: ReplicaManager, partition: Partition, role: LeaderRole, end_offset: int) -> None:
    """Abort the open transactions of a copy that ends at `end_offset`, and seal it. Raises StorageError."""
    now_ms = manager.wall_clock_ms()
    markers = sealing.closing_markers(partition.log, end_offset, now_ms)
    partition.append_checked(role, markers, manager.clock(), now_ms)
    manager.flusher.appended(partition, now_ms)
    log.info(
        "mirror sealed", topic=partition.topic, partition=partition.index, end=end_offset, aborted=len(markers) - 1
    )
