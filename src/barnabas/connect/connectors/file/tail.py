"""Follows a file as it grows, is rotated, or is cut short.

A position in a file is stored with a checksum of the bytes before it. The checksum finds the position again after the
file was renamed or copied, also if that happened while no task ran. Nothing is read ahead: `peek` reads from the
position, and `advance` moves it. Position 0 has no bytes before it, so there a copy is known by being new in the
folder.
"""

from __future__ import annotations

import os
import re
import select
import stat
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Final
from zlib import crc32

from barnabas.connect.api import ConnectError, FatalError
from barnabas.runtime.logging import get_logger

_log: Final = get_logger(__name__)
_MARK: Final = 1024
_STAMP: Final = r"[._-]\d[\d._T:-]*"


class Tail:
    def __init__(self, path: Path, allowed: Callable[[Path], Path], position: int, checksum: int | None) -> None:
        """Without a `checksum`, any file that is long enough is taken for the right one."""
        self.position = position
        self.checksum = checksum
        self.changes = 0
        """How often another file has taken the place of the one before."""
        self.is_finished = False
        """Whether the file will grow no more, because its successor has begun."""
        self._path: Final = path
        self._allowed: Final = allowed
        self._file: int | None = None
        self._mark = b""
        self._earlier: dict[int, bytes] | None = None
        """The first bytes of the rotated files that came before the current one, by inode."""

    def peek(self, size: int) -> bytes:
        """At most so many bytes from the position on."""
        if self._file is None:
            self._find_position()
        if self._file is None:
            return b""
        self.is_finished = self._has_successor(self._file)  # before the read, so that the read misses nothing
        data = os.pread(self._file, len(self._mark) + size, self.position - len(self._mark))
        if self.position == 0 and (copy := self._missed_copy(self._file)) is not None:
            self._begin(copy)
            return self.peek(size)
        if data.startswith(self._mark):
            return data[len(self._mark) :]
        self.close()  # it was cut short, perhaps after a copy was made
        return self.peek(size)

    def head(self, size: int) -> bytes:
        """The first bytes of the file that `peek` has read."""
        return b"" if self._file is None else os.pread(self._file, size, 0)

    def advance(self, data: bytes) -> None:
        self.position += len(data)
        self._mark = (self._mark + data[-_MARK:])[-_MARK:]
        self.checksum = crc32(self._mark)

    def quiet_for(self) -> float:
        """The seconds since the file was last written."""
        return 0.0 if self._file is None else abs(time.time() - os.fstat(self._file).st_mtime)

    def move_on(self) -> None:
        """Go from a finished file to the next."""
        assert self._file is not None
        self._record_earlier()
        old = os.fstat(self._file)
        rotated = self._rotated(old)
        index = next((at for at, (_, each) in enumerate(rotated) if os.path.samestat(each, old)), None)
        if index is None and self._resume_in(self._path):
            return  # an editor has saved the same text as a new file
        later = (
            [each for each in rotated if each[1].st_mtime_ns > old.st_mtime_ns]
            if index is None
            else rotated[index + 1 :]
        )
        self._begin(later[0][0] if later else self._path)

    def close(self) -> None:
        if self._file is not None:
            os.close(self._file)
            self._file = None

    def _find_position(self) -> None:
        if self.position or self._earlier is None:
            self._record_earlier()
        if self._resume_in(self._path):
            return
        if self.position and self.checksum is not None:
            likeliest_last = sorted(self._namesakes(), key=lambda each: not self._doubt(each[0]))
            for path, _ in reversed(likeliest_last):
                if self._resume_in(path):
                    return
        if self.position and self._path.exists():
            _log.warning("a file was replaced, so it is read from its start", file=str(self._path), was=self.position)
            self._begin(self._path)

    def _record_earlier(self) -> None:
        self._earlier = {each.st_ino: start for path, each in self._rotated() if (start := self._start_of(path))}

    def _missed_copy(self, file: int) -> Path | None:
        """The oldest copy of lines that were cut from the current file before any of them was read."""
        try:
            if not os.path.samestat(self._path.stat(), os.fstat(file)):
                return None
        except FileNotFoundError:
            return None
        for path, each in self._rotated():
            start, earlier = self._start_of(path), (self._earlier or {}).get(each.st_ino)
            is_new = earlier is None or not start.startswith(earlier)  # a new file may get a deleted one's inode
            if is_new and not os.pread(file, _MARK, 0).startswith(start):
                return path
        return None

    def _start_of(self, path: Path) -> bytes:
        """Empty if the file is gone, or closed to this user, as old logs often are."""
        with suppress(PermissionError):
            if (file := self._open(path)) is not None:
                try:
                    return os.pread(file, _MARK, 0)
                finally:
                    os.close(file)
        return b""

    def _resume_in(self, path: Path) -> bool:
        if (file := self._open(path)) is None:
            return False
        size = min(self.position, _MARK)
        mark = os.pread(file, size, self.position - size)
        if len(mark) < size or self.checksum not in (None, crc32(mark)):
            os.close(file)
            return False
        self.close()
        self._file, self._mark, self.checksum = file, mark, crc32(mark)
        return True

    def _begin(self, path: Path) -> None:
        if (file := self._open(path)) is not None:
            self.close()
            self._file, self._mark, self.position, self.checksum = file, b"", 0, crc32(b"")
            self.changes += 1

    def _open(self, path: Path) -> int | None:
        try:
            file = os.open(self._allowed(path), os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK)
        except FileNotFoundError:
            return None
        if not stat.S_ISREG(os.fstat(file).st_mode):
            os.close(file)
            raise ConnectError(f"{path} is not a regular file")
        return file

    def _has_successor(self, file: int) -> bool:
        """A program goes on writing to its renamed log until it opens the new one."""
        try:
            current = self._path.stat()
        except FileNotFoundError:
            return False
        if os.path.samestat(current, own := os.fstat(file)):
            return False
        return current.st_size > 0 or any(
            each.st_mtime_ns > own.st_mtime_ns and each.st_size for _, each in self._rotated(own)
        )

    def _rotated(self, own: os.stat_result | None = None) -> list[tuple[Path, os.stat_result]]:
        """The file's older selves, oldest first. app-2.log is one only if the `own` file has got such a name too."""
        found = self._namesakes()
        trusted = {"", *(self._doubt(path) for path, each in found if own and os.path.samestat(each, own))}
        return [each for each in found if self._doubt(each[0]) in trusted]

    def _doubt(self, path: Path) -> str:
        """The character before the number of a name such as app-2.log, which may be another program's. Else empty."""
        found = re.fullmatch(rf"{re.escape(self._path.stem)}([._-])\d{{1,5}}{re.escape(self._path.suffix)}", path.name)
        return found[1] if found and (self._path.suffix or found[1] != ".") else ""

    def _namesakes(self) -> list[tuple[Path, os.stat_result]]:
        """Files such as app.log.1, app.log-20260131, app.2026-01-31.log or app-2.log, oldest first."""
        name, stem, suffix = (re.escape(part) for part in (self._path.name, self._path.stem, self._path.suffix))
        pattern, found = re.compile(rf"{name}(?:{_STAMP}|\.old)|{stem}{_STAMP}{suffix}"), []
        for path in self._path.parent.glob("*"):
            if pattern.fullmatch(path.name):
                with suppress(FileNotFoundError, FatalError):
                    found.append((path, self._allowed(path).stat()))
        return sorted((each for each in found if stat.S_ISREG(each[1].st_mode)), key=_age)


