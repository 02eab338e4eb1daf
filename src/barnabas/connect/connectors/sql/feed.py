"""Reads one table or query, a pass at a time. A pass has the rows between the last position and a safe bound."""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Generator, Sequence
from contextlib import suppress
from datetime import datetime, timedelta
from itertools import chain, pairwise
from typing import Any, Final, NamedTuple

import sqlalchemy as sql

from barnabas.connect.api import ConnectError, Json, Offsets
from barnabas.connect.connectors.sql import transactions
from barnabas.connect.connectors.sql.changes import TableName
from barnabas.connect.connectors.sql.database import Database
from barnabas.connect.connectors.sql.ends import FIRST_TIMESTAMP
from barnabas.connect.connectors.sql.rows import (
    Column,
    before_repeated_hour,
    columns_of_query,
    columns_of_table,
    instant,
    row_reader,
    schema_of,
)
from barnabas.connect.connectors.sql.source_settings import SourceSettings
from barnabas.connect.data import DataError, Schema, SourceRecord
from barnabas.connect.data.logical import timestamp_from_millis, timestamp_to_millis
from barnabas.runtime.logging import get_logger

log = get_logger("barnabas.connect.sql")

_SQLITE_TIME: Final = "%Y-%m-%d %H:%M:%f"
_LOOK_AGAIN_SECONDS: Final = 0.2
_WARN_AFTER_SECONDS: Final = 60.0


