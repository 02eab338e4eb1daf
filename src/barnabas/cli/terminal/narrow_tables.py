"""Leaves out columns of a live table when the terminal is too narrow for all."""

from __future__ import annotations

import copy
from collections.abc import Sequence
from typing import Final

from rich.console import Console, ConsoleOptions, RenderResult
from rich.table import Table

from barnabas.cli.terminal.wrapping import UNBOUNDED


class Narrowing:
    """Drops optional columns, in the given order, until the table fits.

    The table must have the same padding in all columns, so `pad_edge=False` does not work.
    """

    def __init__(self, table: Table, *spare: str) -> None:
        self._table: Final = table
        self._spare: Final[Sequence[str]] = spare

    def __rich_console__(self, console: Console, options: ConsoleOptions) -> RenderResult:
        table = copy.copy(self._table)
        for heading in self._spare:
            if console.measure(table, options=options.update(width=UNBOUNDED)).maximum <= options.max_width:
                break
            table.columns = [column for column in table.columns if column.header != heading]
        yield table
