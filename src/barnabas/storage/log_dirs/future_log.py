"""Moves a log to another log directory: a copy catches up, and then replaces the log.

    a/orders-0                 the log, which still takes writes
    b/orders-0.5b1f...-future  the copy, in the other directory

The last step has three parts, and only the second one blocks the event loop:

    last = future.prepare(now_ms)   the copy has everything; on the loop
    last.run()                      syncs the copy, its checkpoints, and a move marker in the old folder; in a thread
    future.change_over(last)        copies newer records, and gives the copy the log's name; on the loop

From then on the log is in b. Its new name becomes durable (`sync_name`, in a thread), and only then is the old folder
marked as deleted (`leave`). If a crash leaves both folders, the move marker says which of them is the log
(`moved_logs.py`).

While the last step runs, nothing else may flush the log. So everything that was promised to be durable is in the copy.
"""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from typing import Final

from barnabas.storage.disk.checkpoint import PARTITION_METADATA, format_partition_metadata
from barnabas.storage.disk.disk import LogSlice
from barnabas.storage.disk.folder_names import FUTURE, marked
from barnabas.storage.disk.log_directory import LogDirectory
from barnabas.storage.disk.markers import (
    MOVING_TO,
)
from barnabas.storage.disk.waiting import Work, WouldBlock, finish, without_waiting
from barnabas.storage.log.blocking_work import Checkpoint, Flush, Removal
from barnabas.storage.log.leader_epochs import LeaderEpochs
from barnabas.storage.log.partition_log import PartitionLog
from barnabas.storage.log.recovery import open_log
from barnabas.storage.log_dirs.log_manager import LogManager
from barnabas.storage.log_dirs.moved_logs import format_move_marker


class LastStep:
    """The syncs that must finish before the copy takes the log's place. `run` runs in a thread."""

    __slots__ = ("_checkpoint", "_forget", "copied", "left")

    def __init__(self, copied: Flush | None, forget: Work, checkpoint: Checkpoint, left: Flush) -> None:
        self.copied: Final = copied
        """The copy's flush. None if all of it is durable."""
        self.left: Final = left
        """The flush of the log in its old directory, including the move marker."""
        self._forget, self._checkpoint = forget, checkpoint

    def run(self) -> None:
        """Raises StorageError."""
        if self.copied is not None:
            self.copied.run()
        self._forget()
        for error in self._checkpoint.run():
            raise error
        self.left.run()


