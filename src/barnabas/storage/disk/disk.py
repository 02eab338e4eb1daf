"""The only access to files: a `Disk` is one log directory, and every path is relative to it.

`RealDisk` (`real_disk.py`) uses the operating system. The simulation and the tests have other disks, which fail or lose
unsynced data. The rest of storage relies on these promises of a `Disk`:

- A write is visible to later reads at once, but survives a machine crash only after `fdatasync` of the file.
- Creating, renaming or removing a file survives a machine crash only after `fsync_directory` of its folder.
- `write_file` replaces a file atomically: after a crash it has either the old or the new content.
- A `File` stays readable while it is referenced, even after its name is removed. It closes with the last reference.

Every failure is a `StorageError` that says which directory and which path.
"""

from __future__ import annotations

import errno
from collections.abc import Sequence
from typing import Final, NamedTuple, Protocol, TypeAlias

from barnabas import system
from barnabas.protocol.types import FileSlice
from barnabas.storage.disk import cached_reads
from barnabas.storage.disk.waiting import Steps

Buffer: TypeAlias = bytes | bytearray | memoryview

_PIECE: Final = 128 * 1024
"""Operating systems read ahead and evict file data in pieces of roughly this size or more."""
LOADED_AT_ONCE: Final = 1 << 20
"""The bytes that `LogSlice.load` has in memory, unless one batch is larger."""
NO_DESCRIPTOR: Final = (errno.EMFILE, errno.ENFILE)
SHORTAGES: Final = (*NO_DESCRIPTOR, errno.ENOMEM, errno.ENOBUFS)


class StorageError(Exception):
    """Reading or writing failed. `__cause__` is the OSError.

    The log directory cannot be trusted any more, unless `is_shortage` is set.
    """

    def __init__(self, directory: str, path: str, error: OSError) -> None:
        reason = error.strerror or str(error)
        super().__init__(f"{directory}: {path}: {reason}" if path else f"{directory}: {reason}")
        self.directory = directory
        """The log directory, as configured."""
        self.path = path
        """The file, relative to the directory; "" for the directory itself."""
        self.errno = error.errno

    @property
    def is_shortage(self) -> bool:
        """Whether the process or the machine has only run out of something, such as open files. The disk works."""
        return self.errno in SHORTAGES


class Unreadable(StorageError):
    """One file does not give back what was written, as at a bad block. The disk's other files may be sound."""


class DirectoryLocked(Exception):
    """Another process uses the log directory."""


class Entry(NamedTuple):
    """One entry of a folder."""

    name: str
    is_directory: bool
    size: int
    """Bytes; 0 for a folder."""
    problem: OSError | None = None
    """Why nothing more is known: a link to a missing target, no permission, or a failing disk."""


class File(Protocol):
    """An open file, for reading and writing at positions."""

    @property
    def path(self) -> str: ...

    @property
    def fd(self) -> int:
        """The descriptor, for sendfile; -1 where there is none."""
        ...

    def pwritev(self, buffers: Sequence[Buffer], position: int) -> None:
        """Write all buffers in order, from `position` on. If it fails, any part may have been written."""
        ...

    def read(self, position: int, size: int) -> memoryview:
        """The bytes at this position, fewer than `size` at the end of the file.

        Waits for the disk, or raises WouldBlock within `without_waiting`.
        """
        ...

    def try_read(self, position: int, size: int) -> memoryview | None:
        """All `size` bytes if they can be read without waiting for the disk, otherwise None."""
        ...

    @property
    def knows_cache(self) -> bool:
        """False once the file system has shown that it cannot tell what is cached. Then `try_read` may wait."""
        ...

    def is_cached(self, positions: Sequence[int]) -> bool:
        """Whether `try_read` would return the byte at each of these positions."""
        ...

    def size(self) -> int: ...
    def truncate(self, size: int) -> None: ...
    def fdatasync(self) -> None: ...
    def close(self) -> None: ...


class Lock(Protocol):
    """A directory that is locked until `close`."""

    def close(self) -> None: ...


