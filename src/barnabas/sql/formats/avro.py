"""SQL values in Avro. See `schemas.Language`.

A union of several types is a struct with a field for each.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, Final

from msgspec.structs import replace

from barnabas.client.schemas.schema import Schema, WithReferences
from barnabas.runtime.logging import FieldWarning, get_logger
from barnabas.schemas.avro import reading, writing
from barnabas.schemas.avro.bare import BareBytes, is_in_doubt
from barnabas.schemas.avro.defaults import Defaults
from barnabas.schemas.avro.parser import parse_avro
from barnabas.schemas.avro.resolving import default_as_read, logical_of, resolve, without_parts
from barnabas.schemas.avro.types import AvroField, AvroType, simple_name
from barnabas.schemas.tree import Node
from barnabas.sql import types
from barnabas.sql.dialect import Dialect
from barnabas.sql.formats.conversions import Convert, converter, in_field, matching, to_unscaled
from barnabas.sql.formats.format import Format, Row, identifier
from barnabas.sql.formats.resolved import PLAIN, WHOLE_VALUE, interpreter, or_null, sql_type, unchanged
from barnabas.sql.types import ArrayType, DecimalType, Field, MapType, SqlType, StructType

DEFAULT_NAME: Final = "io.confluent.ksql.avro_schemas.KsqlDataSourceSchema"
_DESCRIPTIONS: Final[dict[str, Any]] = {
    "BOOLEAN": "boolean",
    "INTEGER": "int",
    "BIGINT": "long",
    "DOUBLE": "double",
    "STRING": "string",
    "BYTES": "bytes",
    "DATE": {"type": "int", "logicalType": "date"},
    "TIME": {"type": "int", "logicalType": "time-millis"},
    "TIMESTAMP": {"type": "long", "logicalType": "timestamp-millis"},
}


def schema_of(type: SqlType, format: Format) -> Schema:
    """A registry compares the names of records. So each is named by its place, as in ksqlDB, whose maps are arrays."""
    taken: set[str] = set()

    def record(path: str, parts: list[tuple[str, str, SqlType]]) -> dict[str, Any]:
        while path in taken:
            path += "_"
        taken.add(path)
        namespace, _, own = path.rpartition(".")
        fields = [
            {"name": name, "type": ["null", describe(part, f"{path}_{step}")], "default": None}
            for name, step, part in parts
        ]
        return {"type": "record", "name": own, **({"namespace": namespace} if namespace else {}), "fields": fields}

    def describe(type: SqlType, path: str) -> Any:
        match type:
            case DecimalType(precision, scale):
                return {"type": "bytes", "logicalType": "decimal", "precision": precision, "scale": scale}
            case ArrayType(item):
                return {"type": "array", "items": ["null", describe(item, path)]}
            case MapType(key, value):
                entry = record(path, [("key", "MapKey", key), ("value", "MapValue", value)])
                return {"type": "array", "items": entry | {"connect.internal.type": "MapEntry"}}
            case StructType(fields):
                return record(path, [(identifier(each.name), identifier(each.name), each.type) for each in fields])
            case _:
                return _DESCRIPTIONS[type.kind]

    return Schema(json.dumps(describe(type, format.schema_name or DEFAULT_NAME), separators=(",", ":")))


def _parse(written: WithReferences) -> AvroType:
    try:
        return parse_avro(written.schema.text, [each.text for each in written.references.values()]).type
    except RecursionError:
        raise ValueError("the schema is nested too deeply") from None


def _branch_name(avro: AvroType) -> str:
    return simple_name(avro.name) if avro.name else avro.kind


def _entry(avro: AvroType) -> AvroType | None:
    """The record of key and value, if this is an array of them. Connect and ksqlDB write maps like that."""
    inner = avro.inner.present if avro.kind == "array" and avro.inner else []
    return inner[0] if len(inner) == 1 and [field.name for field in inner[0].fields] == ["key", "value"] else None


def tree_of(written: WithReferences, name: str | None) -> Node:
    return resolve(_parse(written))


def type_of(written: WithReferences, name: str | None) -> SqlType | None:
    return sql_type(tree_of(written, name))


def lacking(written: WithReferences, type: SqlType) -> int:
    """How many of the type's fields, at any depth, the schema does not have."""
    return _lacking(_parse(written), type)


def distance(written: WithReferences, type: SqlType, expected: WithReferences) -> tuple[int, int] | None:
    """How many of the type's fields a reader's schema lacks, and how many written ones. None for another record."""
    old, new = _parse(written), _parse(expected)
    if old.kind == new.kind == "record" and not _is_named_alike(old, new):
        return None
    return _lacking(new, type), _unresolved(old, new, set())


