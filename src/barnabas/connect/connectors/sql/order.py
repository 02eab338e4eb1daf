"""The order in which a mode reads rows, and the positions in it."""

from __future__ import annotations

from datetime import datetime
from typing import Any, Final, NamedTuple

import sqlalchemy as sql
from sqlalchemy.dialects import mysql

from barnabas.connect.api import ConnectError, Json
from barnabas.connect.connectors.sql import zones
from barnabas.connect.connectors.sql.changes import TableName
from barnabas.connect.connectors.sql.database import Database
from barnabas.connect.connectors.sql.rows import (
    FIRST_TIMESTAMP,
    Column,
)
from barnabas.connect.connectors.sql.source_settings import SourceSettings
from barnabas.connect.data.logical import timestamp_from_millis, timestamp_to_millis

_SQLITE_TIME: Final = "%Y-%m-%d %H:%M:%f"


class Position(NamedTuple):
    """All rows up to here have been read."""

    time: datetime | None = None
    number: int | None = None
    skipped: datetime | None = None
    """The last row's time, if the clocks of `db.timezone` skip it. No offset can say so, and `time` is earlier."""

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

    @property
    def order(self) -> tuple[datetime, int]:
        return self.time or FIRST_TIMESTAMP, self.number or 0


class Order:
    """Makes the expressions for one table, or for the query. Its feed keeps `columns` up to date."""

    def __init__(self, database: Database, settings: SourceSettings, table: TableName | None) -> None:
        self._database, self._settings, self._table = database, settings, table
        self.name: Final = "the query" if table is None else f"the table {table}"
        self.columns: list[Column] = []
        self.compares_wall_times = False

    def has_unreadable_time(self) -> sql.ColumnElement[bool]:
        """SQLite takes any text in any column."""
        is_set = sql.or_(*(_column(each.name).is_not(None) for each in self.time_columns()))
        return sql.and_(is_set, self.time().is_(None))

    def have_zones(self) -> list[bool]:
        is_postgresql = self._database.dialect == "postgresql"
        return [is_postgresql and getattr(each.type, "timezone", False) for each in self.time_columns()]

    def is_in_servers_zone(self) -> bool:
        """MariaDB shows and compares a TIMESTAMP in its own zone. Offsets have it so too."""
        return all(isinstance(each.type, mysql.TIMESTAMP) for each in self.time_columns())

    def after(self, position: Position) -> sql.ColumnElement[bool]:
        has_number = position.number is not None and self._settings.by_number
        later = self.number() > self.parameter(position.number) if has_number else None
        if not self._settings.by_time:
            return sql.true() if later is None else later
        if (last := position.skipped or position.time) is None:
            return sql.true()
        moment = self.ordered_time()
        near = last - 2 * zones.LONGEST_STEP if self.compares_wall_times else last  # for the index
        same = sql.false() if later is None else sql.and_(moment == self.parameter(last), later)
        return sql.and_(self.time() >= self.parameter(near), sql.or_(moment > self.parameter(last), same))

    def ordered_time(self) -> sql.ColumnElement[Any]:
        """In a repeated hour, the order of the instants is not that of the offsets."""
        return sql.func.timestamp(sql.cast(self.time(), sql.CHAR)) if self.compares_wall_times else self.time()

    def parameter(self, value: datetime | int | None) -> sql.ColumnElement[Any]:
        if value == FIRST_TIMESTAMP and self._database.dialect == "postgresql":
            return sql.literal_column("'-infinity'")
        if isinstance(value, datetime) and value.tzinfo and not any(self.have_zones()):
            value = value.astimezone(self._database.zone).replace(tzinfo=None)
        is_text = isinstance(value, datetime) and self._database.dialect == "sqlite"
        parameter = sql.bindparam(None, str(value) if is_text else value, type_=_AsGiven())
        return sql.func.strftime(_SQLITE_TIME, parameter) if is_text else parameter

    def time_columns(self) -> list[Column]:
        return [self._find("timestamp.column.name", name) for name in self._settings.timestamp_column_name]

    def time(self) -> sql.ColumnElement[Any]:
        chosen = self.time_columns()
        self._check_not_null(chosen)
        times = [_column(each.name) for each in chosen]
        moment = times[0] if len(times) == 1 else sql.func.coalesce(*times)
        if self._database.dialect != "sqlite":
            if wrong := [each.name for each in chosen if not isinstance(each.type, sql.DateTime | sql.Date)]:
                raise ConnectError(f"timestamp.column.name: {wrong[0]} of {self.name} is not a timestamp")
            return moment
        from_millis = sql.func.strftime(_SQLITE_TIME, moment.op("/")(1000.0), "unixepoch")
        from_text = sql.func.strftime(_SQLITE_TIME, moment)
        return sql.case((sql.func.typeof(moment) == "integer", from_millis), else_=from_text)

    def number(self) -> sql.ColumnElement[Any]:
        name = self._settings.incrementing_column_name
        name = name or next((each.name for each in self.columns if each.is_automatic), "")
        if not name:
            raise ConnectError(f"{self.name} has no automatic number: set incrementing.column.name")
        column = self._find("incrementing.column.name", name)
        kind = column.type
        is_whole = isinstance(kind, sql.Integer) or (isinstance(kind, sql.Numeric) and kind.scale == 0)
        is_unknown = self._database.dialect == "sqlite" and self._table is None  # an empty result has no types
        if not is_whole and not is_unknown:
            raise ConnectError(f"incrementing.column.name: {name} of {self.name} is not a whole number")
        self._check_not_null([column])
        return _column(column.name)

    def _find(self, setting: str, name: str) -> Column:
        """A query's column may be named with its table, as in `orders.id`."""
        for wanted in (name, name.rpartition(".")[2]):
            for same in (str, str.lower):
                if found := [each for each in self.columns if same(each.name) == same(wanted)]:
                    return found[0]
        raise ConnectError(f"{setting}: {self.name} has no column {name}")

    def _check_not_null(self, columns: list[Column]) -> None:
        if self._table is not None and self._settings.validate_non_null and all(each.nullable for each in columns):
            raise ConnectError(
                f"the column {columns[0].name} of {self._table} allows null, and such rows would never be read: "
                "make it NOT NULL, or set validate.non.null=false"
            )


class _AsGiven(sql.types.UserDefinedType[Any]):
    """Keeps SQLAlchemy from casting a parameter, which would drop a time's zone."""

    cache_ok = True


def _column(name: str) -> sql.ColumnElement[Any]:
    return sql.column(sql.quoted_name(name, True))
