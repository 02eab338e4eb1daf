"""Functions on strings that hold JSON. A number keeps the digits with which it was written."""

from __future__ import annotations

import functools
import json
import math
import re
from collections.abc import Callable, Sequence
from decimal import Decimal
from typing import Any

from barnabas.java.numbers import double_text
from barnabas.sql.errors import EvaluationError
from barnabas.sql.functions.limits import bounded, check_size, size_of
from barnabas.sql.functions.model import Category
from barnabas.sql.types import DOUBLE, ArrayType, MapType, SqlType, StructType, is_numeric
from barnabas.sql.types.inexact import without_null_key
from barnabas.sql.types.text import nullable_writer, writer

define = Category("JSON")
_STEP = re.compile(r"""\.?\[(?:(-?\d{1,9})|"((?:[^"\\]|\\.)*)"|'([^']*)'|(\w+))\]|\.([^.\[]+)""")
_quoted: Callable[[str], str] = json.JSONEncoder(ensure_ascii=False).encode


class _Number(str):
    """A number as it is written."""

    __slots__ = ()


def _refuse(word: str) -> None:
    raise ValueError(f"{word} is not JSON")


_DECODER = json.JSONDecoder(parse_float=_Number, parse_int=_Number, parse_constant=_refuse)


def _parse(text: str, *, whole: bool = False) -> Any:
    try:
        return _DECODER.decode(text) if whole else _DECODER.raw_decode(text.lstrip())[0]
    except (ValueError, RecursionError):
        raise EvaluationError(f"{text[:100]!r} is not JSON") from None


def _compact(value: Any) -> str:
    if isinstance(value, dict):
        return "{" + ",".join([f"{_quoted(key)}:{_compact(item)}" for key, item in value.items()]) + "}"
    if isinstance(value, list):
        return f"[{','.join(map(_compact, value))}]"
    return str(value) if isinstance(value, _Number) else _quoted(value)


def _plain(value: Any, null: str | None) -> str | None:
    """A string without its quotes, and anything else as JSON."""
    if value is None:
        return null
    return str(value) if isinstance(value, str) else _compact(value)


@functools.lru_cache(maxsize=128)
def _steps(path: str) -> list[str | int]:
    steps: list[str | int] = []
    at = 1
    while match := _STEP.match(path, at):
        name = re.sub(r"\\(.)", r"\1", match[2]) if match[2] else match[match.lastindex or 0]
        steps.append(int(name) if match[1] else name)
        at = match.end()
    if not path.startswith("$") or path[at:] not in ("", "."):
        raise EvaluationError(f"{path[:100]!r} is not a path such as $.order.lines[0]")
    return steps


@define("EXTRACTJSONFIELD", "json STRING, path STRING -> STRING")
def extract_json_field(text: str, path: str, *, null: str | None = None) -> str | None:
    """The value at a path, or NULL. A string loses its quotes, and a JSON null is NULL.
    In a path, arrays count from 0.

    EXTRACTJSONFIELD('{"cups": [{"size": "L"}]}', '$.cups[0].size') => 'L'
    EXTRACTJSONFIELD('{"a.b": [1.50, true]}', '$["a.b"]') => '[1.50,true]'
    """
    value = _parse(text)
    for step in _steps(path):
        if isinstance(value, dict) and str(step) in value:
            value = value[str(step)]
        elif isinstance(value, list) and str(step).isdecimal() and int(step) < len(value):
            value = value[int(step)]
        else:
            return None
    return _plain(value, null)


@define("IS_JSON_STRING", "text STRING -> BOOLEAN", takes_nulls=True)
def is_json_string(text: str | None) -> bool:
    """Whether the text is one JSON value. It is false for NULL.

    IS_JSON_STRING('{"open": true}') => TRUE
    IS_JSON_STRING('{open}') => FALSE
    """
    try:
        _parse(text or "", whole=True)
    except EvaluationError:
        return False
    return True


@define("JSON_ARRAY_CONTAINS", "json STRING, wanted SIMPLE -> BOOLEAN", takes_nulls=(False, True))
def json_array_contains(text: str, wanted: Any) -> bool:
    """Whether the text is a JSON array with this item. An integer equals no number that has a point.

    JSON_ARRAY_CONTAINS('[4, "5"]', 4) => TRUE
    JSON_ARRAY_CONTAINS('[4, "5"]', 5) => FALSE
    """
    try:
        items = _parse(text)
    except EvaluationError:
        return False
    if not isinstance(items, list):
        return False
    if type(wanted) in (int, float, Decimal):
        number = float if isinstance(wanted, float) else Decimal
        numbers = (item for item in items if isinstance(item, _Number))
        return any(item.lstrip("-").isdigit() == isinstance(wanted, int) and number(item) == wanted for item in numbers)
    return any(type(item) is type(wanted) and item == wanted for item in items)


