"""Avro schemas of dataclasses and TypedDicts."""

from __future__ import annotations

import json
from collections.abc import Callable
from datetime import date, datetime, time
from decimal import Decimal
from types import NoneType
from typing import Any, Final, Literal, Union, get_args, is_typeddict
from uuid import UUID

from barnabas.client.errors import ConfigurationError
from barnabas.client.schemas.typed import (
    DICTS,
    LISTS,
    MISSING,
    Digits,
    Field,
    fields_of,
    is_enum,
    is_record,
    no_place,
    parts_of,
    plain_default,
    symbols_of,
)

_TYPES: Final[dict[Any, Any]] = {
    NoneType: "null",
    str: "string",
    int: "long",
    float: "double",
    bool: "boolean",
    bytes: "bytes",
    datetime: {"type": "long", "logicalType": "timestamp-micros"},
    date: {"type": "int", "logicalType": "date"},
    time: {"type": "long", "logicalType": "time-micros"},
    UUID: {"type": "string", "logicalType": "uuid"},
}


def avro_schema(hint: Any) -> str:
    """The text of a type's schema. ConfigurationError if the type cannot be described."""
    return json.dumps(_Writer().type(hint))


class _Writer:
    def __init__(self) -> None:
        self._named: Final[set[str]] = set()
        """Avro defines a name once, and then only refers to it."""

    def type(self, hint: Any, default: Any = None) -> Any:
        """In a union, the type of the default comes first, as Avro requires."""
        kind, parts = parts_of(hint)
        if kind is Decimal:
            return _decimal(hint)
        if kind in _TYPES:
            return _TYPES[kind]
        if is_record(kind):
            return self._named_once(kind, lambda: {"type": "record", "fields": list(map(self._field, fields_of(kind)))})
        if is_enum(kind):
            return self._named_once(kind, lambda: {"type": "enum", "symbols": list(symbols_of(kind).values())})
        if kind in LISTS and len(parts) == 1:
            return {"type": "array", "items": self.type(parts[0])}
        if kind in DICTS and len(parts) == 2 and parts[0] is str:
            return {"type": "map", "values": self.type(parts[1])}
        if kind is Union:
            return [self.type(each) for each in sorted(parts, key=lambda each: not _is_of(each, default))]
        if kind is Literal and len(types := {type(each) for each in parts}) == 1:
            return self.type(*types)
        raise no_place(hint)

    def _named_once(self, kind: Any, define: Callable[[], dict[str, Any]]) -> Any:
        name = kind.__name__
        if name in self._named:
            return name
        self._named.add(name)
        return {"name": name, **define()}

    def _field(self, field: Field) -> dict[str, Any]:
        if not field.is_required and field.default is MISSING:  # a key that a TypedDict may lack
            return {"name": field.name, "type": self.type(field.hint | None), "default": None}
        default = plain_default(field.default)
        has_default = {} if default is MISSING else {"default": default}
        return {"name": field.name, "type": self.type(field.hint, field.default), **has_default}


def _is_of(hint: Any, value: Any) -> bool:
    kind, parts = parts_of(hint)
    if kind is Literal:
        return value in parts
    return isinstance(kind, type) and not is_typeddict(kind) and isinstance(value, kind)


def _decimal(hint: Any) -> dict[str, Any]:
    digits = next((each for each in get_args(hint)[1:] if isinstance(each, Digits)), None)
    if digits is None:
        raise ConfigurationError("Avro must know how many digits a Decimal has: Annotated[Decimal, Digits(12, 2)]")
    return {"type": "bytes", "logicalType": "decimal", "precision": digits.precision, "scale": digits.scale}
