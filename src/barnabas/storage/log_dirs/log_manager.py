"""Finds, loads, creates, deletes and closes a broker's logs, in all its log directories.

If a disk fails, its directory goes offline with all its logs (`mark_offline`), and the others go on. Work that may wait
for a disk is an object with a `run()` for a thread (`LogLoad`, `Checkpoint`, `Removal`), or raises WouldBlock
(`storage/disk/waiting.py`). Everything else is called from one thread.
"""

from __future__ import annotations

import errno
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial

from msgspec.structs import replace

from barnabas.protocol.types import ZERO_UUID, TopicPartition
from barnabas.storage.config import MAX_LONG, LogConfig
from barnabas.storage.disk.checkpoint import (
    CLEANER_OFFSETS,
    HIGH_WATERMARKS,
    LOG_START_OFFSETS,
    META_PROPERTIES,
    PARTITION_METADATA,
    RECOVERY_POINTS,
    format_partition_metadata,
)
from barnabas.storage.disk.disk import Disk, StorageError, Unreadable
from barnabas.storage.disk.folder_names import DELETED, STRAY, partition_of
from barnabas.storage.disk.journal import JOURNAL_BYTES
from barnabas.storage.disk.log_directory import LogDirectory, Pin, WrongDirectory
from barnabas.storage.disk.markers import (
    LOST_RECORDS,
    MOVING_TO,
)
from barnabas.storage.disk.waiting import Steps, Work, wait_for
from barnabas.storage.log.blocking_work import Checkpoint, Removal, Write
from barnabas.storage.log.journal_share import JournalShare
from barnabas.storage.log.partition_log import CheckpointEntries, PartitionLog
from barnabas.storage.log.recovery import open_log
from barnabas.storage.log.verdict import Findings, Verdict, judge
from barnabas.storage.log_dirs.loading import LogLoad
from barnabas.storage.log_dirs.moved_logs import left_behind
from barnabas.storage.log_dirs.stray_logs import make_way, take_back, wanted_again

_SYNC_ALL_ABOVE = 32
_MAX_PREFERRED = 100_000
"""The number of directories to remember for logs that do not exist. Clients may name topics that never will."""


