"""A segment: a run of the log in one file, named after its base offset, with its indexes beside it.

The log writes only to its last segment, the active one. It keeps the ends of that segment's latest batches in memory
(`Tail`), so that followers and most consumers, which read what was just written, need no search. In other cases the
offset index leads to a place near the batch, and the headers of a few batches are read. An index entry is always
checked against its batch.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from copy import copy
from functools import partial
from threading import Lock
from typing import Final

from barnabas.compiled import compiled
from barnabas.protocol.records.batch import NO_TIMESTAMP, RecordBatch
from barnabas.protocol.records.crc32c import crc32c
from barnabas.storage.config import MAX_LONG, LogConfig
from barnabas.storage.disk.disk import Disk, File
from barnabas.storage.disk.file_kinds import (
    ABORTS_SUFFIX,
    GAP_INDEX_SUFFIX,
    INDEX_SUFFIX,
    LOG_SUFFIX,
    SUFFIXES,
    TIME_INDEX_SUFFIX,
    TXN_INDEX_SUFFIX,
)
from barnabas.storage.disk.waiting import wait_for
from barnabas.storage.disk.write_back import PORTION, begin_writing
from barnabas.storage.producers.state import CompletedTransaction, ProducerStates
from barnabas.storage.segments import scan
from barnabas.storage.segments.append_bounds import AppendBounds
from barnabas.storage.segments.gap_index import GapIndex
from barnabas.storage.segments.index import CorruptIndex, FileIndex, OffsetIndex, TimeIndex
from barnabas.storage.segments.scan import Header
from barnabas.storage.segments.tail import Tail
from barnabas.storage.segments.transaction_index import TransactionIndex, aborted_by

MAX_RELATIVE_OFFSET: Final = (1 << 31) - 1
DELETED_SUFFIX: Final = ".deleted"


def segment_name(directory: str, base_offset: int) -> str:
    """The path of a segment's files without their suffix."""
    return f"{directory}/{base_offset:020d}"


