"""Parquet files, through pyarrow."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import lru_cache
from typing import Any, Final

import pyarrow
import pyarrow.parquet

from barnabas.connect.connectors.arrow_rows import ArrowRows
from barnabas.connect.connectors.exact import time_type
from barnabas.connect.connectors.s3.formats import CACHED_SCHEMAS, File, Rejected
from barnabas.connect.connectors.s3.forms import ANNOTATED
from barnabas.connect.connectors.s3.settings import S3Settings
from barnabas.connect.data import DECIMAL, DataError, Schema, SinkRecord
from barnabas.connect.data.checks import checker, may_be_null
from barnabas.connect.data.logical import PRECISION
from barnabas.schemas.times import MICRO, MILLI, NANO

_UNITS: Final = {MILLI: "ms", MICRO: "us", NANO: "ns"}
_ALIASES: Final = {"bytes": "binary", "boolean": "bool"}
_MAX_PRECISION: Final = 76
_USUAL_PRECISION: Final = 38
"""The most that Spark, Trino and Athena read."""


class Parquet:
    mixes_schemas = False

    def __init__(self, settings: S3Settings) -> None:
        self._codec: Final = settings.parquet_codec.replace("uncompressed", "none")
        self.extension = {"none": "", "gzip": ".gz", "brotli": ".br"}.get(self._codec, f".{self._codec}") + ".parquet"

    def new_file(self, schema: Schema | None) -> File:
        if schema is None or schema.type != "struct":
            raise DataError("ParquetFormat needs records whose schema is a struct")
        return _ParquetFile(*_compiled(schema), self._codec)


class _ParquetFile:
    def __init__(self, columns: pyarrow.Schema, check: Callable[[Any], None], codec: str) -> None:
        self.count = 0
        self._rows: Final = ArrowRows(columns)
        self._check: Final = check
        self._codec: Final = codec

    @property
    def size(self) -> int:
        return self._rows.size

    def add(self, records: Sequence[SinkRecord]) -> Rejected:
        rows, rejected = [], []
        for record in records:
            try:
                self._check(record.value)
                rows.append((record, record.value))
            except DataError as error:
                rejected.append((record, error.with_traceback(None)))
        rejected += self._rows.add(rows)
        self.count = self._rows.count
        return rejected

    def content(self) -> bytes:
        return _written(self._rows.table(), self._codec)


def _written(table: pyarrow.Table, codec: str) -> bytes:
    content = pyarrow.BufferOutputStream()
    pyarrow.parquet.write_table(table, content, compression=codec)
    return bytes(content.getvalue())


@lru_cache(CACHED_SCHEMAS)
def _compiled(schema: Schema) -> tuple[pyarrow.Schema, Callable[[Any], None]]:
    try:
        columns = pyarrow.schema(_field(name, field) for name, field in schema.fields.items())
        _written(columns.empty_table(), "none")  # a refusal must come now, and not when the file is full
    except (ValueError, TypeError, OSError, NotImplementedError) as error:
        raise DataError(f"the schema cannot be written as Parquet: {error}") from None
    return columns, checker(schema)


def _field(name: str, schema: Schema) -> pyarrow.Field:
    return pyarrow.field(name, _type(schema), nullable=may_be_null(schema))


def _type(schema: Schema) -> pyarrow.DataType:
    if schema.logical == DECIMAL:
        scale = max(schema.scale, 0)
        stated = int(schema.parameters.get(PRECISION, _USUAL_PRECISION)) + scale - schema.scale
        precision = min(max(stated, scale), _MAX_PRECISION)
        return (pyarrow.decimal128 if precision <= _USUAL_PRECISION else pyarrow.decimal256)(precision, scale)
    if (logical := time_type(schema)) and (schema.logical or ANNOTATED in schema.parameters):
        if logical.kind == "date":
            return pyarrow.date32()
        if logical.kind == "time":
            return (pyarrow.time32 if logical.unit == MILLI else pyarrow.time64)(_UNITS[logical.unit])
        return pyarrow.timestamp(_UNITS[logical.unit], "UTC" if logical.kind == "instant" else None)
    if schema.type == "struct":
        return pyarrow.struct([_field(name, field) for name, field in schema.fields.items()])
    if schema.values is None:
        return pyarrow.type_for_alias(_ALIASES.get(schema.type, schema.type))
    if schema.keys is None:
        return pyarrow.list_(_field("element", schema.values))
    return pyarrow.map_(_type(schema.keys), _field("value", schema.values))
