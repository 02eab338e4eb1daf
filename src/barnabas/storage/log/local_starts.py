"""The files `<offset>.local-start` of a tiered log. They are empty, and their names say where the local segments begin.

Such a file tells recovery that the log's start and its epochs may lie below the first segment. It is durable before
any earlier segment is deleted, so recovery also removes the segments that a power cut has brought back. A log that
never gave a segment to the bucket has no such file.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from barnabas.storage.disk.disk import Disk

LOCAL_START_SUFFIX: Final = ".local-start"


class LocalStarts:
    """The existing files. There are two while segments are about to be deleted."""

    __slots__ = ("_directory", "_disk", "offsets")

    def __init__(self, disk: Disk, directory: str, offsets: Iterable[int] = ()) -> None:
        self._disk = disk
        self._directory = directory
        self.offsets = tuple(sorted(offsets))

    def __bool__(self) -> bool:
        return bool(self.offsets)

    def add(self, offset: int) -> None:
        """Create a file, without syncing its name."""
        self._disk.open(self._path(offset), create=True)
        self.offsets = tuple(sorted({*self.offsets, offset}))

    def remove_after(self, offset: int) -> None:
        """Remove the files of later offsets."""
        self._remove([each for each in self.offsets if each > offset])

    def remove_before(self, offset: int) -> None:
        """Remove the files of earlier offsets."""
        self._remove([each for each in self.offsets if each < offset])

    def _remove(self, offsets: list[int]) -> None:
        for offset in offsets:
            self._disk.remove(self._path(offset))
            self.offsets = tuple(each for each in self.offsets if each != offset)

    def _path(self, offset: int) -> str:
        return f"{self._directory}/{offset:020d}{LOCAL_START_SUFFIX}"
