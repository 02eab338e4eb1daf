"""A log directory's journal: the small appends of all its logs become durable with one write and one sync.

An entry says which bytes a segment has at a position. It counts only while its marker, an empty file in the log's
folder, exists (`storage/log/journal_share.py`). Only `journal_replay.py` reads the journal, after a crash.

    block   salt (8 bytes), sequence (8), oldest needed sequence (8), size of the entries (4), entries, CRC-32C (4)
    entry   size of the marker's path (2), size of the data (4), position (8), the marker's path, the data

The file has three parts, which are filled in turn. When the writer leaves a part, the segments that it names are
synced. The writer leaves the next part only after that, so a torn write never hits a block that any block still needs.

The salt is secret, so that a record cannot pass for a block. The file is made when it is first needed, and removed by a
clean shutdown or a replay.
"""

from __future__ import annotations

import errno
import secrets
import struct
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from threading import Lock
from typing import Final

from barnabas.compiled import compiled
from barnabas.protocol.records.crc32c import crc32c
from barnabas.storage.disk.disk import Disk, File, StorageError
from barnabas.storage.disk.file_kinds import LOG_SUFFIX
from barnabas.storage.disk.write_back import begin_writing

JOURNAL: Final = "journal"
UNFINISHED: Final = "journal.tmp"
JOURNAL_BYTES: Final = 24 << 20
LARGEST_APPEND: Final = 64 << 10
"""A larger one syncs its segment instead, because writing it twice would cost more than the sync."""
SALT_BYTES: Final = 8
CHECKSUM: Final = struct.Struct(">I")
BLOCK: Final = struct.Struct(">8sQQI")
ENTRY: Final = struct.Struct(">HIQ")

_BLOCK_OVERHEAD: Final = BLOCK.size + CHECKSUM.size
_ENTRY_OVERHEAD: Final = ENTRY.size
_PARTS: Final = 3
_SHARE_OF_DISK: Final = 100
_PIECE: Final = 16 << 10
"""The page cache holds a file in pieces as large as its first writes, and each sync goes through a whole piece."""
_MARKER: Final = ".journal-"


def marker_of(segment_name: str, number: int) -> str:
    """Each release removes a segment's `.tmp` files when it opens a log. So no entry counts once another release has
    had the log.
    """
    return f"{segment_name}{_MARKER}{number}.tmp"


def segment_of(marker: str) -> str:
    return marker.rpartition(_MARKER)[0] + LOG_SUFFIX


def sync_segments(disk: Disk, markers: Collection[str]) -> None:
    """Afterwards the entries with these markers are not needed. Raises StorageError.

    The disk gets all segments at once, and then each is synced. A sync of the whole disk would report no error.
    """
    paths = sorted({segment_of(marker) for marker in markers if disk.exists(marker)})
    for path in paths[1:]:
        _unless_deleted(disk, path, lambda file: begin_writing(file, 0, file.size()))
    for path in paths:
        _unless_deleted(disk, path, lambda file: file.fdatasync())


def _unless_deleted(disk: Disk, path: str, work: Callable[[File], None]) -> None:
    try:
        work(disk.open(path))
    except StorageError as error:
        if error.errno != errno.ENOENT:
            raise