class FutureLog:
    """The future replica of KIP-113: a log's copy in the directory that it moves to.

    The original stays the log until `change_over`. The copy is only appended to, so it `is_stale` once the original is
    truncated. `create` and `append` also run in a thread, one at a time.
    """

    def __init__(self, logs: LogManager, log: PartitionLog, target: LogDirectory) -> None:
        self.target: Final = target
        self.folder: Final = marked(log.directory, int.from_bytes(log.topic_id, "big"), FUTURE)
        self._logs = logs
        self._log = log
        self._generation = log.generation
        self._start = log.segments[0].base_offset
        """The base offset of the first segment when the move began. The copy begins there."""
        self._remote = (log.log_start_offset, log.epochs.entries()) if log.has_remote_part else None
        """The log start offset and the leader epochs of a log with a remote part, which the copy takes over."""
        self._copy: PartitionLog | None = None
        log.is_moving = True

    def create(self, now_ms: int) -> None:
        """Make an empty copy. Raises StorageError."""
        log, disk = self._log, self.target.disk
        disk.remove_tree(self.folder)
        disk.make_directory(self.folder)
        disk.write_file(f"{self.folder}/{PARTITION_METADATA}", format_partition_metadata(log.topic_id))
        copy = open_log(disk, self.folder, log.topic, log.partition, log.config, clean=False, now_ms=now_ms)
        copy.topic_id = log.topic_id
        if self._remote is None:
            copy.truncate_fully_and_start_at(self._start, now_ms)
        else:
            start, epochs = self._remote
            producers = log.snapshots.read(self._start)
            finish(
                copy.restarting_after_remote(
                    self._start, now_ms, log_start_offset=start, epochs=epochs, producers=producers
                )
            )
        self._copy = copy

    @property
    def copy(self) -> PartitionLog:
        """The copy, once it is created."""
        assert self._copy is not None
        return self._copy

    @property
    def is_stale(self) -> bool:
        """Whether the log was truncated since, so that the copy may have records that the log no longer has."""
        return not self._log.is_as_in(self._generation)

    @property
    def lag(self) -> int:
        """How many offsets are still to be copied."""
        end = self._start if self._copy is None else self._copy.log_end_offset
        return max(self._log.log_end_offset - end, 0)

    @property
    def size(self) -> int:
        """Bytes that are copied."""
        return 0 if self._copy is None else self._copy.size

    def next_records(self, max_bytes: int) -> LogSlice | None:
        """The next part to be copied; None if there is none. Raises StorageError and WouldBlock."""
        offset = max(self.copy.log_end_offset, self._log.log_start_offset)
        return self._log.locate(offset, max_bytes, self._log.log_end_offset)

    def append(self, records: LogSlice, now_ms: int) -> None:
        """Copy the records. Raises StorageError, and CorruptRecords if the log is corrupt."""
        self.copy.append_as_follower(records.read(), now_ms, appended_ms=records.appended_ms)
        self.copy.snapshots.write_waiting()
        if (begin_writing := self.copy.active.take_unwritten()) is not None:
            begin_writing()

    def catch_up(self, max_bytes: int, now_ms: int) -> bool:
        """Copy the rest if it is cached and at most `max_bytes`. Returns whether the copy has everything.

        Raises like `append`.
        """
        copied = 0
        with suppress(WouldBlock):
            while (records := without_waiting(self.next_records, max_bytes + 1)) is not None:
                copied += records.size
                data = records.try_read_new() if copied <= max_bytes else None
                if data is None:
                    return False
                self.copy.append_as_follower(data, now_ms, appended_ms=records.appended_ms)
            return True
        return False

    # The last step

    def prepare(self) -> LastStep:
        """The copy has everything. Begin the last step. Raises StorageError."""
        log, copy = self._log, self.copy
        if copy.snapshots.take_on_loop(log.producers):  # also covers records that were deleted
            copy.sync_with_next_flush(copy.snapshots.path(log.producers.end_offset))
        copy.epochs = LeaderEpochs.from_file(log.epochs.to_file())
        copy.epochs.dirty = True
        copy.markers.copy_from(log.markers)
        copied = copy.prepare_flush()
        checkpoint = self._logs.announce_move(log, self.target, copy.log_end_offset)
        log.markers.write(MOVING_TO, format_move_marker(self.target.directory_id), sync=False)
        log.sync_with_next_flush(log.markers.path(MOVING_TO))
        left = log.prepare_flush()
        assert left is not None, "somebody else flushes the log"
        return LastStep(copied, partial(self.target.forget_progress, (log.topic, log.partition)), checkpoint, left)

    def prepared(self, last: LastStep, now_ms: int) -> None:
        """`last.run()` has finished."""
        if last.copied is not None:
            self.copy.complete_flush(last.copied, now_ms)
        self._log.complete_flush(last.left, now_ms)

    def change_over(self) -> Removal | None:
        """The copy has everything again, and becomes the log. Nothing is synced here.

        Returns the removal of the copy's data from before the log's start. Returns None if the log's start has moved
        since `prepare`, which must then be repeated. After a StorageError the log is still in its old directory.
        """
        log = self._log
        if not self._logs.is_announced(log, self.target):
            return None
        folder = log.directory
        self.copy.markers.copy_from(log.markers)
        self.target.disk.rename(self.folder, folder)
        self._logs.moved(log, self.target)
        log.is_moving = False
        return log.go_on_in(self.copy, folder)

    def sync_name(self) -> None:
        """After `change_over`, in a thread: make the log's new place durable. Raises StorageError."""
        self.target.disk.fsync_directory()

    def leave(self) -> Removal:
        """The log's new place is durable. Returns the removal of the old folder. Raises StorageError."""
        return self._logs.leave_old_folder(self._log)

    def discard(self) -> Removal:
        """The log stays where it is. Returns the removal of the copy."""
        self._log.is_moving = False
        self._logs.withdraw_move(self._log, self.target)
        if self._copy is not None:
            self._copy.abandon()
        return Removal(self.target.disk, folders=[self.folder])
