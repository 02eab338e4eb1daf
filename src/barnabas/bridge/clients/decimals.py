"""Avro's JSON has a decimal as a string of its bytes, so "123.45" would silently stand for another number.

The bridge therefore also takes a JSON number there, and refuses a string that looks like one.
"""

from __future__ import annotations

import re
from decimal import Decimal
from typing import Any, Final

from barnabas.schemas import decimals
from barnabas.schemas.avro.resolving import logical_of
from barnabas.schemas.avro.types import AvroType, simple_name

_NUMBER: Final = re.compile(r"-?[0-9]+\.[0-9]+|-?[0-9]{3,}")
"""Fewer digits are too often the bytes of a real value."""


def with_decimals_as_bytes(value: Any, type: AvroType) -> Any:
    """All other values stay as they are, for the encoder to check. Raises ValueError."""
    match type.kind, value:
        case "record", dict():
            types = {each.name: each.type for each in type.fields}
            return {
                name: with_decimals_as_bytes(it, types[name]) if name in types else it for name, it in value.items()
            }
        case "array", list() if type.inner:
            return [with_decimals_as_bytes(each, type.inner) for each in value]
        case "map", dict() if type.inner:
            return {key: with_decimals_as_bytes(each, type.inner) for key, each in value.items()}
        case "union", _:
            return _of_union(value, type.present)
        case "bytes" | "fixed", str() | int() | float() if (logical := logical_of(type)) and logical.kind == "decimal":
            return _as_bytes(value, type)
    return value


def _of_union(value: Any, branches: list[AvroType]) -> Any:
    if isinstance(value, dict) and len(value) == 1:
        [(label, content)] = value.items()
        for branch in branches:
            if label in (branch.label, simple_name(branch.label)):
                return {label: with_decimals_as_bytes(content, branch)}
    return with_decimals_as_bytes(value, branches[0]) if len(branches) == 1 else value


def _as_bytes(value: str | float, type: AvroType) -> Any:
    if isinstance(value, str) and _NUMBER.fullmatch(value):
        raise ValueError(f"a string holds the bytes of a decimal, so write {value:.50} without quotes")
    if isinstance(value, str | bool):
        return value
    number = decimals.unscaled(Decimal(repr(value)), type.properties.get("scale", 0))
    if Decimal(number).adjusted() >= (precision := type.properties["precision"]):
        raise ValueError(f"a decimal has more than the {precision} digits of its schema")
    return number.to_bytes(type.size or number.bit_length() // 8 + 1, signed=True).decode("latin-1")
