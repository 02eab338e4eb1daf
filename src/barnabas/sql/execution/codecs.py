"""The serdes of a source's topic, of stores and of internal topics."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any

from barnabas.java.dates import DatePattern
from barnabas.schemas.times import MILLI
from barnabas.sql.catalog import EventTime, KeyWindow, Source
from barnabas.sql.dialect import Dialect
from barnabas.sql.errors import EvaluationError
from barnabas.sql.execution.keys import with_null_key
from barnabas.sql.formats import codec, store_codec
from barnabas.sql.formats.codecs import Codec
from barnabas.sql.formats.conversions import LAST_MILLIS
from barnabas.sql.formats.guessed import IsUsed
from barnabas.sql.types import Field
from barnabas.sql.types.inexact import maybe_refuse
from barnabas.streams.serdes import Serde, session_keys, window_keys

if TYPE_CHECKING:
    from barnabas.sql.formats.schemas import Registry


def codecs_of(
    source: Source,
    registry: Registry | None = None,
    needed: Collection[str] | None = None,
    is_used: IsUsed | None = None,
    *,
    dialect: Dialect,
) -> tuple[Serde[Any], Codec]:
    """The key's and the value's serde. Keys are tuples, inside `Windowed` if the source has windows."""
    make = partial(codec, topic=source.topic, registry=registry, units=source.units, dialect=dialect)
    key = make(source.key_format, source.key_columns, is_key=True)
    if dialect.has_standard_keys:
        key = with_null_key(key, source.key_format, is_required=source.kind == "TABLE" or source.window is not None)
    value = make(
        source.value_format,
        source.value_columns,
        is_key=False,
        needed=needed,
        is_guessed=source.is_guessed,
        is_used=is_used,
    )
    return _in_windows(key, source.window), value


def stored_keys(columns: Sequence[Field], window: KeyWindow | None) -> Serde[Any]:
    return _in_windows(store_codec(columns, is_key=True), window)


def stored_rows(columns: Sequence[Field]) -> Serde[Any]:
    return store_codec(columns)


def _in_windows(inner: Serde[Any], window: KeyWindow | None) -> Serde[Any]:
    if window is None:
        return inner
    return session_keys(inner) if window.size_ms is None else window_keys(inner, window.size_ms)


def event_time(source: Source) -> tuple[Callable[[Any], int] | None, bool]:
    """The function that finds a record's time, and whether it takes the key instead of the value."""
    if source.timestamp is None:
        return None, False
    keys, values = ([column.name for column in part] for part in (source.key_columns, source.value_columns))
    name = source.timestamp.column
    to_time = time_reader(source.timestamp, dict(source.units).get((name,), MILLI))
    is_in_key = name in keys
    position = (keys if is_in_key else values).index(name)
    if is_in_key and source.window:
        return (lambda at: to_time(at.key and at.key[position])), True
    return (lambda row: to_time(row[position])), is_in_key


def time_reader(time: EventTime, unit: int = MILLI) -> Callable[[Any], int]:
    """Turns the column's value into a record's timestamp, or raises EvaluationError."""
    parse = None if time.pattern is None else DatePattern(time.pattern).parse_millis

    def read(value: Any) -> int:
        if value is None:
            raise EvaluationError(f"the TIMESTAMP column {time.column} is NULL")
        ms: int = value if parse is None else parse(value)
        if ms < 0:
            raise EvaluationError(f"the TIMESTAMP column {time.column} is before 1970")
        if (ms := ms if unit == MILLI else ms * unit // MILLI) > LAST_MILLIS:
            maybe_refuse(f"the TIMESTAMP column {time.column} is after the year 9999: give it milliseconds")
        return ms

    return read
