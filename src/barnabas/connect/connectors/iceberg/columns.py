"""The columns that records need: for a new table, and for one that lacks some."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterator, Mapping, Sequence
from datetime import date, datetime, time
from decimal import Decimal
from functools import lru_cache, partial
from typing import Any, Final

import pyarrow
from pyiceberg import types
from pyiceberg.io.pyarrow import schema_to_pyarrow
from pyiceberg.schema import Schema as TableSchema
from pyiceberg.schema import sanitize_column_names
from pyiceberg.table.name_mapping import MappedField
from pyiceberg.table.update.schema import UpdateSchema

from barnabas.connect.changes.headers import COLUMNS
from barnabas.connect.connectors.exact import known_schema, time_type
from barnabas.connect.data import DECIMAL, DataError, Schema, SinkRecord
from barnabas.connect.data.checks import may_be_null
from barnabas.connect.data.logical import PRECISION, logical_type

Change = Callable[[UpdateSchema], object]
Aliases = Mapping[int, Sequence[str]]
"""By a column's id, its names in the table's name mapping. A renamed column has its old name there."""

_TYPES: Final[dict[str, types.IcebergType]] = {
    **dict.fromkeys(("int8", "int16", "int32"), types.IntegerType()),
    "int64": types.LongType(),
    "float32": types.FloatType(),
    "float64": types.DoubleType(),
    "boolean": types.BooleanType(),
    "string": types.StringType(),
    "bytes": types.BinaryType(),
    "date": types.DateType(),
    "time": types.TimeType(),
    "timestamp": types.TimestampType(),
    "instant": types.TimestamptzType(),
    "bits": types.StringType(),  # bytes would lose the length
    "decimal": types.StringType(),  # for those whose values each have a scale of their own
}
_WIDER: Final = {(types.IntegerType, "int64"), (types.FloatType, "float64")}
_GUESSED: Final = "guessed from a value"
MAX_DIGITS: Final = 38
_UNSTATED: Final = "64"
"""Avro's converters give this precision to a decimal that has none."""
_DEEPEST: Final = 50
_BY_CLASS: Final[dict[type, Schema]] = {
    bool: Schema("boolean"),
    int: Schema("int64"),
    float: Schema("float64"),
    str: Schema("string"),
    bytes: Schema("bytes"),
    Decimal: Schema.decimal(9),
    date: Schema.date(),
    time: Schema.time(),
    datetime: Schema.timestamp(),
}


def row_schema(record: SinkRecord) -> Schema:
    known = known_schema(record)
    if known is None or known.type != "struct":
        return guessed_schema(record.value, None)
    columns = (COLUMNS.read(record) or {}).items()
    if local := tuple(name for name, it in columns if it.zone.endswith("UTC") or it.type.rstrip("[]") == "timestamp"):
        known = without_zones(known, local)
    if spans := tuple(name for name, it in columns if it.is_span):
        known = _with_texts(known, spans, None)
    if intervals := tuple(name for name, it in columns if it.type.rstrip("[]") == "interval"):
        known = _with_texts(known, intervals, _GUESSED)  # so that a column of microseconds never becomes text
    return guessed_schema(record.value, known) if record.value_schema is None else known


def guessed_schema(value: dict[str, Any], known: Schema | None) -> Schema:
    """For a record without one. Fields that are null or empty are left out, because they have no type yet."""
    return _overlaid(_schema_of(_outline(value, 0) or ()), known)


def has_content(value: Any) -> bool:
    """Nulls, and lists and objects that have nothing else, give no column a type."""
    if isinstance(value, dict | list):
        return any(map(has_content, value.values() if isinstance(value, dict) else value))
    return value is not None


def is_guessed(schema: Schema) -> bool:
    return schema.doc == _GUESSED


@lru_cache(1000)
def _overlaid(guess: Schema, known: Schema | None) -> Schema:
    if known is None or known.type != "struct" or guess.type != "struct":
        return known or guess
    guessed = {name: _overlaid(field, known.fields.get(name)) for name, field in guess.fields.items()}
    return known.replace(fields={**known.fields, **guessed})