def _unresolved(written: AvroType, expected: AvroType, seen: set[int]) -> int:
    count = 0
    for old in written.present:
        if id(old) not in seen and (new := _counterpart(old, expected)):
            seen.add(id(old))
            pairs = [(field, _field(new, field.name)) for field in old.fields]
            count += sum(_unresolved(field.type, its.type, seen) if its else 1 for field, its in pairs)
            count += _unresolved(old.inner, new.inner, seen) if old.inner and new.inner else 0
    return count


def _is_named_alike(written: AvroType, expected: AvroType) -> bool:
    return simple_name(written.name) in map(simple_name, (expected.name, *expected.aliases))


def _lacking(avro: AvroType | None, type: SqlType) -> int:
    present = avro.present if avro else []
    only = present[0] if len(present) == 1 else None
    match type:
        case StructType(fields) if len(present) > 1:
            branches = {_branch_name(branch): branch for branch in present}
            named = [(branches[name], field.type) for field in fields if (name := matching(field.name, branches))]
            return sum(_lacking(*pair) for pair in named or [(branch, type) for branch in present])
        case StructType(fields):
            found = [(_field(only, identifier(field.name)), field.type) for field in fields]
            return sum(_lacking(its.type, inner) if its else 1 + _lacking(None, inner) for its, inner in found)
        case ArrayType(inner) | MapType(_, inner):
            return _lacking(_items(only, type), inner)
        case _:
            return 0


def _field(record: AvroType | None, *names: str) -> AvroField | None:
    """The field with one of these names, or else with such an alias."""
    fields = record.fields if record else []
    for known in {it.name: it for it in fields}, {alias: it for it in fields for alias in it.aliases}:
        for name in names:
            if found := matching(name, known):
                return known[found]
    return None


def _items(avro: AvroType | None, type: SqlType) -> AvroType | None:
    entry = _entry(avro) if avro and isinstance(type, MapType) else None
    return entry.fields[1].type if entry else avro and avro.inner


def _counterpart(avro: AvroType, expected: AvroType | None) -> AvroType | None:
    alike = [each for each in expected.present if each.kind == avro.kind] if expected else []
    if len(alike) > 1:
        alike = [it for it in alike if _is_named_alike(avro, it)]
    return alike[0] if alike else None


def reader(
    written: WithReferences, type: SqlType, dialect: Dialect, expected: WithReferences | None = None
) -> Callable[[bytes], Any]:
    """`expected` is the reader's schema, whose aliases and defaults supply the fields that `written` lacks."""
    avro = _parse(written)
    convert = _reader(avro, type, dialect, _parse(expected) if expected else None)
    if avro.kind == "bytes":
        return convert  # other clients write bare bytes, and so a bare decimal, without a length
    return _converting(avro, convert)


def bare_bytes(written: WithReferences, format: Format, *, is_key: bool) -> BareBytes | None:
    if written.schema.type != "AVRO" or (avro := _parse(written)).kind != "bytes":
        return None
    form = None if format.bare_bytes == "unknown" else format.bare_bytes
    return BareBytes(avro, form, f"{'KEY' if is_key else 'VALUE'}_AVRO_BARE_BYTES")


def with_doubt(format: Format, written: WithReferences) -> Format:
    """The format for a topic that another program has written."""
    is_unknown = written.schema.type == "AVRO" and is_in_doubt(_parse(written))
    return replace(format, bare_bytes="unknown") if is_unknown else format


def row_reader(
    written: WithReferences, columns: Sequence[Field | None], dialect: Dialect, expected: WithReferences | None
) -> Callable[[bytes], Row] | None:
    """Like `reader`, without the detour through a struct. None unless the schema is a record."""
    if (avro := _parse(written)).kind != "record":
        return None
    return _converting(
        avro, _fields_reader(avro, columns, dialect, _counterpart(avro, _parse(expected) if expected else None))
    )


def _converting(avro: AvroType, convert: Convert) -> Callable[[bytes], Any]:
    read_plain = reading.reader(avro)

    def read(data: bytes) -> Any:
        try:
            return convert(read_plain(data))
        except RecursionError:
            raise ValueError("it is nested too deeply") from None

    return read


