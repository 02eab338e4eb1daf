"""The SQL source. Each task polls its share of the tables, one pass at a time."""

from __future__ import annotations

import re
import time
import zlib
from collections.abc import Generator, Iterator, Sequence
from contextlib import suppress
from itertools import islice
from typing import Any, Final

import sqlalchemy as sql
from sqlalchemy import exc

from barnabas.connect.api import PRIVATE, ConnectError, Offsets, RetriableError, Source
from barnabas.connect.connectors.sql.cautions import blind_spots
from barnabas.connect.connectors.sql.changes import TableName
from barnabas.connect.connectors.sql.database import Database
from barnabas.connect.connectors.sql.feed import Feed
from barnabas.connect.connectors.sql.order import Position
from barnabas.connect.connectors.sql.source_settings import SourceSettings
from barnabas.connect.data import SourceRecord
from barnabas.java import regexes
from barnabas.runtime.logging import FieldWarning, get_logger

_SYSTEM_SCHEMAS: Final = ("information_schema",)

_log: Final = get_logger(__name__)


class SqlSource(Source[SourceSettings]):
    """Polls tables or a query of PostgreSQL, MariaDB or SQLite."""

    _database: Database | None = None
    _pass: Generator[SourceRecord] | None = None

    def __init__(self, settings: SourceSettings) -> None:
        super().__init__(settings)
        self.exactly_once = settings.by_number

    def validate(self) -> None:
        Database(self.settings, writes=False).try_out()

    def split(self, max_tasks: int) -> Sequence[Any]:
        """A table's name decides its task, so a new table restarts nothing."""
        count = 1 if self.settings.query else min(max_tasks, len(self.settings.table_whitelist) or max_tasks)
        return [[number, count] for number in range(count)]

    def check_offsets(self, offsets: Offsets) -> None:
        for partition, offset in offsets:
            if PRIVATE not in partition:
                Position.of(offset or {})

    def start(self, offsets: Offsets) -> None:
        self._database = Database(self.settings, writes=False)
        self._stored = offsets
        self._feeds: dict[TableName | None, Feed] = {}
        self._present: list[Feed] = []
        self._list_at = 0.0
        self._warn_of_pattern = FieldWarning(
            _log, "a pattern for tables matches no SCHEMA.TABLE", connector=self.context.connector
        )
        if self.context.task == 0:
            _log.warning(blind_spots(self.settings), connector=self.context.connector)

    def stop(self) -> None:
        if self._pass is not None:
            with suppress(exc.DBAPIError):
                self._pass.close()
        if self._database is not None:
            self._database.close()

    def poll(self) -> list[SourceRecord]:
        """Rows that were read before an error are still returned, because the feed's position includes them."""
        assert self._database is not None
        records: list[SourceRecord] = []
        try:
            with self._database.attempt(self.settings.query_retry_attempts):
                rows, self._pass = self._pass or self._next_pass(self._database), None
                for record in islice(rows, self.settings.batch_max_rows):
                    records.append(record)
                if len(records) == self.settings.batch_max_rows:
                    self._pass = rows
        except RetriableError:
            if not records:
                raise
        return records

    def _next_pass(self, database: Database) -> Generator[SourceRecord]:
        if time.monotonic() >= self._list_at:
            self._present = [self._feed(database, table) for table in self._own_tables(database)]
            self._list_at = time.monotonic() + self.settings.table_poll_interval_ms / 1000
            database.connection.rollback()
        for feed in sorted((each for each in self._present if each.due <= time.monotonic()), key=lambda each: each.due):
            try:
                if feed.begin_at_initial_time():
                    self.context.advance(feed.partition, feed.position.offset())
                rows = feed.rows(self.context.report, self.context.advance, len(self._present))
                if feed.ready() and (first := next(rows, None)) is not None:
                    yield first
                    yield from rows
                    return
            except exc.NoSuchTableError:
                self._list_at = 0.0
            database.connection.rollback()

    def _feed(self, database: Database, table: TableName | None) -> Feed:
        if table not in self._feeds:
            self._feeds[table] = Feed(database, self.settings, table, self._stored)
        return self._feeds[table]

    def _own_tables(self, database: Database) -> Sequence[TableName | None]:
        if self.settings.query:
            return [None]
        number, count = self.context.share
        present = list(_tables(database, self.settings))
        for pattern in (*self.settings.table_include_list, *self.settings.table_exclude_list):
            if not any(_matches(pattern, table) for table in present):
                self._warn_of_pattern(pattern)
        tables = _chosen(self.settings, present)
        named = [name.rpartition(".")[2].lower() for name in self.settings.table_whitelist]

        def slot(table: TableName) -> int:
            name = table.name.lower()
            return named.index(name) if name in named else zlib.crc32(name.encode())

        return [table for table in tables if slot(table) % count == number]


def _tables(database: Database, settings: SourceSettings) -> Iterator[TableName]:
    inspector = sql.inspect(database.connection)
    schemas: Sequence[str | None] = [database.address.database if database.dialect == "mariadb" else None]
    if database.dialect == "postgresql":
        like = re.escape(settings.schema_pattern or "%").replace("%", ".*").replace("_", ".")
        schemas = [name for name in inspector.get_schema_names() if re.fullmatch(like, name)]
    for schema in schemas:
        if schema not in _SYSTEM_SCHEMAS:
            names = inspector.get_table_names(schema) if "TABLE" in settings.table_types else []
            names += inspector.get_view_names(schema) if "VIEW" in settings.table_types else []
            yield from (TableName(schema, name) for name in names)


def _matches(pattern: str, table: TableName) -> bool:
    return regexes.compiled(pattern, wide=True).fullmatch(str(table)) is not None


def _chosen(settings: SourceSettings, tables: Sequence[TableName]) -> list[TableName]:
    database = settings.address.database

    def is_named(table: TableName, name: str) -> bool:
        return settings.folded(name) in (table.name, str(table), f"{database}.{table}")

    def is_listed(table: TableName, names: list[str], patterns: list[str]) -> bool:
        return any(is_named(table, name) for name in names) or any(_matches(each, table) for each in patterns)

    wanted = settings.table_whitelist, settings.table_include_list
    chosen = [table for table in tables if not any(wanted) or is_listed(table, *wanted)]
    if missing := [name for name in settings.table_whitelist if not any(is_named(table, name) for table in chosen)]:
        raise ConnectError(f"table.whitelist names {missing[0]}, but the database has no such table")
    chosen = [table for table in chosen if not is_listed(table, settings.table_blacklist, settings.table_exclude_list)]
    seen: dict[str, TableName] = {}
    for table in chosen:
        if (other := seen.setdefault(settings.topic_of(table.name), table)) != table:
            raise ConnectError(
                f"{other} and {table} would share a topic: choose one with schema.pattern or table.whitelist"
            )
    return chosen