@compiled
class Journal:
    """The event loop calls `add`, `turn` and `seal`. The methods that wait for the disk say so, and run in a thread."""

    def __init__(self, disk: Disk, size: int = JOURNAL_BYTES) -> None:
        self.disk: Final = disk
        self.size: Final = size
        """At most. A small disk gets a smaller journal."""
        self.room = 0
        """The bytes that `add` takes before the next `seal`. 0 until `begin`."""
        self.waiting: list[bytes] = []
        """The pieces of the entries that are not sealed yet."""
        self.on_failed_marker: Callable[[StorageError], None] = lambda error: None
        """Called when a log cannot create its marker, and so must flush its append."""
        self._waiting_markers: set[str] = set()
        self._markers: set[str] = set()
        """Those of the part that is being filled."""
        self._left_markers: set[str] = set()
        """Those of the part before it, until their segments are synced."""
        self._file: File | None = None
        self._salt = b""
        self._part_bytes = 0
        self._part = 0
        self._position = 0
        self._sequence = 0
        self._first_of_part = 0
        self._oldest_needed = 0
        self._block = b""
        self._block_position = 0
        self._last_number = 0
        self._is_closed = False
        self._writing: Final = Lock()

    def create(self) -> None:
        """Waits for the disk. The file is written through once, or else each sync would also commit its growth."""
        with self._writing:
            if self._is_closed:
                return
            total, free = self.disk.space()
            self._part_bytes = min(self.size, total // _SHARE_OF_DISK) // _PARTS
            self._salt, size = secrets.token_bytes(SALT_BYTES), self._part_bytes * _PARTS
            if free < size:  # a write that fails would use up the directory's reserve
                raise StorageError(self.disk.directory, JOURNAL, OSError(errno.ENOSPC, "No space left on device"))
            try:
                file = self.disk.open(UNFINISHED, create=True)
                for position in range(0, size, _PIECE):
                    file.pwritev((bytes(min(_PIECE, size - position)),), position)
                file.pwritev((self._framed(b""),), 0)
                file.fdatasync()
                self.disk.rename(UNFINISHED, JOURNAL)
                self._file = self.disk.open(JOURNAL)
            except StorageError:
                with suppress(StorageError):  # the first error tells more
                    self.disk.remove(UNFINISHED)
                raise
            self.disk.fsync_directory()

    def begin(self) -> None:
        """`create` has finished."""
        self._position, self._sequence = _BLOCK_OVERHEAD, 1
        self.room = max(self._part_bytes - _BLOCK_OVERHEAD, 0)

    def new_marker(self, segment_name: str, now_ms: int) -> str:
        """A path that no marker has had. The time keeps it apart from those that an earlier process has left."""
        self._last_number = max(self._last_number + 1, now_ms)
        return marker_of(segment_name, self._last_number)

    @compiled
    def add(self, marker: str, position: int, data: Sequence[memoryview], size: int) -> bool:
        """These `size` bytes were written to the marker's segment. Returns False if they do not fit."""
        path = marker.encode()
        needed = _ENTRY_OVERHEAD + len(path) + size
        if needed > self.room:
            return False
        self.room -= needed
        self.waiting.append(ENTRY.pack(len(path), size, position) + path)
        for view in data:
            self.waiting.append(bytes(view))
        self._waiting_markers.add(marker)
        return True

    @compiled
    def must_turn(self) -> bool:
        """Whether the waiting entries need the next part."""
        return self._position > self.room

    def turn(self) -> None:
        """Go on in the next part. `sync_left_part` follows, and `free_left_part` comes before the next turn."""
        self._part, self._position, self._first_of_part = (self._part + 1) % _PARTS, 0, self._sequence
        self._left_markers = self._markers
        self._markers = set()

    def sync_left_part(self) -> None:
        """Waits for the disk."""
        sync_segments(self.disk, self._left_markers)

    def free_left_part(self) -> None:
        self._left_markers, self._oldest_needed = set(), self._first_of_part

    @compiled
    def seal(self) -> None:
        """Make a block of the waiting entries. `write` must finish before the next call."""
        self._block = self._framed(b"".join(self.waiting))
        self._block_position = self._part * self._part_bytes + self._position
        self._position += len(self._block)
        self._sequence += 1
        self._markers.update(self._waiting_markers)
        self._waiting_markers.clear()
        self.waiting.clear()
        self.room = self._part_bytes - _BLOCK_OVERHEAD

    @compiled
    def _framed(self, entries: bytes) -> bytes:
        checked = BLOCK.pack(self._salt, self._sequence, self._oldest_needed, len(entries)) + entries
        return checked + CHECKSUM.pack(crc32c(checked))

    @compiled
    def write(self) -> None:
        """Waits until the sealed block is durable. After a StorageError the directory must go offline."""
        with self._writing:
            try:
                file = self._file
                if file is None:
                    raise StorageError(self.disk.directory, JOURNAL, OSError(errno.EBADF, "it is closed"))
                file.pwritev((self._block,), self._block_position)
                file.fdatasync()
            except StorageError as error:
                if error.is_shortage:  # a later block must not follow a missing one
                    raise StorageError(self.disk.directory, JOURNAL, OSError(errno.EIO, str(error))) from error
                raise

    def release(self, folder: str = "") -> None:
        """Waits until the log in this folder, or each log, no longer needs its entries."""
        markers = self._markers.copy() | self._left_markers.copy()  # in this order, because the loop may turn
        sync_segments(self.disk, [each for each in markers if folder in ("", each.partition("/")[0])])

    def close(self, *, is_clean: bool) -> None:
        """Waits for a write that is under way. A clean shutdown removes the file."""
        with self._writing:
            file, self._file, self._is_closed = self._file, None, True
        if file is not None:
            file.close()
            if is_clean:
                self.release()
                self.disk.remove(JOURNAL)
