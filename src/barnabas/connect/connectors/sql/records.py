"""Turns a driver's rows into structs. What Kafka's types cannot hold goes into the headers. This is pure."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from datetime import UTC, date, datetime, time, timedelta, tzinfo
from decimal import Decimal
from functools import partial
from typing import Any, Final, NamedTuple

import sqlalchemy as sql
from msgspec.structs import replace
from sqlalchemy.dialects import mysql, postgresql

from barnabas.connect.changes.headers import COLUMNS, Form, SourceColumn
from barnabas.connect.connectors.exact import fitted_time
from barnabas.connect.connectors.sql.rows import Column, instant, schema_of, skipped_time
from barnabas.connect.connectors.sql.source_settings import SourceSettings
from barnabas.connect.connectors.sql.values import clocks
from barnabas.connect.data import DATE, DECIMAL, TIME, TIMESTAMP, DataError, Schema
from barnabas.connect.data.text import nearest_float32
from barnabas.schemas.times import DAY, MICRO, MILLI, NANO, SECOND, Infinity, Temporal, time_from_iso

_Read = Callable[[Any], Any]

_PLAIN: Final[Mapping[str, _Read]] = {
    "string": lambda value: value.decode() if isinstance(value, bytes) else str(value),
    "bytes": lambda value: value.encode() if isinstance(value, str) else bytes(memoryview(value)),
    "float32": float,
}
_TRUTHS: Final[Mapping[str, bool]] = {
    **dict.fromkeys(("true", "t", "yes", "y"), True),
    **dict.fromkeys(("false", "f", "no", "n", ""), False),
}
_SECONDS_OF_OUR_DAYS: Final = range(631_152_000, 4_102_444_800)


class _Partly(NamedTuple):
    """The nearest value that the field can hold, and the text of the true one."""

    value: Any
    text: str


class RowReader:
    def __init__(
        self,
        name: str | None,
        columns: Sequence[Column],
        dropped: Iterable[str],
        reals: Sequence[str],
        settings: SourceSettings,
    ) -> None:
        """`reals` are the columns that have ever had floats of 32 bits."""
        self._settings, self._dialect, self._zone = settings, settings.address.dialect, settings.zone
        self._readers: dict[str, _Read] = {}
        fields, said = {}, dict.fromkeys(dropped, SourceColumn("", role="dropped"))
        dates = {each.name for each in columns if isinstance(each.type, sql.Date | sql.DateTime)}
        self._dates: Final = dates
        self.in_seconds: Final[set[str]] = set()
        """SQLite's columns that have had a doubtful time. Its own functions count seconds, unlike Java's driver."""
        nulls_zeros = settings.address.options.get("zeroDateTimeBehavior", "").lower().endswith("null")
        for each in columns:
            schema = schema_of(each, self._dialect, settings.numbers)
            if schema.logical == TIMESTAMP and settings.timestamp_granularity != "connect_logical":
                schema, said[each.name], self._readers[each.name] = self._granular(each)
            else:
                type_name, self._readers[each.name] = self._reader(each, schema)
                was_real = each.name in reals and isinstance(each.type, sql.Double)
                said[each.name] = SourceColumn(type_name, Form.of(schema), was_float32=was_real)
            if isinstance(each.type, sql.DateTime) and not (each.type.timezone or type(each.type) is mysql.TIMESTAMP):
                said[each.name] = replace(said[each.name], zone=str(self._zone))
            if each.name in dates and nulls_zeros:
                schema = schema.replace(optional=True)
                self._readers[each.name] = partial(_unless_zero, self._readers[each.name])
            fields[each.name] = schema
        self.schema: Final = Schema.struct(fields, name=name)
        self.header: Final = COLUMNS.header(said)

    def read(self, row: Sequence[Any]) -> tuple[dict[str, Any], dict[str, str | None]]:
        """The struct, and the texts of the values that it lacks a part of. Raises DataError."""
        struct = {}
        texts: dict[str, str | None] = {}
        for (name, reader), value in zip(self._readers.items(), row, strict=False):
            if name in self._dates and isinstance(value, int) and value in _SECONDS_OF_OUR_DAYS:
                self.in_seconds.add(name)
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
        if isinstance(column.type, postgresql.DOMAIN) and isinstance(column.type.data_type, sql.LargeBinary):
            return "bytea", str
        if isinstance(column.type, sql.CHAR) and self._dialect == "postgresql":
            return "bpchar", _padded
        if schema.type == "float64" and self._settings.numbers == "best_fit":
            return "", _fitting_float
        if schema.type in ("boolean", "float64"):
            return "", _boolean if schema.type == "boolean" else _float
        logical: Mapping[str | None, tuple[str, _Read]] = {
            DECIMAL: ("numeric", partial(_decimal, schema)),
            TIMESTAMP: ("timestamptz", partial(self._timestamp, lambda found: _nearest(found, "instant", MILLI))),
            DATE: ("date", self._date),
            TIME: ("time", _time),
        }
        type_name = "text" if isinstance(column.type, sql.VARCHAR | sql.TEXT) else ""
        return logical.get(schema.logical) or (type_name, _PLAIN.get(schema.type, _integer))

    def _granular(self, column: Column) -> tuple[Schema, SourceColumn, _Read]:
        unit_name, _, form = self._settings.timestamp_granularity.partition("_")
        unit, digits = (MICRO, 6) if unit_name == "micros" else (NANO, 9)

        def read(value: Temporal | Infinity) -> int | str | _Partly:
            found = fitted_time(value, "instant", unit, rounds=False)
            if form == "iso_datetime_string":
                seconds, _, fraction = (shown := clocks.local(found, self._zone)).text().partition(".")
                text = f"{seconds}.{fraction.ljust(digits, '0')}"
                return text if clocks.in_zone(shown, self._zone) == found else _Partly(text, found.text())
            if form == "long" and not -(2**63) <= found.count(unit) < 2**63:
                raise ValueError("it is too far from 1970 for this timestamp.granularity")
            return found.count(unit) if form == "long" else str(found.count(unit))

        said = Form("int64", f"timestamp-{unit_name}") if form == "long" else Form("string")
        return Schema(said.type, optional=column.nullable), SourceColumn("", said), partial(self._timestamp, read)

    def _timestamp(self, convert: _Read, value: Any) -> Any:
        """No instant stands for a time that the clocks of `db.timezone` skip."""
        found = convert(self._instant(value))
        if self._zone is not UTC and not isinstance(value, Decimal):
            with suppress(ValueError, OverflowError):  # no clocks change outside Python's years
                if skipped := skipped_time(value, self._zone):
                    return _Partly(found.value if isinstance(found, _Partly) else found, skipped.isoformat())
        return found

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
        if isinstance(value, int):  # Java's driver for SQLite stores a midnight of its own zone
            moment = instant(value, UTC)
            moment = moment if moment.time() == time() else moment.astimezone(self._zone)
        else:
            moment = datetime.fromisoformat(str(value))
        return moment.date() if moment.time() == time() else _Partly(moment.date(), moment.isoformat())


def _in_zone(found: Temporal | Infinity, zone: tzinfo) -> Temporal | Infinity:
    return found if isinstance(found, Infinity) or found.kind == "instant" else clocks.in_zone(found, zone)


def _nearest(found: Temporal | Infinity, kind: str, unit: int) -> Any:
    fitted = fitted_time(found, kind, unit, rounds=True)
    return fitted.python() if fitted == found else _Partly(fitted.python(), found.text())


def _time(value: Any) -> Any:
    if isinstance(value, timedelta):  # MariaDB's TIME is a duration
        if value.days:
            raise ValueError("it is not a time of day, so read it by a query with CAST(... AS CHAR)")
    elif isinstance(value, str):
        value = timedelta(days=1) if value == "24:00:00" else time_from_iso(value)
    return _nearest(Temporal("time", Temporal.of(value).nanos), "time", MILLI)


def _decimal(schema: Schema, value: Any) -> Decimal | _Partly:
    if not isinstance(value, Decimal):  # SQLite keeps more digits than a column declares
        exact = Decimal(str(value))
        rounded = round(exact, schema.scale)
        return rounded if rounded == Decimal(f"{exact:.15g}") or rounded == exact else _Partly(rounded, str(exact))
    return value if value.is_finite() else _Partly(None, str(value))


def _unless_zero(read: _Read, value: Any) -> Any:
    return None if value == 0 or str(value).startswith("0000-00-00") else read(value)


def _boolean(value: Any) -> bool:
    found = _TRUTHS.get(value.lower()) if isinstance(value, str) else bool(value) if value in (-1, 0, 1) else None
    if found is None:
        raise ValueError("it is neither true nor false")
    return found


def _float(value: Any) -> float | _Partly:
    """SQLite's NUMERIC has integers of 64 bits too."""
    return _Partly(float(value), str(value)) if isinstance(value, int) and float(value) != value else float(value)


def _fitting_float(value: Any) -> float | _Partly:
    if isinstance(value, Decimal) and value.is_finite() and Decimal(repr(float(value))) != value:
        raise ValueError(
            "a float would round it. Set numeric.mapping to precision_only, or to best_fit_eager_double, which rounds"
        )
    return _float(value)


def _padded(value: str) -> str | _Partly:
    """The field has no padding, because stored keys of records and ids of documents were made from it without."""
    return _Partly(value.rstrip(" "), value) if value.endswith(" ") else value


def _integer(value: Any) -> int:
    if int(value) != value:
        raise ValueError("it is not a whole number")
    if value >= 2**63:
        raise ValueError("it is beyond BIGINT, so cast it to DECIMAL(20) in the query")
    return int(value)
