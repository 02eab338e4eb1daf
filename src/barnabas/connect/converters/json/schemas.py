"""A schema as the JSON that stands beside the payload."""

from __future__ import annotations

from typing import Any, Final

import msgspec

from barnabas.connect.converters.json.reading import load, reader
from barnabas.connect.converters.json.writing import Style, dump
from barnabas.connect.data import DataError, Schema

_JSON_NAMES: Final = {"float32": "float", "float64": "double"}
_OWN_NAMES: Final = {theirs: ours for ours, theirs in _JSON_NAMES.items()}


class _Described(msgspec.Struct):
    type: str
    optional: bool | None = None
    name: str | None = None
    version: int | None = None
    doc: str | None = None
    parameters: dict[str, str] | None = None
    default: msgspec.Raw = msgspec.Raw(b"null")
    fields: list[_Described] | None = None
    items: _Described | None = None
    keys: _Described | None = None
    values: _Described | None = None
    field: str | None = None


_DECODER: Final = msgspec.json.Decoder(_Described | None)


def write_schema(schema: Schema, style: Style) -> bytes:
    return dump(_describe(schema, style))


def _describe(schema: Schema, style: Style) -> dict[str, Any]:
    """The keys are in Java's order."""
    described: dict[str, Any] = {"type": _JSON_NAMES.get(schema.type, schema.type)}
    if schema.type == "struct":
        described["fields"] = [_describe(field, style) | {"field": name} for name, field in schema.fields.items()]
    if schema.keys is not None:
        described["keys"] = _describe(schema.keys, style)
    if schema.values is not None:
        described["items" if schema.type == "array" else "values"] = _describe(schema.values, style)
    options = {
        "optional": schema.optional,
        "name": schema.name,
        "version": schema.version,
        "doc": schema.doc,
        "parameters": dict(schema.parameters) or None,
        "default": None if schema.default is None else msgspec.Raw(style.writer(schema)(schema.default)),
    }
    return described | {key: value for key, value in options.items() if value is not None}


def read_schema(data: bytes) -> Schema | None:
    described = load(_DECODER, data)
    try:
        return None if described is None else _schema(described)
    except (ValueError, RecursionError) as error:
        raise DataError(f"this is not a valid schema: {error}") from None


def _schema(described: _Described) -> Schema:
    fields = {field.field: _schema(field) for field in described.fields or () if field.field is not None}
    if described.type == "struct" and (described.fields is None or len(fields) != len(described.fields)):
        raise ValueError('a struct needs "fields", each with its own name in "field"')
    values = described.items if described.type == "array" else described.values
    schema = Schema(
        _OWN_NAMES.get(described.type, described.type),  # type: ignore[arg-type]  # Schema checks it
        optional=bool(described.optional),
        name=described.name,
        version=described.version,
        doc=described.doc,
        parameters=described.parameters or {},
        fields=fields,
        keys=None if described.keys is None else _schema(described.keys),
        values=None if values is None else _schema(values),
    )
    if bytes(described.default) == b"null":
        return schema
    return schema.replace(default=reader(schema, replaces_nulls=True)(described.default))