class Disk(Protocol):
    """One log directory."""

    @property
    def directory(self) -> str:
        """The directory's absolute path, as shown to users."""
        ...

    def open(self, path: str, *, create: bool = False) -> File: ...

    def open_uncached(self, path: str) -> File:
        """A file for one reader, which reads the disk itself and leaves the page cache alone, if the system can."""
        ...

    def scan(self, path: str = "") -> list[Entry]:
        """The entries of a folder, sorted by name. "" is the log directory itself. Empty if there is no such folder.

        Entries that cannot be examined are included, with their `problem`, so that they are not mistaken for missing
        entries.
        """
        ...

    def exists(self, path: str) -> bool:
        """Whether the name exists, even if it is only a link to a missing target."""
        ...

    def make_directory(self, path: str) -> None:
        """Create a folder, with its parents. Has no effect if it exists."""
        ...

    def rename(self, path: str, new_path: str) -> None: ...

    def remove(self, path: str) -> None:
        """Remove a file. Has no effect if it does not exist."""
        ...

    def remove_tree(self, path: str) -> None:
        """Remove a folder with its content. Has no effect if it does not exist."""
        ...

    def fsync_directory(self, path: str = "") -> None: ...

    def read_file(self, path: str) -> bytes | None:
        """The whole file, or None if it does not exist. A link to a missing target is an error. Waits like `read`."""
        ...

    def write_file(self, path: str, data: Buffer, *, sync: bool = True) -> None:
        """Replace the file atomically: write a temporary file, sync, rename, sync the folder. Syncs only if `sync`."""
        ...

    def keep_private(self) -> list[str]:
        """Close the existing files of the metadata log to other users. Returns the reasons where this fails."""
        ...

    def sync(self) -> None:
        """Make everything written so far durable at once. This is cheaper than thousands of fdatasyncs."""
        ...

    def space(self) -> tuple[int, int]:
        """The size in bytes of the directory's file system, and the space that this process can still use."""
        ...

    def lock(self, name: str) -> Lock:
        """Lock the directory for this process, with the file `name`. Raises DirectoryLocked."""
        ...


class LogSlice(FileSlice):
    """`size` bytes of a file from `offset` on: sent by `fd`, or read. Keeps the file open while it lives."""

    __slots__ = ("file",)

    def __init__(self, file: File, position: int, size: int) -> None:
        self.file = file
        self.fd, self.offset, self.size = file.fd, position, size

    @property
    def trusted_bytes(self) -> int:
        """How many of its first bytes may be taken straight from the file. `read` checks the others."""
        return self.size

    @property
    def appended_ms(self) -> int:
        """See `Segment.appended_ms`."""
        return 0

    @property
    def is_corrupt(self) -> bool:
        """Whether a reader was lately refused at its first batch."""
        return False

    def distrust(self) -> None:
        """The bytes are not cached, so `read` should check them if it can."""

    def try_read(self) -> memoryview | None:
        """The bytes if they are cached in memory, None if reading would wait for the disk."""
        return self.file.try_read(self.offset, self.size)

    def try_read_new(self) -> memoryview | None:
        """Like `try_read`, for data that was just written. If the system cannot tell, the data counts as cached."""
        return self.read() if cached_reads.read_cached is None else self.try_read()

    def is_cached(self) -> bool:
        """Whether the bytes can be sent without waiting for the disk. Checks one byte in each piece."""
        end = self.offset + self.size
        return self.file.is_cached((*range(self.offset, end, _PIECE), end - 1))

    def read(self) -> memoryview:
        """Read the bytes, or fewer if the log was truncated meanwhile. May wait for the disk, so use a thread."""
        data = self.file.read(self.offset, self.size)
        self.read_ahead()
        return data

    def load(self) -> None:
        """Like `read`, but the bytes stay in the page cache, and the slice shrinks to them. Send it by `fd` then."""
        loaded = 0
        while count := len(self.file.read(self.offset + loaded, min(self.size - loaded, LOADED_AT_ONCE))):
            loaded += count
        self.size = loaded
        self.read_ahead()

    def sendable(self) -> Steps[LogSlice | memoryview]:
        """The slice or its bytes, so that sending them does not wait for the disk."""
        if self.fd >= 0 and self.is_cached():
            return self
        data: memoryview = self.try_read() or (yield self.read)
        return data

    def read_ahead(self) -> None:
        """Ask the system for as many bytes again, because a reader of old records usually wants more."""
        if self.file.fd >= 0:
            system.read_ahead(self.file.fd, self.offset + self.size, self.size)


def read_replaceable(disk: Disk, path: str) -> bytes | None:
    """Like `read_file`, for a file that its reader checks and can do without. A bad block makes it fail that check."""
    try:
        return disk.read_file(path)
    except Unreadable:
        return b"unreadable"


def forget_cached(file: File) -> None:
    """Make the next reads of this file come from the disk.

    After a failed write, the page cache may still hold data that never reached the disk.
    """
    if file.fd >= 0:
        system.drop_cached(file.fd)
