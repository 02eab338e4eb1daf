"""The empty file `ordered-start-<offset>` of a tiered log. Retention or a user has given up the records before it.

A log also starts later if its disk has lost files, or if a release without tiered storage has opened it. The bucket
must not follow such a start. The file is durable before the start moves, so it tells the two apart.

The file `doubted-start-<offset>` says that a start up to there may have no order, even if it looks as if it had one.
"""

from __future__ import annotations

import errno
from collections.abc import Collection, Iterable
from typing import Final

from barnabas.storage.disk.disk import Disk, StorageError

_PREFIX: Final = "ordered-start-"
"""Unlike the names of segments, so that it is not removed with them."""
_DOUBTED: Final = "doubted-start-"


def _offset_in(names: Iterable[str], prefix: str) -> int:
    numbers = (name.removeprefix(prefix) for name in names if name.startswith(prefix))
    return max((int(each) for each in numbers if each.isdecimal()), default=0)


class OrderedStart:
    """`offset` and `doubted` are 0 without their files. No change is synced by itself."""

    __slots__ = ("_directory", "_disk", "doubted", "doubts_leader", "offset")

    def __init__(self, disk: Disk, directory: str, names: Collection[str] = ()) -> None:
        """`names` are the files in the directory."""
        self._disk = disk
        self._directory = directory
        self.offset = _offset_in(names, _PREFIX)
        self.doubted = _offset_in(names, _DOUBTED)
        self.doubts_leader = False
        """The replica follows a leader whose start says nothing about the bucket."""

    def move_to(self, offset: int) -> None:
        """The records before this offset are given up."""
        self._rename(_PREFIX, self.offset, offset)
        self.offset = offset
        if self.doubted <= offset:
            self.doubt(0)

    def doubt(self, offset: int) -> None:
        """Only the bucket can confirm a start up to this offset."""
        self._rename(_DOUBTED, self.doubted, offset)
        self.doubted = offset

    def copy_from(self, other: OrderedStart) -> None:
        """Get the files of a log in another directory."""
        self.move_to(other.offset)
        self.doubt(other.doubted)
        self.doubts_leader = other.doubts_leader

    def renamed(self, directory: str) -> None:
        """The folder has this name now."""
        self._directory = directory

    def sync(self) -> None:
        """May be called in a thread, while the log is removed."""
        try:
            self._disk.fsync_directory(self._directory)
        except StorageError as error:
            if error.errno != errno.ENOENT:
                raise

    def _rename(self, prefix: str, old: int, new: int) -> None:
        if old == new:
            return
        path = f"{self._directory}/{prefix}"
        if not new:
            self._disk.remove(f"{path}{old}")
        elif old:
            self._disk.rename(f"{path}{old}", f"{path}{new}")
        else:
            self._disk.open(f"{path}{new}", create=True)