def _reader(
    avro: AvroType, type: SqlType, dialect: Dialect, expected: AvroType | None = None, column: str = WHOLE_VALUE
) -> Convert:
    present = avro.present
    if len(present) != 1:
        return _union_reader(present, type, dialect, expected, column)
    avro, general = present[0], converter(type, column, dialect=dialect)
    expected = _counterpart(avro, expected)
    match type:
        case StructType(fields) if avro.kind == "record":
            read, names = _fields_reader(avro, fields, dialect, expected), [field.name for field in fields]
            return or_null(lambda record: dict(zip(names, read(record), strict=True)))
        case ArrayType(item) if avro.kind == "array" and avro.inner:
            inner = _reader(avro.inner, item, dialect, _items(expected, type), column)
            return or_null(lambda items: list(map(inner, items)))
        case MapType(_, value) if avro.kind == "map" and avro.inner:
            inner = _reader(avro.inner, value, dialect, _items(expected, type), column)
            return or_null(lambda entries: {key: inner(each) for key, each in entries.items()})
        case MapType(key, value) if entry := _entry(avro):
            of_key = _reader(entry.fields[0].type, key, dialect)
            inner = _reader(entry.fields[1].type, value, dialect, _items(expected, type), column)
            return or_null(lambda entries: {of_key(each["key"]): inner(each["value"]) for each in entries if each})
        case _:
            node = without_parts(avro)
            if interpret := interpreter(node, type, column, dialect):
                return or_null(lambda value: general(interpret(value)))
            fits = PLAIN.get(node.type) == (types.BIGINT if type == types.TIMESTAMP else type)
            return unchanged if fits and avro.kind != "int" else general  # corrupt data can make an int too large


def _fields_reader(
    record: AvroType, fields: Sequence[Field | None], dialect: Dialect, expected: AvroType | None
) -> Convert:
    """The function gives a tuple in the order of `fields`."""
    parts = [_field_reader(record, field, dialect, expected) if field else (None, unchanged) for field in fields]
    names = [name for name, _ in parts]
    changed = [(at, convert) for at, (_, convert) in enumerate(parts) if convert is not unchanged]

    def read(found: Any) -> Any:
        values = [*map(found.get, names)]
        for at, convert in changed:
            try:
                values[at] = convert(values[at])
            except ValueError as error:
                raise in_field(str(names[at]), error) from None
        return tuple(values)

    return read


def _field_reader(
    record: AvroType, field: Field, dialect: Dialect, expected: AvroType | None
) -> tuple[str | None, Convert]:
    """The field's name in the record, and the function for what is there."""
    wanted = _field(expected, identifier(field.name))
    if found := _field(record, identifier(field.name), *((wanted.name, *wanted.aliases) if wanted else ())):
        return found.name, _reader(found.type, field.type, dialect, wanted.type if wanted else None, field.name)
    default = None
    if wanted and wanted.has_default and Defaults().fits(wanted.default, wanted.type):
        with suppress(ValueError):  # a placeholder that the column cannot hold, such as "" for a number
            default = _reader(wanted.type, field.type, dialect)(default_as_read(wanted.default, wanted.type))
    return None, lambda _: default


def _union_reader(
    branches: list[AvroType], type: SqlType, dialect: Dialect, expected: AvroType | None, column: str
) -> Convert:
    readers: dict[str, Convert] = {}
    names = [field.name for field in type.fields] if isinstance(type, StructType) else []
    for branch in branches:
        if isinstance(type, StructType) and (name := matching(_branch_name(branch), names)):
            readers[branch.label] = _into_field(type, name, branch, dialect, expected)
        elif any(matching(_branch_name(other), names) for other in branches):
            readers[branch.label] = lambda value: dict.fromkeys(names)
        else:
            readers[branch.label] = _reader(branch, type, dialect, expected, column)

    def convert(marked: dict[str, Any]) -> Any:
        [(name, value)] = marked.items()
        return readers[name](value)

    return or_null(convert)


def _into_field(type: StructType, name: str, branch: AvroType, dialect: Dialect, expected: AvroType | None) -> Convert:
    empty = dict.fromkeys(field.name for field in type.fields)
    read = _reader(branch, type.type_of(name) or types.NULL, dialect, expected, name)
    return lambda value: empty | {name: read(value)}


def writer(written: WithReferences, type: SqlType, name: str | None) -> Callable[[Any], bytes]:
    avro = _parse(written)
    convert = _writer(avro, type, "the value")
    if avro.kind == "bytes":
        return convert
    write = writing.writer(avro)
    return lambda value: write(convert(value))


def row_writer(written: WithReferences, type: StructType) -> Callable[[Row], bytes] | None:
    """Like `writer`, without the detour through a struct. None unless the schema is a record."""
    if (avro := _parse(written)).kind != "record":
        return None
    convert, write = _fields_writer(avro, type), writing.writer(avro)
    return lambda row: write(convert(row))


def _writer(avro: AvroType, type: SqlType, what: str) -> Convert:
    convert, is_nullable = _present_writer(avro, type, what), _is_nullable(avro)

    def write(value: Any) -> Any:
        if value is not None and (value := convert(value)) is not None:
            return value
        return None if is_nullable else _refuse_null(what)

    return write


