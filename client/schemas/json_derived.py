"""JSON Schemas of dataclasses and TypedDicts."""

from __future__ import annotations

import json
from collections.abc import Mapping
from datetime import date, datetime, time
from decimal import Decimal
from types import NoneType
from typing import Any, Final, Literal, Union
from uuid import UUID

from barnabas.client.errors import ConfigurationError
from barnabas.client.schemas.typed import (
    DICTS,
    LISTS,
    MISSING,
    fields_of,
    is_enum,
    is_record,
    no_place,
    parts_of,
    plain_default,
    symbols_of,
)

_DRAFT: Final = "http://json-schema.org/draft-07/schema#"
_TYPES: Final[Mapping[Any, Any]] = {
    NoneType: {"type": "null"},
    str: {"type": "string"},
    int: {"type": "integer"},
    float: {"type": "number"},
    bool: {"type": "boolean"},
    bytes: {"type": "string", "contentEncoding": "base64"},
    datetime: {"type": "string", "format": "date-time"},
    date: {"type": "string", "format": "date"},
    time: {"type": "string", "format": "time"},
    Decimal: {"type": "string", "format": "decimal"},
    UUID: {"type": "string", "format": "uuid"},
    Any: {},
}


def json_schema(hint: Any) -> str:
    """The text of a type's schema. ConfigurationError if the type cannot be described."""
    return json.dumps({"$schema": _DRAFT, **_schema(hint, ())})


def _schema(hint: Any, outer: tuple[Any, ...]) -> dict[str, Any]:
    """`outer`: the records that this is part of."""
    kind, parts = parts_of(hint)
    if kind in _TYPES:
        return dict(_TYPES[kind])
    if is_record(kind):
        return _record(kind, outer)
    if is_enum(kind):
        return {"title": kind.__name__, "enum": list(symbols_of(kind).values())}
    if kind is Literal:
        return {"enum": list(parts)}
    if kind in LISTS and len(parts) == 1:
        return {"type": "array", "items": _schema(parts[0], outer)}
    if kind in DICTS and len(parts) == 2 and parts[0] is str:
        return {"type": "object", "additionalProperties": _schema(parts[1], outer)}
    if kind is Union:
        return {"anyOf": [_schema(each, outer) for each in parts]}
    raise no_place(hint)


def _record(record: Any, outer: tuple[Any, ...]) -> dict[str, Any]:
    if record in outer:
        raise ConfigurationError(f"{record.__name__} contains itself: write its JSON Schema, and give it as `schema`")
    properties: dict[str, Any] = {}
    required: list[str] = []
    for field in fields_of(record):
        default = plain_default(field.default)
        has_default = {} if default is MISSING else {"default": default}
        properties[field.name] = {**_schema(field.hint, (*outer, record)), **has_default}
        if field.is_required:
            required.append(field.name)
    # The object is closed. Otherwise no property could ever be added, because older records might already use its name
    # for any value.
    return {
        "title": record.__name__,
        "type": "object",
        "properties": properties,
        "additionalProperties": False,
        **({"required": required} if required else {}),
    }
