"""The empty file `ordered-start-<offset>` of a tiered log. Retention or a user has given up the records before it.

A log also starts later if its disk has lost files, or if a release without tiered storage has opened it. The bucket
must not follow such a start. The file is durable before the start moves, so it tells the two apart.
"""

from __future__ import annotations

import errno
from collections.abc import Iterable
from typing import Final

from barnabas.storage.disk.disk import Disk, StorageError

_PREFIX: Final = "ordered-start-"
"""Unlike the names of segments, so that it is not removed with them."""


def ordered_start_in(names: Iterable[str]) -> int:
    """The offset that a folder with these files has."""
    numbers = (name.removeprefix(_PREFIX) for name in names if name.startswith(_PREFIX))
    return max((int(each) for each in numbers if each.isdecimal()), default=0)


class OrderedStart:
    """`offset` is 0 without a file."""

    __slots__ = ("_directory", "_disk", "offset")

    def __init__(self, disk: Disk, directory: str, offset: int = 0) -> None:
        self._disk = disk
        self._directory = directory
        self.offset = offset

    def move_to(self, offset: int) -> None:
        """Give the file another name, without syncing it."""
        if offset == self.offset:
            return
        if not offset:
            self._disk.remove(self._path(self.offset))
        elif self.offset:
            self._disk.rename(self._path(self.offset), self._path(offset))
        else:
            self._disk.open(self._path(offset), create=True)
        self.offset = offset

    def sync(self) -> None:
        """May be called in a thread, while the log is removed."""
        try:
            self._disk.fsync_directory(self._directory)
        except StorageError as error:
            if error.errno != errno.ENOENT:
                raise

    def _path(self, offset: int) -> str:
        return f"{self._directory}/{_PREFIX}{offset}"
