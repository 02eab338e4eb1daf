"""SQL types as JSON Schema, with the annotations of Connect's converter. See `schemas.Language`.

The data is that of the format JSON, except where the schema says that a decimal is Base64, or that a map is an array of
entries. Writing checks only that required fields are set.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import Any, Final
from urllib.parse import unquote

from barnabas.client.schemas.schema import Schema, WithReferences
from barnabas.sql import types
from barnabas.sql.formats import json_rows
from barnabas.sql.formats.conversions import Convert, converter, fields_converter, from_unscaled, matching, to_unscaled
from barnabas.sql.formats.format import Format
from barnabas.sql.formats.schemas import Budget, decimal_type
from barnabas.sql.types import ArrayType, DecimalType, Field, MapType, SqlType, StructType

_LOGICAL: Final = "org.apache.kafka.connect.data."
_PRECISION: Final = "connect.decimal.precision"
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
"""In the other direction, the first that fits counts."""
_NULL: Final = {"type": "null"}


def schema_of(type: SqlType, format: Format) -> Schema:
    title = {"title": format.schema_name} if format.schema_name else {}
    return Schema(json.dumps(title | _describe(type), separators=(",", ":")), "JSON")


def _describe(type: SqlType) -> dict[str, Any]:
    def nullable(inner: SqlType) -> dict[str, Any]:
        return {"oneOf": [_NULL, _describe(inner)]}

    match type:
        case DecimalType(precision, scale):
            parameters = {"scale": str(scale), _PRECISION: str(precision)}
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


class _Documents:
    """A schema and those that it refers to. With `cuts_cycles`, a part that contains itself may hold anything there."""

    def __init__(self, written: WithReferences, *, cuts_cycles: bool = False) -> None:
        self._cuts_cycles: Final = cuts_cycles
        self._following: Final[list[tuple[str, str]]] = []
        texts = {**{name: each.text for name, each in written.references.items()}, "": written.schema.text}
        self._documents: Final = {name: json_rows.read_json(text.encode()) for name, text in texts.items()}
        self._budget: Final = Budget()

    def root(self) -> dict[str, Any]:
        return self._plain(self._documents[""], "", 0)

    def _plain(self, node: Any, document: str, depth: int) -> dict[str, Any]:
        """The node without references, alternatives of null, and `allOf`. It is empty if it allows several types."""
        self._budget.spend(depth)

        def plain(inner: Any) -> dict[str, Any]:
            return self._plain(inner, document, depth + 1)

        match node:
            case {"$ref": str(reference)}:
                name, _, pointer = reference.partition("#")
                return self._followed(name or document, pointer, depth + 1)
            case {"type": list(kinds)}:
                others = [kind for kind in kinds if kind != "null"]
                return plain(node | {"type": others[0]}) | {"nullable": "null" in kinds} if len(others) == 1 else {}
            case {"oneOf": list(branches)} | {"anyOf": list(branches)} if "type" not in node:
                others = [each for each in map(plain, branches) if each.get("type") != "null"]
                return others[0] | {"nullable": len(branches) > 1} if len(others) == 1 else {}
            case {"allOf": list(branches)}:
                parts = [plain({key: value for key, value in node.items() if key != "allOf"}), *map(plain, branches)]
                merged = {key: value for part in parts for key, value in part.items()}
                properties = {key: value for part in parts for key, value in part.get("properties", {}).items()}
                return merged | {
                    "properties": properties,
                    "required": [name for part in parts for name in part.get("required", ())],
                }
            case dict():
                found = {key: plain(node.get(key)) for key in ("items", "additionalProperties") if key in node}
                listed = node["properties"] if isinstance(node.get("properties"), dict) else {}
                in_order = sorted(listed.items(), key=lambda pair: _index(pair[1]))
                required = node["required"] if isinstance(node.get("required"), list) else []
                return (
                    node | found | {"properties": {name: plain(each) for name, each in in_order}, "required": required}
                )
            case _:
                return {}

    def _followed(self, document: str, pointer: str, depth: int) -> dict[str, Any]:
        if self._cuts_cycles and (document, pointer) in self._following:
            return {}
        self._following.append((document, pointer))
        found = self._plain(self._pointed(document, pointer), document, depth)
        self._following.pop()
        return found

    def _pointed(self, document: str, pointer: str) -> Any:
        try:
            node = self._documents[document]
            for part in pointer.split("/")[1:]:
                key = unquote(part).replace("~1", "/").replace("~0", "~")
                node = node[int(key) if isinstance(node, list) else key]
        except (LookupError, TypeError):
            raise ValueError(f"it refers to {document}#{pointer}, which it does not have") from None
        return node


def _index(node: Any) -> int:
    index = node.get("connect.index") if isinstance(node, dict) else None
    return index if isinstance(index, int) else 2**31


def type_of(written: WithReferences, name: str | None) -> SqlType | None:
    return _type(_Documents(written).root())


def _type(node: dict[str, Any]) -> SqlType | None:
    match node:
        case {"title": "org.apache.kafka.connect.data.Decimal", "connect.parameters": dict(parameters)}:
            return decimal_type(parameters.get(_PRECISION), parameters.get("scale"))
        case {"properties": properties} if properties:
            return StructType(tuple(Field(name, type) for name, each in properties.items() if (type := _type(each))))
        case {"type": "object"}:
            value = _type(node.get("additionalProperties", {}))
            return value and MapType(types.STRING, value)
        case {"type": "array"} if entry := _entry(node):
            value = _type(entry["value"])
            return value and MapType(types.STRING, value)
        case {"type": "array"}:
            item = _type(node.get("items", {}))
            return item and ArrayType(item)
        case {"enum": list(symbols)} if all(isinstance(symbol, str | None) for symbol in symbols):
            return types.STRING
        case {"type": "integer", "connect.type": "int8" | "int16"}:
            return types.INTEGER
    fitting = (
        type for type, marks in _DESCRIPTIONS.items() if all(node.get(key) == mark for key, mark in marks.items())
    )
    return next(fitting, {"integer": types.BIGINT, "number": types.DOUBLE}.get(str(node.get("type"))))


def _entry(node: dict[str, Any]) -> dict[str, Any] | None:
    """The nodes of `key` and `value`, if this is a map as an array. Connect writes that if keys may be null."""
    match node:
        case {"type": "array", "connect.type": "map", "items": {"properties": {"key": key, "value": value}}}:
            return {"key": key, "value": value}
    return None


def _base64_scale(node: dict[str, Any]) -> int | None:
    """The scale, if this is a decimal in the form that Connect writes by default."""
    type = _type(node) if node.get("type") == "string" else None
    return type.scale if isinstance(type, DecimalType) else None


def restorer(written: WithReferences) -> Convert | None:
    """What turns the parsed data into that of the format JSON. None if it needs nothing."""
    if not any("connect." in each.text for each in (written.schema, *written.references.values())):
        return None
    return _restorer(_Documents(written, cuts_cycles=True).root())


def _restorer(node: dict[str, Any]) -> Convert | None:
    if (scale := _base64_scale(node)) is not None:
        to_bytes = converter(types.BYTES)
        return _for(str, lambda text: from_unscaled(to_bytes(text), scale))
    if entry := _entry(node):
        of_key, of_value = converter(types.STRING), _restorer(entry["value"]) or _unchanged
        pair = fields_converter(["key", "value"], [of_key, of_value])
        return _for(list, lambda entries: dict(map(pair, entries)))
    if "items" in node and (of_item := _restorer(node["items"])):
        return _for(list, lambda items: list(map(of_item, items)))
    named = {name: _restorer(each) for name, each in node.get("properties", {}).items()}
    other = _restorer(node["additionalProperties"]) if "additionalProperties" in node else None
    if not (other or any(named.values())):
        return None
    return _for(dict, lambda found: {name: (named.get(name, other) or _unchanged)(it) for name, it in found.items()})


def _for(kind: type, convert: Convert) -> Convert:
    return lambda value: convert(value) if isinstance(value, kind) else value


def _unchanged(value: Any) -> Any:
    return value


def reader(written: WithReferences, type: SqlType) -> Callable[[bytes], Any]:
    convert, restore = converter(type), restorer(written) or _unchanged
    return lambda data: convert(restore(json_rows.read_json(data)))


def writer(written: WithReferences, type: SqlType, name: str | None) -> Callable[[Any], bytes]:
    convert = _writer(_Documents(written).root(), type)
    return lambda value: json_rows.write_json(convert(value))


def _writer(node: dict[str, Any], type: SqlType) -> Convert:
    match type:
        case StructType():
            return _object_writer(node, type)
        case ArrayType(item):
            inner = _item_writer(node.get("items", {}), item)
            return lambda items: list(map(inner, items))
        case DecimalType() if (scale := _base64_scale(node)) is not None:
            return lambda number: to_unscaled(number, scale)
        case MapType(_, value) if entry := _entry(node):
            of_key, inner = converter(_type(entry["key"]) or types.STRING), _item_writer(entry["value"], value)
            return lambda entries: [{"key": of_key(key), "value": inner(each)} for key, each in entries.items()]
        case MapType(_, value):
            inner = _item_writer(node.get("additionalProperties", {}), value)
            return lambda entries: {key: inner(each) for key, each in json_rows.without_null_key(entries).items()}
        case _ if isinstance(symbols := node.get("enum"), list):
            return lambda value: value if value in symbols else _refuse(f"the schema allows only {symbols}")
        case _ if type == types.DOUBLE:
            return lambda value: value if value - value == 0 else _refuse("JSON Schema has no NaN and no infinity")
        case _:
            return json_rows.writer(type) or (lambda value: value)


def _refuse(why: str) -> Any:
    raise ValueError(why)


def _allows_null(node: dict[str, Any]) -> bool:
    return bool(node.get("nullable") or "type" not in node)


def _item_writer(node: dict[str, Any], type: SqlType) -> Convert:
    write, allows_null = _writer(node, type), _allows_null(node)
    return lambda value: (
        write(value) if value is not None else None if allows_null else _refuse("the schema allows no NULL here")
    )


def _object_writer(node: dict[str, Any], type: StructType) -> Convert:
    """Fields get the schema's spelling. A NULL is left out where the schema does not allow it."""
    properties = node.get("properties", {})
    parts = []
    for field in type.fields:
        name = matching(field.name, properties) or field.name
        parts.append(
            (field.name, name, _writer(properties.get(name, {}), field.type), _allows_null(properties.get(name, {})))
        )
    required = [name for name in node.get("required", ()) if isinstance(name, str)]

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
