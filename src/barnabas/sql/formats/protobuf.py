"""SQL values in Protobuf. See `schemas.Language`.

A field that cannot tell whether it is set reads as its default: zero, false, or something empty.
"""

from __future__ import annotations

from collections.abc import Callable
from decimal import Decimal
from functools import cache
from typing import Any

from barnabas.client.schemas.protobuf import ProtobufFormat
from barnabas.client.schemas.schema import WithReferences
from barnabas.java import times
from barnabas.schemas.protobuf import resolving
from barnabas.schemas.protobuf.resolving import has_entries, is_map, is_repeated, is_wrapper, null_fields, oneofs
from barnabas.schemas.times import MILLI, NANO
from barnabas.schemas.tree import Node
from barnabas.sql.dialect import Dialect
from barnabas.sql.formats.conversions import Convert, converter, from_unscaled, in_field, matching, to_unscaled
from barnabas.sql.formats.format import identifier
from barnabas.sql.formats.protobuf_schemas import DECIMAL, TIMES, schema_of
from barnabas.sql.formats.resolved import UNITS, WHOLE_VALUE, as_signed, in_unit, interpreter, or_null, sql_type
from barnabas.sql.types import BIGINT, NULL, STRING, ArrayType, DecimalType, Field, MapType, SqlType, StructType

__all__ = ["reader", "schema_of", "tree_of", "type_of", "writer"]


def _chosen(file: ProtobufFormat, name: str | None) -> str:
    if not file.names or (name is not None and name not in file.names):
        raise ValueError(f"it has no message {name or 'at all'}, only {', '.join(file.names) or 'other definitions'}")
    return name or file.name


def tree_of(written: WithReferences, name: str | None) -> Node:
    file = ProtobufFormat(written)
    return resolving.resolve(file.class_of(_chosen(file, name)).DESCRIPTOR)


def type_of(written: WithReferences, name: str | None) -> SqlType | None:
    return sql_type(tree_of(written, name))


def reader(written: WithReferences, type: SqlType, dialect: Dialect) -> Callable[[bytes], Any]:
    file = ProtobufFormat(written)
    of_message = cache(lambda descriptor: _message_reader(descriptor, type, dialect))

    def read(data: bytes) -> Any:
        message = file.decode(data)
        return of_message(message.DESCRIPTOR)(message)

    return read


def _message_reader(message: Any, type: SqlType, dialect: Dialect, column: str = WHOLE_VALUE) -> Convert:
    general = converter(type, column, dialect=dialect)
    if isinstance(type, StructType):
        parts = [(each.name, _part_reader(message, each, dialect)) for each in type.fields]
        return lambda value: {name: read(value) for name, read in parts}
    if message.full_name == DECIMAL:
        return lambda value: general(from_unscaled(value.value, value.scale))
    if message.full_name in TIMES:
        kind = TIMES[message.full_name].kind
        read, cut = _TIME_READERS[kind], in_unit(NANO, MILLI, column, dialect)
        if dialect.reads_exactly and UNITS.get(type.kind, UNITS[kind]) != UNITS[kind]:
            rescale = in_unit(UNITS[kind], UNITS[type.kind], column, dialect)
            return lambda value: general(rescale(read(value, cut)))
        return lambda value: general(read(value, cut))
    if is_wrapper(message):
        return _field_reader(message.fields[0], type, dialect, column)
    return lambda value: _misfit(message, type)


def _part_reader(message: Any, part: Field, dialect: Dialect) -> Convert:
    if name := matching(identifier(part.name), message.fields_by_name):
        return _naming(name, _field_reader(message.fields_by_name[name], part.type, dialect, part.name))
    if name := matching(part.name, oneofs(message)):
        oneof, read = oneofs(message)[name].name, _message_reader(message, part.type, dialect)
        return lambda value: read(value) if value.WhichOneof(oneof) else None
    return converter(NULL, dialect=dialect)


