"""SQL values in Avro. See `schemas.Language`.

fastavro sees only the plain types. We apply the logical ones ourselves, because SQL's times are numbers already, and
some of them lie outside Python's calendar. A union of several types is a struct with a field for each.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from decimal import Decimal
from io import BytesIO
from typing import Any, Final

from fastavro import schemaless_reader, schemaless_writer

from barnabas.client.schemas.avro_bounds import checked_size, is_unbounded
from barnabas.client.schemas.avro_tables import FIELD, logical_type, tables
from barnabas.client.schemas.schema import Schema, WithReferences
from barnabas.protocol.schema_languages.avro_parser import parse_avro
from barnabas.protocol.schema_languages.avro_types import AvroField, AvroType, simple_name
from barnabas.sql import types
from barnabas.sql.formats.conversions import Convert, converter, from_unscaled, matching, to_unscaled
from barnabas.sql.formats.format import Format, identifier
from barnabas.sql.formats.schemas import Budget
from barnabas.sql.types import ArrayType, DecimalType, Field, MapType, SqlType, StructType
from barnabas.sql.types.model import MAX_PRECISION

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
_TYPES: Final[dict[str, SqlType]] = {
    "boolean": types.BOOLEAN,
    "int": types.INTEGER,
    "long": types.BIGINT,
    "float": types.DOUBLE,
    "double": types.DOUBLE,
    "string": types.STRING,
    "enum": types.STRING,
    "bytes": types.BYTES,
    "fixed": types.BYTES,
    "date": types.DATE,
    "time-millis": types.TIME,
    "timestamp-millis": types.TIMESTAMP,
    "local-timestamp-millis": types.TIMESTAMP,
}
_PER_MILLISECOND: Final = {
    **dict.fromkeys(("time-micros", "timestamp-micros", "local-timestamp-micros"), 1000),
    **dict.fromkeys(("io.debezium.time.MicroTime", "io.debezium.time.MicroTimestamp"), 1000),
    **dict.fromkeys(("timestamp-nanos", "local-timestamp-nanos"), 1_000_000),
    **dict.fromkeys(("io.debezium.time.NanoTime", "io.debezium.time.NanoTimestamp"), 1_000_000),
}
_MOST_VALUES: Final = 1_000_000
_DEEPEST: Final = 200
_FASTAVRO_ERRORS: Final = (EOFError, IndexError, KeyError, OverflowError, TypeError, AttributeError, MemoryError)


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


def _present(avro: AvroType) -> list[AvroType]:
    """The types that a value may have if it is not null."""
    return [each for each in (avro.branches if avro.kind == "union" else [avro]) if each.kind != "null"]


def _branch_name(avro: AvroType) -> str:
    return simple_name(avro.name) if avro.name else avro.kind


def _entry(avro: AvroType) -> AvroType | None:
    """The record of key and value, if this is an array of them. Connect and ksqlDB write maps like that."""
    inner = _present(avro.inner) if avro.kind == "array" and avro.inner else []
    return inner[0] if len(inner) == 1 and [field.name for field in inner[0].fields] == ["key", "value"] else None


def type_of(written: WithReferences, name: str | None) -> SqlType | None:
    return _type(_parse(written), (), Budget())


def _type(avro: AvroType, around: tuple[AvroType, ...], budget: Budget) -> SqlType | None:
    if avro in around:
        raise ValueError(f"{avro.name} contains itself")
    budget.spend(len(around))
    around = (*around, avro)
    match avro.kind:
        case "union" if len(_present(avro)) == 1:
            return _type(_present(avro)[0], around, budget)
        case "union" | "record":
            parts = [(each.name, each.type) for each in avro.fields] or [
                (_branch_name(each), each) for each in _present(avro)
            ]
            return StructType(tuple(Field(name, type) for name, part in parts if (type := _type(part, around, budget))))
        case "array" if (entry := _entry(avro)) and "MapEntry" in (
            simple_name(entry.name),
            entry.properties.get("connect.internal.type"),
        ):
            key, value = (_type(field.type, around, budget) for field in entry.fields)
            return MapType(types.STRING, value) if key and value else None
        case "array" | "map":
            inner = _type(avro.inner, around, budget) if avro.inner else None
            return inner and (ArrayType(inner) if avro.kind == "array" else MapType(types.STRING, inner))
    logical = logical_type(avro)
    if "precision" in logical:
        return DecimalType(logical["precision"], logical["scale"]) if logical["precision"] <= MAX_PRECISION else None
    return _TYPES.get(logical.get("logicalType", ""), _TYPES.get(avro.kind))


def _plain_tables(avro: AvroType, *, marks_branches: bool = False) -> dict[str, Any]:
    """Takes the logical types out of `avro`.

    fastavro does not tell which branch of a union it has read. With `marks_branches`, each of several becomes a record
    whose only field has the branch's name. Such a record has the same bytes.
    """
    waiting, seen = [avro], {avro}
    while waiting:
        type = waiting.pop()
        type.properties.pop("logicalType", None)
        inside = {*type.branches, *(field.type for field in type.fields), *([type.inner] if type.inner else [])} - seen
        seen |= inside
        waiting += inside
        if marks_branches and len(_present(type)) > 1:
            type.branches = [each if each.kind == "null" else _marked(each) for each in type.branches]
    try:
        return tables(avro, inside=True)
    except RecursionError:
        raise ValueError("the schema is nested too deeply") from None


def _marked(branch: AvroType) -> AvroType:
    field = AvroField(branch.name or branch.kind, branch, None, False, None, "ascending", (), {})
    return AvroType("record", f"branch {id(field)}", fields=[field])


def reader(written: WithReferences, type: SqlType) -> Callable[[bytes], Any]:
    avro = _parse(written)
    convert = _reader(avro, type)
    if avro.kind == "bytes":
        return convert  # other clients write bare bytes, and so a bare decimal, without a length
    needs_check, schema = is_unbounded(avro), _plain_tables(_parse(written), marks_branches=True)

    def read(data: bytes) -> Any:
        try:
            if needs_check:
                checked_size(avro, data, most_values=_MOST_VALUES + 16 * len(data), deepest=_DEEPEST)
            found: Any = schemaless_reader(BytesIO(data), schema, None)
        except _FASTAVRO_ERRORS:
            raise ValueError("the data does not fit the Avro schema that it names") from None
        return convert(found[FIELD])

    return read


def _reader(avro: AvroType, type: SqlType) -> Convert:
    present = _present(avro)
    if len(present) != 1:
        return _union_reader(present, type)
    avro, general = present[0], converter(type)
    match type:
        case StructType(fields) if avro.kind == "record":
            by_name = {field.name: field.type for field in avro.fields}
            found = [(field, matching(identifier(field.name), by_name)) for field in fields]
            parts = [
                (field.name, name, _reader(by_name[name], field.type) if name else general) for field, name in found
            ]
            return _or_null(lambda record: {own: read(record.get(name)) for own, name, read in parts})
        case ArrayType(item) if avro.kind == "array" and avro.inner:
            inner = _reader(avro.inner, item)
            return _or_null(lambda items: list(map(inner, items)))
        case MapType(_, value) if avro.kind == "map" and avro.inner:
            inner = _reader(avro.inner, value)
            return _or_null(lambda entries: {key: inner(each) for key, each in entries.items()})
        case MapType(key, value) if entry := _entry(avro):
            of_key, inner = _reader(entry.fields[0].type, key), _reader(entry.fields[1].type, value)
            return _or_null(lambda entries: {of_key(each["key"]): inner(each["value"]) for each in entries if each})
        case _:
            logical = logical_type(avro)
            if "precision" in logical:
                return _or_null(lambda data: general(from_unscaled(data, logical["scale"])))
            unit = _PER_MILLISECOND.get(str(avro.properties.get("logicalType") or avro.properties.get("connect.name")))
            if unit and avro.kind == "long" and type.kind in ("TIME", "TIMESTAMP"):
                return _or_null(lambda time: general(time // unit))
            return general


def _or_null(convert: Convert) -> Convert:
    return lambda value: None if value is None else convert(value)


def _union_reader(branches: list[AvroType], type: SqlType) -> Convert:
    readers: dict[str, Convert] = {}
    names = [field.name for field in type.fields] if isinstance(type, StructType) else []
    for branch in branches:
        if isinstance(type, StructType) and (name := matching(_branch_name(branch), names)):
            readers[branch.name or branch.kind] = _into_field(type, name, branch)
        elif any(matching(_branch_name(other), names) for other in branches):
            readers[branch.name or branch.kind] = lambda value: dict.fromkeys(names)
        else:
            readers[branch.name or branch.kind] = _reader(branch, type)

    def convert(marked: dict[str, Any]) -> Any:
        [(name, value)] = marked.items()
        return readers[name](value)

    return _or_null(convert)


def _into_field(type: StructType, name: str, branch: AvroType) -> Convert:
    empty = dict.fromkeys(field.name for field in type.fields)
    read = _reader(branch, type.type_of(name) or types.NULL)
    return lambda value: empty | {name: read(value)}


def writer(written: WithReferences, type: SqlType, name: str | None) -> Callable[[Any], bytes]:
    avro = _parse(written)
    convert = _writer(avro, type, "the value")
    if avro.kind == "bytes":
        return convert
    schema = _plain_tables(avro)

    def write(value: Any) -> bytes:
        data = BytesIO()
        try:
            schemaless_writer(data, schema, {FIELD: convert(value)})
        except _FASTAVRO_ERRORS as error:
            raise ValueError(f"the row does not fit the Avro schema: {error}") from None
        return data.getvalue()

    return write


def _writer(avro: AvroType, type: SqlType, what: str) -> Convert:
    """In a union, each value names its branch. That spares fastavro from trying them all."""
    present = _present(avro)
    convert = _plain_writer(present[0], type, what) if len(present) == 1 else _union_writer(present, type, what)
    branch = (present[0].name or present[0].kind) if avro.kind == "union" and len(present) == 1 else None
    is_nullable = avro.kind == "null" or len(present) < len(avro.branches)

    def write(value: Any) -> Any:
        if value is not None and (value := convert(value)) is not None:
            return value if branch is None else (branch, value)
        if not is_nullable:
            raise ValueError(f"{what} is NULL, which the schema does not allow")
        return None

    return write


def _union_writer(branches: list[AvroType], type: SqlType, what: str) -> Convert:
    by_name = {_branch_name(branch): branch for branch in branches}
    found = [(field, matching(field.name, by_name)) for field in (type.fields if isinstance(type, StructType) else ())]
    if not found or not all(name for _, name in found):
        raise ValueError(f"{what} is a union, so it needs a struct with fields among {', '.join(by_name)}")
    parts = [(field, by_name[name]) for field, name in found if name]
    writers = [(field.name, each.name or each.kind, _plain_writer(each, field.type, what)) for field, each in parts]

    def write(row: Any) -> Any:
        chosen = [(branch, convert(row[name])) for name, branch, convert in writers if row[name] is not None]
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
    if avro.kind in ("record", "array", "map") or _type(avro, (), Budget()) != type:
        raise ValueError(f"{what} is {type}, but the schema has {avro.kind} there")
    if isinstance(type, DecimalType):
        return _decimal_writer(type.scale, avro.size or None)
    return _symbol_writer(avro, what) if avro.kind == "enum" else lambda value: value


def _decimal_writer(scale: int, size: int | None) -> Callable[[Decimal], bytes]:
    return lambda number: to_unscaled(number, scale, size)


def _symbol_writer(avro: AvroType, what: str) -> Convert:
    def write(symbol: str) -> str:
        if symbol not in avro.symbols:
            raise ValueError(f"{what} must be one of {', '.join(avro.symbols)}")
        return symbol

    return write


def _record_writer(avro: AvroType, type: StructType) -> Convert:
    """A field that is left out gets its default from fastavro."""
    by_name = {field.name: field for field in avro.fields}
    parts: list[tuple[str, str, Convert, bool]] = []
    for field in type.fields:
        if (name := matching(identifier(field.name), by_name)) is None:
            raise ValueError(f"{avro.name} has no field {field.name}")
        place = by_name.pop(name)
        falls_back = place.has_default and not any(branch.kind == "null" for branch in place.type.branches)
        parts.append((field.name, name, _writer(place.type, field.type, name), falls_back))
    for name, place in by_name.items():
        if not place.has_default:
            parts.append(("", name, _absent(place.type, name), False))
    return lambda row: {
        name: write(value)
        for own, name, write, falls_back in parts
        if (value := row.get(own)) is not None or not falls_back
    }


def _absent(avro: AvroType, name: str) -> Convert:
    def write(_: object) -> None:
        if not any(each.kind == "null" for each in (avro, *avro.branches)):
            raise ValueError(f"the schema requires the field {name}, which no column fills")

    return write