def _age(file: tuple[Path, os.stat_result]) -> tuple[int, int]:
    """Of two files with the same time, a higher count is older, and a higher date is newer."""
    digits = (re.findall(r"\d[\d._T:-]*", file[0].name) or ["0"])[-1]
    number = int(re.sub(r"\D", "", digits))
    return file[1].st_mtime_ns, -number if number < 10_000 else number


class StandardInput:
    """Has the methods of `Tail`, for a stream that cannot be read twice."""

    checksum = None
    changes = 0
    is_finished = False

    def __init__(self) -> None:
        self.position = 0
        self._head = self._unread = b""
        self._read_at = time.monotonic()

    def peek(self, size: int) -> bytes:
        if len(self._unread) < size and select.select([0], [], [], 0)[0]:
            data = os.read(0, size)
            self.is_finished, self._read_at = not data, time.monotonic()
            self._head += data[: max(0, 64 * 1024 - len(self._head))]
            self._unread += data
        return self._unread[:size]

    def head(self, size: int) -> bytes:
        return self._head[:size]

    def advance(self, data: bytes) -> None:
        self.position += len(data)
        self._unread = self._unread[len(data) :]

    def quiet_for(self) -> float:
        return time.monotonic() - self._read_at

    def move_on(self) -> None:
        """Nothing follows."""

    def close(self) -> None:
        """The stream is the process's."""