def _naming(name: str, read: Convert) -> Convert:
    def named(message: Any) -> Any:
        try:
            return read(message)
        except ValueError as error:
            raise in_field(name, error) from None

    return named


def _is_unsigned(field: Any) -> bool:
    return field.type in (field.TYPE_UINT64, field.TYPE_FIXED64)


def _misfit(message: Any, type: SqlType) -> Any:
    raise ValueError(f"the message {message.full_name} cannot be read as {type}")


_TIME_READERS: dict[str, Callable[[Any, Convert], int]] = {
    "DATE": lambda date, cut: times.days_of(date.year, date.month, date.day),
    "TIME": lambda time, cut: times.millis_of(time.hours, time.minutes, time.seconds, cut(time.nanos)),
    "TIMESTAMP": lambda instant, cut: instant.seconds * 1000 + cut(instant.nanos),
}


def _field_reader(field: Any, type: SqlType, dialect: Dialect, column: str) -> Convert:
    """The function takes the message that has the field."""
    get, read = (
        resolving.getter(field, null_fields(field.containing_type).get(field.name)),
        _content_reader(field, type, dialect, column),
    )
    return lambda message: None if (content := get(message)) is None else read(content)


def _content_reader(field: Any, type: SqlType, dialect: Dialect, column: str) -> Convert:
    said, parts = resolving.parameters_of(field), [*getattr(field.message_type, "fields_by_name", ())]
    match type:
        case MapType(key, value) if is_map(field):
            of_key, inner = (
                converter(key, dialect=dialect),
                or_null(_logical_reader(field.message_type.fields[1], said, value, dialect, column)),
            )
            return lambda entries: {of_key(key): inner(each) for key, each in sorted(entries.items())}
        case MapType(key, value) if is_repeated(field) and parts == ["key", "value"]:
            of_key, inner = map(
                _field_reader, field.message_type.fields, (key, value), (dialect, dialect), (column, column)
            )
            return lambda entries: {of_key(entry): inner(entry) for entry in entries if entry is not None}
        case ArrayType(item) if is_repeated(field) and not is_map(field):
            inner = or_null(_logical_reader(field, said, item, dialect, column))
            return lambda items: list(map(inner, items))
        case _ if is_repeated(field):
            raise ValueError(f"the repeated field {field.name} cannot be read as {type}")
    return _logical_reader(field, said, type, dialect, column)


def _logical_reader(field: Any, said: dict[str, str], type: SqlType, dialect: Dialect, column: str) -> Convert:
    node = resolving.without_parts(field, said)
    if node.scale is not None or (interpret := interpreter(node, type, column, dialect)) is None:
        return _value_reader(field, type, dialect, column)
    count, general = _value_reader(field, BIGINT, dialect, column), converter(type, column, dialect=dialect)
    return lambda value: general(interpret(count(value)))


def _value_reader(field: Any, type: SqlType, dialect: Dialect, column: str) -> Convert:
    if field.message_type is not None:
        return _message_reader(field.message_type, type, dialect, column)
    if type == BIGINT and _is_unsigned(field):
        return as_signed(column)
    general = converter(type, column, dialect=dialect)
    if field.enum_type is not None and type.kind == "STRING":
        symbols = {each.number: each.name for each in reversed(field.enum_type.values)}
        return lambda number: general(symbols.get(number, number))
    return general


def writer(written: WithReferences, type: SqlType, name: str | None) -> Callable[[Any], bytes]:
    file = ProtobufFormat(written)
    chosen = _chosen(file, name)
    message_class: Any = file.class_of(chosen)
    convert = _message_writer(message_class.DESCRIPTOR, type)

    def write(value: Any) -> bytes:
        try:
            message = message_class(**convert(value))
        except (TypeError, OverflowError) as error:
            raise ValueError(f"the row does not fit the Protobuf schema: {error}") from None
        if missing := message.FindInitializationErrors():
            raise ValueError(f"the schema requires the field {missing[0]}")
        return file.encode_as(chosen, message)

    return write