@define("JSON_ARRAY_LENGTH", "json STRING -> INTEGER")
def json_array_length(text: str) -> int | None:
    """The number of items in a JSON array, or NULL for any other value.

    JSON_ARRAY_LENGTH('[[1, 2], 3]') => 2
    """
    return len(items) if isinstance(items := _parse(text), list) else None


@define("JSON_CONCAT", "json STRING... -> STRING")
def json_concat(*texts: str) -> str:
    """Merges JSON objects; the last of equal keys wins. If any value is no object, it joins them all into one array.

    JSON_CONCAT('{"x": 1, "y": 2}', '{"y": 3}') => '{"x":1,"y":3}'
    JSON_CONCAT('["x"]', '{"y": 3}') => '["x",{"y":3}]'
    """
    check_size(sum(map(len, texts)))
    values = [_parse(text) for text in texts]
    if len(values) == 1:
        return _compact(values[0])
    if all(isinstance(value, dict) for value in values):
        return _compact({key: item for value in values for key, item in value.items()})
    return _compact([item for value in values for item in (value if isinstance(value, list) else [value])])


@define("JSON_ITEMS", "json STRING -> ARRAY<STRING>")
def json_items(text: str) -> list[str] | None:
    """The items of a JSON array, each as JSON. NULL for any other value.

    JSON_ITEMS('[7, {"x": null}]') => ARRAY['7', '{"x":null}']
    """
    return list(map(_compact, items)) if isinstance(items := _parse(text), list) else None


@define("JSON_KEYS", "json STRING -> ARRAY<STRING>")
def json_keys(text: str) -> list[str] | None:
    """The keys of a JSON object, or NULL for any other value.

    JSON_KEYS('{"x": {"y": 1}, "z": 2}') => ARRAY['x', 'z']
    """
    return list(entries) if isinstance(entries := _parse(text), dict) else None


@define("JSON_RECORDS", "json STRING -> MAP<STRING, STRING>")
def json_records(text: str, *, null: str | None = None) -> dict[str, str | None] | None:
    """The entries of a JSON object, or NULL for any other value. Strings lose their quotes.

    JSON_RECORDS('{"x": "tea", "y": [1]}') => MAP('x' := 'tea', 'y' := '[1]')
    """
    entries = _parse(text)
    return {key: _plain(value, null) for key, value in entries.items()} if isinstance(entries, dict) else None


@define("TO_JSON_STRING", "value ANY -> STRING", takes_nulls=True, typed=True)
def to_json_string(types: Sequence[SqlType], *, exact_times: bool = True) -> Callable[[Any], str]:
    """Any value as JSON. Times become ISO 8601 strings, bytes become base64, and NULL becomes `null`.
    Fields and keys are sorted.

    TO_JSON_STRING(STRUCT(price := 2.50, tags := ARRAY['hot'])) => '{"PRICE":2.50,"TAGS":["hot"]}'
    """
    write = _json_writer(types[0], exact_times)

    def call(value: Any) -> str:
        check_size(size_of(value))
        return bounded(write(value))

    return call


def _json_writer(type: SqlType, exact_times: bool) -> Callable[[Any], str]:
    write = _present_writer(type, exact_times)
    return lambda value: "null" if value is None else write(value)


def _present_writer(type: SqlType, exact_times: bool) -> Callable[[Any], str]:
    match type:
        case ArrayType():
            item = _json_writer(type.item, exact_times)
            return lambda items: f"[{','.join(map(item, items))}]"
        case MapType():
            key, value = nullable_writer(type.key, exact_times=exact_times), _json_writer(type.value, exact_times)

            def write_map(entries: dict[Any, Any]) -> str:
                without_null_key(entries)
                return _object([(key(k), value(v)) for k, v in entries.items()])

            return write_map
        case StructType():
            fields = [(field.name, _json_writer(field.type, exact_times)) for field in type.fields]
            return lambda row: _object([(name, write(row[name])) for name, write in fields])
    if type == DOUBLE:
        return lambda value: double_text(value) if math.isfinite(value) else _quoted(double_text(value))
    text = writer(type, exact_times=exact_times)
    return text if is_numeric(type) or type.kind == "BOOLEAN" else lambda value: _quoted(text(value))


def _object(members: list[tuple[str, str]]) -> str:
    return "{" + ",".join([f"{_quoted(name)}:{text}" for name, text in sorted(members)]) + "}"