@lru_cache(1000)
def without_zones(schema: Schema, names: tuple[str, ...]) -> Schema:
    """For a row or a change event. These fields are instants only because Kafka has no other timestamp."""

    def local(field: Schema) -> Schema:
        if field.values is not None:
            return field.replace(values=local(field.values))
        if (logical := logical_type(field)) is None or logical.kind != "instant":
            return field
        return Schema("int64", name="local-timestamp-micros", optional=may_be_null(field))

    fields = {name: local(field) if name in names else field for name, field in schema.fields.items()}
    rows = {name: without_zones(it, names) for name, it in fields.items() if name in ("before", "after") and it.fields}
    return schema.replace(fields=fields | rows)


@lru_cache(1000)
def _with_texts(schema: Schema, names: tuple[str, ...], doc: str | None) -> Schema:
    """For a row or a change event. Iceberg's own type for times holds only those of one day, and none holds months."""

    def text(field: Schema) -> Schema:
        if field.values is not None:
            return field.replace(values=text(field.values))
        return Schema("string", optional=may_be_null(field), doc=doc) if time_type(field) else field

    fields = dict(schema.fields)
    for name, field in schema.fields.items():
        if name in names:
            fields[name] = text(field)
        elif name in ("before", "after") and field.fields:
            fields[name] = _with_texts(field, names, doc)
    return schema.replace(fields=fields)


def _outline(value: Any, depth: int) -> Any:
    """The names and classes in a value. Many records have the same outline, and it is cheaper than a schema."""
    if depth > _DEEPEST:
        raise DataError("the value is nested too deeply")
    if isinstance(value, dict):
        fields = ((str(name), _outline(item, depth + 1)) for name, item in value.items())
        return tuple(field for field in fields if field[1] is not None) or None
    if not isinstance(value, list):
        return type(value) if type(value) in _BY_CLASS else None
    if all(isinstance(item, dict | None) for item in value):
        value = [{name: field for item in value for name, field in (item or {}).items() if field is not None}]
    outlines = [outline for item in value if (outline := _outline(item, depth + 1))]
    return (list, float if float in outlines else outlines[0]) if outlines else None


@lru_cache(1000)
def _schema_of(outline: Any) -> Schema:
    if not isinstance(outline, tuple):
        return _BY_CLASS[outline].replace(optional=True, doc=_GUESSED)
    if outline[:1] == (list,):
        return Schema.array(_schema_of(outline[1]), optional=True)
    return Schema.struct({name: _schema_of(inner) for name, inner in outline}, optional=True)


class Types:
    """Makes Iceberg's types, with ids that the catalog replaces."""

    def __init__(self, *, all_optional: bool) -> None:
        self._all_optional: Final = all_optional
        self._ids: Final = itertools.count(1)

    def fields(self, schema: Schema) -> list[types.NestedField]:
        if not schema.fields:
            raise DataError("a table, or a struct in it, needs at least one field with a type")
        return [
            types.NestedField(next(self._ids), name, self.of(field), required=self._is_required(field))
            for name, field in schema.fields.items()
        ]

    def of(self, schema: Schema) -> types.IcebergType:
        if schema.logical == DECIMAL:
            digits = _digits(schema, scale := max(schema.scale, 0))
            return types.StringType() if digits > MAX_DIGITS else types.DecimalType(digits, scale)
        if (logical := logical_type(schema)) and logical.kind in _TYPES:
            return _TYPES[logical.kind]
        if schema.type == "struct":
            return types.StructType(*self.fields(schema))
        if schema.values is None:
            return _TYPES[schema.type]
        item = next(self._ids), self.of(schema.values), self._is_required(schema.values)
        return (
            types.ListType(*item)
            if schema.keys is None
            else types.MapType(next(self._ids), self.of(schema.keys), *item)
        )

    def _is_required(self, schema: Schema) -> bool:
        return not (self._all_optional or may_be_null(schema))


