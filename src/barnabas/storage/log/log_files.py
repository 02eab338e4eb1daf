"""The state of one partition's log, and how its files become durable and are closed.

`partition_log.py` adds appending, reading and truncating, and states the invariants.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial

from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.records.batch import RecordBatch
from barnabas.storage.config import LogConfig
from barnabas.storage.disk.checkpoint import LEADER_EPOCHS, LOST_RECORDS, MOVING_TO, RECENT_EPOCHS
from barnabas.storage.disk.disk import Disk, StorageError
from barnabas.storage.log.blocking_work import Flush
from barnabas.storage.log.gaps import ADVICE, Gap
from barnabas.storage.log.leader_epochs import LeaderEpochs
from barnabas.storage.log.local_starts import LocalStarts
from barnabas.storage.log.ordered_start import OrderedStart
from barnabas.storage.log.producer_snapshots import ProducerSnapshots
from barnabas.storage.producers.state import ProducerStates
from barnabas.storage.segments.checked_batches import REMEDY, CheckedBatches, DamagedBatch, ignore_damage
from barnabas.storage.segments.segment import Segment
from barnabas.storage.segments.segment_list import SegmentList


class LogFiles:
    """The base class of `PartitionLog`."""

    __slots__ = (
        "_aging_until",
        "_disk",
        "_flush",
        "_found",
        "_new_files",
        "_new_folder",
        "_noted_epoch",
        "_segments",
        "_unsynced",
        "accepted_gaps",
        "before_cut",
        "config",
        "damage",
        "directory",
        "doubtful_end",
        "epochs",
        "fresh_from",
        "gap",
        "generation",
        "has_lost_records",
        "is_moving",
        "last_flush_ms",
        "local_starts",
        "log_end_offset",
        "log_start_offset",
        "may_have_moved",
        "on_damage",
        "on_rewind",
        "ordered_start",
        "partition",
        "producers",
        "recovery_notes",
        "recovery_point",
        "short_end",
        "snapshots",
        "topic",
        "topic_id",
    )

    def __init__(
        self,
        disk: Disk,
        directory: str,
        topic: str,
        partition: int,
        config: LogConfig,
        *,
        topic_id: bytes,
        segments: SegmentList,
        snapshots: ProducerSnapshots,
        producers: ProducerStates,
        epochs: LeaderEpochs,
        local_starts: LocalStarts,
        log_start_offset: int,
        log_end_offset: int,
        recovery_point: int,
        clean: bool,
        now_ms: int,
    ) -> None:
        self._disk = disk
        self._segments = segments
        self._flush: Flush | None = None
        self._new_files = self._new_folder = not clean
        self._unsynced: list[str] = []
        self._noted_epoch = -1
        self._found: tuple[Segment, int, str] | None = None
        self.directory = directory
        """The partition's folder, relative to the log directory."""
        self.topic = topic
        self.partition = partition
        self.topic_id = topic_id
        """16 bytes, or ZERO_UUID if the folder does not name it."""
        self.config = config
        """The configuration. It may be replaced at any time."""
        self.epochs = epochs
        self.producers = producers
        self.snapshots = snapshots
        self.local_starts = local_starts
        self.ordered_start = OrderedStart(disk, directory)
        self.is_moving = False
        """Whether it is being copied to another log directory, and so keeps the segments that the bucket has too."""
        self.may_have_moved = False
        """Whether its folder has the note of a move, so that another log directory may have a newer copy."""
        self.log_start_offset = log_start_offset
        """The first offset that readers can fetch, from the segments or from the bucket."""
        self.log_end_offset = log_end_offset
        """The offset of the next record."""
        self.recovery_point = recovery_point
        """Everything before it is durable."""
        self.last_flush_ms = now_ms
        self.generation = 0
        """The number of truncations."""
        self.recovery_notes: list[str] = []
        """Descriptions of the repairs that were made when the log was opened."""
        self.doubtful_end: int | None = None
        """Its end when it was opened, if it was empty or shorter than it had been. Files may have been removed."""
        self.short_end: int | None = None
        """The `doubtful_end`, if the log is known to have been longer."""
        self.has_lost_records = False
        """Whether records that a crash cannot take are missing, and no replica has used the log since."""
        self.accepted_gaps: list[Gap] | None = None
        """None until the folder has the list."""
        self.gap: Gap | None = None
        """A gap that is not accepted."""
        self.damage: str | None = None
        """Why it could not be opened. It then has no segments, and only keeps its place in the checkpoints."""
        self.fresh_from = self._aging_until = log_end_offset
        """The records from here on were written so recently that they have not come back from the disk."""
        self.on_damage: Callable[[DamagedBatch], None] = ignore_damage
        """Called in any thread when a reader is refused."""
        self.before_cut: Callable[[int], None] | None = None
        """Called before a truncation, with the offset up to which the records stay."""
        self.on_rewind: Callable[[], None] | None = None
        """Called when the recovery point or the log's start went back, because checkpoints may have higher values."""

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
        if start <= self.ordered_start.doubted:
            return min(start, self.ordered_start.offset)
        if self.local_starts and self.local_starts.offsets[-1] < start:
            return start  # recovery never moves the start of such a log, so 0.3 has ordered it without a file
        return min(start, self.ordered_start.offset) if start == self._segments[0].base_offset else start

    @property
    def size(self) -> int:
        """Bytes of all segments."""
        return self._segments.bytes

    @property
    def disk(self) -> Disk:
        return self._disk

    @property
    def segments(self) -> tuple[Segment, ...]:
        """The segments, oldest first. The last one is being written to."""
        return tuple(self._segments)

    @property
    def active(self) -> Segment:
        """The segment that is being written to. Raises WireError(KAFKA_STORAGE_ERROR) after `abandon`."""
        if not self._segments:
            raise WireError(ErrorCode.KAFKA_STORAGE_ERROR, f"The log {self.directory} is not in use any more.")
        return self._segments[-1]

    @property
    def refusal(self) -> str | None:
        """Why no replica may take this log, and what to do about it."""
        if self.damage is not None:
            return f"{self._disk.directory}: {self.damage}: {REMEDY}"
        return None if self.gap is None else f"{self._disk.directory}/{self.directory} has {self.gap}: {ADVICE}"

    @property
    def found_damage(self) -> str | None:
        """Where a reader was last refused, unless those records may be gone by now."""
        if self._found is not None and (self._found[0] not in self._segments or self._found[1] != self.generation):
            self._found = None
        return self._found and self._found[2]

    def _note_damage(self, segment: Segment, generation: int, damage: DamagedBatch) -> None:
        """Runs in the reader's thread. A reader from before a truncation proves nothing."""
        if generation == self.generation and damage.position not in segment.damaged:
            segment.damaged += (damage.position,)
            self._found = segment, generation, f"{self._disk.directory}/{damage}"
            self.on_damage(damage)

    def checked_batches(self, segment: Segment, offset: int = 0) -> CheckedBatches:
        end_offset = self._segments.end_of(self._segments.number_of(segment.base_offset), self.log_end_offset)
        on_damage = partial(self._note_damage, segment, self.generation)
        return CheckedBatches(segment, offset, end_offset, self.epochs.entries(), on_damage=on_damage)

    # Durability

    @property
    def is_new(self) -> bool:
        """Whether the names of its folder and its first files may not be durable yet."""
        return self._new_folder or (self._flush is not None and self._flush.new_folder)

    def flush_needed(self, now_ms: int) -> bool:
        """Whether a flush is needed now, because of the topic's configuration or a complete segment."""
        unflushed = self.log_end_offset - self.recovery_point
        if unflushed <= 0 or not self._segments:
            return False
        return (
            unflushed >= self.config.flush_messages
            or now_ms - self.last_flush_ms >= self.config.flush_ms
            or self._segments[-1].base_offset > self.recovery_point
        )

    def prepare_flush(self) -> Flush | None:
        """Begin to make everything durable (`blocking_work.py`). None if it is durable, or if a flush is under way.

        Raises StorageError.
        """
        if self._flush is not None or not self._segments:
            return None
        behind = self.recovery_point < self.log_end_offset or not self.active.synced
        if not (behind or self._new_files or self.epochs.dirty):
            return None
        flush = Flush(self._disk, self.directory, self.log_end_offset, self.generation)
        try:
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
        """`flush.run()` has finished."""
        self._flush = None
        self.last_flush_ms = now_ms
        if flush.generation == self.generation:
            self.recovery_point = max(self.recovery_point, flush.offset)

    def flush(self, now_ms: int) -> None:
        """Make everything durable, and wait for it."""
        flush = self.prepare_flush()
        if flush is not None:
            flush.run()
            self.complete_flush(flush, now_ms)

    def _note_epochs(self, coming: Sequence[RecordBatch]) -> None:
        """Until the next flush, nothing else would show recovery that a bit of a batch's epoch has flipped."""
        epochs = LeaderEpochs(self.epochs.entries())
        for batch in coming:
            if batch.leader_epoch >= 0:
                epochs.assign(batch.leader_epoch, batch.base_offset)
        self._noted_epoch, data = -1, epochs.to_file()
        try:
            file = self._disk.open(f"{self.directory}/{RECENT_EPOCHS}", create=True)
        except StorageError as error:
            if not error.is_shortage:
                raise
            self._forget_noted_epochs()  # the next append tries again
        else:
            file.pwritev((data,), 0)
            file.truncate(len(data))
            self._noted_epoch = coming[-1].leader_epoch

    def _forget_noted_epochs(self) -> None:
        self._noted_epoch = -1
        self._disk.remove(f"{self.directory}/{RECENT_EPOCHS}")

    # Closing

    def sync_with_next_flush(self, path: str) -> None:
        """The file at `path` in the log's folder was written, and is not durable yet."""
        self._unsynced.append(path)
        self._new_files = True

    def stay(self) -> None:
        """This folder is still the partition's log, so remove the note of a move. Raises StorageError."""
        if self.may_have_moved:
            self._disk.remove(f"{self.directory}/{MOVING_TO}")
            self._disk.fsync_directory(self.directory)
            self.may_have_moved = False

    def accept_loss(self) -> None:
        """Raises StorageError."""
        if self.has_lost_records:
            self._disk.remove(f"{self.directory}/{LOST_RECORDS}")
            self._disk.fsync_directory(self.directory)
            self.has_lost_records = False

    def release_idle(self) -> int:
        """Close the files of segments that were not used since the last call. Returns their number.

        The records from before that call are no longer fresh.
        """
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
        if self.damage is not None:
            return None
        if self._flush is not None:
            self.take_back(self._flush)
        self.active.complete_time_index()
        begun = self.log_end_offset > self._segments[0].base_offset
        if begun and self.snapshots.take(self.producers):
            self.sync_with_next_flush(self.snapshots.path(self.log_end_offset))
        return self.prepare_flush()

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
            self._flush.abandon()
            self._flush = None  # it holds open files, and this log may stay referenced for a long time
        self._segments.clear()
