"""One table that the sink writes to. It is created and gets columns, as far as the settings allow."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any, Final

from barnabas.connect.api import RetriableError
from barnabas.connect.changes.target_table_state import CannotFollow
from barnabas.connect.connectors.clickhouse.server import Server, ServerError
from barnabas.connect.connectors.clickhouse.settings import ClickHouseSettings
from barnabas.connect.connectors.clickhouse.statements import TableName, quoted
from barnabas.connect.connectors.clickhouse.tables import Layout, Table, new_columns
from barnabas.connect.data import DataError, Schema
from barnabas.runtime.logging import get_logger

_log: Final = get_logger(__name__)
_KNOWN_LAYOUTS: Final = 1000
_WINDOW: Final = "non_replicated_deduplication_window = 1000"
_REFUSALS: Final = frozenset((15, 36, 43, 44, 47, 48, 50, 53, 62, 80, 164, 291, 359, 386, 392, 497, 524))
"""ClickHouse's codes for a statement that is invalid or forbidden, and so would fail again."""


class TargetTable:
    def __init__(self, name: TableName, server: Server, settings: ClickHouseSettings, connector: str) -> None:
        self.name: Final = name
        self._server: Final = server
        self._settings: Final = settings
        self._connector: Final = connector
        self.layouts: Final[dict[tuple[Schema | None, tuple[str, ...]], Layout]] = {}
        self._table: Table | None = None
        self.is_fresh = False
        """Whether the columns were read during this `put`."""

    async def find(self) -> Table | None:
        if self._table is None:
            await self.refresh()
            if self._table and not self._settings.mirrors and not await self._server.honours_tokens(self._table):
                _log.warning(
                    "the table ignores deduplication tokens, so a retry or a crash can repeat rows",
                    connector=self._connector,
                    table=str(self.name),
                    remedy=f"on a current MergeTree: ALTER TABLE {self.name.sql} MODIFY SETTING {_WINDOW}",
                )
            if self._table and self._table.views and not self._table.engine.startswith(("Replicated", "Shared")):
                _log.warning(
                    "a retry can repeat rows in a view's table, unless that has a deduplication window too",
                    connector=self._connector,
                    views=list(self._table.views),
                    remedy=f"ALTER TABLE ... MODIFY SETTING {_WINDOW}",
                )
        return self._table

    def recheck(self) -> None:
        """Each insert reads the columns, so a new one is noticed even if unknown fields are skipped."""
        self.is_fresh = False
        if self._table is not None and self._server.last_columns[self.name] != self._table.columns:
            self._table = None
            self.layouts.clear()

    async def refresh(self) -> bool:
        """Returns whether the table has changed."""
        before, self._table = self._table, await self._server.describe(self.name)
        self.is_fresh = True
        if self._table != before:
            self.layouts.clear()
        return self._table != before

    @contextmanager
    def asking(self, action: str) -> Iterator[None]:
        """A mirror waits alone if ClickHouse refuses its statement. After any other error, the task tries again."""
        try:
            yield
        except ServerError as error:
            if self._settings.mirrors and (error.code in _REFUSALS or error.blames_rows):
                raise CannotFollow(f"the sink cannot {action} {self.name}: {error}") from None
            raise

    async def ensure(
        self, row: Mapping[str, Any], schema: Schema | None, key: Sequence[str] = (), others: Collection[str] = ()
    ) -> Table:
        """With a `key`, a new table is one for a mirror. Its own columns avoid the names of `row` and `others`."""
        if await self.find() is None and self._settings.auto_create:
            columns, engine = new_columns(row, schema, key), "MergeTree ORDER BY tuple()"
            if not columns:
                raise DataError("the record has no field from which to create a table")
            if key:
                version, is_deleted = (_unused(name, {*row, *others}) for name in ("_version", "is_deleted"))
                columns |= {version: "UInt128", is_deleted: "UInt8"}
                engine = f"ReplacingMergeTree({version}, {is_deleted}) ORDER BY ({', '.join(map(quoted, key))})"
            listed = ", ".join(f"{quoted(name)} {type}" for name, type in columns.items())
            with self.asking("create"):
                await self._server.write(
                    f"CREATE TABLE IF NOT EXISTS {self.name.sql} ({listed}) ENGINE = {engine} SETTINGS {_WINDOW}"
                )
        if (table := await self.find()) is None:
            raise RetriableError(f"the table {self.name} does not exist: create it, or set auto.create=true")
        return table

    async def layout(
        self, row: Mapping[str, Any], schema: Schema | None, default_of: Callable[[str, str], str] = lambda *_: ""
    ) -> Layout:
        """`default_of` gives the clause for the older rows, from a new column's name and type. Raises DataError."""
        settings, table = self._settings, await self.ensure(row, schema)
        if not row.keys() <= table.columns.keys():
            if not all(isinstance(name, str) for name in row):
                raise DataError("the names of a row's fields must be strings")
            unknown = {name: value for name, value in row.items() if name not in table.columns}
            if settings.evolves and (new := new_columns(unknown, schema)):
                added = (f"ADD COLUMN IF NOT EXISTS {quoted(it)} {of}{default_of(it, of)}" for it, of in new.items())
                with self.asking("add a column to"):
                    await self._server.write(f"ALTER TABLE {self.name.sql} {', '.join(added)}")
                await self.refresh()
                table = await self.ensure(row, schema)
        if (layout := self.layouts.get(shape := (schema, tuple(row)))) is None:
            if len(self.layouts) > _KNOWN_LAYOUTS:
                self.layouts.clear()
            layout = Layout(table, shape[1], schema, settings.round_fields, skips=settings.skips_unknown_fields)
            self.layouts[shape] = layout
        return layout


def _unused(name: str, taken: Collection[str]) -> str:
    return _unused(f"_{name}", taken) if name in taken else name
