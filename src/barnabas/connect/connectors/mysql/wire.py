"""The numbers and strings of MySQL's protocol."""

from __future__ import annotations

from typing import Final

_WIDTHS: Final = {252: 2, 253: 3, 254: 8}
_NULL: Final = 251


class Reader:
    def __init__(self, data: bytes, at: int = 0) -> None:
        self._data: Final = data
        self.at = at

    def __bool__(self) -> bool:
        return self.at < len(self._data)

    def take(self, size: int) -> bytes:
        self.at += size
        if self.at > len(self._data):
            raise ValueError("a message of the server ends too soon")
        return self._data[self.at - size : self.at]

    def fixed(self, size: int) -> int:
        return int.from_bytes(self.take(size), "little")

    def packed(self) -> int:
        first = self.fixed(1)
        return self.fixed(_WIDTHS[first]) if first in _WIDTHS else first

    def string(self) -> bytes:
        return self.take(self.packed())

    def varying(self) -> int:
        """The trailing ones of the first byte count the further bytes."""
        first = self._data[self.at]
        size = (first ^ (first + 1)).bit_length()
        return self.fixed(size) >> min(size, 8)


def result_row(packet: bytes) -> list[bytes | None]:
    cells: list[bytes | None] = []
    at, end = 0, len(packet)
    while at < end:
        size = packet[at]
        at += 1
        if size == _NULL:
            cells.append(None)
            continue
        if size > _NULL:
            size, at = int.from_bytes(packet[at : at + _WIDTHS[size]], "little"), at + _WIDTHS[size]
        cells.append(packet[at : at + size])
        at += size
    return cells
