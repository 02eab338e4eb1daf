"""Checks whether a folder holds a log that this broker should have, and opens it.

Opening a log repairs it, which may change its files. So the owner of a folder is determined without opening the log.
"""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from barnabas.protocol.types import ZERO_UUID
from barnabas.storage.config import LogConfig
from barnabas.storage.disk.checkpoint import (
    PARTITION_METADATA,
    CorruptCheckpoint,
    differ_in_a_bit,
    format_partition_metadata,
    parse_partition_metadata,
)
from barnabas.storage.disk.disk import Disk, Entry, StorageError, read_replaceable
from barnabas.storage.disk.folder_names import is_segment
from barnabas.storage.disk.log_directory import LogDirectory
from barnabas.storage.log.partition_log import PartitionLog
from barnabas.storage.log.recovery import open_log
from barnabas.storage.log.verdict import Checkpointed, Corruption, Findings


class Unclaimed(msgspec.Struct, frozen=True):
    """A folder that is not the log which this broker should have."""

    topic_id: bytes
    """The id in the folder, or ZERO_UUID if there is none."""
    is_log: bool
    """Whether a broker has written to the folder."""


class LogLoad(msgspec.Struct):
    """One log to open. `run` may be called in any thread. The result goes to `LogManager.add`."""

    directory: LogDirectory
    folder: str
    topic: str
    partition: int
    config: LogConfig
    now_ms: int
    knows_start: bool = True
    """False for a stray log, which the checkpoints have forgotten."""
    uploaded: int | None = 0
    """The bucket has the records before this offset. None if a tiered log may have uploaded any."""
    before: Findings | None = None
    """Set if this process has had the log already."""

    def run(self, corruption: Corruption | None = None) -> PartitionLog:
        """Open the log, and recover it after a crash. Raises StorageError."""
        directory, key = self.directory, (self.topic, self.partition)
        high_watermark, clean = directory.high_watermarks.get(key, -1), directory.clean and self.before is None
        closed_at = directory.recovery_points.get(key, None if high_watermark else 0) if clean else None
        # The start of a log without retention moves only by a rare change of its policy.
        knows_start = (
            self.before is not None or directory.knows_starts or not (self.config.delete or directory.is_inherited)
        )
        checkpointed = Checkpointed(
            recovery_point=directory.recovery_points.get(key, 0),
            start=directory.log_start_offsets.get(key, 0),
            cleaned=directory.cleaner_offsets.get(key, 0),
            high_watermark=high_watermark,
            kept_from=self.uploaded if self.knows_start and knows_start else None,
            last_end=closed_at if self.before is None else self.before.last_end,
        )
        directory.journal.release(self.folder)  # opening removes the markers of its entries
        log = open_log(
            directory.disk,
            self.folder,
            *key,
            self.config,
            clean=clean,
            checkpointed=checkpointed,
            corruption=corruption,
            now_ms=self.now_ms,
        )
        log.release()
        return log

    def run_if(self, topic_id: bytes | None) -> PartitionLog | Unclaimed:
        """Open the log if it belongs to the topic with this id. With None no log is wanted, and nothing is opened.

        Raises StorageError, except for a folder that is not needed.
        """
        if topic_id is None:
            try:
                return self._inspect()
            except StorageError:
                return Unclaimed(ZERO_UUID, is_log=False)
        if topic_id_in(self.directory.disk, self.folder) == topic_id or self._mend_id(topic_id):
            return self.run()
        found = self._inspect()
        return self.run() if found.topic_id == ZERO_UUID and self._may_be_ours(topic_id) else found

    def _mend_id(self, topic_id: bytes) -> bool:
        """Ids are random, so one that is only a bit away is this one. An inherited file has no checksum to tell."""
        path, right = f"{self.folder}/{PARTITION_METADATA}", format_partition_metadata(topic_id)
        text = right.rstrip()
        if is_ours := differ_in_a_bit((read_replaceable(self.directory.disk, path) or b"")[: len(text)], text):
            self.directory.disk.write_file(path, right)
        return is_ours

    def _inspect(self) -> Unclaimed:
        disk = self.directory.disk
        return Unclaimed(topic_id_in(disk, self.folder), is_log=is_log(disk.scan(self.folder)))

    def _may_be_ours(self, topic_id: bytes) -> bool:
        """Whether a folder without a topic id can be the log that is wanted.

        The first flush makes the topic id durable. If it is missing, the machine lost power before any record was
        promised to be durable, and existing records may be from another topic. The file's name is durable
        sooner, with the first high watermark.
        """
        if self.directory.recovery_points.get((self.topic, self.partition)):
            return True
        entries = self.directory.disk.scan(self.folder)
        has_file = any(entry.name.startswith(PARTITION_METADATA) for entry in entries)
        if not has_file and self.directory.high_watermarks.get((self.topic, self.partition)):
            return True
        return not entries or (is_log(entries) and not any(entry.size for entry in entries if is_segment(entry.name)))


def topic_id_in(disk: Disk, folder: str) -> bytes:
    """The id of the topic whose records a folder has, or ZERO_UUID if it is missing. Raises StorageError."""
    data = read_replaceable(disk, f"{folder}/{PARTITION_METADATA}")
    try:
        return ZERO_UUID if data is None else parse_partition_metadata(data)
    except CorruptCheckpoint:
        return ZERO_UUID


def is_log(entries: Sequence[Entry]) -> bool:
    """Whether a folder with these entries has a log, or the beginning of one."""
    return any(is_segment(entry.name) or entry.name.startswith(PARTITION_METADATA) for entry in entries)
