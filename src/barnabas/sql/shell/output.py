"""Prints the results of statements: tables for people, or a line of JSON for each row and each response."""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Final, TextIO

import msgspec
from rich.cells import cell_len

from barnabas.sql.client import Entity, Row, Rows, SqlRefused, value_text
from barnabas.sql.reports import blocks_of
from barnabas.sql.shell.tables import LiveTable, harmless, harmless_lines

_NUMBERS: Final = ("INTEGER", "BIGINT", "DOUBLE", "DECIMAL")
_USUAL_WIDTHS: Final = {"TIMESTAMP": 23, "DATE": 10, "TIME": 8, "BOOLEAN": 5, "INTEGER": 6, "BIGINT": 13, "DOUBLE": 10}
"""A push query shows its heading before any row."""
_OTHER_WIDTH: Final = 16
_ROWS_FOR_WIDTHS: Final = 1000
_BEYOND_JSON: Final = re.compile("[\x7f-\x9f\u2028-\u202e\u2066-\u2069]")
"""JSON allows these characters as they are, but a terminal may act on them."""


@dataclass(frozen=True, slots=True)
class Screen:
    """Where the output goes. `width` gives None unless that is a terminal."""

    write: Callable[[str], Awaitable[None]]
    note: Callable[[str], None]
    """Writes a line to standard error."""
    width: Callable[[], int | None]
    height: Callable[[], int] = lambda: 0
    """0 unless the cursor can move."""


class Output:
    def __init__(self, screen: Screen, *, as_json: bool) -> None:
        self._screen, self.as_json = screen, as_json
        self.wraps = True
        self.widest: int | None = None
        """These two are for the cells of queries."""
        self.spool: TextIO | None = None
        """A file that gets a copy."""

    def note(self, text: str) -> None:
        self._screen.note(harmless_lines(text))

    def tell(self, text: str) -> None:
        """A remark that only a person at a terminal wants."""
        if not self.as_json and self._screen.width() is not None:
            self.note(text)

    async def clear(self) -> None:
        if self._screen.width() is not None:
            await self._screen.write("\x1b[H\x1b[2J")

    async def entity(self, entity: Entity) -> None:
        if self.as_json:
            await self._print([_json(entity)])
            return
        lines: list[str] = []
        for block in blocks_of(entity):
            lines += [""] * bool(lines)
            if isinstance(block, str):
                lines.append(harmless_lines(block))
            else:
                rows = [[" ".join(cell.split()) for cell in row] for row in block.rows]
                lines += LiveTable(block.columns).lines(rows, self._screen.width())
        await self._print(lines)

    async def rows(self, rows: Rows, *, is_live: bool) -> None:
        """Unless it `is_live`, a table waits for its first rows, so that its columns can fit them."""
        if self.as_json or not rows.columns:
            while batch := await rows.read():
                await self._print(self._line(rows, row) for row in batch)
            return
        kinds = [type.partition("(")[0] for _, type in rows.columns]
        least = [_USUAL_WIDTHS.get(kind, _OTHER_WIDTH) for kind in kinds] if is_live else []
        table = LiveTable(
            [name for name, _ in rows.columns],
            [kind in _NUMBERS for kind in kinds],
            least,
            self.widest,
            wraps=self.wraps,
        )
        first: list[Row] = []
        has_more, count = True, 0
        try:
            while has_more and not is_live and len(first) < _ROWS_FOR_WIDTHS:
                first += (batch := await rows.read())
                has_more = bool(batch)
        except SqlRefused:
            await self._print(table.lines(_cells(first), self._screen.width()))
            raise
        if rows.identity is not None and self._screen.height() and self.spool is None:
            has_more, count = await self._update_in_place(rows, rows.identity, table)
        else:
            await self._print(table.lines(_cells(first), self._screen.width()))
        while has_more and (batch := await rows.read()):
            count += len(batch)
            await self._print(table.lines(_cells(batch), self._screen.width()))
        count += len(first)
        self.tell(f"{count:,} row{'' if count == 1 else 's'}. {rows.ending}".strip())

    async def _update_in_place(self, rows: Rows, identity: Sequence[int], table: LiveTable) -> tuple[bool, int]:
        """Ends when the table outgrows the screen. Returns whether more may come, and how many rows it shows."""
        current, drawn, drawn_in = dict[str, Row](), 0, 0
        while True:
            width, height = self._screen.width() or 0, self._screen.height()
            lines = table.anew(_cells(list(current.values())), width)
            erase = f"\x1b[{drawn}F\x1b[J" if 0 < drawn < height and width == drawn_in else ""
            await self._screen.write(erase + "".join(f"{line}\n" for line in lines))
            if len(lines) >= height or any(cell_len(line) > width for line in lines):
                self.tell("The table does not fit the screen. From here on, each change gets a new line.")
                return True, len(current)
            if not (batch := await rows.read()):
                return False, len(current)
            drawn, drawn_in = len(lines), width
            for row in batch:
                key = _json([value for at, value in enumerate(row.columns) if at in identity])
                current[key] = row
                if row.tombstone:
                    del current[key]

    def _line(self, rows: Rows, row: Row) -> str:
        if not rows.columns:
            return _json({"line": row.columns[0]}) if self.as_json else harmless(row.columns[0])
        values = {name: value for (name, _), value in zip(rows.columns, row.columns, strict=True)}
        return _json(values | {"@tombstone": True} if row.tombstone else values)

    async def _print(self, lines: Iterable[str]) -> None:
        if text := "".join(f"{line}\n" for line in lines):
            if self.spool is not None:
                self.spool.write(text)
            await self._screen.write(text)


def _cells(rows: Sequence[Row]) -> list[list[str]]:
    return [
        ["<deleted>" if row.tombstone and value is None else value_text(value) for value in row.columns] for row in rows
    ]


def _json(value: object) -> str:
    return _BEYOND_JSON.sub(lambda found: f"\\u{ord(found[0]):04x}", msgspec.json.encode(value).decode())
