"""`write`: the rows of a frame as records of a topic."""

from __future__ import annotations

import json
import logging
import struct
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import nullcontext
from functools import partial
from typing import Any, Final, TypeAlias

import pyarrow as pa
from pyarrow import types

from barnabas.client.blocking import Producer
from barnabas.client.cluster import Bootstrap
from barnabas.client.errors import ConfigurationError, SerializationError, unless_missing
from barnabas.client.schemas import framing
from barnabas.client.schemas.avro import AvroFormat
from barnabas.client.schemas.blocking import blocking
from barnabas.client.schemas.formats import format_of, written_with
from barnabas.client.schemas.rest import SchemaRegistry
from barnabas.client.schemas.schema import Schema
from barnabas.client.schemas.serializers import check_rules
from barnabas.frames import rows
from barnabas.frames.arrays import (
    EXTENSIONS,
    JSON,
    as_text,
    count_type,
    json_values,
    simplified,
    time_of,
    time_type,
    with_parts,
)
from barnabas.frames.formats.avro import parsed_schema, schema_of
from barnabas.frames.formats.decoder import Format
from barnabas.frames.formats.meanings import part_of
from barnabas.frames.formats.numbers import NUMBERS
from barnabas.frames.scanning import Scan, check_format
from barnabas.schemas.avro.resolving import resolve
from barnabas.schemas.change_headers import without_change_headers
from barnabas.schemas.json.numbers import read_exactly
from barnabas.schemas.tree import Node

Encode: TypeAlias = Callable[[pa.Array], list[bytes | None]]
"""Raises ValueError."""

_ROWS_AT_ONCE: Final = 10_000
_STORED_AS_THEY_ARE: Final = ("arrow.json", "arrow.fixed_shape_tensor", "pandas.interval", "geoarrow.")
"""Extension types."""
_log: Final = logging.getLogger("barnabas.client")


def write(
    frame: Any,
    topic: str,
    bootstrap: Bootstrap,
    *,
    key: str | Sequence[str] | None = None,
    key_format: Format = "auto",
    value_format: Format = "auto",
    registry: SchemaRegistry | str | None = None,
    **settings: Any,
) -> int:
    """Write a record for each row, and return their number once the brokers have acknowledged all.

    The columns `_key`, `_timestamp`, `_headers` and `_tombstone` become those parts of the record. The brokers choose
    `_partition` and `_offset` anew. All other columns become fields of the value.

    Args:
        frame: a DataFrame of pandas or Polars, a relation of DuckDB, a scan, or any object with `__arrow_c_stream__`.
        key: the column that is also the key. Several columns make a JSON object.
        key_format: "string", "json", or the numbers of Kafka's serializers: "int32", "int64" or "float64". By default,
            the registry's schema for the topic's keys, or else a string. Bytes stay as they are.
        value_format: with "string", "bytes" or a format of numbers, the only other column is the whole value, and
            a null in it is a tombstone. With "json", the columns are fields. By default they are too, unless a scan has
            read values without fields.
        registry: write with the topic's latest schema. If it has none, register an Avro schema for the columns.
            Without a registry, values are JSON.
        settings: for the producer. With a `transactional_id`, all rows are written or none.
    """
    if not hasattr(frame, "__arrow_c_stream__"):
        raise TypeError(f"write needs a DataFrame or a table, not a {type(frame).__name__}; is it lazy?")
    check_format("key_format", key_format)
    check_format("value_format", value_format)
    batches = pa.RecordBatchReader.from_stream(_without_index(frame))
    names: list[str] = batches.schema.names
    keys = _key_columns(batches.schema, key)
    original = {column: field for field, column in frame._rows.renamed.items()} if isinstance(frame, Scan) else {}
    fields = {name: original.get(name, name) for name in names if name not in rows.RECORD_COLUMNS}
    if value_format not in ("auto", "json"):
        fields = {column: name for column, name in fields.items() if column not in keys} or fields
    registry = SchemaRegistry(registry) if isinstance(registry, str) else registry
    row = pa.struct([batches.schema.field(column).with_name(name) for column, name in fields.items()])
    row_type = simplified(pa.nulls(0, row)).type
    if value_format == "auto" and registry is not None:
        of_values = _registered(registry, f"{topic}-value", row_type)
    elif whole := _whole_format(frame, names, row_type, value_format):
        of_values = partial(_whole_values, whole)
    else:
        of_values = _json
    of_keys = _latest(registry, f"{topic}-key") if registry and keys and key_format == "auto" else None
    of_keys = of_keys or partial(_plain_keys, key_format)
    written = 0
    with (
        Producer(bootstrap, **settings) as producer,
        producer.transaction() if (is_atomic := settings.get("transactional_id")) else nullcontext(),
    ):
        for batch in _in_parts(batches):
            try:
                records = _records(batch, fields, keys, of_values, of_keys)
            except ValueError as error:
                done = f"the first {written:,} rows are written" if written and not is_atomic else "no row is written"
                raise SerializationError(f"{topic}: {error}; {done}") from None
            producer.send_columns(topic, **records)
            written += len(batch)
    return written


