"""One partition's log: batches in segments, appended by a leader or a follower and read by fetches.

Invariants:
- Offsets grow from batch to batch, and `log_start_offset <= log_end_offset`.
- The segments begin at `local_start_offset`. Only a tiered log starts earlier. Its epochs cover both tiers.
- A batch is in the file before the end offset, the indexes, the epochs and the producer state reflect it.
- Everything up to `recovery_point` is durable. A crash may lose or tear later writes, so recovery (`recovery.py`)
  starts reading there. The journal can restore the records from there up to `durable_offset` (`journal_share.py`).
- A reader's `LogSlice` holds the file itself, so it may outlive the segment.

- A rewind needs several syncs, so it is `Steps`. It changes the memory in one of them, and the files in later ones.
  Until it ends, the log `is_changing`: it may be read, but nothing else may write to it.

The event loop calls everything except `LogSlice.read`, `Flush.run` and the work that steps yield. It reads only
`without_waiting`. After a StorageError the shell takes the log or its directory offline. The caller decides when to
flush, how far each reader may read, and whether a client's records are valid.
"""

from __future__ import annotations

import errno
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from typing import Final, NamedTuple, TypeVar

from msgspec.structs import replace

from barnabas.compiled import WideInt, compiled
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.records.batch import CorruptRecords, RecordBatch
from barnabas.storage.config import LogConfig
from barnabas.storage.disk.checkpoint import LEADER_EPOCHS, PARTITION_METADATA, RECENT_EPOCHS
from barnabas.storage.disk.disk import Buffer, File, LogSlice, StorageError, Unreadable
from barnabas.storage.disk.log_directory import METADATA_TOPIC, Pin
from barnabas.storage.disk.markers import (
    ACCEPTED_GAPS,
    DOUBTED_START,
    EMPTYING,
    LOCAL_START,
    NEWEST,
    ORDERED_START,
    REMOVED_BELOW,
    SHORT_END,
)
from barnabas.storage.disk.waiting import Steps, Work, finish, without_waiting
from barnabas.storage.log.append_times import LEAST_TOLERANCE_MS, tolerance_ms
from barnabas.storage.log.blocking_work import Flush, Removal
from barnabas.storage.log.follower_append import batches_to_append, runs
from barnabas.storage.log.gaps import write_accepted
from barnabas.storage.log.journal_share import JournalShare
from barnabas.storage.log.leader_epochs import LeaderEpochs
from barnabas.storage.log.log_folder import LogFolder
from barnabas.storage.log.producer_snapshots import load_producers
from barnabas.storage.log.retention import expired_segments, expired_with_remote_part
from barnabas.storage.log.segment_slice import SegmentSlice
from barnabas.storage.log.verdict import Corruption, Findings, Gap
from barnabas.storage.producers.state import ProducerStates
from barnabas.storage.segments.checked_batches import CheckedBatches, CorruptBatch
from barnabas.storage.segments.index import CorruptIndex
from barnabas.storage.segments.segment import MAX_RELATIVE_OFFSET, Segment, empty_segment, new_segment
from barnabas.storage.segments.segment_list import SegmentList
from barnabas.storage.segments.transaction_index import AbortedTransaction

T = TypeVar("T")

SEGMENTS_AT_ONCE: Final = 32
"""The most that one turn of the event loop takes out of a log."""

_LONGEST_TRANSACTION_MS: Final = 900_000
"""The default of `transaction.max.timeout.ms`."""


class CheckpointEntries(NamedTuple):
    """A log's entries in the checkpoints of its directory."""

    pin: Callable[[Pin], Work]
    """They stay within this pin until the next one, or until `unpin`. Returns the work that writes them."""
    unpin: Callable[[], None]


class MissingSegment(WireError):
    """A segment in the middle of a log was cut or corrupt while the log was open."""


