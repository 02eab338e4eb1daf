"""Confluent's JsonSchemaConverter. The data is that of JsonConverter, and only the schema's language differs."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any, Final, Literal

from barnabas.client.schemas.json_schema import JsonFormat
from barnabas.client.schemas.schema import WithReferences
from barnabas.connect.api import setting
from barnabas.connect.converters.json.reading import read_schemaless, reader
from barnabas.connect.converters.json.writing import Style
from barnabas.connect.converters.registry.converter import Codec, RegistryConverter, RegistrySettings
from barnabas.connect.data import DECIMAL, DataError, Schema, Type

_KINDS: Final[Mapping[Type, str]] = {
    "int64": "integer",
    "int32": "integer",
    "int16": "integer",
    "int8": "integer",
    "float64": "number",
    "float32": "number",
    "string": "string",
    "bytes": "string",
    "boolean": "boolean",
}
"""JSON's type for each of Connect's. In the other direction the first one counts."""
_NULL: Final = {"type": "null"}
_MORE_PROPERTIES: Final = ("$ref", "allOf", "anyOf", "oneOf", "then", "else", "patternProperties", "dependentSchemas")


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
        kind = "number" if schema.logical == DECIMAL and style.numeric_decimals else _KINDS[schema.type]
        return {"type": kind} if kind == schema.type else {"type": kind, "connect.type": schema.type}
    if schema.keys is None:
        return {"type": "array", "items": describe(schema.values, style)}
    if schema.keys.type == "string":
        return {"type": "object", "connect.type": "map", "additionalProperties": describe(schema.values, style)}
    raise DataError("JsonSchemaConverter writes only maps whose keys are strings")


class _NoConnectSchema(Exception):
    """The JSON Schema allows values that no one Connect schema describes."""


class _Reader:
    def __init__(self, written: WithReferences) -> None:
        self._documents = {name: json.loads(each.text) for name, each in written.references.items()}
        self._documents[""] = json.loads(written.schema.text)

    def schema(self) -> Schema:
        return self._of(self._documents[""], "", ())

    def _of(self, node: Any, document: str, entered: tuple[str, ...]) -> Schema:
        """`entered`: the references that led here."""
        if _has_properties_elsewhere(node):
            raise _NoConnectSchema
        match node:
            case {"$ref": str(reference)}:
                return self._follow(reference, document, entered)
            case {"oneOf": list(branches)} | {"anyOf": list(branches)}:
                others = [each for each in branches if not (isinstance(each, dict) and each.get("type") == "null")]
                if len(others) != 1:
                    raise _NoConnectSchema
                schema = self._of(others[0], document, entered)
                return _with_default(schema.replace(optional=len(branches) > 1), node)
            case {"type": list(kinds)}:
                return self._of({"oneOf": [node | {"type": kind} for kind in kinds]}, document, entered)
            case {"type": "object", "properties": dict(properties)} if properties:
                schema = Schema.struct(self._fields(properties, node.get("required", ()), document, entered))
            case {"type": "object", "additionalProperties": dict(values)}:
                schema = Schema.map(Schema("string"), self._of(values, document, entered))
            case {"type": "array", "items": dict(items)}:
                schema = Schema.array(self._of(items, document, entered))
            case {"type": str(kind)} if kind in _KINDS.values():
                schema = Schema(_type_of(kind, node.get("connect.type")))
            case {"enum": list(symbols)} if all(isinstance(symbol, str) for symbol in symbols):
                schema = Schema("string")
            case _:
                raise _NoConnectSchema
        named = schema.replace(
            name=node.get("title"),
            doc=node.get("description"),
            version=node.get("connect.version"),
            parameters=node.get("connect.parameters", {}),
        )
        return _with_default(named, node)

    def _fields(
        self, properties: dict[str, Any], required: list[str], document: str, entered: tuple[str, ...]
    ) -> dict[str, Schema]:
        """A schema from Connect numbers its fields, and marks the optional ones. Others list the required ones."""
        fields = {name: self._of(node, document, entered) for name, node in properties.items()}
        if all("connect.index" in node for node in properties.values()):
            return {name: fields[name] for name in sorted(fields, key=lambda name: properties[name]["connect.index"])}
        return {name: field if name in required else field.replace(optional=True) for name, field in fields.items()}

    def _follow(self, reference: str, document: str, entered: tuple[str, ...]) -> Schema:
        name, _, pointer = reference.partition("#")
        document = name or document
        node = self._documents.get(document)
        for step in pointer.split("/")[1:]:
            node = node.get(step) if isinstance(node, dict) else None
        if f"{document}#{pointer}" in entered or pointer[:1] not in ("", "/"):
            raise _NoConnectSchema
        return self._of(node, document, (*entered, f"{document}#{pointer}"))


def _has_properties_elsewhere(node: Any) -> bool:
    """Whether a struct of the node's own properties, or of those to which it refers, would lack declared ones."""
    if not isinstance(node, dict) or "properties" not in node:
        return isinstance(node, dict) and node.get("type") == "object" and "patternProperties" in node
    return any(word in node for word in _MORE_PROPERTIES)


def _type_of(kind: str, stated: Any) -> Type:
    for type in _KINDS:
        if type == stated:
            return type
    return next(type for type in _KINDS if _KINDS[type] == kind)


def _with_default(schema: Schema, node: dict[str, Any]) -> Schema:
    if node.get("default") is None:
        return schema
    try:
        return schema.replace(default=reader(schema, replaces_nulls=True)(json.dumps(node["default"]).encode()))
    except DataError:  # JSON Schema allows a default that does not fit
        return schema


class _TypedCodec:
    def __init__(self, schema: Schema, style: Style) -> None:
        self._schema = schema
        self._read = reader(schema, replaces_nulls=style.replaces_nulls)
        self._write = style.writer(schema)

    def encode(self, value: Any) -> bytes:
        return self._write(value)

    def decode(self, data: bytes) -> tuple[Schema, Any]:
        return self._schema, self._read(data)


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
    ignore_default_for_nullables: bool = setting("Whether a null field stays null if it has a default.", default=False)

    def style(self) -> Style:
        return Style(self.decimal_format == "NUMERIC", not self.ignore_default_for_nullables)


class JsonSchemaConverter(RegistryConverter[JsonSchemaSettings]):
    """Writes and reads JSON, with JSON Schemas in a registry."""

    format = "JSON"

    def describe(self, schema: Schema) -> str:
        return json.dumps(describe(schema, self.settings.style()), separators=(",", ":"))

    def codec(self, written: WithReferences) -> Codec:
        try:
            return _TypedCodec(_Reader(written).schema(), self.settings.style())
        except _NoConnectSchema:
            return _UntypedCodec(written)
