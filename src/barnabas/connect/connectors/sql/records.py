"""Turns a driver's rows into structs. What Kafka's types cannot hold goes into the headers. This is pure."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from datetime import UTC, date, datetime, timedelta, tzinfo
from decimal import Decimal
from functools import partial
from typing import Any, Final, NamedTuple

import sqlalchemy as sql
from sqlalchemy.dialects import mysql

from barnabas.connect.changes.headers import COLUMNS, Form, SourceColumn
from barnabas.connect.connectors.exact import fitted_time
from barnabas.connect.connectors.sql.rows import Column, instant, schema_of
from barnabas.connect.connectors.sql.source_settings import SourceSettings
from barnabas.connect.connectors.sql.values import clocks
from barnabas.connect.data import DATE, DECIMAL, TIME, TIMESTAMP, DataError, Schema
from barnabas.connect.data.text import nearest_float32
from barnabas.schemas.times import DAY, MICRO, MILLI, NANO, SECOND, Infinity, Temporal, time_from_iso

_Read = Callable[[Any], Any]

_PLAIN: Final[Mapping[str, _Read]] = {
    "boolean": bool,
    "string": lambda value: value.decode() if isinstance(value, bytes) else str(value),
    "bytes": lambda value: value.encode() if isinstance(value, str) else bytes(memoryview(value)),
    "float32": float,
    "float64": float,
}


class _Partly(NamedTuple):
    """The nearest value that the field can hold, and the text of the true one."""

    value: Any
    text: str


class RowReader:
    def __init__(
        self, name: str | None, columns: Sequence[Column], dropped: Iterable[str], settings: SourceSettings
    ) -> None:
        self._settings, self._dialect, self._zone = settings, settings.address.dialect, settings.zone
        self._readers: dict[str, _Read] = {}
        fields, said = {}, dict.fromkeys(dropped, SourceColumn("", role="dropped"))
        for each in columns:
            schema = schema_of(each, self._dialect, settings.numbers)
            if schema.logical == TIMESTAMP and settings.timestamp_granularity != "connect_logical":
                schema, said[each.name], self._readers[each.name] = self._granular(each)
            else:
                type_name, self._readers[each.name] = self._reader(each, schema)
                said[each.name] = SourceColumn(type_name, Form.of(schema))
            fields[each.name] = schema
        self.schema: Final = Schema.struct(fields, name=name)
        self.header: Final = COLUMNS.header(said)

    def read(self, row: Sequence[Any]) -> tuple[dict[str, Any], dict[str, str | None]]:
        """The struct, and the texts of the values that it lacks a part of. Raises DataError."""
        struct = {}
        texts: dict[str, str | None] = {}
        for (name, reader), value in zip(self._readers.items(), row, strict=False):
            try:
                found = None if value is None else reader(value)
            except (ValueError, TypeError, ArithmeticError) as error:
                raise DataError(f"the column {name} has a value that does not fit its type: {error}") from None
            if isinstance(found, _Partly):
                found, texts[name] = found
            struct[name] = found
        return struct, texts

    def _reader(self, column: Column, schema: Schema) -> tuple[str, _Read]:
        """With PostgreSQL's name for the type, where a sink needs it."""
        if isinstance(column.type, mysql.FLOAT):
            return "float4", nearest_float32
        logical: Mapping[str | None, tuple[str, _Read]] = {
            DECIMAL: ("numeric", partial(_decimal, schema)),
            TIMESTAMP: ("timestamptz", lambda value: _nearest(self._instant(value), "instant", MILLI)),
            DATE: ("date", self._date),
            TIME: ("time", _time),
        }
        type_name = "text" if isinstance(column.type, sql.VARCHAR | sql.TEXT) else ""
        return logical.get(schema.logical) or (type_name, _PLAIN.get(schema.type, _integer))

    def _granular(self, column: Column) -> tuple[Schema, SourceColumn, _Read]:
        unit_name, _, form = self._settings.timestamp_granularity.partition("_")
        unit, digits = (MICRO, 6) if unit_name == "micros" else (NANO, 9)

        def read(value: Any) -> int | str:
            found = fitted_time(self._instant(value), "instant", unit, rounds=False)
            if form == "iso_datetime_string":
                seconds, _, fraction = clocks.local(found, self._zone).text().partition(".")
                return f"{seconds}.{fraction.ljust(digits, '0')}"
            if form == "long" and not -(2**63) <= found.count(unit) < 2**63:
                raise ValueError("it is too far from 1970 for this timestamp.granularity")
            return found.count(unit) if form == "long" else str(found.count(unit))

        said = Form("int64", f"timestamp-{unit_name}") if form == "long" else Form("string")
        return Schema(said.type, optional=column.nullable), SourceColumn("", said), read

    def _instant(self, value: Any) -> Temporal | Infinity:
        if isinstance(value, Decimal):  # MariaDB's TIMESTAMP, in seconds since 1970
            if not value:
                raise ValueError("it is 0000-00-00")
            return Temporal("instant", int(value * SECOND))
        if isinstance(value, str) and self._dialect == "postgresql":
            return _in_zone(clocks.parsed(value), self._zone)
        try:
            return Temporal.of(instant(value, self._zone))
        except OverflowError:  # in UTC, it is outside Python's years
            if not isinstance(value, datetime):
                raise
            return _in_zone(Temporal.of(value), self._zone)

    def _date(self, value: Any) -> Any:
        if isinstance(value, date):
            return value
        if self._dialect == "postgresql":
            return _nearest(clocks.parsed(value), "date", DAY)
        return instant(value, UTC).date()


def _in_zone(found: Temporal | Infinity, zone: tzinfo) -> Temporal | Infinity:
    return found if isinstance(found, Infinity) or found.kind == "instant" else clocks.in_zone(found, zone)


def _nearest(found: Temporal | Infinity, kind: str, unit: int) -> Any:
    fitted = fitted_time(found, kind, unit, rounds=True)
    return fitted.python() if fitted == found else _Partly(fitted.python(), found.text())


def _time(value: Any) -> Any:
    if isinstance(value, timedelta):  # MariaDB's TIME is a duration
        if value.days:
            raise ValueError("it is not a time of day")
    elif isinstance(value, str):
        value = timedelta(days=1) if value == "24:00:00" else time_from_iso(value)
    return _nearest(Temporal("time", Temporal.of(value).nanos), "time", MILLI)


def _decimal(schema: Schema, value: Any) -> Decimal | _Partly:
    if not isinstance(value, Decimal):  # SQLite keeps more digits than a column declares
        exact = Decimal(str(value))
        rounded = round(exact, schema.scale)
        return rounded if rounded == Decimal(f"{exact:.15g}") or rounded == exact else _Partly(rounded, str(exact))
    return value if value.is_finite() else _Partly(None, str(value))


def _integer(value: Any) -> int:
    if int(value) != value:
        raise ValueError("it is not a whole number")
    return int(value)