@compiled
class Segment:
    """One segment's files, with what is known about them. `size` is the valid length of the log file in bytes.

    - Bytes beyond `size` do not count. A truncation lowers `size` first, and cuts the file later (`cut_file`).
    - `record_batch` follows each write, so no new index entry points beyond the written batches.
    - The offset index and the time index are hints, which are rebuilt if they contradict a batch. The transaction index
      decides what consumers see, so it has a checksum.
    - Every offset is at most `MAX_RELATIVE_OFFSET` above `base_offset`, because the indexes store 32-bit differences.
    - It has no lock. A thread that searches it while the event loop goes on gets a `twin`.
    """

    __slots__ = (
        "_bytes_since_index",
        "_disk",
        "_file",
        "_index_interval",
        "_is_unsound",
        "_rescan",
        "appended_ms",
        "appended_until_ms",
        "base_offset",
        "bounds",
        "checked",
        "corrupt_positions",
        "created_ms",
        "first_appended_ms",
        "first_timestamp",
        "gap_index",
        "max_timestamp",
        "max_timestamp_offset",
        "name",
        "offset_index",
        "size",
        "suffix",
        "synced",
        "tail",
        "time_index",
        "transaction_index",
        "used",
        "writing_until",
    )

    def __init__(
        self,
        disk: Disk,
        name: str,
        base_offset: int,
        *,
        index_interval: int,
        sizes: Mapping[str, int] | None = None,
        created_ms: int = 0,
        suffix: str = "",
    ) -> None:
        """`sizes` are those of its existing files, by their suffixes."""
        sizes = sizes or {}
        self._disk = disk
        self._file: File | None = None
        """None until `file` opens it, and again after `release` or a rename."""
        self._index_interval = index_interval
        self._bytes_since_index = 0
        """The next batch gets an index entry once this exceeds `index.interval.bytes`."""
        self.name = name
        self.suffix = suffix
        """The suffix of all file names while the files are not valid."""
        self.base_offset = base_offset
        self.size = sizes.get(LOG_SUFFIX, 0)
        self._is_unsound = False
        """Whether a wrong index stays as it is: a rebuild has met a corrupt batch, or this is a read-only twin."""
        self._rescan: _Rescan | None = None
        """The rebuild of the indexes that waits for a thread, or whose result is not yet taken over."""
        self.checked: tuple[tuple[range, range], ...] = ()
        """The offsets and positions that readers have lately found sound."""
        self.corrupt_positions: tuple[int, ...] = ()
        """The positions at which readers have lately found corruption."""
        self.created_ms = created_ms
        """The time when it was created, for records without timestamps."""
        self.appended_ms = 0
        """When a leader last appended records of it whose timestamps were already old, or 0 (`log/append_times.py`)."""
        self.first_appended_ms = 0
        """The first value of `appended_ms`."""
        self.appended_until_ms = 0
        """The folder has this time, which `appended_ms` has not passed."""
        self.first_timestamp: int | None = None
        """The largest timestamp of the first batch. None until it is needed or written."""
        self.max_timestamp: int | None = None
        """The largest timestamp. None until it is needed, and -1 if no record has one."""
        self.max_timestamp_offset = base_offset
        """The last offset of the first batch with the largest timestamp."""
        self.synced = False
        """Whether everything was flushed."""
        self.used = False
        """Whether the files were used since the last search for idle ones."""
        self.writing_until = self.size
        """Up to here, the system was asked to write the log file to the disk."""
        self.tail: Tail | None = None
        """Only for the active segment."""
        self.bounds: AppendBounds | None = None
        """The last result of `append_bounds`, or None if the segment has outdated it."""
        _, offsets, times, transactions, gaps, _ = self.paths()
        self.offset_index = OffsetIndex(disk, offsets, base_offset, sizes.get(INDEX_SUFFIX))
        self.time_index = TimeIndex(disk, times, base_offset, sizes.get(TIME_INDEX_SUFFIX))
        self.transaction_index = TransactionIndex(
            disk, transactions, base_offset, sizes.get(TXN_INDEX_SUFFIX), has_checksum=ABORTS_SUFFIX in sizes
        )
        self.gap_index = GapIndex(disk, gaps, base_offset, sizes.get(GAP_INDEX_SUFFIX))

    def __repr__(self) -> str:
        return f"Segment({self.name}, {self.size} bytes)"

    @property
    def log_path(self) -> str:
        return self.name + LOG_SUFFIX + self.suffix

    @compiled
    def file(self) -> File:
        """The log file, opened if needed. It stays open while a reader has it."""
        self.used = True
        if self._file is None:
            self._file = self._disk.open(self.log_path, create=not self.size)
        return self._file

    def twin(self, *, mends_indexes: bool) -> Segment:
        """A copy with the same files, which one thread may use while the event loop goes on with this one."""
        self.file()
        twin = copy(self)
        twin.offset_index, twin.time_index = self.offset_index.frozen(), self.time_index.frozen()
        twin.transaction_index, twin.gap_index = self.transaction_index.frozen(), self.gap_index.frozen()
        twin._is_unsound, twin._rescan = self._is_unsound or not mends_indexes, None
        return twin

    def release(self) -> None:
        """Close all files. The next use opens them again."""
        for index in self._indexes:
            index.release()
        self._file = None
        if self.tail is not None:
            self.tail.reset(self.tail.offsets[-1], self.size)

    def release_idle(self) -> bool:
        """Forget all checks. Close the files unless they were used since the last call, and return whether it did."""
        self.checked = self.corrupt_positions = ()
        self.transaction_index.forget()
        if self.used or self._file is None:
            self.used = False
            return False
        self.release()
        return True

    def take_unsynced(self) -> list[File]:
        """The files that were written since the last call, for syncing them."""
        if self.synced:
            return []
        self.synced = True
        return [self.file(), *(file for index in self._indexes for file in index.take_unsynced())]

    def sync(self) -> None:
        """Make everything durable, and wait for it."""
        for file in self.take_unsynced():
            file.fdatasync()

    def take_unwritten(self) -> Callable[[], None] | None:
        """If many records were appended since the last call, returns a function that starts writing them to disk. Call
        that function in a thread.
        """
        start, size = self.writing_until, self.size - self.writing_until
        if size < PORTION:
            return None
        self.writing_until, self.bounds = self.size, None
        return partial(begin_writing, self.file(), start, size)

    def unsync(self) -> None:
        """It is unknown whether the files were synced."""
        self.synced = False
        for index in self._indexes:
            index.unsynced = index.exists or not index.IS_OPTIONAL

    def paths(self, suffix: str | None = None) -> list[str]:
        """All files that a segment may have, the log file first. With a suffix, their names under it."""
        suffix = self.suffix if suffix is None else suffix
        return [self.name + kind + suffix for kind in SUFFIXES]

    def change_suffix(self, suffix: str, *, log_last: bool = False) -> list[str]:
        """Rename the files, by default the log file first. Returns their new names."""
        renames = [pair for pair in zip(self.paths(), self.paths(suffix), strict=True) if self._disk.exists(pair[0])]
        for path, new_path in reversed(renames) if log_last else renames:
            self._disk.rename(path, new_path)
        self.suffix, self._file = suffix, None
        for index, path in zip(self._indexes, self.paths()[1:-1], strict=True):
            index.renamed(path)
        return [new_path for _, new_path in renames]

    def moved_to(self, directory: str) -> None:
        """The log's folder has another name now."""
        self.name, self._file, self.bounds = segment_name(directory, self.base_offset), None, None
        for index, path in zip(self._indexes, self.paths()[1:-1], strict=True):
            index.renamed(path)

    @property
    def _indexes(self) -> tuple[FileIndex, ...]:
        """In the order of `paths`."""
        return self.offset_index, self.time_index, self.transaction_index, self.gap_index

    def mark_deleted(self) -> list[str]:
        """Rename the files so that they no longer count, the log file first. Returns the new names."""
        return self.change_suffix(DELETED_SUFFIX)

    def remove(self) -> None:
        """Remove the files, the log file first. An index without a log is deleted at the next start."""
        for path in self.paths():
            self._disk.remove(path)
        self._file = None

    # Writing

    def append_bounds(self, config: LogConfig) -> AppendBounds:
        """How far it may grow with this configuration. Only a late append has another reason for a roll."""
        size, timestamp, clock_ms = config.segment_bytes, MAX_LONG, MAX_LONG
        if self.size:
            first, age = self.read_first_timestamp(), config.max_segment_ms - self.jitter_ms(config)
            if first >= 0:
                timestamp = min(first + age, MAX_LONG)
            else:
                clock_ms = min(self.created_ms + age, MAX_LONG)
            if self._has_full_index(config):
                size = 0
        flushes = config.flush_messages < MAX_LONG or config.flush_ms < MAX_LONG
        flush_size = 0 if flushes else self.writing_until + PORTION
        offset = min(self.base_offset + MAX_RELATIVE_OFFSET, MAX_LONG)
        return AppendBounds(config, size, offset, timestamp, clock_ms, flush_size)

    def _has_full_index(self, config: LogConfig) -> bool:
        limit = config.segment_index_bytes
        return self.offset_index.is_full(limit) or self.time_index.is_full(limit)

    def jitter_ms(self, config: LogConfig) -> int:
        """How much earlier this segment rolls than others, so that they do not all roll at once."""
        jitter_ms = min(config.segment_jitter_ms, config.max_segment_ms)
        return crc32c(self.name.encode()) % jitter_ms if jitter_ms else 0

    @compiled
    def record_batch(self, size: int, last_offset: int, max_timestamp: int) -> None:
        """A batch was written at `self.size`: count it, and add it to the index if it is time."""
        position = self.size
        if not position:
            self.first_timestamp, self.bounds = max_timestamp, None
        if self.max_timestamp is None or max_timestamp > self.max_timestamp:
            self.max_timestamp = max_timestamp
            self.max_timestamp_offset = last_offset
        if self._bytes_since_index > self._index_interval:
            self.offset_index.append(last_offset, position)
            self.time_index.append(self.max_timestamp, self.max_timestamp_offset)
            self._bytes_since_index = 0
            if self.bounds is not None and self._has_full_index(self.bounds.config):
                self.bounds = None
        self._bytes_since_index += size
        self.size = position = position + size
        self.synced = False
        if self.tail is not None:
            self.tail.add(last_offset + 1, position)

    def record_ended(self, producers: ProducerStates, completed: CompletedTransaction | None) -> None:
        """Store the transaction that the last batch has ended, and the producers' new state."""
        if (aborted := aborted_by(producers, completed)) is not None:
            self.transaction_index.append(aborted)

    def record_gap(self, start: int, batch: RecordBatch) -> None:
        """The batch that `record_batch` gets next begins after `start`, where the one before it ends."""
        self.gap_index.append(self.size, start, batch.base_offset, batch.crc)

    def seal(self) -> None:
        """The segment is complete: complete its indexes too."""
        self.complete_time_index()
        for index in self._indexes:
            index.write()
        self.tail = None

    def complete_time_index(self) -> None:
        """Add the largest timestamp to the end of the time index, because retention and searches by time use it."""
        self.bounds = None
        latest = self.read_max_timestamp()
        if latest > self.time_index.last_timestamp:
            self.time_index.append(latest, self.max_timestamp_offset)
            self.synced = False

    # Reading

    def headers(self, position: int = 0) -> Iterator[Header]:
        """The headers of the batches from `position`, where one must start, to the first incomplete batch."""
        return scan.headers(self.file(), position, self.size, self.base_offset, self.base_offset + MAX_RELATIVE_OFFSET)

    def batches(self, position: int = 0) -> Iterator[RecordBatch]:
        """Like `headers`, but with complete batches."""
        return scan.batches(self.file(), position, self.size)

    def find(self, offset: int) -> Header | None:
        """The first batch that ends at `offset` or later, or None."""
        for header in self.headers(self.position_before(offset)):
            if header.last_offset >= offset:
                return header
        return None

    def position_before(self, offset: int) -> int:
        """The position of a batch at or before the one with `offset`. If the index is wrong, it is rebuilt."""
        try:
            return self._indexed_position(offset)
        except CorruptIndex:
            if self._repair_indexes():
                return self._indexed_position(offset)
        with suppress(CorruptIndex):
            return next((at for at in self.offset_index.positions_before(offset) if self._is_before(at, offset)), 0)
        return 0

    def _indexed_position(self, offset: int) -> int:
        position = self.offset_index.lookup(offset)
        if position and not self._is_before(position, offset):
            raise CorruptIndex(f"{self.offset_index.path}: no batch up to offset {offset} at position {position}")
        return position

    def _is_before(self, position: int, offset: int) -> bool:
        header = next(self.headers(position), None) if 0 < position < self.size else None
        return header is not None and header.base_offset <= offset

    def upper_bound(self, position: int) -> int | None:
        """An offset above those of the batches that begin before `position`, if the index has one."""
        entry = self.offset_index.first_from(position)
        return entry[0] if entry is not None and self._is_before(entry[1], entry[0]) else None

    def end_before(self, offset: int) -> int:
        """The end of the last batch that is entirely below `offset`."""
        tail = self.tail
        if tail is not None and offset >= tail.offsets[0]:
            return tail.end_before(offset)
        header = self.find(offset)
        return self.size if header is None else header.position

    def read_timestamps(self) -> None:
        """Afterwards retention, the cleaner and appends get both timestamps without a read."""
        self.read_first_timestamp()
        self.read_max_timestamp()

    def read_first_timestamp(self) -> int:
        """The largest timestamp of the first batch, or -1 if there is no batch or no timestamp."""
        if self.first_timestamp is None:
            first = next(self.headers(0), None)
            self.first_timestamp = NO_TIMESTAMP if first is None else first.max_timestamp
        return self.first_timestamp

    def read_max_timestamp(self) -> int:
        """The largest timestamp, or -1. Afterwards `max_timestamp_offset` is right too."""
        if self.max_timestamp is None:
            latest, offset, position = NO_TIMESTAMP, self.base_offset, 0
            try:
                latest, offset = self.time_index.read_last()
                self._check_times(latest, offset)
                latest, offset = self.time_index.read_last()  # the check may have rebuilt it
                position = self._indexed_position(self.offset_index.read_last()[0])
            except CorruptIndex:
                if self._repair_indexes():
                    return self.read_max_timestamp()
            # Neither index covers the batches after its last entry, so these are scanned.
            for header in self.headers(position):
                if header.max_timestamp > latest and self._has_its_crc(header):
                    latest, offset = header.max_timestamp, header.last_offset
            self.max_timestamp, self.max_timestamp_offset = latest, offset
        return self.max_timestamp

    def _has_its_crc(self, header: Header) -> bool:
        """A corrupt timestamp could hold up retention for ever."""
        return next(scan.batches(self.file(), header.position, header.position + header.size)).verify_crc()

    def offset_before_time(self, timestamp: int) -> int:
        """An offset at or before the first record with this `timestamp` or a later one."""
        try:
            earlier, up_to = self.time_index.lookup(timestamp)
            self._check_times(earlier, up_to)
        except CorruptIndex:
            return self.time_index.lookup(timestamp)[1] if self._repair_indexes() else self.base_offset
        return up_to

    def _check_times(self, timestamp: int, offset: int) -> None:
        """An entry of the time index must have the largest timestamp of the batch with its offset."""
        if timestamp != NO_TIMESTAMP:
            header = self.find(offset)
            if header is None or header.max_timestamp != timestamp:
                raise CorruptIndex(f"{self.time_index.path}: time {timestamp} is not that of offset {offset}")

    # Changing

    def clear_indexes(self) -> None:
        """Empty both indexes, so that they can be rebuilt."""
        self.offset_index.clear()
        self.time_index.clear()
        self._bytes_since_index = 0

    @property
    def has_indexes(self) -> bool:
        """Whether both index files exist and have only complete entries."""
        return self.offset_index.is_whole and self.time_index.is_whole

    def open_end(self) -> bool:
        """Prepare the active segment of a closed log for writing. Reads on from its last index entry.

        Returns False if the indexes or the end of the file are not as after a clean shutdown.
        """
        if not self.has_indexes:
            return False
        last_offset, position = self.offset_index.read_last()
        if position and not self._is_before(position, last_offset):
            return False
        self.max_timestamp, self.max_timestamp_offset = self.time_index.read_last()
        try:
            self._check_times(self.max_timestamp, self.max_timestamp_offset)
        except CorruptIndex:
            return False
        end, tail = position, Tail(self.base_offset, 0)
        for header in self.headers(position):
            if header.position == position:
                tail.reset(header.base_offset, position)
            end = header.position + header.size
            tail.add(header.last_offset + 1, end)
            if header.max_timestamp > self.max_timestamp and self._has_its_crc(header):
                self.max_timestamp, self.max_timestamp_offset = header.max_timestamp, header.last_offset
        self.tail, self._bytes_since_index = tail, end - position
        self.synced = end == self.size
        return self.synced

    def start_over(self) -> None:
        """Forget everything about the file's content. `record_batch` adds it again."""
        self.clear_indexes()
        self.transaction_index.clear()
        self._is_unsound = False
        self.size, self.synced = 0, False
        self.max_timestamp = self.first_timestamp = None
        self.tail = Tail(self.base_offset, 0)

    def start_over_near(self, offset: int) -> int:
        """Like `start_over`, but only from the last indexed batch before `offset` on. Returns its base offset.

        The indexes were synced up to `offset`, and the transaction index is checked. Raises CorruptIndex.
        """
        if not self.has_indexes:
            raise CorruptIndex("an index is missing or cut")
        last_offset, position = self.offset_index.keep_synced(offset)
        latest, latest_offset = self.time_index.keep_synced(last_offset + 1)
        tail, self.max_timestamp, self._is_unsound = Tail(self.base_offset, 0), None, False
        if position:
            header = next(self.headers(position), None) if position < self.size else None
            if header is None or header.last_offset != last_offset or header.max_timestamp > latest:
                raise CorruptIndex(f"the indexes do not describe the batch at position {position}")
            self.size = position + header.size  # a repair of the indexes must not go further
            self._check_times(latest, latest_offset)
            self.read_first_timestamp()
            self.max_timestamp, self.max_timestamp_offset = latest, latest_offset
            tail.reset(header.base_offset, position)
        self.transaction_index.truncate_to(offset)
        self.size, self.tail, self.synced, self._bytes_since_index = position, tail, False, 0
        return tail.offsets[0]

    def _repair_indexes(self) -> bool:
        """An index contradicts a batch. Rebuild both indexes, or return False if the batches are what is corrupt."""
        if self._is_unsound:
            return False
        if self._rescan is None:
            rebuilt = Segment(self._disk, self.name, self.base_offset, index_interval=self._index_interval)
            self._rescan = _Rescan(self.file(), self.size, rebuilt)
        if not self._rescan.is_done:
            wait_for(self._rescan.run)
        rescan, self._rescan = self._rescan, None
        self._is_unsound = rescan.rebuilt.size < rescan.size
        if not self._is_unsound:
            self.offset_index.take_entries(rescan.rebuilt.offset_index)
            self.time_index.take_entries(rescan.rebuilt.time_index)
            if self.size == rescan.size:
                self.max_timestamp = rescan.rebuilt.max_timestamp if self.size else NO_TIMESTAMP
                self.max_timestamp_offset = rescan.rebuilt.max_timestamp_offset
            self.complete_time_index()
        return not self._is_unsound

    def rebuild_indexes(self) -> None:
        """Rebuild both indexes from the log file, whose batches count as good."""
        headers = self.headers()
        self.clear_indexes()
        size, tail, synced = self.size, self.tail, self.synced
        self.size, self.tail, self.max_timestamp = 0, None, None
        for header in headers:
            self.record_batch(header.size, header.last_offset, header.max_timestamp)
        self.size, self.tail, self.synced = size, tail, synced
        self.complete_time_index()

    def cut_at(self, offset: int) -> tuple[int, int]:
        """The size and the end offset without the batches that reach `offset` or beyond."""
        position, end_offset = 0, self.base_offset
        for header in self.headers(self.position_before(offset - 1)):
            if header.last_offset >= offset:
                break
            position, end_offset = header.position + header.size, header.last_offset + 1
        return position, end_offset

    def cut_before(self, offset: int) -> int:
        """Remove those batches, durably, for a log that is not open. The next opening rebuilds the indexes."""
        position, end_offset = self.cut_at(offset)
        for path in self.paths()[1:]:
            self._disk.remove(path)
        self.size = position
        self.file().truncate(position)
        self.file().fdatasync()
        return end_offset

    def truncate_to(self, offset: int) -> int:
        """Forget those batches, and become the active segment. Returns its new end. The files change with `cut_file`
        and the next sync.
        """
        position, end_offset = self.cut_at(offset)
        self.size = position
        self.offset_index.truncate_to_position(position)
        self.gap_index.truncate_to_position(position)
        self.checked, self.corrupt_positions, self._is_unsound, self.bounds = (), (), False, None
        self.time_index.truncate_to(end_offset)
        self.transaction_index.truncate_to(end_offset)
        self.max_timestamp = None
        self.read_max_timestamp()
        self._bytes_since_index = position - self.offset_index.read_last()[1]
        if not position:
            self.first_timestamp = NO_TIMESTAMP
        self.synced = False
        self.tail = Tail(end_offset, position)
        return end_offset

    def cut_file(self) -> None:
        """The log file ends where the segment does, and exists."""
        self.file().truncate(self.size)