def _key_columns(schema: pa.Schema, key: str | Sequence[str] | None) -> list[str]:
    """Also checks that every column can be written."""
    names: list[str] = schema.names
    if twice := [name for name in names if names.count(name) > 1]:
        raise ConfigurationError(f"the frame has two columns with the name {twice[0]!r}")
    for field in schema:
        _check_type(field, field.name)
    keys = [key] if isinstance(key, str) else [*key] if key else [rows.KEY] * (rows.KEY in names)
    if unknown := [name for name in keys if name not in names]:
        raise ConfigurationError(f"key={key!r}, but the frame has no column {unknown[0]!r}")
    return keys


def _without_index(frame: Any) -> Any:
    """The levels of pandas' index become columns, except unnamed integers, which only number the rows."""
    if not hasattr(frame, "reset_index") or not hasattr(frame, "columns"):
        return frame
    kept = []
    for number, name in enumerate(frame.index.names):
        level = frame.index.get_level_values(number)
        if name is not None and name in frame.columns:
            if not level.equals(frame.set_index(name).index):
                raise ConfigurationError(f"the frame has an index and a column with the name {name!r}; rename one")
        elif name is not None or (len(level) and level.dtype.kind not in "iu"):
            kept.append(number)
    frame = (frame.reset_index(kept) if kept else frame).reset_index(drop=True)
    for name in frame.columns[: len(kept)]:
        try:
            pa.array(frame[name])
        except pa.ArrowException:
            _log.warning("the index has values of several types, so the column %r becomes text", name)
            frame[name] = frame[name].map(str, na_action="ignore")
    return frame


def _check_type(field: pa.Field, path: str) -> None:
    """An extension type may store something other than its values. If Arrow does not know it, it is in the metadata."""
    type = field.type.value_type if types.is_dictionary(field.type) else field.type
    if isinstance(type, pa.BaseExtensionType):
        name, is_converted = type.extension_name, type.extension_name in EXTENSIONS
    else:
        name, is_converted = (field.metadata or {}).get(b"ARROW:extension:name", b"").decode(), False
    if name and not is_converted and not name.startswith(_STORED_AS_THEY_ARE):
        raise ConfigurationError(f"the column {path!r} has the extension type {name}; cast it to a plain type")
    for part in map(type.field, range(type.num_fields)):
        _check_type(part, f"{path}.{part.name}" if types.is_struct(type) else path)


def _whole_format(frame: Any, names: Sequence[str], row: pa.StructType, asked: Format) -> Format | None:
    """The format in which the only field is the whole value. None if values are JSON objects."""
    if asked not in ("auto", "json"):
        if row.num_fields != 1:
            raise ConfigurationError(f"value_format={asked!r} needs one column for the value, not {row.num_fields}")
        return asked
    if asked == "json" or [field.name for field in row] != [rows.WHOLE_VALUE]:
        return None
    is_text = row[0].type in (pa.string(), pa.binary())
    if isinstance(frame, Scan):
        if (read_as := frame._rows.whole_format) == "json" and is_text:
            raise ConfigurationError(
                "the column 'value' has lost its quotes or its schema; scan with value_format=\"bytes\""
            )
        return read_as
    if is_text and rows.OFFSET in names:  # the frame comes from a scan, and no longer says what the column was
        _log.warning(
            "the column 'value' becomes a field of a JSON object. To write it as the whole value, pass "
            'value_format="string". value_format="json" silences this warning'
        )
    return None


def _in_parts(batches: pa.RecordBatchReader) -> Iterator[pa.RecordBatch]:
    for batch in batches:
        for start in range(0, len(batch), _ROWS_AT_ONCE):
            yield batch.slice(start, _ROWS_AT_ONCE)


def _records(
    batch: pa.RecordBatch, fields: Mapping[str, str], keys: Sequence[str], of_values: Encode, of_keys: Encode
) -> dict[str, Any]:
    columns = {name: simplified(column) for name, column in zip(batch.schema.names, batch.columns, strict=True)}

    def together(names: Mapping[str, str]) -> pa.Array:
        """`names` has the field for each column."""
        if not names:
            return pa.array([{}] * len(batch), pa.struct([]))
        return pa.StructArray.from_arrays([columns[name] for name in names], list(names.values()))

    values = together(fields)
    if rows.TOMBSTONE in columns:
        deletes = columns[rows.TOMBSTONE].to_pylist()
        values = values.take(pa.array([None if it else index for index, it in enumerate(deletes)], pa.int64()))
    records: dict[str, Any] = {"values": of_values(values)}
    if keys:
        records["keys"] = of_keys(columns[keys[0]] if len(keys) == 1 else together({it: it for it in keys}))
    if (times := columns.get(rows.TIMESTAMP)) is not None:
        if not types.is_timestamp(times.type):
            raise ValueError(f"the column {rows.TIMESTAMP} is {times.type}, and not a timestamp")
        records["timestamps"] = times.cast(pa.timestamp("ms", times.type.tz), safe=False).view(pa.int64()).to_pylist()
    if rows.HEADERS in columns:
        records["headers"] = list(map(_headers, columns[rows.HEADERS].to_pylist()))
    return records


