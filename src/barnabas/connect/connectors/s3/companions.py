"""The files with keys and headers. Their rows match those of the file with the values, one for one."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import lru_cache
from typing import Final, NamedTuple

from barnabas.connect.connectors.s3.formats import CACHED_SCHEMAS, Format
from barnabas.connect.data import DataError, Schema, SinkRecord
from barnabas.connect.data.literals import write_literal

_HEADERS: Final = Schema.array(Schema.struct({"key": Schema("string"), "value": Schema("string", optional=True)}))


class Companion(NamedTuple):
    format: Format
    extension: str
    view: Callable[[SinkRecord], SinkRecord]
    """A record whose value is the part that this file holds. Raises DataError."""


def companions_of(keys: Format | None, headers: Format | None) -> Sequence[Companion]:
    def key_view(record: SinkRecord) -> SinkRecord:
        if record.key is None:
            raise DataError("the record has no key, which store.kafka.keys needs")
        return _view(record, keys, "key", record.key_schema, record.key)

    def headers_view(record: SinkRecord) -> SinkRecord:
        pairs = [
            {"key": key, "value": None if value is None else write_literal(value, schema)}
            for key, value, schema in record.headers
        ]
        return _view(record, headers, "headers", _HEADERS, pairs)

    parts = ((keys, ".keys", key_view), (headers, ".headers", headers_view))
    return [Companion(format, mark + format.extension, view) for format, mark, view in parts if format is not None]


def _view(record: SinkRecord, format: Format | None, field: str, schema: Schema | None, value: object) -> SinkRecord:
    if schema is not None and format is not None and format.extension.endswith(".parquet"):  # it holds only structs
        schema, value = _wrapped(field, schema), {field: value}
    return SinkRecord(record.topic, value, value_schema=schema, offset=record.offset)


@lru_cache(CACHED_SCHEMAS)
def _wrapped(field: str, schema: Schema) -> Schema:
    return Schema.struct({field: schema})
