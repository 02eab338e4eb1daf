"""Formats tables whose rows arrive over time, and escapes terminal control characters. No I/O."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import zip_longest
from typing import Final

from rich.cells import cell_len, set_cell_size

_GAP: Final = "  "
_NARROWEST: Final = 6


def harmless(text: str) -> str:
    """The text on one line. Control characters, and those that turn the direction of writing, become escapes."""
    return text if text.isprintable() else "".join(c if c.isprintable() else ascii(c)[1:-1] for c in text)


def harmless_lines(text: str) -> str:
    return "\n".join(harmless(line.expandtabs(4)) for line in text.replace("\r\n", "\n").split("\n"))


class LiveTable:
    """A column grows when a cell needs more room. On a terminal, the heading is then repeated.

    `room` is the terminal's width, or None for a file. Cells wrap to fit it. If the columns are too many for that, each
    row becomes a block with a line for each column.
    """

    def __init__(
        self,
        names: Sequence[str],
        to_the_right: Sequence[bool] = (),
        least: Sequence[int] = (),
        limit: int | None = None,
        *,
        wraps: bool = True,
    ) -> None:
        """No column is wider than `limit`. Unless the table `wraps`, a longer cell is cut."""
        self._limit: Final = None if limit is None else max(limit, _NARROWEST)
        self._wraps: Final = wraps
        self._names: Final = list(map(harmless, names))
        self._to_the_right: Final = to_the_right or [False] * len(names)
        self._needed = [max(widths) for widths in zip_longest(map(cell_len, self._names), least, fillvalue=0)]
        self._widths: list[int] | None = None

    def lines(self, rows: Sequence[Sequence[str]], room: int | None) -> Iterator[str]:
        """The lines for the next rows, after the heading if that is due."""
        rows = [list(map(harmless, row)) for row in rows]
        self._needed = [max([width, *(cell_len(row[at]) for row in rows)]) for at, width in enumerate(self._needed)]
        widths = _fitted([min(width, self._limit or width) for width in self._needed], room)
        if widths is None:
            margin = max(map(cell_len, self._names))
            for row in rows:
                yield from (_padded(name, margin, False) + _GAP + row[at] for at, name in enumerate(self._names))
                yield ""
            return
        if self._widths is None or (room is not None and widths != self._widths):
            yield from [""] * (self._widths is not None)
            yield from self._row(self._names, widths)
            yield _GAP.join("-" * width for width in widths)
        self._widths = widths
        for row in rows:
            yield from self._row(row, widths)

    def anew(self, rows: Sequence[Sequence[str]], room: int | None) -> list[str]:
        """The heading and these rows."""
        self._widths = None
        return list(self.lines(rows, room))

    def _row(self, cells: Sequence[str], widths: Sequence[int]) -> Iterator[str]:
        cells = cells if self._wraps else list(map(_cut, cells, widths))
        for parts in zip_longest(*map(_wrapped, cells, widths), fillvalue=""):
            yield _GAP.join(map(_padded, parts, widths, self._to_the_right)).rstrip()


def _fitted(needed: list[int], room: int | None) -> list[int] | None:
    """The widest columns shrink first."""
    if room is None:
        return needed
    for limit in range(max(room, _NARROWEST), _NARROWEST - 1, -1):
        widths = [min(width, limit) for width in needed]
        if sum(widths) + len(_GAP) * (len(widths) - 1) <= room:
            return widths
    return None


def _padded(text: str, width: int, to_the_right: bool) -> str:
    space = " " * (width - cell_len(text))
    return space + text if to_the_right else text + space


def _cut(text: str, width: int) -> str:
    return text if cell_len(text) <= width else set_cell_size(text, width - 1) + "…"


def _wrapped(text: str, width: int) -> list[str]:
    if cell_len(text) <= width:
        return [text]
    from rich import get_console  # noqa: PLC0415 - 40 ms
    from rich.text import Text  # noqa: PLC0415

    return [line.plain for line in Text(text).wrap(get_console(), width)]
