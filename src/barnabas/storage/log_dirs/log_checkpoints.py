"""Which directory has which log, and the offsets that the directories' checkpoint files keep for them."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from barnabas.storage.disk.checkpoint import (
    CLEANER_OFFSETS,
    HIGH_WATERMARKS,
    LOG_START_OFFSETS,
    RECOVERY_POINTS,
    TopicPartition,
)
from barnabas.storage.disk.disk import Disk, StorageError
from barnabas.storage.disk.log_directory import LogDirectory
from barnabas.storage.log.blocking_work import Checkpoint, Write
from barnabas.storage.log.partition_log import PartitionLog


class LogCheckpoints:
    """The base class of `LogManager`."""

    def __init__(self, disks: Sequence[Disk]) -> None:
        self.directories = [LogDirectory(disk) for disk in disks]
        self._logs: dict[TopicPartition, PartitionLog] = {}
        self._places: dict[TopicPartition, LogDirectory] = {}
        self._unloaded: dict[TopicPartition, LogDirectory] = {}
        """Logs that are not added yet. Their entries in the checkpoints stay."""
        self.vanished: set[TopicPartition] = set()
        """Logs that a checkpoint names, but that have no folder. The checkpoint's sync made their folders durable.
        They stay in the checkpoint until the controller knows of the loss.
        """
        self._changed: set[LogDirectory] = set(self.directories)
        """Those that have gained or lost a log since `note_new_logs`."""
        self._left: dict[TopicPartition, LogDirectory] = {}
        """The old directories of logs that have moved. Their old folders may still count after a crash."""
        self._cleaned: dict[TopicPartition, int] = {}
        """The offsets up to which logs were cleaned."""
        self._decided_starts: dict[TopicPartition, int] = {}
        """The new starts of logs, which take effect once they are on disk."""

    @property
    def online(self) -> list[LogDirectory]:
        return [directory for directory in self.directories if directory.offline is None]

    def directory_of(self, log: PartitionLog) -> LogDirectory:
        return self._places[log.topic, log.partition]

    def cleaned_offset(self, log: PartitionLog) -> int | None:
        """The offset up to which the log was cleaned, or None if it never was."""
        return self._cleaned.get((log.topic, log.partition))

    def set_cleaned_offset(self, log: PartitionLog, offset: int) -> None:
        """The log was cleaned up to `offset`, durably."""
        self._cleaned[log.topic, log.partition] = offset

    def decide_start(self, log: PartitionLog, offset: int) -> None:
        """The log should start at `offset`. It may do so after `prepare_start_checkpoint`, when `is_start_durable`
        returns True.
        """
        self._decided_starts[log.topic, log.partition] = offset

    def is_start_durable(self, log: PartitionLog, offset: int) -> bool:
        """Whether the log will start at `offset` or later even after a crash."""
        return self.directory_of(log).is_written(LOG_START_OFFSETS, (log.topic, log.partition), offset)

    def prepare_checkpoint(self, high_watermarks: Mapping[TopicPartition, int]) -> Checkpoint:
        """The checkpoints of all recovery points, start offsets, and these high watermarks."""
        checkpoint = Checkpoint()
        for directory in self.online:
            logs = self._logs_in(directory)
            marks = dict.fromkeys(self._vanished_from(directory), 0)
            marks |= self._still_unloaded(directory, directory.high_watermarks)
            marks |= {key: mark for key, mark in directory.high_watermarks.items() if key in logs}  # without a replica
            marks |= {key: high_watermarks[key] for key in logs if key in high_watermarks}
            checkpoint.folders[directory] = [
                log.directory for key, log in logs.items() if log.is_new and key in marks and not directory.names(key)
            ]
            checkpoint.writes += (
                (directory, RECOVERY_POINTS, self._recovery_points(directory), directory.rewinds),
                (directory, LOG_START_OFFSETS, self._log_start_offsets(directory), directory.rewinds),
                (directory, HIGH_WATERMARKS, marks, directory.rewinds),
            )
        return checkpoint

    def note_new_logs(self) -> list[StorageError]:
        """Call it after logs were created or removed. Then the next start misses a folder even without a checkpoint."""
        changed, self._changed, errors = self._changed, set(), []
        for directory in filter(changed.__contains__, self.online):
            try:
                directory.note_new_logs([*self._logs_in(directory), *self._vanished_from(directory)])
            except StorageError as error:
                errors.append(error)
        return errors

    def _vanished_from(self, directory: LogDirectory) -> list[TopicPartition]:
        return sorted(key for key in self.vanished if key in directory.high_watermarks)

    def prepare_start_checkpoint(self, logs: Iterable[PartitionLog]) -> Checkpoint:
        """The checkpoints of start offsets in the directories of `logs`."""
        directories = dict.fromkeys(map(self.directory_of, logs))
        return Checkpoint(
            [(each, LOG_START_OFFSETS, self._log_start_offsets(each), each.rewinds) for each in directories]
        )

    def prepare_cleaner_checkpoint(self, log: PartitionLog) -> Checkpoint:
        """The checkpoint of cleaned offsets in the directory of `log`. One at a time."""
        return Checkpoint(self._write_cleaner_offsets(self.directory_of(log)))

    def _write_cleaner_offsets(self, directory: LogDirectory) -> list[Write]:
        """Does nothing if there is no compacted log."""
        offsets = self._still_unloaded(directory, directory.cleaner_offsets)
        offsets |= {key: offset for key, offset in self._cleaned.items() if self._places[key] is directory}
        return [(directory, CLEANER_OFFSETS, offsets, directory.rewinds)] if offsets else []

    def _logs_in(self, directory: LogDirectory) -> dict[TopicPartition, PartitionLog]:
        return {key: self._logs[key] for key, place in self._places.items() if place is directory}

    def _is_in(self, directory: LogDirectory, key: TopicPartition) -> bool:
        """Whether the directory has this log, opened or not."""
        return directory in (self._places.get(key), self._unloaded.get(key), self._left.get(key))

    def _before_cut(self, key: TopicPartition, directory: LogDirectory, offset: int) -> None:
        """Otherwise a crash in the truncation would look like a loss of records."""
        directory.rewinds += 1
        for name in (RECOVERY_POINTS, HIGH_WATERMARKS, CLEANER_OFFSETS):
            directory.lower(name, key, offset)

    def _rewound(self, key: TopicPartition, log: PartitionLog, directory: LogDirectory) -> None:
        if key in self._cleaned:
            self._cleaned[key] = min(self._cleaned[key], log.active.base_offset)
        self._decided_starts.pop(key, None)
        self._checkpoint_directory(directory)
        directory.lower(HIGH_WATERMARKS, key, log.log_end_offset)

    def _checkpoint_directory(self, directory: LogDirectory) -> None:
        """A log was rewound to before its checkpoint, and must not count as durable up to the old offset."""
        directory.rewinds += 1
        directory.write_offsets(RECOVERY_POINTS, self._recovery_points(directory))
        directory.write_offsets(LOG_START_OFFSETS, self._log_start_offsets(directory))
        for _, name, offsets, _ in self._write_cleaner_offsets(directory):
            directory.write_offsets(name, offsets)

    def _recovery_points(self, directory: LogDirectory) -> dict[TopicPartition, int]:
        points = self._still_unloaded(directory, directory.recovery_points)
        return points | {key: log.recovery_point for key, log in self._logs_in(directory).items()}

    def _log_start_offsets(self, directory: LogDirectory) -> dict[TopicPartition, int]:
        """This includes starts that the first segment's name shows, because earlier segments may come back after a
        power cut.
        """
        starts = self._still_unloaded(directory, directory.log_start_offsets)
        for key, log in self._logs_in(directory).items():
            start = max(log.log_start_offset, self._decided_starts.get(key, 0))
            if start:
                starts[key] = start
        return starts

    def _still_unloaded(
        self, directory: LogDirectory, offsets: Mapping[TopicPartition, int]
    ) -> dict[TopicPartition, int]:
        return {
            key: offset
            for key, offset in offsets.items()
            if directory in (self._unloaded.get(key), self._left.get(key))
        }
