"""Finds values in decoded records, and gives each the SQL type that loses nothing of it."""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from decimal import Decimal, InvalidOperation
from typing import Any, Final

from barnabas.operations.records.json_text import Number, parse_json
from barnabas.operations.records.where import Decoded, Part
from barnabas.sql.dialect import STANDARD
from barnabas.sql.errors import SqlError
from barnabas.sql.types import (
    BIGINT,
    BOOLEAN,
    BYTES,
    DOUBLE,
    NULL,
    STRING,
    TIMESTAMP,
    ArrayType,
    Field,
    SqlType,
    StructType,
)
from barnabas.sql.types.casts import caster
from barnabas.sql.types.coercion import common_type
from barnabas.sql.types.decimals import type_of_decimal
from barnabas.sql.types.text import parse_timestamp

MISSING: Final = object()
_TIME: Final = re.compile(r"(\d{4}-\d\d-\d\d(?:[T ]\d[\d:.]*)?)( UTC| ?Z| ?[+-][\d:]+)?")
_TYPES: Final = {str: STRING, bool: BOOLEAN, bytes: BYTES, int: BIGINT}


def root_of(record: Decoded, name: str) -> Any:
    """The value of a pseudocolumn. Raises ValueError."""
    match name:
        case "ROWVALUE":
            return _document(record.value)
        case "ROWKEY":
            return _document(record.key)
        case "ROWHEADERS":
            return {header: _document(Part(data=data)) for header, data in record.headers}
        case _:
            return {"ROWTIME": record.timestamp, "ROWPARTITION": record.partition, "ROWOFFSET": record.offset}[name]


def _document(part: Part) -> Any:
    if part.json is not None:
        return parse_json(part.json)
    try:
        return part.data if part.data is None or part.is_binary else part.data.decode()
    except UnicodeDecodeError:
        return part.data


def spelling(name: str, names: Collection[str]) -> str | None:
    """How a record spells a name. The parser has turned a name without quotes into upper case."""
    if name in names:
        return name
    found = [each for each in names if each.upper() == name]
    if len(found) > 1:
        raise SqlError(f"{name} could be {found[0]} or {found[1]}. Put the name in backticks.")
    return found[0] if found else None


def value_at(value: Any, path: Sequence[str | int]) -> Any:
    """The value, or MISSING."""
    for step in path:
        if isinstance(value, list):
            if isinstance(step, str):
                advice = f"Choose an item with [1], or test all with ARRAY_LENGTH(FILTER(list, x => x->{step} = 1)) > 0"
                raise SqlError(f"A list has no field {step}. {advice}.")
            if abs(step) > len(value):
                return MISSING
            value = value[step - (step > 0)]
        elif isinstance(value, dict) and (name := spelling(str(step), value)) is not None:
            value = value[name]
        else:
            return MISSING
    return value


def typed(value: Any) -> tuple[SqlType, Any]:
    """The type is NULL wherever the value does not tell it. Raises SqlError."""
    if value is None or value is MISSING:
        return NULL, None
    if isinstance(value, Number):
        return _number(value)
    if isinstance(value, dict):
        fields = {name: typed(each) for name, each in value.items()}
        struct = StructType(tuple(Field(name, own) for name, (own, _) in fields.items()))
        return struct, {name: each for name, (_, each) in fields.items()}
    if isinstance(value, list):
        return _array(list(map(typed, value)))
    return _TYPES[type(value)], value


def with_moments(found: list[tuple[SqlType, Any]], literals: Sequence[str]) -> list[tuple[SqlType, Any]]:
    """Schemas' timestamps are decoded as text with an offset. Beside a time in another form, they are times."""
    if not all(type == STRING and (time := _TIME.fullmatch(value)) and time[2] for type, value in found):
        return found
    if not all(map(_TIME.fullmatch, literals)) or have_one_form([*literals, *(value for _, value in found)]):
        return found
    return [(TIMESTAMP, parse_timestamp(value)) for _, value in found]


def have_one_form(texts: Sequence[str]) -> bool:
    """Whether these times can be compared as text."""
    forms = {time and (re.sub(r"\d", "0", time[1]), time[2]) for time in map(_TIME.fullmatch, texts)}
    return len(forms) == 1 and None not in forms


def _number(text: str) -> tuple[SqlType, Any]:
    if len(text) <= 20 and text.lstrip("-").isdecimal() and -(2**63) <= int(text) < 2**63:
        return BIGINT, int(text)
    try:
        number = Decimal(text)
    except InvalidOperation:
        raise SqlError(f"The number {text:.40} has too many digits.") from None
    return (type_of_decimal(number), number or number.copy_abs()) if number.is_finite() else (DOUBLE, float(number))


def _array(items: Sequence[tuple[SqlType, Any]]) -> tuple[SqlType, Any]:
    types = dict.fromkeys(own for own, _ in items)
    common: SqlType = NULL
    for own in types:
        if (wider := common_type(common, own)) is None:
            raise SqlError(f"A list has items of the types {common} and {own}.")
        common = wider
    casts = {own: caster(own, common, STANDARD) for own in types}
    return ArrayType(common), [None if item is None else casts[own](item) for own, item in items]
