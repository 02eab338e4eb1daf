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
from typing import Any, Final, NamedTuple

from barnabas.connect.connectors.file.formats import NOT_TEXT, NOTHING, PADDING
from barnabas.connect.connectors.file.text import BYTE_ORDER_MARK, is_readable
from barnabas.connect.data import DataError, Schema

_DELIMITERS: Final = "\t;,|"
_HINT: Final = re.compile(r'"?sep=(.)"?\s*', re.IGNORECASE)
"""Excel's way to name the delimiter in a first line."""
_NUMBER: Final = re.compile(r"[+-]?\d[\d.,:/ TZ+-]*")
"""Also a date or a time."""
_SAMPLE: Final = 100
_TEXT: Final = Schema("string", optional=True)

csv.field_size_limit(2**31 - 1)  # the source has a limit of its own


class _Row(NamedTuple):
    start: int
    """The number of lines before it."""
    end: int
    cells: list[str]


class Table:
    def __init__(
        self, head: Sequence[str], delimiter: str | None = None, skip: int | None = None, columns: Sequence[str] = ()
    ) -> None:
        """`head` has the file's first lines. With `columns` it has no header. Raises DataError if it is not text."""
        head = [line.lstrip(BYTE_ORDER_MARK) for line in head[: (skip or 0) + _SAMPLE]]
        hint = _HINT.fullmatch(head[0]) if head else None
        start = int(hint is not None) if skip is None else skip
        self.delimiter: Final = delimiter or (
            hint[1] if hint else _delimiter(head[start:], has_header=not columns, may_have_titles=skip is None)
        )
        rows = [] if columns else _rows(head, self.delimiter, start)
        at, doubt = _find_header(rows) if rows and skip is None else (0, None)
        line, end, header = rows[at] if rows else _Row(start, start, [])
        if not all(map(is_readable, header)):
            raise DataError(f"line {line + 1}: {NOT_TEXT}")
        self.doubt: Final = _open_quote(head, rows[: at + 1], self.delimiter) or doubt
        """Why the header may be the wrong one, so that rows would be lost, and what settles it."""
        self.preamble: Final = end
        """The lines up to the first row."""
        self.columns: Final = list(columns) or _names(header, rows[at + 1 :])
        self.schema: Final = Schema.struct(dict.fromkeys(self.columns, _TEXT))
        self._header: Final = _trimmed(header)
        self._is_spaced: Final = _is_spaced(header)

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


def _rows(lines: Sequence[str], delimiter: str, skip: int = 0) -> list[_Row]:
    """Those that are not empty."""
    reader, rows, start = csv.reader(lines[skip:], delimiter=delimiter), list[_Row](), skip
    with suppress(csv.Error):
        for cells in reader:
            if _trimmed(cells):
                rows.append(_Row(start, skip + reader.line_num, cells))
            start = skip + reader.line_num
    return rows


def _delimiter(lines: Sequence[str], *, has_header: bool, may_have_titles: bool) -> str:
    """Values such as a|b or a;b under a header of one cell must not turn that header into a title."""
    best = max(_DELIMITERS, key=lambda it: _fit(lines, it))
    if best not in ";|" or not has_header or any(len(row.cells) > 1 for row in _rows(lines, ",")):
        return best
    rows = _rows(lines, best)
    first = next((at for at, row in enumerate(rows) if len(row.cells) > 1), 0)
    if first == 0 or (may_have_titles and (best == ";" or rows[first - 1].end < rows[first].start)):
        return best  # `_find_header` judges the title
    return ","


def _fit(lines: Sequence[str], delimiter: str) -> tuple[int, int]:
    """How many rows this delimiter splits into the same number of cells, and that number."""
    widths = Counter(len(row.cells) for row in _rows(lines, delimiter) if len(row.cells) > 1)
    return max(((count, width) for width, count in widths.items()), default=(0, int(delimiter == ",")))


