"""Records for a reader. Those that may come from the disk are checked first, and new ones are sent as they are."""

from __future__ import annotations

import sys
from contextlib import suppress
from copy import copy
from typing import Final, Protocol

from barnabas.protocol.records.batch import LENGTH_OFFSET, LOG_OVERHEAD
from barnabas.storage.disk import cached_reads
from barnabas.storage.disk.disk import LOADED_AT_ONCE, LogSlice
from barnabas.storage.disk.waiting import WouldBlock, without_waiting
from barnabas.storage.segments.checked_batches import USUAL_FOR_ONE, CheckedBatches, CorruptBatch
from barnabas.storage.segments.segment import Segment

_MAX_ON_LOOP: Final = 4 << 20
_MAX_BATCHES_ON_LOOP: Final = 1000
"""Either takes about a millisecond to check. Usual batches count for less."""
_REMEMBERED: Final = 16
"""Checked ranges of a segment. A share group comes back to its range for every few records."""


class _Log(Protocol):
    """What a slice needs of its `PartitionLog`."""

    generation: int
    fresh_from: int
    log_end_offset: int

    @property
    def segments(self) -> tuple[Segment, ...]: ...
    def checked_batches(self, segment: Segment, offset: int = 0) -> CheckedBatches: ...


class SegmentSlice(LogSlice):
    """`read` ends before a corrupt batch, and raises CorruptBatch if that is the first one."""

    __slots__ = ("_batches", "_first", "_generation", "_log", "_segment")

    def __init__(self, log: _Log, segment: Segment, first_offset: int, position: int, size: int) -> None:
        self.file = file = segment.file()
        self.fd, self.offset, self.size = file.fd, position, size
        self._log, self._generation, self._segment, self._first = log, log.generation, segment, first_offset
        self._batches: CheckedBatches | None = None
        if first_offset < log.fresh_from:
            self._batches = log.checked_batches(segment, first_offset)

    @property
    def trusted_bytes(self) -> int:
        if self._batches is None:
            return self.size
        ends = (
            positions.stop
            for offsets, positions in self._segment.checked
            if self._first in offsets and self.offset in positions
        )
        return min(max(ends, default=self.offset) - self.offset, self.size)

    @property
    def appended_ms(self) -> int:
        return self._segment.appended_ms

    @property
    def is_corrupt(self) -> bool:
        return self.offset in self._segment.corrupt_positions

    def try_read(self) -> memoryview | None:
        if self._batches is not None:
            return self._check_cached()
        if (data := self.file.try_read(self.offset, self.size)) is None:
            self.distrust()
        return data

    def is_cached(self) -> bool:
        """Shortens old records to the whole batches that have passed the check."""
        if self._batches is None:
            if not (is_cached := super().is_cached()):
                self.distrust()
            return is_cached
        if data := self._check_cached():
            self.size = len(data)
        return bool(data)

    def _check_cached(self) -> memoryview | None:
        """None if `read` would hold up the event loop, or raise."""
        header = self.file.try_read(self.offset, LOG_OVERHEAD) if self.file.knows_cache else None
        first_size = 0 if header is None or not self.file.knows_cache else int.from_bytes(header[LENGTH_OFFSET:])
        max_batches = _MAX_BATCHES_ON_LOOP * (1 if len(self._segment.gap_index) else USUAL_FOR_ONE)
        if self.size <= min(_MAX_ON_LOOP, first_size * max_batches) and super().is_cached():
            with suppress(CorruptBatch, WouldBlock):
                return without_waiting(self.read, _MAX_BATCHES_ON_LOOP)
        return None

    def distrust(self) -> None:
        """The system reads ahead, so later records may be from the disk even if they are cached."""
        log = self._log
        if self._batches is None and cached_reads.read_cached is not None and self._segment in log.segments:
            log.fresh_from = log.log_end_offset
            self._batches = log.checked_batches(self._segment, self._first)

    def read(self, max_batches: int = sys.maxsize) -> memoryview:
        if self._batches is None:
            return super().read()
        batches = copy(self._batches)
        if data := self._read_first(batches, self.size, max_batches):
            self._passed(batches.next_offset, len(data))
        return data

    def load(self) -> None:
        if self._batches is None:
            super().load()
            return
        batches = copy(self._batches)
        is_last = self.size <= LOADED_AT_ONCE
        size, next_offset = len(self._read_first(batches, min(self.size, LOADED_AT_ONCE))), batches.next_offset
        with suppress(CorruptBatch):  # the next fetch begins with it
            while 0 < size < self.size and not is_last:
                is_last = self.size - size <= LOADED_AT_ONCE
                count = len(batches.read(min(self.size - size, LOADED_AT_ONCE)))
                if not 0 < count <= self.size - size:  # the slice ends within that batch
                    break
                size, next_offset = size + count, batches.next_offset
        self.size = size if self._generation == self._log.generation else 0
        if self.size:
            self._passed(next_offset, size)

    def _read_first(self, batches: CheckedBatches, max_bytes: int, max_batches: int = sys.maxsize) -> memoryview:
        if self.is_corrupt:
            raise CorruptBatch(self.file.path, self.offset)
        try:
            data = batches.read(max_bytes, max_batches)
            if self.size and batches.position - len(data) != self.offset:
                batches.refuse(self.offset)
        except CorruptBatch:
            if self._generation != self._log.generation:
                return memoryview(b"")
            raise
        return data

    def _passed(self, next_offset: int, size: int) -> None:
        """The first `size` bytes are sound, and end at this offset."""
        if self._generation == self._log.generation:
            checked = range(self._first, next_offset), range(self.offset, self.offset + size)
            self._segment.checked = (checked, *self._segment.checked)[:_REMEMBERED]
        self.read_ahead()