def _present_writer(avro: AvroType, type: SqlType, what: str) -> Convert:
    present = avro.present
    return _plain_writer(present[0], type, what) if len(present) == 1 else _union_writer(present, type, what)


def _is_nullable(avro: AvroType) -> bool:
    return any(each.kind == "null" for each in (avro, *avro.branches))


def _refuse_null(what: str) -> Any:
    raise ValueError(f"{what} is NULL, which the schema does not allow")


def _union_writer(branches: list[AvroType], type: SqlType, what: str) -> Convert:
    by_name = {_branch_name(branch): branch for branch in branches}
    found = [(field, matching(field.name, by_name)) for field in (type.fields if isinstance(type, StructType) else ())]
    if not found or not all(name for _, name in found):
        raise ValueError(f"{what} is a union, so it needs a struct with fields among {', '.join(by_name)}")
    parts = [(field, by_name[name]) for field, name in found if name]
    writers = [(field.name, each.label, _plain_writer(each, field.type, what)) for field, each in parts]

    def write(row: Any) -> Any:
        chosen = [{branch: convert(row[name])} for name, branch, convert in writers if row[name] is not None]
        if len(chosen) > 1:
            raise ValueError(f"{what} is a union, so only one of its fields may be set")
        return chosen[0] if chosen else None

    return write


def _plain_writer(avro: AvroType, type: SqlType, what: str) -> Convert:
    match type:
        case StructType() if avro.kind == "record":
            return _record_writer(avro, type)
        case ArrayType(item) if avro.inner and avro.kind == "array":
            inner = _writer(avro.inner, item, f"an item of {what}")
            return lambda items: list(map(inner, items))
        case MapType(_, value) if avro.inner and avro.kind == "map":
            of_key = _writer(AvroType("string"), types.STRING, f"a key of {what}")
            inner = _writer(avro.inner, value, f"a value of {what}")
            return lambda entries: {of_key(key): inner(each) for key, each in entries.items()}
        case MapType(key, value) if entry := _entry(avro):
            pair = _record_writer(entry, StructType((Field("key", key), Field("value", value))))
            return lambda entries: [pair({"key": key, "value": each}) for key, each in entries.items()]
    node = without_parts(avro)
    below = None if logical_of(avro) else PLAIN.get(node.type)  # older streams took no notice of `connect.name`
    if node.type not in PLAIN or type not in (sql_type(node), below):
        raise ValueError(f"{what} is {type}, but the schema has {avro.kind} there")
    if isinstance(type, DecimalType):
        return partial(to_unscaled, scale=node.scale or 0, size=avro.size or None)
    return _symbol_writer(avro, what) if avro.kind == "enum" else unchanged


def _symbol_writer(avro: AvroType, what: str) -> Convert:
    def write(symbol: str) -> str:
        if symbol not in avro.symbols:
            raise ValueError(f"{what} must be one of {', '.join(avro.symbols)}")
        return symbol

    return write


def _record_writer(avro: AvroType, type: StructType) -> Convert:
    write, names = _fields_writer(avro, type), [field.name for field in type.fields]
    return lambda struct: write(map(struct.get, names))


def _fields_writer(avro: AvroType, type: StructType) -> Convert:
    """The function takes values in the order of the type's fields. A default fills a field that cannot be NULL."""
    left = {field.name: field for field in avro.fields}
    converters: dict[str, Convert] = {}
    for field in type.fields:
        if (name := matching(identifier(field.name), left)) is None:
            raise ValueError(f"{avro.name} has no field {field.name}")
        converters[name] = _present_writer(left.pop(name).type, field.type, name)
    changed = [(name, convert) for name, convert in converters.items() if convert is not unchanged]
    required = [field.name for field in avro.fields if not _is_nullable(field.type)]
    defaults = {
        each.name: default_as_read(each.default, each.type)
        for each in avro.fields
        if each.default is not None and Defaults().fits(each.default, each.type)
    }
    absent = {name: defaults.get(name) for name in left}
    warn = FieldWarning(get_logger(__name__), "the schema allows no NULL, so its default is written instead")

    def write(values: Any) -> Any:
        record = dict(zip(converters, values, strict=True))
        if absent:
            record |= absent
        for name, convert in changed:
            if record[name] is not None:
                record[name] = convert(record[name])
        for name in required:
            if record[name] is None:
                if name in absent:
                    raise ValueError(f"the schema requires the field {name}, which no column fills")
                record[name] = defaults[name] if name in defaults else _refuse_null(name)
                warn(name)
        return record

    return write
