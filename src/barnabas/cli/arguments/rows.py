"""Reads tables from text files, as people and spreadsheets write them. The names of the columns are known beforehand.

Cells are separated by commas, semicolons or tabs, whichever gives rows of the right length. A header may name the
columns in any order. Without a header, they must be in the known order. Empty lines, lines that begin with #, and a
title above the header are skipped.
"""

from __future__ import annotations

import csv
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from barnabas.cli.failures import UsageError

_SEPARATORS: Final = ",;\t"
_COMMENT: Final = re.compile(r"(?:^|\s)\s*#.*")
_SPREADSHEET: Final = re.compile(r"\"?sep=.\"?", re.IGNORECASE)
"""The line with which a file declares its separator to a spreadsheet."""


@dataclass(frozen=True, slots=True)
class Row:
    """One row; `place` is its file and line, for messages."""

    place: str
    cells: Mapping[str, str]

    def number(self, column: str) -> int:
        """The whole number in that column. UsageError for anything else."""
        text = self.cells[column]
        if not (text.isascii() and text.isdecimal()):
            raise UsageError(f"{self.place}: {column} {text!r} is not a whole number")
        return int(text)


@dataclass(frozen=True, slots=True)
class _Line:
    number: int
    cells: Sequence[str]


def read_rows(path: Path, columns: Sequence[str], *, optional: Sequence[str] = ()) -> list[Row]:
    """The rows of a file that has these columns. The `optional` columns come first, if it has them.

    UsageError says which line cannot be read, and why.
    """
    try:
        text = path.read_text("utf-8-sig")
    except OSError as error:
        raise UsageError(f"{path} cannot be read: {error.strerror}") from None
    except UnicodeDecodeError:
        raise UsageError(f"{path} is not UTF-8 text; save it as UTF-8") from None
    lengths = {len(columns), len(columns) + len(optional)}
    lines = max(
        (_split(path, text, separator) for separator in _SEPARATORS),
        key=lambda split: sum(len(line.cells) in lengths for line in split),
    )
    begin, names = _header(path, lines, columns, optional)
    return [_row(path, line, names or _names(line, columns, optional), columns) for line in lines[begin:]]


def _split(path: Path, text: str, separator: str) -> list[_Line]:
    lines: list[_Line] = []
    for number, line in enumerate(text.split("\n"), start=1):
        line = _COMMENT.sub("", line.lstrip("\ufeff"))  # joined files repeat their byte order mark
        if "\0" in line:
            raise UsageError(f"{path}, line {number}: it has a zero byte; save the file as UTF-8")
        try:
            cells = [cell.strip() for cell in next(csv.reader([line], delimiter=separator, skipinitialspace=True), [])]
        except csv.Error as error:
            raise UsageError(f"{path}, line {number}: {error}") from None
        while cells and not cells[-1]:
            cells.pop()
        if cells and not _SPREADSHEET.fullmatch(line.strip()):
            lines.append(_Line(number, cells))
    return lines


def _header(
    path: Path, lines: Sequence[_Line], columns: Sequence[str], optional: Sequence[str]
) -> tuple[int, Sequence[str] | None]:
    """The index of the first data row, and the column names. The names are None if there is no header."""
    for index, line in enumerate(lines):
        names = _headings(line.cells, [*columns, *optional])
        if all(column in names for column in columns):
            if twice := next((column for column in columns if names.count(column) > 1), None):
                which = " and ".join(repr(c) for c, name in zip(line.cells, names, strict=True) if name == twice)
                raise UsageError(f"{path}, line {line.number}: which column is the {twice}? There are {which}")
            return index + 1, names
        if len(line.cells) in (len(columns), len(columns) + len(optional)) or sum(map(str.isdecimal, line.cells)) > 1:
            break  # it may be a row, so it must not be skipped as a title
    return 0, None


def _headings(cells: Sequence[str], known: Sequence[str]) -> Sequence[str]:
    """Match each cell to a known column, by its exact name or else by one of its words (`Topic name`, `new-offset`)."""
    exact = {cell.lower() for cell in cells}

    def meant(cell: str) -> str:
        words = re.findall(r"[a-z]+", cell.lower())
        return next((name for name in known if name == cell.lower() or (name in words and name not in exact)), cell)

    return [meant(cell) for cell in cells]


def _names(line: _Line, columns: Sequence[str], optional: Sequence[str]) -> Sequence[str]:
    return columns if len(line.cells) <= len(columns) else [*optional, *columns]


def _row(path: Path, line: _Line, names: Sequence[str], columns: Sequence[str]) -> Row:
    place = f"{path}, line {line.number}"
    cells = dict(zip(names, line.cells, strict=False))
    if len(line.cells) > len(names) or not all(cells.get(column) for column in columns):
        raise UsageError(f"{place}: {','.join(line.cells)!r} is not {','.join(columns)}")
    return Row(place, cells)
