"""After a crash, writes the journal's entries to their segments again, before any log is opened (`journal.py`).

It may be interrupted and repeated: an entry whose marker exists always has the bytes that belong at its position.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from barnabas.protocol.records.crc32c import crc32c
from barnabas.storage.disk.disk import Disk, read_replaceable
from barnabas.storage.disk.journal import (
    BLOCK,
    CHECKSUM,
    ENTRY,
    JOURNAL,
    SALT_BYTES,
    UNFINISHED,
    segment_of,
    sync_segments,
)


class _Block(NamedTuple):
    oldest_needed: int
    entries: memoryview


def replay_journal(disk: Disk) -> bool:
    """Replay and remove the journal, if there is one. Returns False if it is corrupt. Raises StorageError.

    A block is written only when the one before is durable. So only the last one can be torn, and nobody has relied on
    it. A needed block that is missing before the last is corruption.
    """
    if disk.exists(UNFINISHED):
        disk.remove(UNFINISHED)
    if not disk.exists(JOURNAL):
        return True
    blocks = dict(_blocks(read_replaceable(disk, JOURNAL) or b""))
    needed = range(blocks[max(blocks)].oldest_needed, max(blocks) + 1) if blocks else range(1)
    writes: dict[str, list[tuple[int, memoryview]]] = {}
    for sequence in filter(blocks.__contains__, needed):
        for marker, position, data in _entries(blocks[sequence].entries):
            writes.setdefault(marker, []).append((position, data))
    valid = [marker for marker in writes if _counts(disk, marker)]
    for marker in valid:
        _write_again(disk, segment_of(marker), writes[marker])
    sync_segments(disk, valid)
    disk.remove(JOURNAL)
    return all(map(blocks.__contains__, needed))


def _counts(disk: Disk, marker: str) -> bool:
    return disk.exists(marker) and disk.exists(segment_of(marker))


def _blocks(data: bytes) -> Iterator[tuple[int, _Block]]:
    """The sound blocks of all rounds, with their sequences. The file begins with a block, and so with the salt."""
    salt, view, at = data[:SALT_BYTES], memoryview(data), 0
    while any(salt) and 0 <= at <= len(data) - BLOCK.size:
        _, sequence, oldest_needed, size = BLOCK.unpack_from(data, at)
        end = at + BLOCK.size + size
        if CHECKSUM.pack(crc32c(view[at:end])) == data[end : end + CHECKSUM.size]:
            yield sequence, _Block(oldest_needed, view[at + BLOCK.size : end])
        at = data.find(salt, at + SALT_BYTES)


def _entries(data: memoryview) -> Iterator[tuple[str, int, memoryview]]:
    while data:
        path_size, size, position = ENTRY.unpack_from(data)
        start = ENTRY.size + path_size
        yield str(data[ENTRY.size : start], "utf-8"), position, data[start : start + size]
        data = data[start + size :]


def _write_again(disk: Disk, path: str, writes: Iterable[tuple[int, memoryview]]) -> None:
    """Stops at a hole. A large append was lost there before its sync, so nothing after it was promised."""
    file = disk.open(path)
    size = file.size()
    for position, data in writes:
        if position > size:
            break
        file.pwritev((data,), position)
        size = max(size, position + len(data))
