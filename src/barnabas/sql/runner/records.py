"""Turns the records of a test's files into bytes and back, by the formats of the stream or table on their topic.

A file has JSON as it is, a DELIMITED line as a string, and the other formats as the JSON of their columns.
"""

from __future__ import annotations

import base64
from collections.abc import Callable, Coroutine
from typing import Any, Final, TypeVar, cast

from msgspec import UNSET

from barnabas.client.positions import ConsumerRecord
from barnabas.sql.catalog import Source
from barnabas.sql.dialect import Dialect
from barnabas.sql.execution.keys import with_null_key
from barnabas.sql.formats import codec
from barnabas.sql.formats.conversions import converter, fields_converter, finite
from barnabas.sql.formats.memory import MemoryRegistry
from barnabas.sql.runner.files import Header, Record, Window, as_json
from barnabas.streams.errors import SchemaNotLookedUp
from barnabas.streams.serdes import BYTES, Windowed, session_keys, window_keys

T = TypeVar("T")


def at_once(call: Coroutine[Any, Any, T]) -> T:
    """The result of a call that asks only the registry in memory, and so needs no event loop."""
    try:
        call.send(None)
    except StopIteration as end:
        return cast("T", end.value)
    raise AssertionError("the registry in memory never waits")


def with_schemas(convert: Callable[[Any], T], item: Any) -> T:
    while True:
        try:
            return convert(item)
        except SchemaNotLookedUp as missing:
            at_once(cast("Coroutine[Any, Any, object]", missing.look_up()))


class _Side:
    """The keys or the values of a topic."""

    def __init__(self, source: Source, registry: MemoryRegistry, dialect: Dialect, *, is_key: bool) -> None:
        format = source.key_format if is_key else source.value_format
        columns = source.key_columns if is_key else source.value_columns
        self._format: Final = format
        self._columns: Final = columns
        self._is_absent: Final = is_key and not columns
        self._is_bare: Final = format.is_bare(len(columns), is_key=is_key) or format.name == "KAFKA"
        plain = codec(format, columns, is_key=is_key, topic=source.topic, registry=registry, dialect=dialect)
        has_null = is_key and dialect.has_standard_keys
        self._codec: Final = with_null_key(plain, format, is_required=False) if has_null else plain
        converters = [converter(each.type, dialect=dialect) for each in columns]
        self._row: Final = fields_converter([each.name for each in columns], converters)

    def to_bytes(self, given: Any) -> bytes | None:
        if given is None or given is UNSET or self._is_absent:
            return None
        if self._format.name == "DELIMITED" and isinstance(given, str):
            return given.encode()
        if self._format.name in ("JSON", "DELIMITED"):
            return as_json(given)
        return with_schemas(self._codec.encode, self._row({self._columns[0].name: given} if self._is_bare else given))

    def from_bytes(self, data: bytes | None) -> Any:
        if data is None:
            return None
        if self._format.name == "DELIMITED":
            return data.decode()
        row = with_schemas(self._codec.decode, data)
        if row is None:
            return None
        return _plain(row[0] if self._is_bare else {each.name: row[index] for index, each in enumerate(self._columns)})


def _plain(value: Any) -> Any:
    match value:
        case dict():
            return {name: _plain(each) for name, each in value.items()}
        case list():
            return list(map(_plain, value))
        case bytes():
            return base64.b64encode(value).decode()
        case float():
            return finite(value)
        case _:
            return value


class TopicFormats:
    def __init__(self, source: Source, registry: MemoryRegistry, dialect: Dialect) -> None:
        self._source: Final = source
        self._key: Final = _Side(source, registry, dialect, is_key=True)
        self._value: Final = _Side(source, registry, dialect, is_key=False)
        window = source.window
        self._windowed: Final = window and (
            window_keys(BYTES, window.size_ms) if window.size_ms else session_keys(BYTES)
        )

    def to_bytes(self, record: Record) -> tuple[bytes | None, bytes | None]:
        """Raises ValueError if the record does not fit the formats."""
        key = self._key.to_bytes(record.key)
        if record.window and not self._windowed:
            raise ValueError(f"it has a window, but the {self._source} has no WINDOW_TYPE")
        if self._windowed and key is not None:
            if record.window is None:
                raise ValueError(f"it needs a window, because the {self._source} has windowed keys")
            key = self._windowed.encode(Windowed(key, record.window.start, record.window.end))
        return key, self._value.to_bytes(record.value)

    def from_bytes(self, record: ConsumerRecord[Any, Any]) -> Record:
        key, window = record.key, None
        if self._windowed and self._source.window and key is not None:
            found = self._windowed.decode(key)
            key, window = (
                found.key,
                Window(found.start, found.end, "time" if self._source.window.size_ms else "session"),
            )
        headers = [Header(name, value) for name, value in record.headers]
        key, value = self._key.from_bytes(key), self._value.from_bytes(record.value)
        return Record(record.topic, key, value, record.timestamp, window, headers or UNSET)