def _headers(found: Any) -> tuple[tuple[str, bytes | None], ...]:
    """Without those that describe the bytes of the record from which they were read."""
    pairs = ((each["key"], each["value"]) if isinstance(each, dict) else each for each in found or ())
    return without_change_headers(each for each in pairs if each[0] not in framing.HEADERS.values())


def _json(array: pa.Array) -> list[bytes | None]:
    return [None if each is None else JSON.encode(each) for each in json_values(array)]


def _plain_keys(format: Format, array: pa.Array) -> list[bytes | None]:
    return _plain(format, array, "key", _whole)


def _whole_values(format: Format, row: pa.StructArray) -> list[bytes | None]:
    return _plain(format, row.flatten()[0], "value", _whole if format in NUMBERS else lambda value: value)


def _plain(format: Format, array: pa.Array, part: str, prepare: Callable[[Any], Any]) -> list[bytes | None]:
    if types.is_binary(array.type):
        return list(array.to_pylist())
    encode: Callable[[Any], bytes] = JSON.encode if format == "json" else lambda each: str(as_text(each)).encode()
    try:
        encode = NUMBERS[format].pack if format in NUMBERS else encode
        return [None if each is None else encode(prepare(each)) for each in json_values(array)]
    except struct.error as error:
        raise ValueError(f"a {part} is no {format}: {error}") from None


def _whole(key: Any) -> Any:
    """pandas makes floats of integers beside a null, but 1.0 would be another key than 1."""
    if isinstance(key, dict):
        return {name: _whole(each) for name, each in key.items()}
    return int(key) if isinstance(key, float) and key.is_integer() else key


def _registered(registry: SchemaRegistry, subject: str, row: pa.StructType) -> Encode:
    if (encode := _latest(registry, subject)) is not None:
        return encode
    try:
        schema = Schema(json.dumps(schema_of(row)))
    except ValueError as error:
        raise ConfigurationError(str(error)) from None
    return _with_schema(registry, subject, registry.blocking.register(subject, schema))


def _latest(registry: SchemaRegistry, subject: str) -> Encode | None:
    id = None
    with unless_missing():
        id = registry.blocking.version(subject).id
    return None if id is None else _with_schema(registry, subject, id)


def _with_schema(registry: SchemaRegistry, subject: str, id: int) -> Encode:
    written = blocking(written_with)(registry.blocking, id, subject)
    check_rules(subject, written.schema)
    node = resolve(parsed_schema(written)) if written.schema.type == "AVRO" else None
    format = format_of(written) if node is None else AvroFormat(written, is_padded=True)
    prefix = framing.prefix(id)

    def encode(array: pa.Array) -> list[bytes | None]:
        try:
            if node is None:
                values = [each and _without_nulls(read_exactly(each)) for each in _json(array)]
                return [None if each is None else prefix + format.encode_json(each) for each in values]
            values = _stored(array, node, "").to_pylist(maps_as_pydicts="lossy")
            return [None if each is None else prefix + format.encode(each) for each in values]
        except Exception as error:  # each format's library has errors of its own
            raise ValueError(f"a row does not fit the latest schema of {subject}: {error}") from error

    return encode


def _without_nulls(value: Any) -> Any:
    """A frame has null for a field that is absent, and many JSON Schemas allow only its absence."""
    if isinstance(value, dict):
        return {name: _without_nulls(each) for name, each in value.items() if each is not None}
    return list(map(_without_nulls, value)) if isinstance(value, list) else value


def _stored(array: pa.Array, node: Node | None, path: str) -> pa.Array:
    """With times as Avro's counts. Avro's writer would cut them."""
    if node is None or node.type in ("union", "cycle"):
        return array
    if types.is_floating(array.type) and node.type.startswith("int"):  # pandas makes floats of integers beside a null
        return array.cast(pa.int64())
    if types.is_temporal(array.type) and node.logical is not None and node.logical.base in ("int32", "int64"):
        kind, _ = time_of(array.type)
        counted = time_type(
            kind if {kind, node.logical.kind} <= {"instant", "timestamp"} else node.logical.kind, node.logical.unit
        )
        if types.is_timestamp(array.type) and types.is_date(counted):
            raise ValueError(f"the column {path!r} has times of day, and its field has only dates; cast it")
        return array.cast(counted).view(count_type(counted))

    def stored_part(name: str, part: pa.Array) -> pa.Array:
        inner = f"{path}.{name}".strip(".")
        if name and node.type == "struct" and name not in node.fields and part.null_count < len(part):
            raise ValueError(f"it has no field {inner!r}; drop the column, or register a schema that has it")
        return _stored(part, part_of(node, name), inner)

    return with_parts(array, stored_part)