class Position(NamedTuple):
    """All rows up to here have been read."""

    time: datetime | None = None
    number: int | None = None

    @staticmethod
    def of(offset: Json) -> Position:
        """Raises ValueError."""
        if any(name not in ("incrementing", "timestamp", "timestamp_nanos") for name in offset) or any(
            type(value) is not int for value in offset.values()
        ):
            raise ValueError("an offset has the whole numbers incrementing, timestamp and timestamp_nanos")
        moment = timestamp_from_millis(offset["timestamp"]) if "timestamp" in offset else None
        if moment is not None and "timestamp_nanos" in offset:
            moment = moment.replace(microsecond=offset["timestamp_nanos"] // 1000)
        return Position(moment, offset.get("incrementing"))

    def offset(self) -> Json | None:
        """In the form of Confluent's connector."""
        offset = {} if self.number is None else {"incrementing": self.number}
        if self.time is not None:
            offset |= {"timestamp": timestamp_to_millis(self.time), "timestamp_nanos": self.time.microsecond * 1000}
        return offset or None


class _Fence(NamedTuple):
    """Rows below `bound` are all there once `awaited` have ended."""

    bound: datetime | int | None
    awaited: frozenset[str]
    warn_at: float


class Feed:
    """`table` is None for the query."""

    def __init__(self, database: Database, settings: SourceSettings, table: TableName | None, stored: Offsets) -> None:
        self.due = 0.0
        """When to call `ready` again, by the monotonic clock."""
        self._database, self._settings, self._table = database, settings, table
        self._fence: _Fence | None = None
        self._columns: list[Column] = []
        if table is None:
            self._topic = settings.topic_prefix
            text = settings.query.rstrip("; \n").replace(":", r"\:")
            self._from: sql.FromClause = sql.text(text + "\n").columns().subquery("q")
            names: list[Json] = [{"query": "query"}]
        else:
            self._topic = settings.topic_prefix + re.sub(r"[^a-zA-Z0-9._-]", "_", table.name)
            self._from = sql.Table(table.name, sql.MetaData(), schema=table.schema, quote=True, quote_schema=True)
            names = [{"protocol": "1", "table": name} for name in (str(table), f"{database.address.database}.{table}")]
            names.append({"table": table.name})
        self.partition: Final = names[0]
        """Versions of Confluent's connector have used each of the names."""
        self.position = Position.of(next(filter(None, map(stored.get, names)), {}))

    def begin_at_initial_time(self) -> bool:
        """Apply `timestamp.initial` if no row has been read. Returns whether the position has changed."""
        initial = self._settings.timestamp_initial
        if initial is None or not self._settings.by_time or self.position != Position():
            return False
        self.position = Position(transactions.now(self._database) if initial < 0 else timestamp_from_millis(initial))
        return True

    def ready(self) -> bool:
        """Whether `rows` may begin a pass. If not, `due` is later."""
        if self._fence is None:
            self._columns = self._describe()
            bound = self._bound()
            waits = self._settings.wait_for_transactions and bound is not None
            awaited = transactions.open_transactions(self._database) if waits else frozenset[str]()
            self._fence = _Fence(bound, awaited, time.monotonic() + _WARN_AFTER_SECONDS)
        else:
            awaited = self._fence.awaited and self._fence.awaited & transactions.open_transactions(self._database)
            self._fence = self._fence._replace(awaited=awaited)
        if awaited and time.monotonic() > self._fence.warn_at:
            log.warning("new rows wait for open transactions", topic=self._topic, transactions=sorted(awaited)[:10])
            self._fence = self._fence._replace(warn_at=time.monotonic() + _WARN_AFTER_SECONDS)
        self.due = time.monotonic() + _LOOK_AGAIN_SECONDS
        return not awaited

    def rows(self, report: Callable[[DataError], None]) -> Generator[SourceRecord]:
        """One pass. `position` follows the rows that were taken, or given to `report` because they make no record."""
        assert self._fence is not None
        settings, dialect = self._settings, self._database.dialect
        bound, self._fence, self._columns = self._fence.bound, None, self._describe()
        fields = {each.name: schema_of(each, dialect, settings.numbers) for each in self._columns}
        schema = Schema.struct(fields, name=self._table and self._table.name)
        read = row_reader(schema, self._database.zone)
        if bound is not None or settings.mode == "bulk":
            options = {"yield_per": settings.batch_max_rows}
            with self._database.connection.execute(self._select(schema, bound), execution_options=options) as result:
                for row, following in pairwise(chain(result, [None])):
                    assert row is not None
                    try:
                        value = read(row)
                    except DataError as error:
                        report(DataError(f"a row of {self._name()}: {error}"))
                        with suppress(ValueError):  # its time may be the bad value
                            self.position = self._position_after(row, following)
                        continue
                    record = SourceRecord(self._topic, value, value_schema=schema, source_partition=self.partition)
                    self.position = self._position_after(row, following)
                    record.source_offset = self.position.offset()
                    yield record
        self._database.connection.rollback()
        self.due = time.monotonic() + settings.poll_interval_ms / 1000

    def _position_after(self, row: Sequence[Any], following: Sequence[Any] | None) -> Position:
        """The last two columns are the time and the number. Rows that share both are done only all together."""
        *_, moment, number = row
        if (moment is None and number is None) or (following is not None and tuple(following[-2:]) == (moment, number)):
            return self.position
        return Position(
            None if moment is None else instant(moment, self._database.zone), None if number is None else int(number)
        )

    # Statements

    def _describe(self) -> list[Column]:
        if self._table is None:
            return columns_of_query(self._database, self._from)
        return columns_of_table(self._database, self._table)

    def _bound(self) -> datetime | int | None:
        """A time is cut to whole seconds, because a column may have no more: later rows must never lie below it."""
        if self._settings.by_time:
            delay = timedelta(milliseconds=self._settings.timestamp_delay_interval_ms)
            bound = (transactions.now(self._database) - delay).replace(microsecond=0)
            if any(isinstance(each.type, sql.Date) for each in self._time_columns()):  # today may get more rows
                bound = bound.astimezone(self._database.zone).replace(hour=0, minute=0, second=0, fold=0)
            compares_instants = self._database.dialect == "postgresql"
            return bound if compares_instants else before_repeated_hour(bound, self._database.zone)
        if self._settings.by_number:
            newest = self._database.connection.scalar(sql.select(sql.func.max(self._number())).select_from(self._from))
            if newest is not None and (self.position.number is None or newest > self.position.number):
                return int(newest) + 1
        return None

    def _select(self, schema: Schema, bound: datetime | int | None) -> sql.Select[Any]:
        settings, (after_time, after_number) = self._settings, self.position
        casts = self._database.dialect == "postgresql"  # the driver would make objects of JSON, arrays and the like
        columns = [
            sql.cast(_column(name), sql.Text) if casts and field.type == "string" else _column(name)
            for name, field in schema.fields.items()
        ]
        moment = self._time() if settings.by_time else sql.null()
        number = self._number() if settings.by_number else sql.null()
        labelled = (each.label(f"barnabas_{index}") for index, each in enumerate((*columns, moment, number)))
        select = sql.select(*labelled).select_from(self._from)
        later = None if after_number is None or not settings.by_number else number > self._parameter(after_number)
        if settings.by_time:
            select = select.where(moment < self._parameter(bound)).order_by(moment)
            if after_time is not None:
                same = sql.false() if later is None else sql.and_(moment == self._parameter(after_time), later)
                select = select.where(moment >= self._parameter(after_time))
                select = select.where(sql.or_(moment > self._parameter(after_time), same))
        elif settings.by_number:
            select = select.where(number < self._parameter(bound), sql.true() if later is None else later)
        return select.order_by(number) if settings.by_number else select

    def _parameter(self, value: datetime | int | None) -> sql.ColumnElement[Any]:
        if value == FIRST_TIMESTAMP and self._database.dialect == "postgresql":
            return sql.literal_column("'-infinity'")
        parameter = sql.bindparam(None, self._database.adapted(value), type_=_AsGiven())
        is_text = isinstance(value, datetime) and self._database.dialect == "sqlite"
        return sql.func.strftime(_SQLITE_TIME, parameter) if is_text else parameter

    def _time_columns(self) -> list[Column]:
        return [self._find("timestamp.column.name", name) for name in self._settings.timestamp_column_name]

    def _time(self) -> sql.ColumnElement[Any]:
        chosen = self._time_columns()
        self._check_not_null(chosen)
        times = [_column(each.name) for each in chosen]
        moment = times[0] if len(times) == 1 else sql.func.coalesce(*times)
        if self._database.dialect != "sqlite":
            if wrong := [each.name for each in chosen if not isinstance(each.type, sql.DateTime | sql.Date)]:
                raise ConnectError(f"timestamp.column.name: {wrong[0]} of {self._name()} is not a timestamp")
            return moment
        from_millis = sql.func.strftime(_SQLITE_TIME, moment.op("/")(1000.0), "unixepoch")
        from_text = sql.func.strftime(_SQLITE_TIME, moment)
        return sql.case((sql.func.typeof(moment) == "integer", from_millis), else_=from_text)

    def _number(self) -> sql.ColumnElement[Any]:
        name = self._settings.incrementing_column_name
        name = name or next((each.name for each in self._columns if each.is_automatic), "")
        if not name:
            raise ConnectError(f"{self._name()} has no automatic number: set incrementing.column.name")
        column = self._find("incrementing.column.name", name)
        kind = column.type
        is_whole = isinstance(kind, sql.Integer) or (isinstance(kind, sql.Numeric) and kind.scale == 0)
        is_unknown = self._database.dialect == "sqlite" and self._table is None  # an empty result has no types
        if not is_whole and not is_unknown:
            raise ConnectError(f"incrementing.column.name: {name} of {self._name()} is not a whole number")
        self._check_not_null([column])
        return _column(column.name)

    def _find(self, setting: str, name: str) -> Column:
        """A query's column may be named with its table, as in `orders.id`."""
        for wanted in (name, name.rpartition(".")[2]):
            for same in (str, str.lower):
                if found := [each for each in self._columns if same(each.name) == same(wanted)]:
                    return found[0]
        raise ConnectError(f"{setting}: {self._name()} has no column {name}")

    def _check_not_null(self, columns: list[Column]) -> None:
        if self._table is not None and self._settings.validate_non_null and all(each.nullable for each in columns):
            raise ConnectError(
                f"the column {columns[0].name} of {self._table} allows null, and such rows would never be read: "
                "make it NOT NULL, or set validate.non.null=false"
            )

    def _name(self) -> str:
        return "the query" if self._table is None else f"the table {self._table}"


class _AsGiven(sql.types.UserDefinedType[Any]):
    """Keeps SQLAlchemy from casting a parameter, which would drop a time's zone."""

    cache_ok = True


def _column(name: str) -> sql.ColumnElement[Any]:
    return sql.column(sql.quoted_name(name, True))