class _Rescan:
    """Records a file's batches in `rebuilt`, which has no files, up to the first corrupt one. `run` is for a thread."""

    def __init__(self, file: File, size: int, rebuilt: Segment) -> None:
        self.size, self.rebuilt, self.is_done = size, rebuilt, False
        self._file, self._running = file, Lock()
        self._offsets = range(rebuilt.base_offset, rebuilt.base_offset + MAX_RELATIVE_OFFSET + 1)

    def run(self) -> None:
        with self._running:
            for batch in () if self.is_done else scan.batches(self._file, self.rebuilt.size, self.size):
                if not (
                    batch.base_offset in self._offsets and batch.last_offset in self._offsets and batch.verify_crc()
                ):
                    break
                self.rebuilt.record_batch(batch.size, batch.last_offset, batch.max_timestamp)
                self._offsets = range(batch.next_offset, self._offsets.stop)
            self.is_done = True


def empty_segment(disk: Disk, directory: str, base_offset: int, config: LogConfig, now_ms: int) -> Segment:
    """An active segment that has no file until `cut_file`."""
    segment = Segment(
        disk,
        segment_name(directory, base_offset),
        base_offset,
        index_interval=config.index_interval_bytes,
        created_ms=now_ms,
    )
    segment.tail = Tail(base_offset, 0)
    segment.first_timestamp = segment.max_timestamp = NO_TIMESTAMP
    return segment


def new_segment(disk: Disk, directory: str, base_offset: int, config: LogConfig, now_ms: int) -> Segment:
    """An empty segment, ready for writing; its log file is there."""
    segment = empty_segment(disk, directory, base_offset, config, now_ms)
    segment.cut_file()
    return segment
