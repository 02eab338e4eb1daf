"""Confluent's JsonSchemaConverter. The data is that of JsonConverter, and only the schema's language differs."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Any, Final, Literal

import msgspec

from barnabas.client.schemas.json_schema import JsonFormat
from barnabas.client.schemas.schema import WithReferences
from barnabas.connect.api import setting
from barnabas.connect.converters.json.reading import load, read_schemaless, reader
from barnabas.connect.converters.json.writing import Shaper, Style, dump
from barnabas.connect.converters.registry.bridges import annotations_of, simple_schema
from barnabas.connect.converters.registry.converter import Codec, RegistryConverter, RegistrySettings
from barnabas.connect.data import DECIMAL, DataError, Schema
from barnabas.runtime.logging import FieldWarning, get_logger
from barnabas.schemas.json.resolving import DROPPED, KINDS, MERGED, is_nullable, is_partial, resolve
from barnabas.schemas.tree import Node

_Nulls = Literal["refuse", "omit", "keep"]
_NULL: Final = {"type": "null"}
_SHAPE: Final = msgspec.json.Decoder(float_hook=str)
_log: Final = get_logger(__name__)


def describe(schema: Schema, style: Style) -> dict[str, Any]:
    options = {
        "title": schema.name,
        "description": schema.doc,
        "connect.version": schema.version,
        "connect.parameters": dict(schema.parameters) or None,
        "default": None if schema.default is None else json.loads(style.writer(schema)(schema.default)),
    }
    described = _structure(schema, style) | {key: value for key, value in options.items() if value is not None}
    return {"oneOf": [_NULL, described]} if schema.optional else described


def _structure(schema: Schema, style: Style) -> dict[str, Any]:
    if schema.type == "struct":
        numbered = enumerate(schema.fields.items())
        properties = {name: describe(field, style) | {"connect.index": index} for index, (name, field) in numbered}
        return {"type": "object", "properties": properties}
    if schema.values is None:
        kind = "number" if schema.logical == DECIMAL and style.numeric_decimals else KINDS[schema.type]
        return {"type": kind} if kind == schema.type else {"type": kind, "connect.type": schema.type}
    if schema.keys is None:
        return {"type": "array", "items": describe(schema.values, style)}
    if schema.keys.type == "string":
        return {"type": "object", "connect.type": "map", "additionalProperties": describe(schema.values, style)}
    raise DataError("JsonSchemaConverter writes only maps whose keys are strings")


def _closed(described: dict[str, Any], before: Any) -> None:
    """A registry lets only a closed object gain a property, and lets it lose none. So those of `before` stay."""
    described, before = _present(described), _present(before)
    for key in ("items", "additionalProperties"):
        if key in described:
            _closed(described[key], before.get(key))
    if (properties := described.get("properties")) is not None:
        earlier = before.get("properties", {})
        for name, each in properties.items():
            _closed(each, earlier.get(name))
        for name, each in earlier.items():
            kept = {key: value for key, value in _present(each).items() if key != "connect.index"}
            properties.setdefault(name, {"oneOf": [_NULL, kept], "connect.index": len(properties), DROPPED: True})
        described["additionalProperties"] = False


def _present(described: Any) -> dict[str, Any]:
    match described:
        case {"oneOf": [{"type": "null"}, dict() as found]} | (dict() as found):
            return found
    return {}


def _schema_of(node: Node) -> Schema:
    """Raises ValueError if the node allows values that no one Connect schema describes."""
    if node.type in ("any", "cycle") or is_partial(node):
        raise ValueError
    if node.fields:
        # A schema from Connect numbers its fields, and marks the optional ones. Others list the required ones.
        is_numbered = all("connect.index" in each.source for each in node.fields.values())
        for name, each in node.fields.items():
            each.optional |= not is_numbered and name not in node.source["required"]
        schema = Schema.struct({name: _schema_of(each) for name, each in node.fields.items()})
    elif node.values is None:
        schema = simple_schema(node)
    elif node.keys is None or node.entry:
        schema = Schema.array(_schema_of(node.entry or node.values))
    else:
        schema = Schema.map(Schema("string"), _schema_of(node.values))
    return _with_default(schema.replace(optional=node.optional, **annotations_of(node)), node.source)


def _with_default(schema: Schema, node: dict[str, Any]) -> Schema:
    if node.get("default") is None:
        return schema
    try:
        return schema.replace(default=reader(schema, replaces_nulls=True)(json.dumps(node["default"]).encode()))
    except DataError:  # JSON Schema allows a default that does not fit
        return schema


def _undeclared_finder(node: Node, path: str = "") -> Callable[[Any], Iterator[str]] | None:
    """What names the properties that a value has beyond those of its structs. None if there are no structs."""
    of_item = node.values and _undeclared_finder(node.entry or node.values, path)
    inner = [(name, it) for name, each in node.fields.items() if (it := _undeclared_finder(each, f"{path}{name}."))]

    def find(value: Any) -> Iterator[str]:
        if value and of_item:
            for item in value.values() if isinstance(value, dict) else value:
                yield from of_item(item)
        elif value:
            for name in value.keys() - node.fields.keys():
                yield path + name
            for name, of_field in inner:
                yield from of_field(value.get(name))

    return find if node.fields or of_item else None


def _null_remover(node: Node, refuses: bool, path: str = "") -> Shaper | None:
    """What leaves out the properties that may be absent but not null. Connect has null for both."""
    if node.values is not None:
        if (of_item := _null_remover(node.entry or node.values, refuses, path)) is None:
            return None
        if node.keys is None or node.entry:
            return lambda items: items and list(map(of_item, items))
        return lambda entries: entries and {key: of_item(each) for key, each in entries.items()}
    inner = [(name, it) for name, each in node.fields.items() if (it := _null_remover(each, refuses, f"{path}{name}."))]
    absent = [name for name, each in node.fields.items() if each.optional and not is_nullable(each.source)]
    warn = FieldWarning(_log, "the JSON Schema allows no null here, so readers get the default")

    def remove(value: Any) -> Any:
        if value is None:
            return None
        value = value | {name: of_field(value[name]) for name, of_field in inner}
        for name in absent:
            if value[name] is None:
                if refuses:
                    raise DataError(
                        f"{path}{name}: the key's JSON Schema allows no null here, and each spelling is another key; "
                        "set key.nulls=keep if Connect up to 0.3 has written the topic, or else key.nulls=omit"
                    )
                del value[name]
                if node.fields[name].source.get("default") is not None:
                    warn(path + name)
        return value

    return remove if inner or absent else None


def _has_all_of(node: Node) -> bool:
    return MERGED in node.source or any(_has_all_of(each) for each in (*node.fields.values(), node.values) if each)


class _TypedCodec:
    def __init__(
        self, written: WithReferences, node: Node, schema: Schema, style: Style, nulls: _Nulls, *, drops: bool
    ) -> None:
        self._schema = schema
        self._undeclared, self._keeps_all = _undeclared_finder(node), _has_all_of(node)
        if drops and not self._keeps_all:
            self._undeclared = None
        self._read = reader(schema, replaces_nulls=style.replaces_nulls)
        self._shape = style.checking_shaper(schema)
        nulls = "omit" if self._keeps_all else nulls
        self._without_nulls = None if nulls == "keep" else _null_remover(node, refuses=nulls == "refuse")
        self._plain = _UntypedCodec(written) if self._keeps_all else None

    def encode(self, value: Any) -> bytes:
        if self._plain:
            with suppress(DataError):  # decimals, times and bytes need the typed writer
                return self._plain.encode(value)
        shaped = self._shape(value)
        data = dump(self._without_nulls(shaped) if self._without_nulls else shaped)
        if self._plain:
            self._plain.encode(json.loads(data))  # only this checks constraints such as `minimum`
        return data

    def decode(self, data: bytes) -> tuple[Schema | None, Any]:
        value = self._read(data)
        for name in self._undeclared(load(_SHAPE, data)) if self._undeclared else ():
            if self._keeps_all:
                return None, read_schemaless(data)
            raise DataError(f"the JSON Schema lacks the property {name}: declare it, or set undeclared.properties=drop")
        return self._schema, value


class _UntypedCodec:
    """For a schema with choices between types, free-form objects or recursion: the value has no Connect schema."""

    def __init__(self, written: WithReferences) -> None:
        self._format = JsonFormat(written)

    def encode(self, value: Any) -> bytes:
        try:
            return self._format.encode(value)
        except (TypeError, ValueError) as error:
            raise DataError(f"the value does not fit its JSON Schema: {error}") from None

    def decode(self, data: bytes) -> tuple[None, Any]:
        return None, read_schemaless(data)


class JsonSchemaSettings(RegistrySettings):
    decimal_format: Literal["BASE64", "NUMERIC"] = setting("How to write decimals.", default="BASE64")
    ignore_default_for_nullables: bool = setting("Whether a null field stays null if it has a default.", default=True)
    object_additional_properties: bool | None = setting(
        "Whether objects are open, so that no field can be added. By default only if the subject's are.", default=None
    )
    key_nulls: _Nulls = setting("What becomes of a key's property that may be absent, but not null.", default="refuse")
    undeclared_properties: Literal["refuse", "drop"] = setting(
        "What becomes of a record with a property that its schema does not declare.", default="refuse"
    )

    def style(self) -> Style:
        return Style(self.decimal_format == "NUMERIC", None if self.ignore_default_for_nullables else True)


class JsonSchemaConverter(RegistryConverter[JsonSchemaSettings]):
    """Writes and reads JSON, with JSON Schemas in a registry."""

    format = "JSON"
    older_effect = "its objects are open, so the registry may refuse a new field"

    def describe(self, schema: Schema) -> str:
        return self._text(schema, is_open=bool(self.settings.object_additional_properties))

    def older_form(self, schema: Schema) -> str | None:
        return self._text(schema, is_open=True) if self.settings.object_additional_properties is None else None

    def successor(self, schema: Schema, latest: WithReferences) -> str:
        before = json.loads(latest.schema.text)
        return self._text(schema, before, is_open=_present(before).get("additionalProperties") is not False)

    def _text(self, schema: Schema, before: Any = None, *, is_open: bool) -> str:
        described = describe(schema, self.settings.style())
        if not is_open:
            _closed(described, before)
        return json.dumps(described, separators=(",", ":"))

    def codec(self, written: WithReferences) -> Codec:
        try:
            schema = _schema_of(node := resolve(*written.texts))
        except ValueError:
            return _UntypedCodec(written)
        settings = self.settings
        nulls, drops = settings.key_nulls if self.is_key else "omit", settings.undeclared_properties == "drop"
        return _TypedCodec(written, node, schema, settings.style(), nulls, drops=drops)
