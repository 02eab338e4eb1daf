"""A segment's `.gaps`: an entry for each batch that does not begin where the one before it ends.

    int32 position | int32 start of the gap | int32 end of the gap | uint32 CRC of all that and the batch's CRC

No CRC covers a batch's base offset. Its neighbours confirm it, unless compaction has removed them. An entry that is
corrupt, or that belongs to another batch, has the wrong CRC and does not count.
"""

from __future__ import annotations

from collections.abc import Iterable
from struct import Struct
from typing import Final, NamedTuple
from zlib import crc32

from barnabas.storage.segments.index import CorruptIndex, FileIndex

_FIELDS: Final = Struct(">iii")


class GapEntry(NamedTuple):
    """The offsets are relative to the segment's."""

    position: int
    start: int
    end: int
    crc: int

    def belongs_to(self, batch_crc: int) -> bool:
        return self.crc == crc32(_FIELDS.pack(self.position, self.start, self.end), batch_crc)


class GapIndex(FileIndex):
    """A segment without gaps needs no file."""

    __slots__ = ()

    ENTRY = Struct(">iiiI")
    IS_OPTIONAL = True

    def append(self, position: int, start: int, end: int, batch_crc: int) -> None:
        fields = position, max(start - self.base_offset, 0), end - self.base_offset
        self._pending.extend(self.ENTRY.pack(*fields, crc32(_FIELDS.pack(*fields), batch_crc)))

    def replace(self, gaps: Iterable[tuple[int, int, int, int]], position: int = 0) -> None:
        """Replace the entries from `position` on. Takes the arguments of `append`.

        It writes over the file, so that a crash leaves the same entries there.
        """
        self._written = self._count_synced(lambda entry: entry[2] > 0 and entry[0] < position) if position else 0
        self._pending.clear()
        for gap in gaps:
            self.append(*gap)
        try:
            self.write()
        finally:
            self._pending = bytearray()  # on a full disk, the log must open without them
        if self.exists:
            self._open().truncate(len(self) * self.ENTRY.size)

    def truncate_to_position(self, position: int) -> None:
        try:
            self._keep(self._floor(position - 1, 0) + 1)
        except CorruptIndex:
            self._keep(0)

    def between(self, first: int, last: int) -> dict[int, GapEntry]:
        """The entries by position. Both ends are included."""
        try:
            data = self._bytes(self._floor(first - 1, 0) + 1, self._floor(last, 0) + 1)
        except CorruptIndex:  # the file was removed, so the segment is like one of an earlier release
            return {}
        return {fields[0]: GapEntry(*fields) for fields in self.ENTRY.iter_unpack(data)}
