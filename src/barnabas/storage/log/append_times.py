"""When a log took records whose timestamps were already old. Retention counts their age from then.

A segment with such records has an empty file, `appended-<offset>-<first>-<until>`. It names the segment's base offset,
the time of the first late append, and a time that no append has passed. That one lies a little ahead, so that few
appends rename the file. Other segments need no file, because their timestamps tell the same.

The file's modification time would not do: a sync need not store it, and a replay, a compaction and a copy renew it.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from math import inf
from typing import Final, NamedTuple

from barnabas.compiled import compiled
from barnabas.storage.config import LogConfig
from barnabas.storage.disk.disk import Disk
from barnabas.storage.segments.segment_list import SegmentList

LEAST_TOLERANCE_MS: Final = 1000
_MAX_TOLERANCE_MS: Final = 60_000
_NAME: Final = re.compile(r"appended-([0-9]{1,19})-([0-9]{1,15})-([0-9]{1,15})")


@compiled
def tolerance_ms(config: LogConfig) -> int:
    """How inexact the time of an append may be: a hundredth of the retention, within limits."""
    if config.retention_ms < 0:
        return _MAX_TOLERANCE_MS
    return min(max(config.retention_ms // 100, LEAST_TOLERANCE_MS), _MAX_TOLERANCE_MS)


class _Mark(NamedTuple):
    offset: int
    first_ms: int
    until_ms: int


class AppendTimes:
    """The files among these `names` in `directory`. A change is durable with the next sync of that folder."""

    __slots__ = ("_disk", "_marks", "directory")

    def __init__(self, disk: Disk, directory: str, names: Iterable[str]) -> None:
        self._disk = disk
        self.directory = directory
        self._marks = [_Mark(*map(int, match.groups())) for match in filter(None, map(_NAME.fullmatch, names))]

    def restore(self, segments: SegmentList, now_ms: int) -> None:
        """Give the segments of a log that is being opened their times."""
        for mark in sorted(self._marks, key=_until):
            if segments and mark.offset >= segments[0].base_offset:
                segment = segments[segments.number_of(mark.offset)]
                segment.first_appended_ms, segment.appended_until_ms = mark.first_ms, mark.until_ms
                is_rounded_up = 0 < mark.until_ms - now_ms <= _MAX_TOLERANCE_MS
                segment.appended_ms = now_ms if is_rounded_up else mark.until_ms

    def write(self, offset: int, first_ms: int, until_ms: int) -> None:
        """Store the times of the last segment, which begins at `offset`. Raises StorageError."""
        mark = _Mark(offset, first_ms, until_ms)
        if mark in self._marks:
            return
        old = next((each for each in self._marks if each.offset == offset), None)
        if old is None:
            self._disk.open(self._path(mark), create=True).close()
        else:
            self._disk.rename(self._path(old), self._path(mark))
            self._marks.remove(old)
        self._marks.append(mark)

    def remove(self, start: int = 0, end: float = inf, *, keeps_latest: bool = False) -> None:
        """Remove the files of the segments from `start` up to `end`. Raises StorageError."""
        marks = sorted((each for each in self._marks if start <= each.offset < end), key=_until)
        for mark in marks[:-1] if keeps_latest else marks:
            self._disk.remove(self._path(mark))
            self._marks.remove(mark)

    def _path(self, mark: _Mark) -> str:
        return f"{self.directory}/appended-{mark.offset}-{mark.first_ms}-{mark.until_ms}"


def _until(mark: _Mark) -> int:
    return mark.until_ms
