"""Remembers where the file sink has put the lines whose offsets are not committed yet.

The journal is a hidden file beside the sink's. An entry goes there before its lines are written. When records come
again, a line is left out only if the file has those very bytes in that place. So an entry that is wrong or lost, as
after a power cut, can repeat a line but not lose one, and the journal needs no sync.
"""

from __future__ import annotations

import os
from bisect import bisect_right
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO, Final

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from barnabas import system
from barnabas.connect.api import TopicPartition


class _Entry(Struct, frozen=True, array_like=True):
    connector: str
    partition: tuple[str, int]
    inode: int
    first: int
    last: int
    """The offsets of the records."""
    start: int
    end: int
    """The positions of their lines."""


def journal_of(file: Path) -> Path:
    return file.with_name(f".{file.name}.written")


class Journal:
    """The tasks and connectors that write to one file share it, and take turns by its lock."""

    def __init__(self, path: Path, connector: str, file: int) -> None:
        """Raises OSError."""
        self._path: Final = path
        self._connector: Final = connector
        self._file: Final = file
        self._inode: Final = os.fstat(file).st_ino
        self._earlier: Final[dict[TopicPartition, list[_Entry]]] = {}
        """For each partition that has had records: the entries from before the first of them, in order."""
        self._done: dict[TopicPartition, int] = {}
        self._rewrite(self._as_far_as_written)

    def append(
        self, partition: TopicPartition, offsets: Sequence[int], lines: Sequence[bytes], header: bytes = b""
    ) -> None:
        """Writes those lines that the file lacks. They come without their ends."""
        with self._locked() as journal:
            if partition not in self._earlier:
                own = (it for it in _read(journal) if (it.connector, it.partition) == (self._connector, partition))
                self._earlier[partition] = sorted(own, key=lambda it: (it.first, it.start, it.end))
            entries: list[_Entry] = []
            if self._earlier[partition]:
                offsets, lines, entries = self._lacking(self._earlier[partition], offsets, lines)
            data = b"\n".join([*lines, b""])
            if data:
                start = os.fstat(self._file).st_size + len(header)
                span = offsets[0], offsets[-1], start, start + len(data)
                entries.append(_Entry(self._connector, partition, self._inode, *span))
            journal.write(_encoded(entries))
            journal.flush()
            write_all(self._file, header + data)

    def forget(self, committed: Mapping[TopicPartition, int]) -> None:
        """Drops the entries of records that will not come again by themselves."""

        def unless_committed(entry: _Entry) -> _Entry | None:
            is_done = entry.connector == self._connector and entry.last < committed.get(entry.partition, 0)
            return None if is_done else entry

        if committed != self._done:
            self._done = dict(committed)
            self._rewrite(unless_committed)

    def close(self, partitions: Sequence[TopicPartition]) -> None:
        for partition in partitions:
            self._earlier.pop(partition, None)

    def _lacking(
        self, earlier: list[_Entry], offsets: Sequence[int], lines: Sequence[bytes]
    ) -> tuple[list[int], list[bytes], list[_Entry]]:
        """Also returns what is left of each entry that was used, because the next commit may fall within it."""
        lacking, rests = list[int](), dict[tuple[int, int], _Entry]()
        for index, (offset, line) in enumerate(zip(offsets, lines, strict=True)):
            at, size = bisect_right(earlier, offset, key=lambda it: it.first) - 1, len(line) + 1
            entry = earlier[at] if at >= 0 and offset <= earlier[at].last else None
            if entry and entry.start + size <= entry.end and os.pread(self._file, size, entry.start) == line + b"\n":
                rests[entry.last, entry.end] = rest = replace(entry, first=offset + 1, start=entry.start + size)
                earlier[at] = rest  # a later entry for that offset still wins
            else:
                lacking.append(index)
        if all(each.last <= offsets[-1] for each in reversed(earlier)):
            earlier.clear()
        return [offsets[each] for each in lacking], [lines[each] for each in lacking], [*rests.values()]

    def _as_far_as_written(self, entry: _Entry) -> _Entry | None:
        """Other lines will take the place of those that a crash has kept out of the file."""
        end = min(entry.end, os.fstat(self._file).st_size)
        return replace(entry, end=end) if entry.inode == self._inode and entry.start <= end else None

    def _rewrite(self, changed: Callable[[_Entry], _Entry | None]) -> None:
        with self._locked() as journal:
            old = _read(journal)
            if not (new := [entry for each in old if (entry := changed(each))]):
                self._path.unlink()
            elif new != old:
                draft = self._path.with_suffix(".writing")
                with open(draft, "wb", opener=_opener) as file:
                    file.write(_encoded(new))
                draft.replace(self._path)

    @contextmanager
    def _locked(self) -> Iterator[IO[bytes]]:
        while True:
            with open(self._path, "a+b", opener=_opener) as journal:
                system.lock_file(journal, wait=True)
                if os.fstat(journal.fileno()).st_nlink:  # or else the lock's last holder has replaced it
                    yield journal
                    return


def write_all(file: int, data: bytes) -> None:
    left = memoryview(data)
    while left:
        left = left[os.write(file, left) :]


def _opener(path: str, flags: int) -> int:
    return os.open(path, flags | os.O_NOFOLLOW | os.O_NONBLOCK, 0o666)


def _encoded(entries: Sequence[_Entry]) -> bytes:
    return b"".join(b"\n" + msgspec.json.encode(each) for each in entries)


def _read(journal: IO[bytes]) -> list[_Entry]:
    journal.seek(0)
    entries = []
    for line in journal.read().splitlines():
        with suppress(msgspec.DecodeError):  # a crash has cut it, so its lines were not written
            entries.append(msgspec.json.decode(line, type=_Entry))
    return entries
