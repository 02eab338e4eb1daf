"""Reads CSV as spreadsheets and people save it. Pure.

The start of a file shows its delimiter, the titles above its header, and its columns. Cells stay text, because only
the user knows what 01/02 or 1.234 means. An empty cell is null.
"""

from __future__ import annotations

import csv
import re
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Any, Final

from barnabas.client.text_files import BYTE_ORDER_MARK
from barnabas.connect.connectors.file.formats import NOT_TEXT, NOTHING, PADDING
from barnabas.connect.connectors.file.text import is_readable
from barnabas.connect.data import DataError, Schema

_DELIMITERS: Final = "\t;,|"
_HINT: Final = re.compile(r'"?sep=(.)"?\s*', re.IGNORECASE)
"""Excel's way to name the delimiter in a first line."""
_NUMBER: Final = re.compile(r"[\d.,+-]*")
_SAMPLE: Final = 100
_TEXT: Final = Schema("string", optional=True)
Row = tuple[int, list[str]]
"""The number of lines up to its end, and its cells."""

csv.field_size_limit(2**31 - 1)  # the source has a limit of its own


class Table:
    def __init__(
        self,
        head: Sequence[str],
        delimiter: str | None = None,
        skip: int | None = None,
        columns: Sequence[str] = (),
        *,
        may_ask: bool = False,
    ) -> None:
        """`head` has the file's first lines. With `columns` it has no header. Raises DataError if it is not text,
        or if it `may_ask` for csv.skip.lines to settle a doubt."""
        head = [line.lstrip(BYTE_ORDER_MARK) for line in head[: (skip or 0) + _SAMPLE]]
        hint = _HINT.fullmatch(head[0]) if head else None
        start = bool(hint) if skip is None else skip
        self.delimiter: Final = delimiter or (
            hint[1]
            if hint
            else _delimiter(head[start:], has_header=not columns, may_have_titles=skip is None, may_ask=may_ask)
        )
        rows = _rows(head[start:], self.delimiter)
        if skip is None and not columns:
            rows = _without_titles(rows)
        end, header = (0, []) if columns or not rows else rows[0]
        if not all(map(is_readable, header)):
            raise DataError(f"the header: {NOT_TEXT}")
        self.preamble: Final = start + end
        """The lines up to the first row."""
        self.columns: Final = list(columns) or _names(header)
        self.schema: Final = Schema.struct(dict.fromkeys(self.columns, _TEXT))
        self._header: Final = _trimmed(header)
        self._is_spaced: Final = len(header) > 1 and all(cell[:1] == " " for cell in header[1:] if cell)

    def read(self, lines: Sequence[str], *, is_all: bool) -> Iterator[tuple[int, Any]]:
        cleaned = (line.lstrip(BYTE_ORDER_MARK) for line in lines)
        reader = csv.reader(cleaned, delimiter=self.delimiter, skipinitialspace=self._is_spaced, strict=True)
        while (start := reader.line_num) < len(lines):
            try:
                value = self._value(next(reader), is_whole=lines[reader.line_num - 1].endswith(("\n", "\r")))
            except csv.Error as error:
                # Only the first line is bad. Those that a stray quote has swallowed are read again.
                if "end of data" not in str(error):
                    yield start + 1, DataError('a quote is never closed, or one inside quotes is not doubled: ""')
                elif is_all:
                    yield start + 1, DataError("a quote is never closed")
                return
            yield reader.line_num, value

    def _value(self, cells: list[str], *, is_whole: bool) -> Any:
        text, width = "".join(cells), len(self.columns)
        if width == 1 and cells == [""]:  # it was in quotes, because an empty line has no cell
            return {self.columns[0]: ""}
        if not text.strip(PADDING):
            return NOTHING
        if len(self._header) > 1 and cells[0].strip(PADDING) == self._header[0] and _trimmed(cells) == self._header:
            return NOTHING  # files that were joined repeat it
        if not is_readable(text):
            return DataError(NOT_TEXT)
        if (len(cells) > width and len(_trimmed(cells)) > width) or (len(cells) < width and not is_whole):
            advice = "quote cells that contain the delimiter, or set csv.delimiter or csv.skip.lines"
            return DataError(f"it has {len(cells)} cells, but there are {width} columns: {advice}")
        if len(cells) == 1 and width > 2:
            return DataError(f"it has one cell, but there are {width} columns: remove it if it is a note or a footer")
        cells += [""] * (width - len(cells))
        return {name: cell or None for name, cell in zip(self.columns, cells, strict=False)}


def _rows(lines: Sequence[str], delimiter: str) -> list[Row]:
    """Those that are not empty."""
    reader, rows = csv.reader(lines, delimiter=delimiter), list[Row]()
    with suppress(csv.Error):
        rows.extend((reader.line_num, cells) for cells in reader if _trimmed(cells))
    return rows


def _delimiter(lines: Sequence[str], *, has_header: bool, may_have_titles: bool, may_ask: bool) -> str:
    """Values such as a|b or a;b under a header of one cell must not turn that header into a title."""
    best = max(_DELIMITERS, key=lambda it: _fit(lines, it))
    if best not in ";|" or not has_header or any(len(cells) > 1 for _, cells in _rows(lines, ",")):
        return best
    rows = _rows(lines, best)
    first = next((at for at, (_, cells) in enumerate(rows) if len(cells) > 1), 0)
    if first == 0 or (may_have_titles and not lines[rows[first - 1][0]].strip(PADDING + best)):
        return best  # an empty line sets a title apart
    if best == ";" and may_have_titles:
        if not may_ask:
            return best
        raise DataError("the first line may be a title or the header of one column: set csv.skip.lines, 0 for a header")
    return ","


def _fit(lines: Sequence[str], delimiter: str) -> tuple[int, int]:
    """How many rows this delimiter splits into the same number of cells, and that number."""
    widths = Counter(len(cells) for _, cells in _rows(lines, delimiter) if len(cells) > 1)
    return max(((count, width) for width, count in widths.items()), default=(0, int(delimiter == ",")))


def _without_titles(rows: list[Row]) -> list[Row]:
    """A title fills at most half of the columns, and what follows it is no row of numbers."""
    widths = Counter(len(_trimmed(cells)) for _, cells in rows)
    width = max(widths, key=lambda each: (each > 1 and widths[each] > 1, widths[each], each), default=0)
    for index, (_, cells) in enumerate(rows):
        filled = sum(1 for cell in cells if cell.strip(PADDING))
        if filled > width // 2 or len(_trimmed(cells)) >= width:
            return rows if all(map(_NUMBER.fullmatch, _trimmed(cells))) else rows[index:]
    return rows


def _trimmed(cells: Sequence[str]) -> list[str]:
    """Without padding, and without the empty cells at the end."""
    trimmed = [cell.strip(PADDING) for cell in cells]
    while trimmed and not trimmed[-1]:
        trimmed.pop()
    return trimmed


def _names(header: Sequence[str]) -> list[str]:
    names: list[str] = []
    for number, cell in enumerate(_trimmed(header), 1):
        name = (cell[1:-1] if len(cell) > 1 and cell[0] == cell[-1] == '"' else cell) or f"column_{number}"
        while name in names:
            name = f"{name}_{number}"
        names.append(name)
    return names