def _find_header(rows: Sequence[_Row]) -> tuple[int, str | None]:
    """The index of the likeliest header, and any doubt about it.

    A line with fewer names than the table has columns is a title, or else a header such as `id,name,,`. A mistake would
    cost the first row. So a title needs two of three signs: it has one cell, an empty line follows it, and the header
    has a name above a column of numbers.
    """
    widths = Counter(len(_trimmed(row.cells)) for row in rows)
    width = max(widths, key=lambda each: (each > 1 and widths[each] > 1, widths[each], each))
    at = next(index for index, row in enumerate(rows) if not _may_be_title(row.cells, width))
    if at == 0 and len(rows) > 2 and _is_spaced(rows[0].cells) and not _is_spaced(rows[1].cells):
        at = int(_names_numbers(rows[1:]))  # a sentence's commas may give a title the table's width
    first, header, names = rows[0], rows[at], _trimmed(rows[at].cells)
    has_numbers = any(map(_NUMBER.fullmatch, names))
    as_header = f"line {first.start + 1}: if this is the header, set csv.skip.lines={first.start}"
    if at == 0:
        return 0, f"{as_header}; it has numbers, so if it is a row, set csv.columns" if has_numbers else None
    signs = (
        all(_filled(row.cells) == 1 for row in rows[:at]),
        rows[at - 1].end < header.start,
        _names_numbers(rows[at:]),
    )
    if sum(signs) >= 2 and not has_numbers:
        return at, None
    as_title = f"if it is a title above the header in line {header.start + 1}, set csv.skip.lines={header.start}"
    return 0 if all(map(_NUMBER.fullmatch, names)) else at, f"{as_header}; {as_title}"


def _may_be_title(cells: Sequence[str], width: int) -> bool:
    """A spreadsheet pads a title with empty cells."""
    return len(_trimmed(cells)) < width and (_filled(cells) <= width // 2 or len(cells) >= width)


def _filled(cells: Sequence[str]) -> int:
    return sum(1 for cell in cells if cell.strip(PADDING))


def _is_spaced(cells: Sequence[str]) -> bool:
    return len(cells) > 1 and all(cell[:1] == " " for cell in cells[1:] if cell)


def _names_numbers(rows: Sequence[_Row]) -> bool:
    """Whether the first row has a name above a column of numbers."""
    names = enumerate(_trimmed(rows[0].cells))
    return any(name and not _NUMBER.fullmatch(name) and _is_numeric(rows[1:], column) for column, name in names)


def _is_numeric(rows: Sequence[_Row], column: int) -> bool:
    """Whether most of the column's values are numbers."""
    values = [value for row in rows for value in _trimmed(row.cells)[column : column + 1] if value]
    return 2 * sum(1 for value in values if _NUMBER.fullmatch(value)) > len(values)


def _open_quote(lines: Sequence[str], rows: Sequence[_Row], delimiter: str) -> str | None:
    """A stray quote in a title or the header would swallow the rows below it."""
    for start, end, _ in rows:
        if end > start + 1:
            try:
                next(csv.reader(lines[start:end], delimiter=delimiter, strict=True))
            except csv.Error:
                return f"line {start + 1}: a quote is never closed"
    return None


def _trimmed(cells: Sequence[str]) -> list[str]:
    """Without padding, and without the empty cells at the end."""
    trimmed = [cell.strip(PADDING) for cell in cells]
    while trimmed and not trimmed[-1]:
        trimmed.pop()
    return trimmed


def _names(header: Sequence[str], rows: Sequence[_Row]) -> list[str]:
    """An empty cell at the header's end is a column only if one of `rows` fills it."""
    width = max(len(_trimmed(cells)) for cells in (header, *(row.cells for row in rows)) if len(cells) <= len(header))
    names: list[str] = []
    for number, cell in enumerate((each.strip(PADDING) for each in header[:width]), 1):
        name = (cell[1:-1] if len(cell) > 1 and cell[0] == cell[-1] == '"' else cell) or f"column_{number}"
        while name in names:
            name = f"{name}_{number}"
        names.append(name)
    return names