@compiled
class PartitionLog:
    """The log of one partition. `recovery.open_log` makes it.

    The offsets, in their usual order:

    - `log_start_offset`: the first record that a consumer may read. Retention and DeleteRecords raise it.
    - `local_start_offset`: the first record on this disk. It is higher only if the log is tiered.
    - `recovery_point`: the end of the last complete flush. It may lag behind both starts.
    - `durable_offset`: the end of the records that survive a power cut, in the segments or in the journal.
    - `log_end_offset`: the next record. Appends raise it, and only a truncation or a reset lowers it.

    The high watermark belongs to the replica (`broker/partitions/`), and not to its log.

    A thread works on what the log was when the work began. It keeps the `generation` of that moment. If the log has
    been rewound since, the same offsets may name other records, and the result is dropped.
    """

    __slots__ = (
        "_aging_until",
        "_append_times",
        "_first_write_ms",
        "_flush",
        "_new_files",
        "_new_folder",
        "_recent_epoch",
        "_segments",
        "_unsynced",
        "accepted_gaps",
        "ages_from_append",
        "checkpoints",
        "config",
        "directory",
        "disk",
        "epochs",
        "findings",
        "fresh_from",
        "generation",
        "is_changing",
        "is_moving",
        "is_open",
        "last_flush_ms",
        "log_end_offset",
        "log_start_offset",
        "markers",
        "needs_flusher",
        "on_corruption",
        "partition",
        "producers",
        "recovery_messages",
        "recovery_point",
        "removed_below",
        "retention_lag_ms",
        "share",
        "snapshots",
        "syncs",
        "topic",
        "topic_id",
    )

    def __init__(
        self,
        folder: LogFolder,
        key: tuple[str, int],
        config: LogConfig,
        findings: Findings,
        *,
        producers: ProducerStates,
        accepted_gaps: list[Gap] | None,
        log_start_offset: int,
        recovery_point: int,
        clean: bool,
        now_ms: int,
    ) -> None:
        self.disk = folder.disk
        self._segments = folder.segments
        """Oldest first, and only the last one is appended to. `abandon` empties it for good."""
        self._flush: Flush | None = None
        """The flush that is under way. There is at most one."""
        self._new_files = self._new_folder = not clean
        """Whether the next flush must sync the log's folder, and its parent too. A new name is durable only then."""
        self._unsynced: list[str] = []
        """The paths of snapshots and other small files that the next flush must sync."""
        self._recent_epoch = -1
        """The last leader epoch in the file of recent epochs, or -1. A batch of another epoch rewrites that file first.
        """
        self._first_write_ms = now_ms
        """When an append last found the active segment empty, or else when the log was opened."""
        self.directory = folder.directory
        """The partition's folder, relative to the log directory."""
        self.topic, self.partition = key
        self.topic_id = folder.topic_id
        """16 bytes, or ZERO_UUID if the folder does not name it."""
        self.config = config
        """The configuration. It may be replaced at any time."""
        self.epochs = folder.epochs
        self.producers = producers
        self.snapshots = folder.snapshots
        self.markers = folder.markers
        self._append_times = folder.append_times
        self.ages_from_append = False
        """Whether records with old timestamps stay for the retention after their append. Its replica decides that."""
        self.retention_lag_ms: Callable[[], int] = lambda: 0
        """How far the clock of retention is behind the wall clock, because a test has frozen it in the past."""
        self.is_changing = False
        """Whether a rewind is under way."""
        self.is_moving = False
        """Whether it is being copied to another log directory, and so keeps the segments that the bucket has too."""
        self.log_start_offset = log_start_offset
        """The first offset that readers can fetch, from the segments or from the bucket."""
        self.log_end_offset = findings.end
        """The offset of the next record."""
        self.recovery_point = recovery_point
        """Everything before it is durable."""
        self.removed_below = folder.markers.last(REMOVED_BELOW)
        """It may lack tombstones and transaction markers below this offset (`storage/compaction/missed.py`)."""
        self.share = JournalShare(None, findings.end)
        """Set by the `LogManager`."""
        self.syncs = False
        """Whether each append must become durable at once. Its replica decides that."""
        self.last_flush_ms = now_ms
        self.needs_flusher = False
        """Whether the last append may have made a flush or a write-back due."""
        self.generation = 0
        """The number of truncations."""
        self.recovery_messages = folder.notes
        """Descriptions of the repairs that were made when the log was opened."""
        self.findings = findings
        """What recovery found when it opened the log. A reader that meets corruption adds it (`mark_corrupt`)."""
        self.is_open = findings.flaw is None
        """If not, only a repair may read it. It keeps its place in the checkpoints."""
        self.accepted_gaps = accepted_gaps
        """None until the folder has the list."""
        self.fresh_from = self._aging_until = findings.end
        """The records from here on were written so recently that they have not come back from the disk."""
        self.on_corruption: Callable[[PartitionLog], None] | None = None
        """Called in any thread when its findings get their first corruption."""
        self.checkpoints: CheckpointEntries | None = None
        """Set by the `LogManager`. A rewind lowers the log's checkpoints through it before it cuts any file."""

    def __repr__(self) -> str:
        return f"PartitionLog({self.directory}, {self.log_start_offset}..{self.log_end_offset})"

    @property
    def latest_epoch(self) -> int:
        """The leader epoch of the newest batch, or one assigned since; -1 if there is none."""
        return self.epochs.latest

    @property
    def local_start_offset(self) -> int:
        """The first offset that readers can fetch from the segments."""
        return max(self.log_start_offset, self._segments[0].base_offset) if self._segments else self.log_start_offset

    @property
    def has_remote_part(self) -> bool:
        """Whether only the bucket has the log's first records."""
        return self.log_start_offset < self.local_start_offset

    @property
    def may_be_tiered(self) -> bool:
        """Whether the bucket may have some of its records."""
        return self.config.remote_storage_enable or self.config.remote_log_delete_on_disable or self.has_remote_part

    @property
    def certain_start(self) -> int:
        """The records before it were given up. It is below the start if only a lack of segments may have moved that."""
        start = self.log_start_offset
        if start <= self.markers.last(DOUBTED_START):
            return min(start, self.markers.last(ORDERED_START))
        if LOCAL_START in self.markers and self.markers.last(LOCAL_START) < start:
            return start  # recovery never moves the start of such a log, so 0.3 has ordered it without a file
        return min(start, self.markers.last(ORDERED_START)) if start == self._segments[0].base_offset else start

    @property
    def size(self) -> int:
        """Bytes of all segments."""
        return self._segments.bytes

    @property
    def segments(self) -> tuple[Segment, ...]:
        """The segments, oldest first. The last one is being written to."""
        return tuple(self._segments)

    @property
    def active(self) -> Segment:
        """The segment that is being written to. Raises WireError(KAFKA_STORAGE_ERROR) after `abandon`."""
        if not self._segments:
            raise self._abandoned()
        return self._segments[-1]

    def _abandoned(self) -> WireError:
        return WireError(ErrorCode.KAFKA_STORAGE_ERROR, f"The log {self.directory} is not in use any more.")

    @property
    def is_short(self) -> bool:
        """Whether it has lost its end, and has not grown since."""
        return self.log_end_offset in self.markers.offsets(SHORT_END)

    def is_as_in(self, generation: int) -> bool:
        """Whether work that began in this generation may go on, and write."""
        return generation == self.generation and not self.is_changing and bool(self._segments)

    def mark_corrupt(self, corruption: Corruption) -> None:
        """May be called in any thread."""
        if self.findings.corruption is None:
            self.findings = replace(self.findings, corruption=corruption)
            if self.on_corruption is not None:
                self.on_corruption(self)

    def _refused(self, segment: Segment, generation: int, corruption: CorruptBatch) -> None:
        """Runs in the reader's thread. A reader from before a truncation proves nothing."""
        if generation == self.generation and corruption.position not in segment.corrupt_positions:
            segment.corrupt_positions += (corruption.position,)
            self.mark_corrupt(Corruption(str(corruption), corruption.path))

    def checked_batches(self, segment: Segment, offset: int = 0, file: File | None = None) -> CheckedBatches:
        end_offset = self._segments.end_of(self._segments.number_of(segment.base_offset), self.log_end_offset)
        on_corruption = partial(self._refused, segment, self.generation)
        return CheckedBatches(
            segment, offset, end_offset, self.epochs.entries(), on_corruption=on_corruption, file=file
        )

    # Durability

    @property
    def is_new(self) -> bool:
        """Whether the names of its folder and its first files may not be durable yet."""
        return self._new_folder or (self._flush is not None and self._flush.new_folder)

    @property
    @compiled
    def durable_offset(self) -> int:
        """The records before it survive a power cut."""
        return self.share.durable_offset(self.recovery_point)

    @compiled
    def journaled(self, generation: int, end_offset: int) -> None:
        """The journal has synced its entries of the log, which had this generation and this end."""
        if generation == self.generation:
            self.share.written(end_offset)

    def flush_needed(self, now_ms: int) -> bool:
        """Whether a flush is needed now, because of the topic's configuration or a complete segment."""
        unflushed = self.log_end_offset - self.recovery_point
        if unflushed <= 0 or not self._segments:
            return False
        if self._segments[-1].base_offset > self.recovery_point:
            return True
        if self.syncs:
            return self.recovery_point < self.share.begins
        return unflushed >= self.config.flush_messages or now_ms - self.last_flush_ms >= self.config.flush_ms

    def prepare_flush(self) -> Flush | None:
        """Begin to make everything durable (`blocking_work.py`). None if it is durable, or if a flush or a rewind is
        under way. Raises StorageError.
        """
        if self._flush is not None or self.is_changing or not self._segments:
            return None
        behind = self.recovery_point < self.log_end_offset or not self.active.synced
        if not (behind or self._new_files or self.epochs.dirty):
            return None
        flush = Flush(self.disk, self.directory, self.log_end_offset, self.generation, self.snapshots)
        try:
            if self.topic != METADATA_TOPIC:  # there, a snapshot within a segment marks a clean shutdown
                self.snapshots.maybe_take_inner(self.producers, self._segments)
            for segment in self._segments[self._segments.number_of(self.recovery_point) :]:
                flush.files += segment.take_unsynced()
                self._new_files |= segment.transaction_index.take_new() | segment.gap_index.take_new()
        except StorageError:
            self.take_back(flush)
            raise
        if self.epochs.dirty:
            flush.epochs = (f"{self.directory}/{LEADER_EPOCHS}", self.epochs.to_file())
            self.epochs.dirty = False
        flush.paths, self._unsynced = self._unsynced, []
        flush.new_files, self._new_files = self._new_files, False
        flush.new_folder, self._new_folder = self._new_folder, False
        self._flush = flush
        return flush

    def complete_flush(self, flush: Flush, now_ms: int) -> None:
        """`flush.run()` has finished. Raises StorageError."""
        self._flush = None
        self.last_flush_ms = now_ms
        if flush.generation == self.generation:
            self.share.flushed(self.disk, flush.offset)
            self.recovery_point = max(self.recovery_point, flush.offset)

    def flush(self, now_ms: int) -> None:
        """Make everything durable, and wait for it."""
        flush = self.prepare_flush()
        if flush is not None:
            flush.run()
            self.complete_flush(flush, now_ms)

    def _write_recent_epochs(self, coming: Sequence[RecordBatch]) -> None:
        """Until the next flush, nothing else would show recovery that a bit of a batch's epoch has flipped."""
        epochs = LeaderEpochs(self.epochs.entries())
        for batch in coming:
            if batch.leader_epoch >= 0:
                epochs.assign(batch.leader_epoch, batch.base_offset)
        self._recent_epoch, data = -1, epochs.to_file()
        try:
            file = self.disk.open(f"{self.directory}/{RECENT_EPOCHS}", create=True)
        except StorageError as error:
            if not error.is_shortage:
                raise
            self._forget_recent_epochs()  # the next append tries again
        else:
            file.pwritev((data,), 0)
            file.truncate(len(data))
            self._recent_epoch = coming[-1].leader_epoch

    def _forget_recent_epochs(self) -> None:
        self._recent_epoch = -1
        self.disk.remove(f"{self.directory}/{RECENT_EPOCHS}")

    # Closing

    def sync_with_next_flush(self, path: str) -> None:
        """The file at `path` in the log's folder was written, and is not durable yet."""
        self._unsynced.append(path)
        self._new_files = True

    def release_idle(self) -> int:
        """Close the files of segments that were not used since the last call. Returns their number.

        The records from before that call are no longer fresh.
        """
        if self.is_changing:
            return 0
        self.fresh_from, self._aging_until = max(self.fresh_from, self._aging_until), self.log_end_offset
        return sum(segment.release_idle() for segment in self._segments)

    def release(self) -> None:
        """Close all files. The next use opens them again."""
        for segment in self._segments:
            segment.release()

    def close(self, now_ms: int) -> None:
        """Make everything durable, write the files that the next start needs, and close all files."""
        flush = self.prepare_close()
        if flush is not None:
            flush.run()
            self.complete_flush(flush, now_ms)
        self.release()

    def prepare_close(self) -> Flush | None:
        """Write the files that the next start needs after a clean shutdown. Returns the last flush, or None if all is
        durable.
        """
        if not self.is_open:
            return None
        if self._flush is not None:
            self.take_back(self._flush)
        self.active.complete_time_index()
        self._end_journal_share()
        begun = self.log_end_offset > self._segments[0].base_offset
        if begun and self.snapshots.take(self.producers):
            self.sync_with_next_flush(self.snapshots.path(self.log_end_offset))
        return self.prepare_flush()

    def _end_journal_share(self) -> None:
        self.share.end_segment(self.log_end_offset)
        self.share.flushed(self.disk, self.recovery_point)

    def take_back(self, flush: Flush) -> None:
        """The current or failed flush may have stopped anywhere, so all of it must be repeated."""
        self._flush = None
        for segment in self._segments[self._segments.number_of(self.recovery_point) :]:
            segment.unsync()
        self.epochs.dirty |= flush.epochs is not None
        self._unsynced += flush.paths
        self._new_files |= flush.new_files
        self._new_folder |= flush.new_folder

    def abandon(self) -> None:
        """Leave all files as they are, because the disk failed or the log will be removed. The log cannot be used
        afterwards.
        """
        if self._flush is not None:
            self._flush.forget_epochs()
            self._flush = None  # it holds open files, and this log may stay referenced for a long time
        self.snapshots.abandon()
        self._segments.clear()
        self.is_open = False

    # Appending

    @compiled
    def append_checked(self, batches: Sequence[RecordBatch], leader_epoch: int, now_ms: int) -> None:
        """Give batches their offsets, and append them with one write. They have passed the checks of `producers`.

        If a segment may end among them, they are written one by one. Only then can some of them be in the log after a
        StorageError.
        """
        first = batches[0]
        offset, size, latest = first.assign(self.log_end_offset, leader_epoch), first.size, first.max_timestamp
        views, are_several = [first.view], len(batches) > 1
        for batch in batches[1:] if are_several else ():
            offset = batch.assign(offset, leader_epoch)
            size += batch.size
            if batch.max_timestamp > latest:
                latest = batch.max_timestamp
            views.append(batch.view)
        rolls = self._must_roll(first, size, offset - 1, latest, now_ms)
        if are_several and (rolls or not self._segments[-1].size):
            for batch in batches:
                self.append_checked((batch,), leader_epoch, now_ms)
            return
        if rolls:
            self.roll(now_ms)
        # Most appends are fresh, and save the call.
        if latest < now_ms - LEAST_TOLERANCE_MS and (appended_ms := self.late_append_ms(latest, now_ms)):
            self._note_append(appended_ms, now_ms)
        self._write(views, batches)

    @compiled
    def late_append_ms(self, timestamp: int, now_ms: int) -> int:
        """The time of a leader's append of records with this largest timestamp, or 0 if retention does not need it."""
        if not self.ages_from_append:
            return 0
        appended_ms = now_ms - self.retention_lag_ms()
        return appended_ms if timestamp < appended_ms - tolerance_ms(self.config) else 0

    @compiled
    def _note_append(self, appended_ms: int, now_ms: int) -> None:
        """The next records count as appended at this time.

        Their timestamps may stand still, so these times end a segment too. Otherwise it would never expire.
        """
        segment, config = self._segments[-1], self.config
        span_ms = abs(appended_ms - segment.first_appended_ms) if segment.appended_ms else 0
        if span_ms > tolerance_ms(config) and span_ms > config.segment_ms and config.retention_ms >= 0:
            self.roll(now_ms)
            segment = self._segments[-1]
        if appended_ms > segment.appended_until_ms or not segment.size:
            first_ms = segment.first_appended_ms if segment.size and segment.appended_ms else appended_ms
            until_ms = appended_ms + tolerance_ms(config)
            self._append_times.write(segment.base_offset, first_ms, until_ms)
            segment.first_appended_ms, segment.appended_until_ms, segment.appended_ms = first_ms, until_ms, appended_ms
            self._new_files = True  # so these records are durable only after a flush, and not by the journal
        elif appended_ms > segment.appended_ms:
            segment.appended_ms = appended_ms

    @compiled
    def append_as_follower(
        self,
        records: Buffer,
        now_ms: int,
        *,
        leader_epoch: int | None = None,
        verify: bool = True,
        appended_ms: int = 0,
    ) -> int:
        """Append batches from a leader, with their offsets and epochs. An incomplete last one is left out. Returns
        the bytes that were appended. `appended_ms` is that of the segment which they come from.

        With `leader_epoch`, batches of later epochs are also left out, because that leader cannot have written them. If
        any batch is bad, nothing is appended. Raises CorruptRecords (also for a wrong CRC, unless `verify` is off),
        UnexpectedOffset and StorageError.
        """
        end_offset = self.log_end_offset
        empty = end_offset == self.log_start_offset
        good = batches_to_append(records, end_offset, empty=empty, leader_epoch=leader_epoch, verify=verify)
        return self.append_copied(records, good, now_ms, appended_ms) if good else 0

    @compiled
    def append_copied(self, records: Buffer, good: list[RecordBatch], now_ms: int, appended_ms: int = 0) -> int:
        """Append checked batches with their offsets and epochs. They are the first ones in `records`. Returns their
        size.
        """
        first = good[0]
        if first.base_offset < self.log_end_offset:
            self._begin_before_start(first.base_offset, now_ms)
        view, position = memoryview(records), 0
        for run, size, latest in runs(good, self.config.segment_bytes):
            self._append_run(run, view[position : position + size], latest, now_ms, appended_ms)
            position += size
        return position

    def _begin_before_start(self, offset: int, now_ms: int) -> None:
        """The leader's first batch begins before this empty log's start.

        The start is durable, and stays. So a crash leaves an empty log there at worst, and nothing needs a sync.
        """
        with self.markers.emptying():
            self._remove_all(self._segments)
            self._become_empty(
                new_segment(self.disk, self.directory, offset, self.config, now_ms), self.log_start_offset
            )
        self._new_files = True

    @compiled
    def _append_run(self, run: list[RecordBatch], data: memoryview, latest: int, now_ms: int, appended_ms: int) -> None:
        last_offset = run[-1].base_offset + run[-1].last_offset_delta
        if self._must_roll(run[0], len(data), last_offset, latest, now_ms):
            fits = last_offset - self.log_end_offset <= MAX_RELATIVE_OFFSET
            self.roll(now_ms, None if fits else run[0].base_offset)
        if appended_ms > 0:
            self._note_append(appended_ms, now_ms)
        self._write((data,), run)
        self._segments[-1].gap_index.write()

    @compiled
    def _must_roll(self, first: RecordBatch, size: int, last_offset: int, latest: int, now_ms: int) -> bool:
        """Whether batches of `size` bytes, whose largest timestamp is `latest`, need a new segment."""
        if not self._segments:
            raise self._abandoned()
        active = self._segments[-1]
        bounds = active.bounds
        if bounds is None or bounds.config is not self.config:
            bounds = active.bounds = active.append_bounds(self.config)
        is_late = latest > bounds.timestamp
        if not active.size:
            self._first_write_ms = now_ms
        elif first.is_transactional or first.is_control:
            is_late = self._time_in_transaction(active, first, latest, now_ms) > bounds.timestamp
        return is_late or active.size + size > bounds.size or last_offset > bounds.offset or now_ms > bounds.clock_ms

    def _time_in_transaction(self, active: Segment, first: RecordBatch, latest: int, now_ms: int) -> WideInt:
        """Timestamps end no segment at a marker, nor in its first minutes, so a transaction stays with its marker.

        The marker has the clock's time. Retention then counts from the commit, even if the records are a month old.
        A log without a retention by time rolls as Kafka's does.
        """
        if self.config.retention_ms < 0:
            return latest
        age = now_ms - max(active.created_ms, self._first_write_ms)
        if first.is_control or age < min(self.config.max_segment_ms, _LONGEST_TRANSACTION_MS):
            return -1
        # The age stands in for the markers' clock, where the records' timestamps stand still.
        return max(latest, active.read_first_timestamp() + age)

    @compiled
    def _write(self, data: Sequence[memoryview], batches: Sequence[RecordBatch]) -> None:
        """Write the batches' bytes, and then update everything that depends on them."""
        assert not self.is_changing
        segment = self._segments[-1]
        file, position = segment.file(), segment.size
        is_only_bytes = batches[-1].leader_epoch == self._recent_epoch
        if not is_only_bytes:
            self._write_recent_epochs(batches)
        try:
            file.pwritev(data, segment.size)
        except StorageError:
            # The rest of a torn batch must not remain after a shorter batch that is later written over its beginning.
            with suppress(StorageError):
                file.truncate(segment.size)
            raise
        for batch in batches:
            last_offset = batch.base_offset + batch.last_offset_delta
            if batch.base_offset > self.log_end_offset:
                segment.record_gap(self.log_end_offset, batch)
                is_only_bytes = False
            segment.record_batch(batch.size, last_offset, batch.max_timestamp)
            if batch.leader_epoch != self.epochs.latest and batch.leader_epoch >= 0:
                self.epochs.assign(batch.leader_epoch, batch.base_offset)
            if (completed := self.producers.replay(batch)) is not None:
                segment.record_ended(self.producers, completed)
            self.log_end_offset = last_offset + 1
        if self.syncs:
            self.needs_flusher, size = True, segment.size - position
            if not is_only_bytes or self._new_files or not self.share.add(position, data, size):
                self.share.begins = self.log_end_offset
                self._new_files |= self.share.mark(segment.name, size, self.last_flush_ms)
            return
        self.share.begins, bounds = self.log_end_offset, segment.bounds
        self.needs_flusher = (
            bounds is None or segment.size >= bounds.flush_size or segment.base_offset > self.recovery_point
        )

    def roll(self, now_ms: int, base_offset: int | None = None) -> None:
        """Begin a new segment at the end offset.

        Segments join without a gap, even if the offsets have one, so that recovery can tell that no segment was lost.
        If a gap is too large for the indexes, the segment must begin after it, at `base_offset`.
        """
        base, active = self.log_end_offset if base_offset is None else base_offset, self._segments[-1]
        if self.is_changing or (not active.size and active.base_offset == base):
            return
        gaps = [gap for gap in self.accepted_gaps or () if gap.end <= active.base_offset]  # others were truncated
        if base > self.log_end_offset:
            gaps.append(Gap(self.log_end_offset, base))
        if gaps != self.accepted_gaps:
            write_accepted(self.markers, gaps, sync=False)
            self._unsynced += [self.markers.path(ACCEPTED_GAPS)] if gaps else []
            self.accepted_gaps = gaps
        self._end_journal_share()
        segment = new_segment(self.disk, self.directory, base, self.config, now_ms)
        try:
            self.producers.end_offset = base
            if self.snapshots.take_on_loop(self.producers):
                self._unsynced.append(self.snapshots.path(base))
            if self.topic != METADATA_TOPIC:
                self.markers.add(NEWEST, base)
                self.markers.remove(NEWEST, before=base)
            active.seal()
        except StorageError:
            # If the old segment gets more batches, they must not be cut off where the new segment would have begun.
            self._new_files = True
            with suppress(StorageError):
                self.markers.remove(NEWEST, after=active.base_offset)
                segment.remove()
            raise
        self._new_files = True
        self._segments.append(segment)

    def assign_epoch(self, leader_epoch: int) -> None:
        """A leader of `leader_epoch` writes from here on. It may not have written anything yet."""
        self.epochs.assign(leader_epoch, self.log_end_offset)
        self.producers.in_doubt.clear()
        self.removed_below = min(self.removed_below, self.log_end_offset)  # an unclean election may end a copy

    def set_removed_below(self, offset: int) -> None:
        """It is durable with the next flush, and before any later rename in the folder. Raises StorageError."""
        if offset != self.removed_below:
            self.markers.move(REMOVED_BELOW, offset)
            self.removed_below, self._new_files = offset, True

    # Reading

    @compiled
    def locate(
        self, offset: int, max_bytes: int, limit_offset: int, min_one_batch: bool = True, *, waits: bool = True
    ) -> LogSlice | None:
        """The records for a fetch: from the batch with `offset` on, all batches that end below `limit_offset`.

        At most `max_bytes`, which may cut the last batch, and never beyond the segment. With `min_one_batch` the first
        batch is always complete. None if there is nothing. Raises WireError and StorageError. Unless it `waits`, it
        raises WouldBlock where it needs the disk.
        """
        if not self.log_start_offset <= offset <= self.log_end_offset or (
            self._segments
            and offset < self._segments[0].base_offset
            and (self.is_changing or LOCAL_START in self.markers)
        ):
            raise WireError(
                ErrorCode.OFFSET_OUT_OF_RANGE,
                f"Received request for offset {offset} for partition {self.topic}-{self.partition}, but we only have"
                f" log segments upto {self.log_end_offset} and starting from {self.local_start_offset}.",
            )
        if offset >= limit_offset or offset == self.log_end_offset or not self._segments:
            return None
        segment = self._segments[-1]
        span = None if segment.tail is None else segment.tail.span(offset, limit_offset)
        if span is None:
            found = self._search(offset, limit_offset) if waits else without_waiting(self._search, offset, limit_offset)
            if found is None:
                return None
            segment, span = found
        position, first_end, end = span
        if end - position > max_bytes:
            if first_end - position > max_bytes and not min_one_batch:
                return None
            end = min(end, max(position + max_bytes, first_end))
        return SegmentSlice(self, segment, offset, position, end - position)

    def _search(self, offset: int, limit_offset: int) -> tuple[Segment, tuple[int, int, int]] | None:
        """Like `Tail.span`, by the indexes and the batches' headers."""
        located = self._segments.locate(offset)
        if located is None:
            self._check_skipped(offset, len(self._segments))
            return None
        segment = self._segments[located.number]
        if segment.base_offset > offset and located.number:
            self._check_skipped(offset, located.number)
            self._check_gap(Gap(offset, segment.base_offset))
        end = segment.size
        if limit_offset < self._segments.end_of(located.number, self.log_end_offset):
            end = segment.end_before(limit_offset)
        if end <= located.position:
            self._check_skipped(offset, located.number + 1)
            return None
        return segment, (located.position, located.position + located.size, end)

    def _check_skipped(self, offset: int, end_number: int) -> None:
        """The segments before this number seem to have nothing to read, but a corrupt header looks the same."""
        for segment in self._segments[self._segments.number_of(offset) : end_number]:
            SegmentSlice(self, segment, offset, segment.size, 0).read()

    def _check_gap(self, gap: Gap) -> None:
        if not gap.is_among(self.accepted_gaps):
            self.mark_corrupt(Corruption(f"there is {gap}"))
            raise MissingSegment(ErrorCode.KAFKA_STORAGE_ERROR, f"{self.topic}-{self.partition} has {gap}")

    @compiled
    def aborted_transactions(self, offset: int, records: LogSlice, *, waits: bool = True) -> list[AbortedTransaction]:
        """The aborted transactions that may have records in `records`, the result of `locate(offset)`. There may be
        others too. For `waits` see `locate`.
        """
        segments = self._segments
        if not segments:  # another partition of the same fetch has met the disk's failure
            raise CorruptIndex(f"the log {self.directory} is not in use any more")
        if not segments.has_aborts_from(offset):
            return []
        search = partial(segments.aborted_transactions, offset, records, self.log_end_offset)
        return search() if waits else without_waiting(search)

    def read_batches(self, offset: int, end_offset: int | None = None) -> Iterator[RecordBatch]:
        """The batches from the one with `offset` to the last one that begins below `end_offset`. May wait for
        the disk. Raises CorruptBatch.
        """
        end_offset = self.log_end_offset if end_offset is None else end_offset
        for segment in self._segments[self._segments.number_of(offset) :] if self._segments else ():
            for batch in self.checked_batches(segment, offset):
                if batch.base_offset >= end_offset:
                    return
                yield batch

    @compiled
    def end_offset_for_epoch(self, epoch: int) -> tuple[int, int]:
        """The largest known epoch up to `epoch`, and its end offset. (-1, -1) if it is unknown."""
        return self.epochs.end_offset_for(epoch, self.log_end_offset)

    # Rewinds. Each calls `changed` with the new end when the memory has changed. All is durable when it ends.

    def truncating(self, offset: int, now_ms: int, changed: Callable[[int], None] = lambda end: None) -> Steps[None]:
        """Remove every batch that reaches `offset` or beyond.

        The new end is below `offset` if `offset` was inside a batch, which a follower then fetches again. A gap in the
        offsets can also put it below `offset`. A cut in the remote part empties the log, and keeps its start.
        """
        if offset >= self.log_end_offset:
            self.epochs.truncate_from_end(self.log_end_offset)
            return
        if offset < self._segments[0].base_offset:
            yield from self.restarting(min(offset, self.log_start_offset), now_ms, changed)
            return
        with self._changing():
            number, old_start = self._segments.number_of(offset), self.log_start_offset
            kept = SegmentList([*self._segments[:number], self._segments[number].twin(mends_indexes=True)])
            self.producers = yield from self._wait(partial(self._cut_in_memory, kept, offset))
            removed, self._segments = SegmentList(self._segments[number + 1 :]), kept
            end_offset = self.producers.end_offset
            self._end_at(end_offset)
            self.log_start_offset = min(old_start, end_offset)
            changed(end_offset)
            # A crash in the truncation must not look like a loss of records.
            lower = self._pin(Pin(old_start, end_offset, end_offset, end_offset))
            yield from self._write_files(lower, partial(self._cut_files, removed, kept[0].base_offset, kept[-1]))
            yield from self._make_durable(end_offset, kept[-1].take_unsynced())

    def _cut_in_memory(self, kept: SegmentList, offset: int) -> ProducerStates:
        end_offset = kept[-1].truncate_to(offset)
        try:
            return load_producers(self.snapshots, kept, end_offset, self.recovery_messages)
        except CorruptRecords as error:
            raise Unreadable(self.disk.directory, kept[-1].log_path, OSError(errno.EIO, str(error))) from error

    def _cut_files(self, removed: SegmentList, local_start: int, last: Segment) -> None:
        self.share.release(self.disk, self.directory)
        self._forget_recent_epochs()
        self.markers.remove(LOCAL_START, after=local_start)
        removed.remove_from(0, self.markers)
        last.cut_file()
        self._append_times.remove(max(self.log_end_offset, last.base_offset + 1))
        self.snapshots.remove_after(self.log_end_offset)

    def restarting(self, offset: int, now_ms: int, changed: Callable[[int], None] = lambda end: None) -> Steps[None]:
        """Remove everything, and start again with an empty segment at `offset`."""
        with self._changing():
            first = empty_segment(self.disk, self.directory, offset, self.config, now_ms)
            on_disk = self._emptying(first)
            self._become_empty(first, offset)
            changed(offset)
            yield from on_disk

    def _emptying(self, first: Segment) -> Steps[None]:
        """Call this before the memory changes, and take the steps afterwards. They leave only this empty segment."""
        start, old_start = first.base_offset, self.log_start_offset
        works: list[Work] = [self._sync_identity] if self.is_new else []
        works.append(self._pin(Pin(old_start, 0, 0, 0)))
        if self.may_be_tiered and (start > old_start or start <= self.certain_start):
            works.append(partial(self.markers.order_start, start))
        works.append(partial(self._empty_files, self._segments, first))

        def steps() -> Steps[None]:
            yield from self._write_files(*works)
            yield from self._make_durable(start)
            self.markers.remove(EMPTYING)

        return steps()

    def _become_empty(self, segment: Segment, start: int) -> None:
        self._segments, self.producers = SegmentList([segment]), ProducerStates(segment.base_offset)
        self.epochs.clear()
        self.log_start_offset = start
        self._end_at(segment.base_offset)

    def _sync_identity(self) -> None:
        """A start in the checkpoint needs the folder and its topic id, which otherwise the first flush syncs."""
        path = f"{self.directory}/{PARTITION_METADATA}"
        if self.disk.exists(path):
            self.disk.open(path).fdatasync()
            self.disk.fsync_directory(self.directory)
            self.disk.fsync_directory()

    def _empty_files(self, removed: SegmentList, first: Segment) -> None:
        if LOCAL_START in self.markers:
            self.disk.fsync_directory(self.directory)  # segments that left earlier must not come back alone
        self.markers.add(EMPTYING)
        self._remove_all(removed)
        if LOCAL_START in self.markers:
            self.disk.fsync_directory(self.directory)  # old segments without these files would move the start
            self.markers.remove(LOCAL_START)
        first.cut_file()

    def _remove_all(self, segments: SegmentList) -> None:
        self.share.drop(self.disk)
        self._forget_recent_epochs()
        segments.remove_from(0, self.markers)
        self._append_times.remove()
        self.snapshots.remove_after(-1)

    def restarting_after_remote(
        self,
        offset: int,
        now_ms: int,
        changed: Callable[[int], None] = lambda end: None,
        *,
        log_start_offset: int,
        epochs: Sequence[tuple[int, int]],
        producers: bytes,
    ) -> Steps[None]:
        """Remove everything, and go on at `offset`. The bucket has the records from `log_start_offset` up to there.

        `epochs` are theirs, and `producers` is the snapshot at `offset`, or nothing. A crash on the way leaves the old
        log or an empty one. Raises CorruptSnapshot before any change.
        """
        with self._changing():
            states = ProducerStates(offset)
            if producers:
                states = yield from self._wait(partial(ProducerStates.from_snapshot, producers, offset))
            start, known = min(log_start_offset, offset), LeaderEpochs(list(epochs))
            known.truncate_from_end(offset)
            known.truncate_from_start(start)
            first = last = empty_segment(self.disk, self.directory, start, self.config, now_ms)
            if start < offset:
                last = empty_segment(self.disk, self.directory, offset, self.config, now_ms)
            on_disk = self._emptying(first)
            self._become_empty(last, start)
            self.epochs, self.producers = known, states
            changed(offset)
            yield from on_disk
            yield from self._write_files(partial(self._write_remote_state, first, last))
            yield from self._make_durable(offset)
            self.recovery_point = offset

    def _write_remote_state(self, first: Segment, last: Segment) -> None:
        self._write_epochs(self.epochs)
        self.snapshots.take(self.producers)
        self.disk.open(self.snapshots.path(last.base_offset)).fdatasync()
        if last is not first:
            self.markers.add(LOCAL_START, last.base_offset)
            self.disk.fsync_directory(self.directory)
            last.cut_file()
            first.remove()

    def _write_epochs(self, epochs: LeaderEpochs) -> None:
        if (flush := self._flush) is not None:
            flush.forget_epochs()
        self.disk.write_file(f"{self.directory}/{LEADER_EPOCHS}", epochs.to_file())

    def regaining_start(self, offset: int, epochs: Sequence[tuple[int, int]]) -> Steps[None]:
        """The bucket has the records from `offset` up to the first segment, and the log had forgotten them.

        `epochs` are those of both tiers.
        """
        with self._changing():
            known, markers = LeaderEpochs(list(epochs)), self.markers
            yield from self._write_files(
                partial(self._write_epochs, known),
                # After a crash, the marker of the local start would make the old start look ordered.
                partial(markers.move, DOUBTED_START, self.log_start_offset),
                markers.sync,
                partial(markers.add, LOCAL_START, self._segments[0].base_offset),
                markers.sync,
            )
            self.log_start_offset, self.epochs = offset, known
            yield from self._make_durable(self.log_end_offset)
            markers.move(DOUBTED_START, 0)

    def _end_at(self, offset: int) -> None:
        self.generation += 1
        self.log_end_offset = self.fresh_from = self._aging_until = offset
        self.recovery_point = min(self.recovery_point, offset)
        self.share.rewound(offset)
        self.epochs.truncate_from_end(offset)

    @contextmanager
    def _changing(self) -> Generator[None, None, None]:
        assert not self.is_changing
        self.is_changing, generation = True, self.generation
        try:
            yield
        except StorageError as error:
            if not error.is_shortage or generation == self.generation:
                raise
            # The files may differ from the memory now, so the log needs recovery even after a mere shortage.
            raise Unreadable(self.disk.directory, f"{self.directory}/", OSError(errno.EIO, str(error))) from error
        finally:
            self.is_changing = False
            if self.checkpoints is not None:
                self.checkpoints.unpin()

    def _wait(self, work: Callable[[], T]) -> Steps[T]:
        """Raises WireError if the log was abandoned meanwhile."""
        result: T = yield work
        _ = self.active
        return result

    def _write_files(self, *works: Work) -> Steps[None]:
        yield from self._wait(lambda: [work() for work in works])

    def _pin(self, pin: Pin) -> Work:
        return _nothing if self.checkpoints is None else self.checkpoints.pin(pin)

    def _make_durable(self, end: int, files: Sequence[File] = ()) -> Steps[None]:
        """This comes before new batches are written. Otherwise old batches could come back after new ones."""
        yield from self._write_files(*(file.fdatasync for file in files), self.markers.sync)
        self._new_files = False
        cleaned = min(end, self._segments[-1].base_offset)
        yield from self._write_files(self._pin(Pin(self.log_start_offset, end, end, cleaned)))

    # Rewinds of a log that no event loop uses

    def truncate_to(self, offset: int, now_ms: int) -> int:
        """Returns the new end."""
        finish(self.truncating(offset, now_ms))
        return self.log_end_offset

    def truncate_fully_and_start_at(self, offset: int, now_ms: int) -> None:
        finish(self.restarting(offset, now_ms))

    # The log's start

    def advance_log_start(self, offset: int) -> Removal:
        """Readers can no longer get records before `offset`. Returns the removal of the segments that are entirely
        before it.

        Their files are renamed a few at a time. The next start removes those that are left.
        """
        removal = Removal(self.disk)
        if offset > self.log_start_offset:
            self.log_start_offset = offset
            self.epochs.truncate_from_start(offset)
            removal = self._drop_segments(offset)
        return removal

    def advance_local_start(self, offset: int) -> Removal:
        """The bucket has the segments before `offset`. Returns their removal.

        The caller has made the snapshot at `offset` durable, and after it the marker. At most `SEGMENTS_AT_ONCE` go.
        """
        assert self._segments.number_of(offset) <= SEGMENTS_AT_ONCE
        assert offset in self.markers.offsets(LOCAL_START)
        self.markers.remove(LOCAL_START, before=offset)
        return self._drop_segments(offset)

    def _drop_segments(self, offset: int) -> Removal:
        removal, count = Removal(self.disk), self._segments.number_of(offset)
        for _ in range(min(count, SEGMENTS_AT_ONCE)):
            removal.files += self._segments.pop(0).mark_deleted()
        self.snapshots.remove_before(self._segments[0].base_offset)
        self._append_times.remove(end=self._segments[0].base_offset)
        if count > SEGMENTS_AT_ONCE:
            removal.rest = self._drop_more_segments
        return removal

    def _drop_more_segments(self) -> Removal:
        return self._drop_segments(self.log_start_offset) if self.is_as_in(self.generation) else Removal(self.disk)

    def retained_from(self, high_watermark: int, now_ms: int) -> int:
        """The log's start after retention. Segments that are not replicated yet stay."""
        expired = expired_with_remote_part if self.has_remote_part else expired_segments
        count = expired(self._segments, self.config, high_watermark, self.log_end_offset, now_ms)
        if not count:
            return self.log_start_offset
        if count == len(self._segments):
            return self.log_end_offset
        return max(self._segments[count].base_offset, self.log_start_offset)

    def go_on_in(self, copy: PartitionLog, directory: str) -> Removal:
        """Continue in the files of a copy in another log directory, which ends where this log does. Its folder has just
        been renamed to `directory`.

        Returns the removal of the segments that are entirely before this log's start.
        """
        self.generation += 1
        start_offset, self.log_start_offset = self.log_start_offset, copy.log_start_offset
        self.disk, self.directory, self._segments = copy.disk, directory, copy._segments
        for segment in self._segments:
            segment.moved_to(directory)
        self.snapshots.abandon()
        self.snapshots = copy.snapshots
        self.snapshots.moved_to(directory)
        self.markers = copy.markers
        self.markers.directory = directory
        self._append_times = copy._append_times
        self._append_times.directory = directory
        self._recent_epoch = -1
        self.recovery_point, self.accepted_gaps = copy.recovery_point, copy.accepted_gaps
        self._unsynced = [directory + path[len(copy.directory) :] for path in copy._unsynced]
        self._new_files = self._new_folder = self.epochs.dirty = True
        return self.advance_log_start(start_offset)

    def replace_segments(self, old: Sequence[Segment], new: Segment) -> None:
        """`new` has replaced the neighbouring segments `old`. Readers of the old segments can continue."""
        self._segments.replace(old, new)
        end_offset = self._segments.end_of(self._segments.number_of(new.base_offset), self.log_end_offset)
        self.snapshots.remove_between(new.base_offset, end_offset)
        new.appended_ms = max(each.appended_ms for each in old)
        self._append_times.remove(new.base_offset, end_offset, keeps_latest=True)


def _nothing() -> None:
    """No work."""
