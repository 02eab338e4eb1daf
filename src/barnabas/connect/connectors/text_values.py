"""Values for the sinks that write text without a schema: files and HTTP."""

from __future__ import annotations

import math
from collections.abc import Collection
from datetime import date, time
from functools import lru_cache
from typing import Any, Final

from barnabas.connect.api import setting
from barnabas.connect.connectors.cautions import once_a_field
from barnabas.connect.connectors.exact import (
    UNAVAILABLE,
    SourceText,
    inner_schema,
    known_schema,
    leaves,
    meant,
    time_type,
    with_true_row,
)
from barnabas.connect.data import DECIMAL, Schema, SinkRecord
from barnabas.connect.data.text import plain_text, scalar_text
from barnabas.schemas.times import DAY, Infinity, Interval, Temporal

_BARE: Final = "a value is written without its unit or scale, which can change; set readable.values=true"


def readable_values_setting() -> Any:
    return setting("Whether every time is in ISO 8601, and every decimal a number.", default=False)


class TextValues:
    def __init__(self, connector: str, rounded: Collection[str], *, is_readable: bool) -> None:
        self._warn: Final = once_a_field(connector)
        self._rounded: Final = rounded
        self._is_readable: Final = is_readable
        self._name_bare_once: Final = lru_cache(1000)(self._name_bare)

    def value(self, record: SinkRecord) -> Any:
        """For JSON or CSV. Raises DataError."""
        schema, is_plain = known_schema(record), record.value_schema is None
        if schema is not None and not self._is_readable:
            self._name_bare_once(schema, is_plain)
            schema = None
        has_counts = schema is None and is_plain
        record = with_true_row(record, self._rounded, self._warn, takes_text=True, keeps_millis=has_counts)
        return _readable(record.value, schema)

    def plain(self, record: SinkRecord) -> bytes:
        """As Java prints it. Raises DataError."""
        value = record.value
        if type(value) is str:
            return value.encode()
        if isinstance(value, bytes):
            return value
        return plain_text(self.value(record), record.value_schema and known_schema(record)).encode()

    def _name_bare(self, schema: Schema, is_plain: bool) -> None:
        for path, leaf in leaves(schema):
            is_count = leaf.type.startswith("int") and (logical := time_type(leaf)) and logical.unit != DAY
            if (is_count or leaf.logical == DECIMAL) and (is_plain or not leaf.logical):
                self._warn(_BARE, path)


def _readable(value: Any, schema: Schema | None) -> Any:
    """With a schema, each value says what it is. Without, only those that the record's form would lose."""
    if isinstance(value, SourceText):
        return value.text
    if schema is not None and not isinstance(value, date | time):
        value = meant(schema, value)
    if isinstance(value, dict):
        return {name: _readable(item, inner_schema(schema, name)) for name, item in value.items()}
    if isinstance(value, list):
        schema = None if value in UNAVAILABLE else schema
        return [_readable(item, schema and schema.values) for item in value]
    if isinstance(value, float) and not math.isfinite(value):
        return scalar_text(value)
    return value.text() if isinstance(value, Temporal | Infinity | Interval) else value
