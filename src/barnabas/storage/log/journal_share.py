"""One log's share of its directory's journal (`storage/disk/journal.py`), and how far that makes the log durable.

The journal holds only bytes of a segment. So an append that needs more to be durable needs a flush of the log: the
first one of a segment or a leader epoch, or one after a gap. So does a large one. Later appends go to the journal at
once, and count when that flush has finished too.

A marker in the log's folder makes the entries of one segment count. The log removes it before those bytes change or go,
and so a replay undoes nothing:

- A truncation syncs the segment and removes the marker, before it cuts.
- The marker of a complete segment goes when the recovery point passes it. Compaction and tiered storage wait for that.
- A deleted log takes its marker along. A moved or newly created log has none, and opening a log removes it.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from barnabas.compiled import compiled
from barnabas.storage.config import MAX_LONG
from barnabas.storage.disk.disk import Disk, StorageError
from barnabas.storage.disk.journal import LARGEST_APPEND, Journal, sync_segments


@compiled
class JournalShare:
    __slots__ = ("_marker", "_markers", "_written", "begins", "journal")

    def __init__(self, journal: Journal | None, end_offset: int) -> None:
        self.journal = journal
        """None for a log that no `LogManager` has."""
        self.begins = end_offset
        """Each append from this offset on is in the journal. Only a flush makes the earlier ones durable."""
        self._written = 0
        self._marker = ""
        """The one for new entries, if there is one."""
        self._markers: Final[dict[str, int]] = {}
        """All that exist, each with the offset at which its segment ends."""

    @compiled
    def add(self, position: int, data: Sequence[memoryview], size: int) -> bool:
        """These bytes were appended to the active segment. Returns whether the journal has taken them."""
        journal = self.journal
        if journal is None or not self._marker or size > LARGEST_APPEND:
            return False
        return journal.add(self._marker, position, data, size)

    def mark(self, segment_name: str, size: int, now_ms: int) -> bool:
        """The journal has not taken an append. Returns whether there is a new marker, which a flush must sync."""
        journal = self.journal
        if journal is None or self._marker or size > min(LARGEST_APPEND, journal.room):
            return False
        marker = journal.new_marker(segment_name, now_ms)
        try:
            journal.disk.open(marker, create=True).close()
        except StorageError as error:
            journal.on_failed_marker(error)
            return False  # the append has succeeded, and its flush meets a failed disk itself
        self._marker, self._markers[marker] = marker, MAX_LONG
        return True

    @compiled
    def written(self, end_offset: int) -> None:
        """The journal has synced the entries up to this offset."""
        self._written = end_offset

    @compiled
    def durable_offset(self, recovery_point: int) -> int:
        return self._written if self.begins <= recovery_point < self._written else recovery_point

    def end_segment(self, end_offset: int) -> None:
        """The active segment gets no more entries."""
        if self._marker:
            self._markers[self._marker], self._marker = end_offset, ""

    def flushed(self, disk: Disk, recovery_point: int) -> None:
        """Remove the markers of complete segments before this offset. A folder's names reach the disk in order."""
        for marker in [marker for marker, end_offset in self._markers.items() if end_offset <= recovery_point]:
            disk.remove(marker)
            del self._markers[marker]

    def rewound(self, end_offset: int) -> None:
        """The log ends here now. `release` or `drop` must come before its files change."""
        self.end_segment(MAX_LONG)
        self.begins, self._written = end_offset, 0

    def release(self, disk: Disk, folder: str) -> None:
        """In a thread: sync the segments, and then remove their markers durably."""
        if self._markers:
            sync_segments(disk, self._markers)
            self.drop(disk)
            disk.fsync_directory(folder)

    def drop(self, disk: Disk) -> None:
        """Remove the markers, because their segments are about to be removed."""
        self._marker = ""
        self.flushed(disk, MAX_LONG)
