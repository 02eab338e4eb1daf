"""One log directory: its owner, its clean shutdown marker, its checkpoints, and whether it still works.

    meta.properties      cluster, node and directory id; written by `barnabas format` only
    .lock                held while a process uses the directory
    .kafka_cleanshutdown exists only after a clean shutdown, until the directory is used again
    *-offset-checkpoint  one offset for each partition
    new-logs             the logs that no checkpoint names yet; not synced
    journal              recent appends of all logs; only while a broker runs, and after a crash
    repair-state         lost records, and the scrubber's progress

The clean shutdown marker becomes durable only after everything else is. It is durably removed before anything is
written again.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from functools import partial
from threading import RLock
from typing import NamedTuple

from barnabas.protocol.types import ZERO_UUID, TopicPartition
from barnabas.storage.disk.checkpoint import (
    CLEAN_SHUTDOWN,
    CLEANER_OFFSETS,
    HIGH_WATERMARKS,
    LOG_START_OFFSETS,
    META_PROPERTIES,
    NEW_LOGS,
    RECOVERY_POINTS,
    CorruptCheckpoint,
    MetaProperties,
    format_clean_shutdown,
    format_offsets,
    parse_clean_shutdown,
    parse_offsets,
)
from barnabas.storage.disk.disk import Disk, Lock, StorageError, read_replaceable
from barnabas.storage.disk.folder_names import DELETED, mark_of, marked, partition_of
from barnabas.storage.disk.journal import JOURNAL, JOURNAL_BYTES, Journal
from barnabas.storage.disk.journal_replay import replay_journal
from barnabas.storage.disk.legacy import import_directory
from barnabas.storage.disk.repair_state import REPAIR_STATE, RepairState
from barnabas.storage.disk.waiting import wait_for

LOCK_FILE = ".lock"
METADATA_TOPIC = "__cluster_metadata"
_CHECKPOINTS = (RECOVERY_POINTS, HIGH_WATERMARKS, CLEANER_OFFSETS, LOG_START_OFFSETS)


class Pin(NamedTuple):
    """What the checkpoints may say of a log while it is rewound."""

    start: int
    """Exactly this."""
    recovery_point: int
    """At most this, like the next two."""
    high_watermark: int
    cleaned: int

    def entry(self, name: str, offset: int | None) -> int | None:
        """The entry in this checkpoint in place of `offset`. None stands for no entry."""
        if name == LOG_START_OFFSETS:
            return offset if (offset or 0) == self.start else self.start or None
        limits = {RECOVERY_POINTS: self.recovery_point, CLEANER_OFFSETS: self.cleaned}
        return offset and min(offset, limits.get(name, self.high_watermark))


class WrongDirectory(Exception):
    """The directory is not formatted, or belongs to another cluster or node. The message says what to do."""


class LogDirectory:
    """One log directory of a node. After a StorageError it stays offline for good, and keeps the reason.

    If the disk works again, a new object takes its place (`storage/log_dirs/recovered_directory.py`).
    """

    def __init__(self, disk: Disk, journal_bytes: int = JOURNAL_BYTES) -> None:
        self.disk = disk
        self.journal = Journal(disk, journal_bytes)
        self.had_journal = False
        """Whether a crash had left one."""
        self.had_corrupt_journal = False
        """Whether its logs may lack records that were durable only in the journal."""
        self.path = disk.directory
        """Absolute."""
        self.directory_id = ZERO_UUID
        """16 bytes, from `meta.properties`."""
        self.offline: str | None = None
        """Why the directory is not used any more."""
        self.cordoned = False
        """Whether new replicas must go elsewhere (`cordoned.log.dirs`)."""
        self.clean = False
        """Whether the last process that used it shut down cleanly."""
        self.is_inherited = False
        """Whether that process was Apache Kafka or a release without checksums."""
        self.previous_broker_epoch = -1
        """The broker epoch of the process that closed it cleanly."""
        self.logs = 0
        """How many logs it holds."""
        self.notes: list[str] = []
        """Descriptions of the corruption that was found."""
        self.warn: Callable[[str], None] = lambda message: None
        """Gets each warning at once, because a repair may remove the evidence."""
        self.recovery_points: dict[TopicPartition, int] = {}
        self.log_start_offsets: dict[TopicPartition, int] = {}
        self.high_watermarks: dict[TopicPartition, int] = {}
        self.cleaner_offsets: dict[TopicPartition, int] = {}
        """The offsets of the checkpoints when the directory was opened."""
        self.knows_starts = False
        """Whether a log without a start offset among them starts at 0. Apache Kafka leaves more of them out."""
        self.is_new = False
        """Whether no broker has used it since it was formatted."""
        self.repairs = RepairState()
        self._lock: Lock | None = None
        self.rewinds = 0
        """How often a log was rewound or removed. Checkpoint offsets collected before that are stale."""
        self.logs_made_stray = self._synced_strays = 0
        self._pins: dict[TopicPartition, Pin] = {}
        self._writing = RLock()
        self._writers = 0
        self._written: dict[str, Mapping[TopicPartition, int]] = {}

    def __repr__(self) -> str:
        return f"LogDirectory({self.path}, {self.offline or 'online'})"

    def open(self, cluster_id: str | None, node_id: int, *, directory_id: bytes = ZERO_UUID) -> None:
        """Lock the directory for this process, and read its identity and state.

        A `cluster_id` of None matches any cluster, and a `directory_id` of ZERO_UUID matches any directory.

        Raises DirectoryLocked and WrongDirectory. A failing disk only takes the directory offline.
        """
        try:
            self._check_owner(cluster_id, node_id)
            if directory_id not in (ZERO_UUID, self.directory_id):
                raise WrongDirectory(f"{self.path} has a new directory id, so it is on a different disk")
            self._lock = self.disk.lock(LOCK_FILE)
            self._read_checkpoints()
            self.had_journal = self.disk.exists(JOURNAL)
            if not replay_journal(self.disk):
                self.had_corrupt_journal = True
                self._add_warning(f"{self.path}/{JOURNAL} is corrupt, so a power cut may have taken the newest records")
            self.is_inherited = import_directory(self.disk, self.partition_folders(), self._written, self._add_warning)
            self.knows_starts = LOG_START_OFFSETS in self._written and not self.is_inherited
            self.is_new = not self._written
            self._take_clean_mark()
        except StorageError as error:
            self.fail(error)

    def _check_owner(self, cluster_id: str | None, node_id: int) -> None:
        data = self.disk.read_file(META_PROPERTIES)
        if data is None:
            raise WrongDirectory(
                f"{self.path} has no {META_PROPERTIES}: mount its disk, or format it first (barnabas format)"
            )
        try:
            found = MetaProperties.from_file(data)
        except CorruptCheckpoint as error:
            raise WrongDirectory(f"{self.path}/{META_PROPERTIES} is corrupt: {error}") from None
        if cluster_id is not None and found.cluster_id != cluster_id:
            raise WrongDirectory(f"{self.path} belongs to cluster {found.cluster_id}, not to {cluster_id}")
        if found.node_id != node_id:
            raise WrongDirectory(f"{self.path} belongs to node {found.node_id}, not to node {node_id}")
        self.directory_id = found.directory_id

    def _add_warning(self, message: str) -> None:
        self.notes.append(message)
        self.warn(message)

    def _read_checkpoints(self) -> None:
        self.recovery_points = self._read_offsets(RECOVERY_POINTS)
        self.log_start_offsets = self._read_offsets(LOG_START_OFFSETS)
        self.high_watermarks = self._read_offsets(NEW_LOGS) | self._read_offsets(HIGH_WATERMARKS)
        self.cleaner_offsets = self._read_offsets(CLEANER_OFFSETS)
        try:
            self.repairs = RepairState(read_replaceable(self.disk, REPAIR_STATE))
        except CorruptCheckpoint as error:
            self._add_warning(
                f"{self.path}/{REPAIR_STATE} is not used, so earlier losses are no longer reported: {error}"
            )
        missing = [
            name
            for name in (RECOVERY_POINTS, LOG_START_OFFSETS, HIGH_WATERMARKS)
            if not read_replaceable(self.disk, name)
        ]
        if missing and not self.disk.exists(NEW_LOGS) and self.partition_folders():
            risk = "deleted records may be back, and lost ones may go unnoticed"
            self._add_warning(f"{self.path} has logs, but no {', '.join(missing)}: {risk}")

    def _read_offsets(self, name: str) -> dict[TopicPartition, int]:
        """A corrupt file counts as empty. Without start offsets, a log starts with its first segment."""
        data = read_replaceable(self.disk, name)
        if not data:
            return {}
        try:
            offsets = parse_offsets(data)
        except CorruptCheckpoint as error:
            if name != NEW_LOGS:
                risk = "; deleted records may be back" if name == LOG_START_OFFSETS else ""
                self._add_warning(f"{self.path}/{name} is not used: {error}{risk}")
            return {}
        self._written[name] = dict(offsets)
        return offsets

    def _take_clean_mark(self) -> None:
        data = self.disk.read_file(CLEAN_SHUTDOWN)
        if data is not None:
            self.clean = True
            self.previous_broker_epoch = parse_clean_shutdown(data)
            self.disk.remove(CLEAN_SHUTDOWN)
        self.disk.fsync_directory()  # also the checkpoints that a killed process has only renamed

    def fail(self, reason: Exception | str) -> None:
        """Take the directory offline; the first reason counts."""
        if self.offline is None:
            self.offline = str(reason)

    def partition_folders(self) -> list[tuple[str, str, int]]:
        """(folder, topic, partition) of each log in the directory, except the metadata log.

        Folders that cannot be examined are included, because they may be logs.
        """
        found = []
        for entry in self.disk.scan():
            partition = partition_of(entry.name)
            if partition is not None and (entry.is_directory or entry.problem) and partition[0] != METADATA_TOPIC:
                found.append((entry.name, *partition))
        return found

    def deleted_folders(self) -> list[str]:
        """Folders whose removal is not done yet."""
        return self.marked_folders(DELETED)

    def marked_folders(self, *marks: str) -> list[str]:
        """The folders with one of these marks."""
        found = [(entry.name, mark_of(entry.name)) for entry in self.disk.scan() if entry.is_directory]
        return [name for name, mark in found if mark is not None and mark[1] in marks]

    def check_spelling(self, folder: str) -> None:
        """Raises StorageError if this name leads to another topic's folder. The directory itself is sound."""
        alike = [entry.name for entry in self.disk.scan() if entry.name.lower() == folder.lower()]
        if alike and folder not in alike:
            reason = f"{self.path} ignores case, so {folder} cannot be kept beside {alike[0]}: use another topic name"
            raise StorageError("log.dirs", "", OSError(0, reason))

    def mark(self, folder: str, topic_id: bytes, mark: str, *, sync: bool = True) -> str:
        """Rename a partition's folder so that it no longer counts as a log, durably if `sync`. Returns the new name.

        Raises StorageError.
        """
        number = int.from_bytes(topic_id, "big")
        while self.disk.exists(name := marked(folder, number, mark)):
            number = (number + 1) % (1 << 128)
        if sync:
            self.rename(folder, name)
        else:
            self.disk.rename(folder, name)
        return name

    def rename(self, folder: str, name: str) -> None:
        """Rename a folder, durably. Raises StorageError."""
        self.disk.rename(folder, name)
        self.disk.fsync_directory()

    def write_offsets(self, name: str, offsets: Mapping[TopicPartition, int], *, as_of: int | None = None) -> None:
        """Replace a checkpoint, durably, unless it is unchanged. May be called from any thread.

        `as_of` is the value of `rewinds` when the offsets were collected. Nothing is written if it has grown since.
        """
        with self._writing:
            self._writers += 1
            try:
                pinned = {**offsets}
                for key, pin in self._pins.copy().items():
                    if (entry := pin.entry(name, pinned.get(key))) is None:
                        pinned.pop(key, None)
                    else:
                        pinned[key] = entry
                if self._written.get(name) != pinned and as_of in (None, self.rewinds):
                    self.disk.write_file(name, format_offsets(pinned))
                    self._written[name] = pinned
            finally:
                self._writers -= 1

    def pin(self, key: TopicPartition, pin: Pin) -> None:
        """Every checkpoint that is written from now on heeds it."""
        self._pins[key] = pin

    def unpin(self, key: TopicPartition) -> None:
        if key in self._pins:
            self.rewinds += 1
            del self._pins[key]

    def heeds(self, key: TopicPartition) -> bool:
        """Whether the checkpoints on the disk are within the log's pin, and stay so."""
        return not self._writers and all(self._heeds(name, key) for name in _CHECKPOINTS)

    def _heeds(self, name: str, key: TopicPartition) -> bool:
        pin, entry = self._pins.get(key), self._written.get(name, {}).get(key)
        return pin is None or pin.entry(name, entry) == entry

    def write_pinned(self, key: TopicPartition, starts: Mapping[TopicPartition, int]) -> None:
        """In a thread. One write serves all logs that are pinned by then. `starts` stand in for a missing file."""
        with self._writing:
            for name in _CHECKPOINTS:
                if not self._heeds(name, key):
                    self.write_offsets(name, self._written.get(name, starts))

    @property
    def has_starts(self) -> bool:
        return LOG_START_OFFSETS in self._written

    @property
    def has_unsynced_names(self) -> bool:
        """Whether a log was made stray, and a crash could still bring it back."""
        return self._synced_strays < self.logs_made_stray

    def sync_names(self) -> None:
        """In a thread."""
        count = self.logs_made_stray
        self.disk.fsync_directory()
        self._synced_strays = count

    def names(self, key: TopicPartition) -> bool:
        """Whether the checkpoint of high watermarks durably has the log."""
        return key in self._written.get(HIGH_WATERMARKS, {})

    def record_new_logs(self, logs: Iterable[TopicPartition]) -> None:
        """Takes all logs. A power cut that spares the list spares their folders and first segments, because a
        journaling file system keeps new names in order.
        """
        new = {key: 0 for key in logs if not self.names(key)}
        if new != self._written.get(NEW_LOGS, {}):
            self._written[NEW_LOGS] = {}
            try:
                if new:
                    self.disk.write_file(NEW_LOGS, format_offsets(new), sync=False)
                    self._written[NEW_LOGS] = new
            finally:
                if not self._written[NEW_LOGS]:  # a full disk must not keep an outdated list
                    self.disk.remove(NEW_LOGS)

    def expect(self, key: TopicPartition, recovery_point: int, log_start_offset: int) -> None:
        """The next start may find a log here. Until the log is added, the checkpoints get these offsets for it."""
        self.recovery_points[key], self.log_start_offsets[key] = recovery_point, log_start_offset
        for offsets in (self.high_watermarks, self.cleaner_offsets):
            offsets.pop(key, None)

    def is_expected(self, key: TopicPartition) -> bool:
        """Whether the checkpoints durably have these offsets for the log."""
        return all(
            self._written.get(name, {}).get(key) == offsets[key]
            for name, offsets in ((RECOVERY_POINTS, self.recovery_points), (LOG_START_OFFSETS, self.log_start_offsets))
        )

    def is_written(self, name: str, key: TopicPartition, offset: int) -> bool:
        """Whether a checkpoint durably has at least this offset for a log."""
        return self._written.get(name, {}).get(key, 0) >= offset

    def forget_progress(self, key: TopicPartition) -> None:
        """In a thread, before a log moves here. An earlier log of its name may have left entries."""
        with self._writing:
            for name in (HIGH_WATERMARKS, CLEANER_OFFSETS):
                if self._written.get(name, {}).get(key):
                    self.write_offsets(name, {**self._written[name], key: 0})

    def forget(self, key: TopicPartition, is_here: Callable[[TopicPartition], bool]) -> None:
        """A log is about to be created. No checkpoint may keep an entry for an earlier log of the same name.

        A checkpoint with such an entry loses its entries for all logs that are no longer here. Raises WouldBlock.
        """
        if key in self._written.get(NEW_LOGS, {}):
            self.record_new_logs(())  # only the event loop writes this file, and it soon lists the other logs again
        if listing := [name for name in _CHECKPOINTS if key in self._written.get(name, {})]:
            gone = {other for name in listing for other in self._written[name] if other == key or not is_here(other)}
            self.rewinds += 1
            wait_for(partial(self._write_without, listing, gone))

    def _write_without(self, names: Iterable[str], gone: set[TopicPartition]) -> None:
        with self._writing:
            for name in names:
                self.write_offsets(
                    name, {key: offset for key, offset in self._written[name].items() if key not in gone}
                )

    def close(self, broker_epoch: int | None) -> None:
        """Unlock the directory. With a broker epoch, mark the shutdown as clean: everything else must be durable by
        then.
        """
        try:
            self.journal.close(is_clean=broker_epoch is not None and self.offline is None)
            if broker_epoch is not None and self.offline is None:
                self.disk.remove(NEW_LOGS)
                self.disk.write_file(CLEAN_SHUTDOWN, format_clean_shutdown(broker_epoch))
        except StorageError as error:
            self.fail(error)
        if self._lock is not None:
            self._lock.close()
            self._lock = None
