"""SQL types as JSON Schema, with the annotations of Connect's converter. See `schemas.Language`.

The data is that of the format JSON, except where the schema says that a decimal is Base64, or that a map is an array of
entries. Writing checks only that required fields are set.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import Any, Final

from barnabas.client.schemas.schema import Schema, WithReferences
from barnabas.schemas.json.resolving import resolve
from barnabas.schemas.tree import PRECISION, Node
from barnabas.sql import types
from barnabas.sql.dialect import STANDARD, Dialect
from barnabas.sql.formats import json_rows
from barnabas.sql.formats.conversions import Convert, converter, fields_converter, matching, to_unscaled
from barnabas.sql.formats.format import Format
from barnabas.sql.formats.resolved import WHOLE_VALUE, interpreter, sql_type, unchanged
from barnabas.sql.types import ArrayType, DecimalType, MapType, SqlType, StructType
from barnabas.sql.types.inexact import without_null_key

_LOGICAL: Final = "org.apache.kafka.connect.data."
_DESCRIPTIONS: Final[dict[SqlType, dict[str, Any]]] = {
    types.DATE: {"type": "integer", "connect.type": "int32", "title": f"{_LOGICAL}Date"},
    types.TIME: {"type": "integer", "connect.type": "int32", "title": f"{_LOGICAL}Time"},
    types.TIMESTAMP: {"type": "integer", "connect.type": "int64", "title": f"{_LOGICAL}Timestamp"},
    types.INTEGER: {"type": "integer", "connect.type": "int32"},
    types.BIGINT: {"type": "integer", "connect.type": "int64"},
    types.DOUBLE: {"type": "number", "connect.type": "float64"},
    types.BYTES: {"type": "string", "connect.type": "bytes"},
    types.STRING: {"type": "string"},
    types.BOOLEAN: {"type": "boolean"},
}
_ANY: Final = Node("any", {}, optional=True)
_NULL: Final = {"type": "null"}


def schema_of(type: SqlType, format: Format) -> Schema:
    title = {"title": format.schema_name} if format.schema_name else {}
    return Schema(json.dumps(title | _describe(type), separators=(",", ":")), "JSON")


def _describe(type: SqlType) -> dict[str, Any]:
    def nullable(inner: SqlType) -> dict[str, Any]:
        return {"oneOf": [_NULL, _describe(inner)]}

    match type:
        case DecimalType(precision, scale):
            parameters = {"scale": str(scale), PRECISION: str(precision)}
            return {
                "type": "number",
                "connect.type": "bytes",
                "title": f"{_LOGICAL}Decimal",
                "connect.parameters": parameters,
            }
        case ArrayType(item):
            return {"type": "array", "items": nullable(item)}
        case MapType(_, value):
            return {"type": "object", "connect.type": "map", "additionalProperties": nullable(value)}
        case StructType(fields):
            properties = {
                each.name: {"connect.index": index, **nullable(each.type)} for index, each in enumerate(fields)
            }
            return {"type": "object", "properties": properties}
        case _:
            return _DESCRIPTIONS[type]


def tree_of(written: WithReferences, name: str | None) -> Node:
    return resolve(*written.texts)


def type_of(written: WithReferences, name: str | None) -> SqlType | None:
    return sql_type(tree_of(written, name))


def _base64_scale(node: Node) -> int | None:
    """The scale, if this is a decimal in the form that Connect writes by default."""
    return node.scale if node.source.get("type") == "string" else None


def restorer(written: WithReferences, type: SqlType, dialect: Dialect) -> Convert | None:
    """What turns the parsed data into that of the format JSON. None if it needs nothing."""
    if not any("connect." in each.text for each in (written.schema, *written.references.values())):
        return None
    return _restorer(resolve(*written.texts), type, dialect)


def _restorer(node: Node, type: SqlType, dialect: Dialect, column: str = WHOLE_VALUE) -> Convert | None:
    if interpret := interpreter(node, type, column, dialect):
        if node.scale is None:
            return _for(int, interpret)
        to_bytes = converter(types.BYTES, dialect=dialect)
        return None if _base64_scale(node) is None else _for(str, lambda text: interpret(to_bytes(text)))
    inner = type.item if isinstance(type, ArrayType) else type.value if isinstance(type, MapType) else types.STRING
    other = _restorer(node.values, inner, dialect, column) if node.values else None
    if node.entry:
        pair = fields_converter(["key", "value"], [converter(types.STRING, dialect=dialect), other or unchanged])
        return _for(list, lambda entries: dict(map(pair, entries)))
    if other and node.type == "array":
        return _for(list, lambda items: list(map(other, items)))
    columns = {field.name: field.type for field in type.fields} if isinstance(type, StructType) else {}
    named = {
        name: _restorer(it, columns.get(name, columns.get(name.upper(), inner)), dialect, name)
        for name, it in node.fields.items()
    }
    if not (other or any(named.values())):
        return None
    return _for(dict, lambda found: {name: (named.get(name, other) or unchanged)(it) for name, it in found.items()})


def _for(kind: type, convert: Convert) -> Convert:
    return lambda value: convert(value) if isinstance(value, kind) else value


def reader(written: WithReferences, type: SqlType, dialect: Dialect) -> Callable[[bytes], Any]:
    convert, restore = converter(type, dialect=dialect), restorer(written, type, dialect) or unchanged
    return lambda data: convert(restore(json_rows.read_json(data)))


def writer(written: WithReferences, type: SqlType, name: str | None) -> Callable[[Any], bytes]:
    convert = _writer(resolve(*written.texts), type)
    return lambda value: json_rows.write_json(convert(value))


def _writer(node: Node, type: SqlType) -> Convert:
    match type:
        case StructType():
            return _object_writer(node, type)
        case ArrayType(item):
            inner = _item_writer(node.values or _ANY, item)
            return lambda items: list(map(inner, items))
        case DecimalType() if (scale := _base64_scale(node)) is not None:
            return lambda number: to_unscaled(number, scale)
        case MapType(_, value) if node.entry and node.keys and node.values:
            of_key, inner = (
                converter(sql_type(node.keys) or types.STRING, dialect=STANDARD),
                _item_writer(node.values, value),
            )
            return lambda entries: [{"key": of_key(key), "value": inner(each)} for key, each in entries.items()]
        case MapType(_, value):
            inner = _item_writer(node.values or _ANY, value)
            return lambda entries: {key: inner(each) for key, each in without_null_key(entries).items()}
        case _ if isinstance(symbols := node.source.get("enum"), list):
            return lambda value: value if value in symbols else _refuse(f"the schema allows only {symbols}")
        case _ if type == types.DOUBLE:
            return lambda value: value if value - value == 0 else _refuse("JSON Schema has no NaN and no infinity")
        case _:
            return json_rows.writer(type) or (lambda value: value)


def _refuse(why: str) -> Any:
    raise ValueError(why)


def _item_writer(node: Node, type: SqlType) -> Convert:
    write, allows_null = _writer(node, type), node.optional
    return lambda value: (
        write(value) if value is not None else None if allows_null else _refuse("the schema allows no NULL here")
    )


def _object_writer(node: Node, type: StructType) -> Convert:
    """Fields get the schema's spelling. A NULL is left out where the schema does not allow it."""
    properties = node.fields
    parts = []
    for field in type.fields:
        name = matching(field.name, properties) or field.name
        place = properties.get(name, _ANY)
        parts.append((field.name, name, _writer(place, field.type), place.optional))
    required = [name for name in node.source.get("required", ()) if isinstance(name, str)]

    def write(row: Any) -> Any:
        found = {
            name: None if row[own] is None else convert(row[own])
            for own, name, convert, allows_null in parts
            if allows_null or row[own] is not None
        }
        for name in required:
            if name not in found:
                raise ValueError(f"the schema requires the field {name}")
        return found

    return write