def _digits(schema: Schema, scale: int) -> int:
    """How many a column with this scale needs for a decimal."""
    stated = schema.parameters.get(PRECISION, "")
    is_known = stated.isdecimal() and stated != _UNSTATED
    return max(int(stated) - schema.scale + scale if is_known else MAX_DIGITS, scale, 1)


def arrow_schema(fields: Sequence[types.NestedField]) -> pyarrow.Schema:
    return pyarrow.schema(map(_plain, schema_to_pyarrow(TableSchema(*fields), include_field_ids=False)))


def _plain(field: pyarrow.Field) -> pyarrow.Field:
    """Arrow cannot make its type for UUIDs from Python's values, and pyiceberg takes 16 bytes as well."""
    type = field.type
    if isinstance(type, pyarrow.BaseExtensionType):
        return field.with_type(type.storage_type)
    if isinstance(type, pyarrow.StructType):
        return field.with_type(pyarrow.struct(map(_plain, type)))
    if isinstance(type, pyarrow.MapType):
        return field.with_type(pyarrow.map_(_plain(type.key_field), _plain(type.item_field)))
    return field.with_type(pyarrow.large_list(_plain(type.value_field))) if type.num_fields else field


def check_names(fields: Sequence[types.NestedField]) -> None:
    """Files spell `a-b` as `a_x2Db`. With an empty name, or two that are spelled alike, a table takes no more rows."""
    try:
        sanitize_column_names(TableSchema(*fields))
    except ValueError as error:
        raise DataError(f"the fields' names cannot be those of columns: {error}") from None


def is_respelled(column: types.IcebergType) -> bool:
    """Whether files have another spelling for a name inside this column."""
    schema = TableSchema(types.NestedField(-1, "column", column))
    return sanitize_column_names(schema).column_names != schema.column_names


def aliases_in(mapping: Sequence[MappedField]) -> Aliases:
    found = {each.field_id: each.names for each in mapping if each.field_id is not None}
    return found | {id: list(names) for each in mapping for id, names in aliases_in(each.fields).items()}


def other_names(field: types.NestedField, struct: types.StructType, aliases: Aliases) -> list[str]:
    return [name for name in aliases.get(field.field_id, ()) if all(name != each.name for each in struct.fields)]


def changes(
    column: types.IcebergType, schema: Schema, aliases: Aliases, path: tuple[str, ...] = (), *, is_guess: bool
) -> Iterator[Change]:
    """What a column needs to hold values of this schema. A guessed type widens nothing."""
    if isinstance(column, types.StructType) and schema.type == "struct":
        names = {own.name: (own.name, *other_names(own, column, aliases)) for own in column.fields}
        existing = {name: own for own in column.fields for name in names[own.name]}
        for name, field in schema.fields.items():
            if name in existing:
                yield from changes(
                    existing[name].field_type, field, aliases, (*path, existing[name].name), is_guess=is_guess
                )
            else:
                yield partial(
                    UpdateSchema.add_column, path=(*path, name), field_type=Types(all_optional=True).of(field)
                )
        for own in column.fields:
            given = [schema.fields[name] for name in names[own.name] if name in schema.fields]
            if own.required and not is_guess and all(each.optional for each in given):
                yield partial(UpdateSchema.make_column_optional, path=(*path, own.name))
    elif isinstance(column, types.ListType) and schema.values is not None:
        yield from changes(column.element_type, schema.values, aliases, (*path, "element"), is_guess=is_guess)
    elif isinstance(column, types.MapType) and schema.values is not None:
        yield from changes(column.value_type, schema.values, aliases, (*path, "value"), is_guess=is_guess)
    elif is_guessed(schema):
        return
    elif isinstance(column, types.DecimalType) and schema.logical == DECIMAL:
        if (digits := min(_digits(schema, column.scale), MAX_DIGITS)) > column.precision:
            yield partial(UpdateSchema.update_column, path=path, field_type=types.DecimalType(digits, column.scale))
    elif (type(column), schema.logical or schema.type) in _WIDER:
        yield partial(UpdateSchema.update_column, path=path, field_type=_TYPES[schema.type])
