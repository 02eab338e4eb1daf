"""Names and strings in ClickHouse's SQL. Pure."""

from __future__ import annotations

from typing import NamedTuple


def quoted(name: str) -> str:
    return "`" + name.replace("\\", "\\\\").replace("`", "\\`") + "`"


def literal(text: str) -> str:
    return "'" + text.replace("\\", "\\\\").replace("'", "\\'") + "'"


class TableName(NamedTuple):
    database: str
    name: str

    @property
    def sql(self) -> str:
        return f"{quoted(self.database)}.{quoted(self.name)}"

    def __str__(self) -> str:
        return f"{self.database}.{self.name}"


class Insert(NamedTuple):
    """The form of some rows. Rows of the same form can share a request."""

    table: TableName
    columns: tuple[tuple[str, str], ...]
    """Names and types."""
    format: str

    @property
    def sql(self) -> str:
        names = ", ".join(quoted(name) for name, _ in self.columns)
        return f"INSERT INTO {self.table.sql} ({names}) FORMAT {self.format}"
