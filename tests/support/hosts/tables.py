"""The figures that `make hosts` prints at its end."""

from __future__ import annotations

from collections.abc import Iterator


class Tables:
    def __init__(self) -> None:
        self._tables: dict[str, dict[str, dict[str, str]]] = {}

    def put(self, title: str, row: str, column: str, text: str) -> None:
        self._tables.setdefault(title, {}).setdefault(row, {})[column] = text

    def markdown(self) -> Iterator[str]:
        for title, rows in self._tables.items():
            columns = list(dict.fromkeys(column for cells in rows.values() for column in cells))
            yield f"\n| {' | '.join([title, *columns])} |\n|{'---|' * (1 + len(columns))}"
            for row, cells in rows.items():
                yield f"| {' | '.join([row, *(cells.get(column, '') for column in columns)])} |"
