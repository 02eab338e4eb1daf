"""The text that Connect writes into headers: like JSON, but a string on its own has no quotes.

Reading guesses the type: `7` is an int8, `true` a boolean, `2026-01-31` a date and `[1,2]` an array. Text that is
nothing else is a string. Unlike Java's, the guess never loses digits or the rest of the text.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterable
from datetime import date, datetime
from decimal import Decimal
from typing import Any, Final, TypeAlias

from barnabas.connect.data.schema import Schema, Type
from barnabas.connect.data.text import nearest_float32, parse_number, scalar_text
from barnabas.schemas.times import time_from_iso

Typed: TypeAlias = tuple[Schema | None, Any]

_STRING: Final = Schema("string")
_BOOLEAN: Final = Schema("boolean")
_BY_WIDTH: Final[tuple[Type, ...]] = ("int8", "int16", "int32", "int64", "float32", "float64")
_NUMBERS: Final = {type: Schema(type) for type in _BY_WIDTH}
_WORDS: Final[dict[str, Typed]] = {"null": (None, None), "true": (_BOOLEAN, True), "false": (_BOOLEAN, False)}
_DAY: Final = r"\d{4}-\d\d-\d\d"
_CLOCK: Final = r"\d\d:\d\d:\d\d\.\d{3}Z"
_TEMPORAL: Final = re.compile(f"(?P<timestamp>{_DAY}T{_CLOCK})|(?P<date>{_DAY})|(?P<time>{_CLOCK})", re.ASCII)
_TOKEN: Final = re.compile(rf'"(?:[^"\\]|\\.)*+"|(?:{_DAY}T)?{_CLOCK}|[^\s"\[\]{{}}:,]+|\S', re.DOTALL)
_DATE, _TIME, _TIMESTAMP = Schema.date(), Schema.time(), Schema.timestamp()
_DEEPEST: Final = 100


def write_literal(value: Any, schema: Schema | None = None) -> str:
    inner = None if schema is None else schema.values
    if isinstance(value, list | tuple):
        return f"[{','.join(_embedded(item, inner) for item in value)}]"
    if not isinstance(value, dict):
        return scalar_text(value, schema)
    entries: Iterable[tuple[Any, Any, Schema | None]]
    if schema is not None and schema.type == "struct":
        entries = (
            (name, value[name] if field.optional and name in value else field.or_default(value.get(name)), field)
            for name, field in schema.fields.items()
        )
    else:
        entries = ((key, item, inner) for key, item in value.items())
    return "{" + ",".join(f"{_embedded(key, None)}:{_embedded(item, of)}" for key, item, of in entries) + "}"


def _embedded(value: Any, schema: Schema | None) -> str:
    text = write_literal(value, schema)
    return '"' + text.replace("\\", "\\\\").replace('"', '\\"') + '"' if isinstance(value, str | bytes) else text


def read_literal(text: str) -> Typed:
    """The value that `text` stands for, with its schema. A list or a map of mixed types has no schema."""
    try:
        if not text.lstrip().startswith(("[", "{")):
            return _scalar(text.strip())
        tokens = _TOKEN.findall(text)[::-1]
        found = _take(tokens, 0)
    except (ValueError, IndexError, TypeError):  # a bad token, too few tokens, or a list as a map's key
        return _STRING, text
    return (_STRING, text) if tokens else found


def _take(tokens: list[str], depth: int) -> Typed:
    """Remove one value's tokens. The next token is the last in the list."""
    token = tokens.pop()
    if len(token) > 1 and token.startswith('"'):
        text = re.sub(r'\\([\\"])', r"\1", token[1:-1])
        return _temporal(text) or (_STRING, text)
    if token not in ("[", "{") or depth == _DEEPEST:
        return _scalar(token)
    is_map, end = token == "{", "}" if token == "{" else "]"
    keys: list[Typed] = []
    items: list[Typed] = []
    while tokens[-1] != end:
        if items:
            _expect(tokens, ",")
        if is_map:
            keys.append(_take(tokens, depth + 1))
            _expect(tokens, ":")
        items.append(_take(tokens, depth + 1))
    tokens.pop()
    of_keys, of_items = _common(keys), _common(items)
    if not is_map:
        return of_items and Schema.array(of_items), [item for _, item in items]
    entries = {key: item for (_, key), (_, item) in zip(keys, items, strict=True)}
    return of_keys and of_items and Schema.map(of_keys, of_items), entries


def _expect(tokens: list[str], token: str) -> None:
    if tokens.pop() != token:
        raise ValueError(f"expected {token}")


def _common(items: list[Typed]) -> Schema | None:
    """The schema that fits all items, if there is one."""
    schemas = {schema for schema, value in items if value is not None}
    if len(schemas) > 1 and schemas <= set(_NUMBERS.values()):
        schemas = {next(schema for schema in reversed(_NUMBERS.values()) if schema in schemas)}
    common = schemas.pop() if len(schemas) == 1 else None
    return common.replace(optional=True) if common and any(value is None for _, value in items) else common


def _scalar(token: str) -> Typed:
    found = _WORDS.get(token) or _temporal(token)
    if found is not None:
        return found
    number = parse_number(token)
    if number is None or abs(number.adjusted()) > 400:  # far beyond a float64, such as the hash 12e45678
        raise ValueError("this is a string")
    return _number(number)


def _number(number: Decimal) -> Typed:
    if number == (whole := int(number)):
        for type, bits in zip(_BY_WIDTH, (7, 15, 31, 63), strict=False):
            if -(1 << bits) <= whole < 1 << bits:
                return _NUMBERS[type], whole
    scale = -int(number.as_tuple().exponent)
    if scale != 0 and math.isfinite(nearest := float(number)) and Decimal(repr(nearest)) == number:
        return _NUMBERS["float32" if nearest_float32(nearest) == nearest else "float64"], nearest
    return Schema.decimal(scale), number


def _temporal(text: str) -> Typed | None:
    found = _TEMPORAL.fullmatch(text)
    try:
        match found and found.lastgroup:
            case "timestamp":
                return _TIMESTAMP, datetime.fromisoformat(text)
            case "date":
                return _DATE, date.fromisoformat(text)
            case "time":
                return _TIME, time_from_iso(text[:-1])
    except ValueError:  # such as a thirteenth month
        pass
    return None