class LogManager:
    """The logs of one broker by topic and partition.

    - A partition has at most one log here, and `_logs` and `_dir_of` have the same keys.
    - A log that is found on disk is first `_unloaded`. `add` makes it `_unused`, and `use` gives it to a replica.
      `withdraw` takes it back for a repair.
    - A directory's checkpoints also keep the entries of logs that are not loaded yet or are missing. Otherwise a crash
      during startup would erase the evidence of a loss.
    - A recovery point in a checkpoint must not exceed what its log has synced. So a rewind lowers the entry first
      (`_pin`), and so does `add` if recovery has shortened the log.
    """

    def __init__(self, disks: Sequence[Disk], journal_bytes: int = JOURNAL_BYTES) -> None:
        self.directories = [LogDirectory(disk, journal_bytes) for disk in disks]
        self.on_corruption: Callable[[PartitionLog], None] | None = None
        """See `PartitionLog.on_corruption`."""
        self._logs: dict[TopicPartition, PartitionLog] = {}
        self._dir_of: dict[TopicPartition, LogDirectory] = {}
        self._unloaded: dict[TopicPartition, LogDirectory] = {}
        """Logs that are not added yet. Their entries in the checkpoints stay."""
        self.missing: dict[TopicPartition, Findings] = {}
        """Logs that a checkpoint names, but whose folder is gone or foreign. The checkpoint's sync made their folders
        durable. They stay in the checkpoint until the controller knows of the loss.
        """
        self._changed: set[LogDirectory] = set(self.directories)
        """Those that have gained or lost a log since `record_new_logs`."""
        self._left: dict[TopicPartition, LogDirectory] = {}
        """The old directories of logs that have moved. Their old folders may still count after a crash."""
        self._cleaned: dict[TopicPartition, int] = {}
        """The offsets up to which logs were cleaned."""
        self._decided_starts: dict[TopicPartition, int] = {}
        """The new starts of logs, which take effect once they are on disk."""
        self.loaded: set[TopicPartition] = set()
        """Logs that this process has not created. A directory that is offline may have newer ones."""
        self._unused: set[TopicPartition] = set()
        """Those of them that no replica has taken yet."""
        self.failed_in: dict[TopicPartition, bytes] = {}
        """The ids of the directories that replicas were using when their disks failed."""
        self._preferred: dict[TopicPartition, LogDirectory] = {}
        """The directories in which logs that do not exist yet are to be created (`prefer`), oldest wish first."""

    @property
    def online(self) -> list[LogDirectory]:
        return [directory for directory in self.directories if directory.offline is None]

    def directory_of(self, log: PartitionLog) -> LogDirectory:
        return self._dir_of[log.topic, log.partition]

    def open(self, cluster_id: str | None, node_id: int) -> None:
        """Lock the directories for this process. Raises DirectoryLocked or WrongDirectory, and StorageError if none
        works.
        """
        try:
            self._open(cluster_id, node_id)
        except BaseException:
            for directory in self.directories:
                directory.close(None)
            raise

    def _open(self, cluster_id: str | None, node_id: int) -> None:
        for directory in self.directories:
            directory.open(cluster_id, node_id)
        ids = [directory.directory_id for directory in self.directories if directory.directory_id != ZERO_UUID]
        if len(set(ids)) < len(ids):
            paths = ", ".join(directory.path for directory in self.directories)
            raise WrongDirectory(f"two of {paths} have the same directory id: one is a copy of the other")
        if self.directories and not self.online:
            raise _refusal("; ".join(str(d.offline) for d in self.directories))

    @property
    def previous_broker_epoch(self) -> int:
        """The broker epoch of the last clean shutdown. -1 if a directory was not closed cleanly, or if they differ."""
        epochs = {directory.previous_broker_epoch for directory in self.directories}
        return epochs.pop() if len(epochs) == 1 else -1

    # Loading

    def plan_loading(
        self,
        config_of: Callable[[str], LogConfig],
        now_ms: int,
        failed: Callable[[LogDirectory, StorageError], object],
        assigned_directory: Callable[[str, int], bytes | None] = lambda topic, partition: None,
    ) -> Steps[list[LogLoad]]:
        """The logs to open. `config_of` returns a topic's configuration.

        `failed` is called for each directory whose disk fails, and takes it offline. `assigned_directory` returns the
        id of the directory that should have a partition's log, if that is known.
        """
        loads: list[LogLoad] = []
        for directory in self.online:
            try:
                loads += _loads(directory, (yield directory.partition_folders), config_of, now_ms)
            except StorageError as error:
                failed(directory, error)
        self._record_missing(self.online, loads)
        try:
            for load, topic_id, mark in (yield partial(left_behind, loads, assigned_directory)):
                yield partial(load.directory.mark, load.folder, topic_id, mark)
                loads.remove(load)
        except StorageError as error:
            failed(next(each for each in self.directories if each.path == error.directory), error)
        for load in loads:
            if load.directory.offline is None:
                self._unloaded[load.topic, load.partition] = load.directory
        return loads

    def plan_return(
        self,
        directory: LogDirectory,
        folders: Iterable[tuple[str, str, int]],
        config_of: Callable[[str], LogConfig],
        now_ms: int,
    ) -> list[LogLoad]:
        """The logs to open in a directory that works again. `folders` are its `partition_folders`."""
        loads = _loads(directory, folders, config_of, now_ms)
        self._record_missing([directory], loads)
        for load in loads:
            if not self.is_used(load.topic, load.partition):  # else another directory may have a newer log
                self._unloaded[load.topic, load.partition] = directory
        return loads

    def _record_missing(self, directories: Iterable[LogDirectory], loads: Iterable[LogLoad]) -> None:
        found = {(load.topic, load.partition) for load in loads}
        for directory in directories:
            for key, offset in directory.high_watermarks.items():
                closed_at = directory.recovery_points.get(key) if directory.clean else None
                reached = max(offset, directory.recovery_points.get(key, 0))
                self.missing[key] = Findings(reached=reached, last_end=closed_at, has_lost_end=True)
        self.missing = {key: each for key, each in self.missing.items() if key not in found}

    def bring_back(self, failed: LogDirectory, returned: LogDirectory) -> None:
        """Use a directory again. `returned` takes the place of the object that failed, and its logs are added."""
        returned.cordoned = failed.cordoned
        self._changed.add(returned)
        self.directories[self.directories.index(failed)] = returned
        for key, log_dir in self._preferred.items():
            if log_dir is failed:
                self._preferred[key] = returned

    def add(self, load: LogLoad, log: PartitionLog) -> None:
        """`load.run()` returned `log`. Raises WouldBlock, and WrongDirectory if two directories have the log."""
        key = (load.topic, load.partition)
        if key in self._logs:
            raise WrongDirectory(
                f"{load.folder} is both in {self._dir_of[key].path} and in {load.directory.path}: remove one of them"
            )
        starts_later = not log.config.delete and log.log_start_offset > load.directory.log_start_offsets.get(key, 0)
        if starts_later or log.recovery_point < load.directory.recovery_points.get(key, 0):
            self._correct_checkpoints(load.directory, log, cleaned=load.directory.cleaner_offsets.get(key, 0))
        self._keep(key, log, load.directory)
        self.loaded.add(key)
        self._unused.add(key)
        self._unloaded.pop(key, None)
        if key in load.directory.cleaner_offsets:
            self._cleaned[key] = load.directory.cleaner_offsets[key]

    def leave(self, load: LogLoad) -> None:
        """Skip this load, and leave its folder as it is."""
        if self._unloaded.get((load.topic, load.partition)) is load.directory:
            del self._unloaded[load.topic, load.partition]

    def find_wanted_again(
        self, wanted: Callable[[str, int], bytes | None], directories: Sequence[LogDirectory]
    ) -> list[tuple[LogDirectory, str, str]]:
        """Find stray logs that are `wanted` again, for `take_back`. Call it after all logs are added, in a
        thread. `directories` are all of the broker's log directories.

        Finds none while a directory is offline, because that may have the same log. Raises StorageError.
        """
        if any(directory.offline is not None for directory in directories):
            return []
        found: list[tuple[LogDirectory, str, str]] = []
        known = set(self._logs)
        for directory in directories:
            names = wanted_again(directory, lambda *key: None if key in known else wanted(*key))
            known.update(filter(None, map(partition_of, names)))
            found += ((directory, name, folder) for folder, name in names.items())
        return found

    def take_back(
        self, directory: LogDirectory, name: str, folder: str, config_of: Callable[[str], LogConfig], now_ms: int
    ) -> LogLoad:
        """Give a log its old name again, so that it can be opened. Call it in a thread. Raises StorageError."""
        take_back(directory, name, folder)
        topic, partition = partition_of(folder) or ("", -1)
        return LogLoad(directory, folder, topic, partition, config_of(topic), now_ms, knows_start=False)

    def unfinished_removals(self) -> list[Removal]:
        """Folders that an interrupted deletion has left."""
        return [Removal(directory.disk, folders=directory.deleted_folders()) for directory in self.online]

    def _keep(self, key: TopicPartition, log: PartitionLog, directory: LogDirectory) -> None:
        self._logs[key] = log
        self._dir_of[key] = directory
        directory.logs += 1
        self._changed.add(directory)
        log.on_corruption = self.on_corruption
        log.share = JournalShare(directory.journal, log.log_end_offset)
        log.checkpoints = CheckpointEntries(partial(self._pin, directory, key), partial(directory.unpin, key))

    # Single logs

    def __len__(self) -> int:
        return len(self._logs)

    def __iter__(self) -> Iterator[PartitionLog]:
        return iter(self._logs.values())

    def get(self, topic: str, partition: int) -> PartitionLog | None:
        return self._logs.get((topic, partition))

    def use(self, log: PartitionLog) -> None:
        """A replica takes this log, so no other log of the partition can replace it.

        Raises StorageError and WouldBlock.
        """
        if judge(log.findings) is Verdict.INCOMPLETE:
            raise _refusal(f"{log.directory} has lost records, and waits for its repair")
        for kind in MOVING_TO, LOST_RECORDS:
            log.markers.clear(kind)
        self._unused.discard((log.topic, log.partition))

    def withdraw(self, log: PartitionLog, high_watermark: int) -> None:
        """Its replica gives up a corrupt log, and leaves the files as they are."""
        key = (log.topic, log.partition)
        self._dir_of[key].high_watermarks[key] = high_watermark
        self._unused.add(key)
        log.findings = replace(log.findings, last_end=log.log_end_offset)
        log.abandon()

    def plan_reload(self, log: PartitionLog, config: LogConfig, now_ms: int) -> LogLoad:
        """Open a log again that no replica uses. The result goes to `reloaded`."""
        key, directory = (log.topic, log.partition), self.directory_of(log)
        directory.recovery_points[key] = log.recovery_point
        directory.log_start_offsets[key] = max(log.log_start_offset, self._decided_starts.get(key, 0))
        directory.cleaner_offsets[key] = self._cleaned.get(key, 0)
        return LogLoad(directory, log.directory, *key, config, now_ms, before=log.findings)

    def reloaded(self, log: PartitionLog) -> None:
        """This log takes the place of the one with its name. Raises StorageError and WouldBlock."""
        key, directory = (log.topic, log.partition), self.directory_of(log)
        old = self._logs[key]
        if log.recovery_point < old.recovery_point:
            self._correct_checkpoints(directory, log, cleaned=0)
        old.abandon()
        directory.logs -= 1
        self._keep(key, log, directory)
        if log.is_open:
            self._cleaned.pop(key, None)
            self._decided_starts.pop(key, None)

    def is_used(self, topic: str, partition: int) -> bool:
        return (topic, partition) in self._logs and (topic, partition) not in self._unused

    def create(
        self,
        topic: str,
        partition: int,
        topic_id: bytes,
        config: LogConfig,
        now_ms: int,
        *,
        directory_id: bytes = ZERO_UUID,
        is_new: bool = True,
        with_room: Callable[[list[LogDirectory]], list[LogDirectory]] = list,
    ) -> PartitionLog:
        """Create an empty log: in the directory that was chosen for it (`prefer`), or else in that with `directory_id`,
        or else in the one with the fewest logs among those that `with_room` selects.

        `is_new` is False if there may be an older log. Then it may be in a directory that is offline. Raises
        WouldBlock. After a StorageError, the directory in the error must go offline.
        """
        key = (topic, partition)
        directory = self._choose(key, directory_id, with_room, is_new=is_new)
        folder = f"{topic}-{partition}"
        if self._left.get(key) is directory:
            del self._left[key]
            directory.mark(folder, topic_id, DELETED, sync=False)
            directory.logs_made_stray += 1
        self.sync_names()
        self._unloaded.pop(key, None)  # an earlier log of this name may have been moving here
        self.missing.pop(key, None)
        directory.forget(key, lambda other: other in self.missing or self._is_in(directory, other))
        if directory.disk.scan(folder):
            wait_for(partial(make_way, directory, folder))
        directory.disk.make_directory(folder)
        # This is not synced: the first flush does that, and if an empty folder is lost, it is simply created again.
        directory.disk.write_file(f"{folder}/{PARTITION_METADATA}", format_partition_metadata(topic_id), sync=False)
        log = open_log(directory.disk, folder, topic, partition, config, clean=False, now_ms=now_ms)
        log.topic_id = topic_id
        log.sync_with_next_flush(f"{folder}/{PARTITION_METADATA}")
        self._keep(key, log, directory)
        self.loaded.discard(key)
        self._unused.discard(key)
        self._preferred.pop(key, None)
        return log

    def sync_names(self) -> None:
        """No crash may bring back a stray log, once another has its name. Raises WouldBlock."""
        for directory in self.online:
            if directory.has_unsynced_names:
                wait_for(directory.sync_names)

    def prefer(self, topic: str, partition: int, directory: LogDirectory) -> None:
        """Create the partition's log in this directory if this process ever has to create one."""
        self._preferred.pop((topic, partition), None)
        self._preferred[topic, partition] = directory
        if len(self._preferred) > _MAX_PREFERRED:
            del self._preferred[next(iter(self._preferred))]

    def _choose(
        self,
        key: TopicPartition,
        directory_id: bytes,
        with_room: Callable[[list[LogDirectory]], list[LogDirectory]],
        *,
        is_new: bool,
    ) -> LogDirectory:
        online = self.online
        if not online:
            raise _refusal("no log directory is online")
        offline = next((each for each in self.directories if each.offline is not None), None)
        preferred = self._preferred.get(key)
        if preferred in online and (is_new or offline is None):
            return preferred
        for directory in online:
            if directory_id != ZERO_UUID and directory.directory_id == directory_id:
                return directory
        if not is_new and offline is not None:
            raise _refusal(f"the log may be in {offline.path}, which is offline")
        open_ones = [directory for directory in online if not directory.cordoned] or online
        return min(with_room(open_ones) if len(open_ones) > 1 else open_ones, key=lambda directory: directory.logs)

    def cordon(self, listed: Iterable[str]) -> None:
        """Keep new logs out of the directories with these paths, or out of all ("*")."""
        paths = set(listed)
        for directory in self.directories:
            directory.cordoned = "*" in paths or directory.path in paths

    def announce_move(self, log: PartitionLog, target: LogDirectory, recovery_point: int) -> Checkpoint:
        """A complete copy of the log will soon get its name in `target`. Returns the checkpoints that must be written
        there first.
        """
        key = (log.topic, log.partition)
        target.rewinds += 1
        target.expect(key, recovery_point, log.log_start_offset)
        self._unloaded[key] = target
        return Checkpoint(
            [
                (target, RECOVERY_POINTS, self._recovery_points(target), target.rewinds),
                (target, LOG_START_OFFSETS, self._log_start_offsets(target), target.rewinds),
            ]
        )

    def is_announced(self, log: PartitionLog, target: LogDirectory) -> bool:
        """Whether those checkpoints are written, and still right."""
        key = (log.topic, log.partition)
        return target.is_expected(key) and target.log_start_offsets[key] == log.log_start_offset

    def withdraw_move(self, log: PartitionLog, target: LogDirectory) -> None:
        """The log stays where it is."""
        key = (log.topic, log.partition)
        if self._unloaded.get(key) is target:
            del self._unloaded[key]

    def moved(self, log: PartitionLog, target: LogDirectory) -> None:
        """The log is in `target` now. It will be cleaned from its start again."""
        key = (log.topic, log.partition)
        source = self._dir_of[key]
        source.rewinds += 1
        source.logs -= 1
        self._changed.add(source)
        source.expect(key, log.recovery_point, log.log_start_offset)
        self._left[key] = source
        self._unloaded.pop(key, None)
        self._cleaned.pop(key, None)
        self._keep(key, log, target)

    def leave_old_folder(self, log: PartitionLog) -> Removal:
        """After a crash the log would now be found where it has moved to. Returns the removal of its old folder.

        Raises StorageError.
        """
        source = self._left.pop((log.topic, log.partition), None)
        if source is None or source.offline is not None:
            return Removal(log.disk)
        source.rewinds += 1
        folder = f"{log.topic}-{log.partition}"
        marked = source.mark(folder, log.topic_id, DELETED, sync=False)
        return Removal(source.disk, folders=[marked], is_durable=False)

    def claim(self, log: PartitionLog, topic_id: bytes) -> None:
        """Write this topic's id to a log without one. Raises StorageError."""
        path = f"{log.directory}/{PARTITION_METADATA}"
        log.disk.write_file(path, format_partition_metadata(topic_id), sync=False)
        log.topic_id = topic_id
        log.sync_with_next_flush(path)

    def delete(self, log: PartitionLog) -> Removal:
        """Delete a log. Its folder is renamed at once, and the returned object removes it. Raises StorageError."""
        disk = self.directory_of(log).disk
        return Removal(disk, folders=[self._drop(log, DELETED)], is_durable=False)

    def make_stray(self, log: PartitionLog, mark: str = STRAY) -> str:
        """Make a log stray that was never deleted. Its folder stays, under the returned name.

        That name is durable after `sync_names`, or with the next checkpoint. Raises StorageError.
        """
        directory, name = self.directory_of(log), self._drop(log, mark)
        directory.logs_made_stray += 1
        return name

    def _drop(self, log: PartitionLog, mark: str) -> str:
        key = (log.topic, log.partition)
        directory = self._dir_of.pop(key)
        directory.rewinds += 1
        directory.logs -= 1
        self._changed.add(directory)
        self._cleaned.pop(key, None)
        self._decided_starts.pop(key, None)
        del self._logs[key]
        log.abandon()
        if directory.disk.exists(META_PROPERTIES):
            directory.disk.make_directory(log.directory)  # somebody may have removed it already
        return directory.mark(log.directory, log.topic_id, mark, sync=False)

    # Checkpoints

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
            marks = {key: self.missing[key].reached for key in self._missing_from(directory)}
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

    def record_new_logs(self) -> list[StorageError]:
        """Call it after logs were created or removed. Then the next start misses a folder even without a checkpoint."""
        changed, self._changed, errors = self._changed, set(), []
        for directory in filter(changed.__contains__, self.online):
            try:
                directory.record_new_logs([*self._logs_in(directory), *self._missing_from(directory)])
            except StorageError as error:
                errors.append(error)
        return errors

    def _missing_from(self, directory: LogDirectory) -> list[TopicPartition]:
        return sorted(key for key in self.missing if key in directory.high_watermarks)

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
        offsets |= {key: offset for key, offset in self._cleaned.items() if self._dir_of[key] is directory}
        return [(directory, CLEANER_OFFSETS, offsets, directory.rewinds)] if offsets else []

    def _logs_in(self, directory: LogDirectory) -> dict[TopicPartition, PartitionLog]:
        return {key: self._logs[key] for key, log_dir in self._dir_of.items() if log_dir is directory}

    def _is_in(self, directory: LogDirectory, key: TopicPartition) -> bool:
        """Whether the directory has this log, opened or not."""
        return directory in (self._dir_of.get(key), self._unloaded.get(key), self._left.get(key))

    def _pin(self, directory: LogDirectory, key: TopicPartition, pin: Pin) -> Work:
        if key in self._cleaned:
            self._cleaned[key] = min(self._cleaned[key], pin.cleaned)
        self._decided_starts.pop(key, None)
        directory.pin(key, pin)
        return partial(directory.write_pinned, key, {} if directory.has_starts else self._log_start_offsets(directory))

    def _correct_checkpoints(self, directory: LogDirectory, log: PartitionLog, *, cleaned: int) -> None:
        """Recovery has found the log shorter than the checkpoints say. Raises WouldBlock."""
        key = (log.topic, log.partition)
        write = self._pin(directory, key, Pin(log.log_start_offset, log.recovery_point, MAX_LONG, cleaned))
        if not directory.heeds(key):
            wait_for(write)
        directory.unpin(key)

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

    # All logs

    def mark_offline(self, directory: LogDirectory, reason: Exception | str) -> list[PartitionLog]:
        """Stop using a directory. Returns its logs."""
        directory.fail(reason)
        directory.logs = 0
        self._unloaded = {key: log_dir for key, log_dir in self._unloaded.items() if log_dir is not directory}
        self._left = {key: log_dir for key, log_dir in self._left.items() if log_dir is not directory}
        lost = [self._logs.pop(key) for key, log_dir in self._dir_of.items() if log_dir is directory]
        for log in lost:
            if (log.topic, log.partition) not in self._unused:
                self.failed_in[log.topic, log.partition] = directory.directory_id
            self._cleaned.pop((log.topic, log.partition), None)
            self._decided_starts.pop((log.topic, log.partition), None)
            del self._dir_of[log.topic, log.partition]
            log.abandon()
        return lost

    def directory_of_error(self, error: StorageError) -> LogDirectory | None:
        """The directory that failed."""
        for directory in self.directories:
            if directory.path == error.directory:
                return directory
        return None

    def log_of_error(self, error: StorageError) -> PartitionLog | None:
        """The log that is to blame instead of its disk, because one of its files is unreadable or gone."""
        log = self.get(*(partition_of(error.path.partition("/")[0]) or ("", -1)))
        if log is not None and log.disk.directory == error.directory:
            with suppress(StorageError):  # a disk that was unmounted has no file at all
                if (isinstance(error, Unreadable) or error.errno == errno.ENOENT) and log.disk.exists(META_PROPERTIES):
                    return log
        return None

    def release_idle(self) -> int:
        """Close the files of segments that were not used since the last call. Returns their number."""
        return sum(log.release_idle() for log in self._logs.values())

    def close(self, broker_epoch: int, high_watermarks: Mapping[TopicPartition, int], now_ms: int) -> None:
        """Make everything durable, mark the shutdown as clean, and unlock the directories. Call it in a thread."""
        for directory in self.directories:
            if directory.offline is None:
                try:
                    self._close_logs(directory, now_ms)
                except StorageError as error:
                    self.mark_offline(directory, error)
        for failure in self.prepare_checkpoint(high_watermarks).run():
            failed = self.directory_of_error(failure)
            if failed is not None:
                self.mark_offline(failed, failure)
        for directory in self.directories:
            directory.close(broker_epoch)
        self._logs.clear()
        self._dir_of.clear()
        self._cleaned.clear()
        self._decided_starts.clear()

    def _close_logs(self, directory: LogDirectory, now_ms: int) -> None:
        flushes = [(log, log.prepare_close()) for log in self._logs_in(directory).values()]
        wanted = [flush for _, flush in flushes if flush is not None]
        at_once = len(wanted) > _SYNC_ALL_ABOVE
        for flush in wanted:
            if at_once:
                flush.write_only()
            else:
                flush.run()
        if at_once:
            directory.disk.sync()
        for log, last in flushes:
            if last is not None:
                log.complete_flush(last, now_ms)
            log.release()


def _refusal(reason: str) -> StorageError:
    """An error that blames no disk."""
    return StorageError("log.dirs", "", OSError(0, reason))


def _loads(
    directory: LogDirectory,
    folders: Iterable[tuple[str, str, int]],
    config_of: Callable[[str], LogConfig],
    now_ms: int,
) -> list[LogLoad]:
    return [
        LogLoad(directory, folder, topic, partition, config_of(topic), now_ms) for folder, topic, partition in folders
    ]
