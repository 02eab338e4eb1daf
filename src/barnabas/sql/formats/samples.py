"""Guesses the formats and columns of a topic that nobody has declared, from some of its records."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from decimal import Decimal
from typing import Any, Final

import msgspec

from barnabas.client.schemas.framing import split
from barnabas.client.schemas.schema import WithReferences
from barnabas.sql import types
from barnabas.sql.errors import SqlError
from barnabas.sql.formats import avro, schemas
from barnabas.sql.formats.conversions import RANGES
from barnabas.sql.formats.format import SCHEMA_TYPES, Format, check_columns
from barnabas.sql.formats.json_rows import read_json
from barnabas.sql.types import ArrayType, Field, MapType, SqlType, StructType

Column = Sequence[bytes | None]
Guess = tuple[Format, tuple[Field, ...]]

_TAKEN: Final = frozenset({"", "ROWKEY", "ROWTIME", "ROWPARTITION", "ROWOFFSET", "WINDOWSTART", "WINDOWEND"})
_MOST_FIELDS: Final = 500
"""An object with more names than this, over all records, is a map."""
_DEEPEST: Final = 16
_FORMATS: Final = {type: name for name, type in SCHEMA_TYPES.items()}


class Inferred(msgspec.Struct, frozen=True):
    key_format: Format
    key_columns: tuple[Field, ...]
    value_format: Format
    value_columns: tuple[Field, ...]


def infer(keys: Column, values: Column) -> Inferred:
    """The key is the column ROWKEY. A value that is no JSON object is the column ROWVAL."""
    return Inferred(*_keys(keys), *_values(values))


async def infer_with_schemas(registry: schemas.Registry | None, topic: str, keys: Column, values: Column) -> Inferred:
    """Like `infer`, but keys or values that name a registered schema get their columns from the newest such schema.

    Without any values, the topic's subject may still have a schema.
    """
    if registry is None:
        return infer(keys, values)
    key = await _registered(registry, topic, keys, is_key=True) or _keys(keys)
    format, columns = await _registered(registry, topic, values, is_key=False) or _values(values)
    taken = _TAKEN | {column.name for column in key[1]}
    return Inferred(*key, format, tuple(column for column in columns if column.name not in taken))


def is_text(data: bytes) -> bool:
    try:
        return "".join(data.decode().split()).isprintable()
    except UnicodeDecodeError:
        return False


def _present(column: Column) -> list[bytes]:
    return [data for data in column if data is not None]


async def _registered(registry: schemas.Registry, topic: str, column: Column, *, is_key: bool) -> Guess | None:
    subject, present = schemas.subject_of(topic, is_key), _present(column)
    version = await schemas.latest(registry, subject)
    if version is None and is_key:
        return None  # a small BIGINT starts with a zero byte too
    ids, content = [], b""
    for data in present:
        with suppress(ValueError):
            id, content = split(data, (), is_key=is_key)
            ids.append(id)
    if len(ids) * 2 < len(present) or not (ids or (version and not is_key)):
        return None
    written = await schemas.by_id(registry, ids[-1] if ids or not version else version.id, subject)
    if written is None or written.schema.type not in _FORMATS:
        return None
    name = _message_in(content, written) if written.schema.type == "PROTOBUF" else None
    for wrap in (None, False):
        format = Format(_FORMATS[written.schema.type], wrap, schema_name=name)
        with suppress(SqlError):
            columns = schemas.columns_of(format, written, is_key=is_key)
            check_columns(format, columns, is_key=is_key)
            return avro.with_doubt(format, written), columns
    return None


def _message_in(content: bytes, written: WithReferences) -> str | None:
    """A file has many messages, and each record says which of them it is. None if this one does not."""
    from barnabas.client.schemas.protobuf import ProtobufFormat  # noqa: PLC0415 - protobuf is slow to import

    try:
        return ProtobufFormat(written).name_in(content)
    except (ValueError, KeyError):
        return None


def _keys(keys: Column) -> Guess:
    return Format("KAFKA"), (Field("ROWKEY", _kafka_type(_present(keys))),)


def _kafka_type(present: list[bytes]) -> SqlType:
    if all(map(is_text, present)):
        return types.STRING
    sizes = set(map(len, present))
    return types.INTEGER if sizes == {4} else types.BIGINT if sizes == {8} else types.BYTES


def _values(values: Column) -> Guess:
    """A few bad records do not keep a topic from being JSON."""
    present, parsed = _present(values), list[Any]()
    for data in present:
        with suppress(ValueError):
            parsed.append(read_json(data))
    objects = [each for each in parsed if isinstance(each, dict)]
    type = _common_type(objects if len(objects) * 2 > len(present) else [], 0)
    if isinstance(type, StructType) and (columns := tuple(each for each in type.fields if each.name not in _TAKEN)):
        return Format("JSON"), columns
    if parsed and len(parsed) == len(present) and (type := _common_type(parsed, 0)) != types.STRING:
        return Format("JSON", wrap=False), (Field("ROWVAL", type),)
    return Format("KAFKA"), (Field("ROWVAL", _kafka_type(present)),)


def _common_type(values: list[Any], depth: int) -> SqlType:
    """A string can hold anything, so it stands for a mixture, and for what is always null."""
    present = [value for value in values if value is not None]
    kinds = {value.__class__ for value in present}
    if kinds == {bool}:
        return types.BOOLEAN
    if kinds == {int} and all(value in RANGES["BIGINT"] for value in present):
        return types.BIGINT
    if kinds and kinds <= {int, Decimal}:
        return types.DOUBLE
    if kinds == {list} and depth < _DEEPEST:
        return ArrayType(_common_type([item for items in present for item in items], depth + 1))
    if kinds == {dict} and depth < _DEEPEST:
        return _object_type(present, depth)
    return types.STRING


def _object_type(objects: list[dict[str, Any]], depth: int) -> SqlType:
    by_name: dict[str, list[Any]] = {}
    clashes: set[str] = set()
    for each in objects:
        clashes |= {name for name, count in Counter(map(str.upper, each)).items() if count > 1}
    for each in objects:
        for name, value in each.items():
            by_name.setdefault(name if name.upper() in clashes else name.upper(), []).append(value)
    if not 0 < len(by_name) <= _MOST_FIELDS:
        return MapType(types.STRING, _common_type([value for each in objects for value in each.values()], depth + 1))
    return StructType(tuple(Field(name, _common_type(found, depth + 1)) for name, found in by_name.items()))