def _message_writer(message: Any, type: SqlType) -> Convert:
    """The function makes the arguments for the message's class."""
    match type:
        case StructType():
            return _struct_writer(message, type)
        case DecimalType() if message.full_name == DECIMAL:
            return lambda number: _decimal(number, type)
        case _ if TIMES.get(message.full_name) == type:
            return _TIME_WRITERS[type.kind]
        case _ if is_wrapper(message):
            inner = _value_writer(message.fields[0], type)
            return lambda value: {"value": inner(value)}
        case _:
            raise ValueError(f"{type} cannot be written as the message {message.full_name}")


def _struct_writer(message: Any, type: StructType) -> Convert:
    parts, choices = [], []
    for field in type.fields:
        if name := matching(identifier(field.name), message.fields_by_name):
            parts.append((field.name, name, _field_writer(message.fields_by_name[name], field.type)))
        elif matching(field.name, oneofs(message)):
            choices.append((field.name, _message_writer(message, field.type)))
        else:
            raise ValueError(f"{message.full_name} has no field {field.name}")
    rivals = [[field.name for field in each.fields] for each in oneofs(message).values()]
    nulls = null_fields(message)

    def write(row: Any) -> dict[str, Any]:
        found = {name: convert(row[own]) for own, name, convert in parts if row[own] is not None}
        found |= {mark: [resolving.WHOLE] for name, mark in nulls.items() if name not in found}
        for own, convert in choices:
            if row[own] is not None:
                found |= convert(row[own])
        for names in rivals:
            if len(found.keys() & names) > 1:
                raise ValueError(f"only one of {', '.join(names)} may be set")
        return found

    return write


def _decimal(number: Decimal, type: DecimalType) -> dict[str, Any]:
    return {"value": to_unscaled(number, type.scale), "precision": type.precision, "scale": type.scale}


def _time_of_day(millis: int) -> dict[str, int]:
    hours, minutes, seconds, milli = times.clock_time(millis)
    return {"hours": hours, "minutes": minutes, "seconds": seconds, "nanos": milli * 1_000_000}


_TIME_WRITERS: dict[str, Convert] = {
    "DATE": lambda days: dict(zip(("year", "month", "day"), times.calendar_date(days), strict=True)),
    "TIME": _time_of_day,
    "TIMESTAMP": lambda millis: {"seconds": millis // 1000, "nanos": millis % 1000 * 1_000_000},
}


def _field_writer(field: Any, type: SqlType) -> Convert:
    def present(value: Any) -> Any:
        if value is None:
            raise ValueError(f"{field.name} holds a NULL, which Protobuf allows in no array or map")
        return value

    match type:
        case MapType(_, value) if is_map(field):
            key_field, value_field = field.message_type.fields
            of_key, inner = _key_writer(key_field), _value_writer(value_field, value)
            return lambda entries: {of_key(present(key)): inner(present(each)) for key, each in entries.items()}
        case MapType(_, value) if has_entries(field):
            key_field, value_field = field.message_type.fields
            of_key, inner = _key_writer(key_field), _value_writer(value_field, value)
            return lambda entries: [
                {"key": of_key(present(key)), "value": inner(present(each))} for key, each in entries.items()
            ]
        case ArrayType(item) if is_repeated(field):
            inner = _value_writer(field, item)
            return lambda items: [inner(present(each)) for each in items]
        case _:
            return _value_writer(field, type)


def _key_writer(field: Any) -> Convert:
    """In SQL every map of this format has strings as keys."""
    if field.message_type is not None:
        return _message_writer(field.message_type, STRING)
    if field.type == field.TYPE_STRING:
        return str
    return (lambda key: key == "true") if field.type == field.TYPE_BOOL else int


def _value_writer(field: Any, type: SqlType) -> Convert:
    if type == BIGINT and _is_unsigned(field):
        return as_signed(field.name)
    return (lambda value: value) if field.message_type is None else _message_writer(field.message_type, type)
