"""ksqlDB's scalar functions. Where there is no result, they give NULL, NaN or an infinity, as Java does."""

from __future__ import annotations

import decimal
import math
import re
from collections.abc import Callable, Sequence
from decimal import Decimal
from functools import partial
from typing import Any, AnyStr

from barnabas.java.dates import date_pattern, loose_date_pattern
from barnabas.sql.errors import EvaluationError, SqlError
from barnabas.sql.functions.limits import ITEM_SIZE, check_size
from barnabas.sql.functions.model import Category
from barnabas.sql.functions.scalar import (
    binary,
    collections,
    json_text,
    lambdas,
    nulls,
    numbers,
    regexes,
    standard,
    strings,
    times,
)
from barnabas.sql.functions.values import signed, sort_key
from barnabas.sql.types import NULL, ArrayType, SqlType, is_numeric
from barnabas.sql.types.casts import truncate, unchanged
from barnabas.sql.types.text import nullable_writer

define = Category("ksqlDB's functions")
_BLANKS = "".join(map(chr, range(33)))
_WORD = re.compile(r"\S+", re.ASCII)


def given(**keywords: Any) -> Callable[[Any], Callable[..., Any]]:
    return lambda implementation: partial(implementation, **keywords)


def _instead(category: Category, name: str, **options: Any) -> Callable[[Callable[..., Any]], None]:
    """Declares another implementation for all signatures of a function."""
    return lambda it: define.vary(category, name, lambda _: it, **{"doc": it.__doc__} | options)


def java_order(value: Any) -> tuple[bool, Any]:
    return sort_key(signed(value) if isinstance(value, bytes) else value)


# Numbers


def _total(function: Callable[[float], float], *, odd: bool = False) -> Callable[[float], float]:
    def call(value: float) -> float:
        try:
            return function(value)
        except ValueError:
            return math.nan
        except OverflowError:
            return math.copysign(math.inf, value) if odd else math.inf

    return call


for _name in ("ACOS", "ASIN", "COS", "COSH", "EXP", "SIN", "SINH", "SQRT", "TAN"):
    _doc = numbers.define.function(_name).description
    define(_name, "x DOUBLE -> DOUBLE", doc=_doc)(_total(getattr(math, _name.lower()), odd=_name == "SINH"))


@define("LN", "x DOUBLE -> DOUBLE")
def ln(x: float) -> float:
    """The natural logarithm. It is -Infinity for 0, and NaN for a negative number."""
    return math.log(x) if x > 0 else -math.inf if x == 0 else math.nan


@define("LOG", "base DOUBLE, x DOUBLE -> DOUBLE")
def log(base: float, x: float) -> float:
    """The logarithm to a base. It is NaN for a base that is 1, 0 or negative. Without a base it is LN, which is what
    ksqlDB computes, though its manual names the base 10."""
    return math.nan if base <= 0 or base == 1 else ln(x) / ln(base)


define("LOG", "x DOUBLE -> DOUBLE")(ln)


@define("POWER", "base DOUBLE, exponent DOUBLE -> DOUBLE")
def power(base: float, exponent: float) -> float:
    """The base to the power of the exponent. A result that is too large is infinite."""
    try:
        return math.pow(base, exponent)
    except (OverflowError, ValueError):
        if base < 0 and not exponent.is_integer():
            return math.nan
        return math.copysign(math.inf, base) if exponent % 2 == 1 else math.inf


def _half_up(x: Decimal) -> str:
    return decimal.ROUND_HALF_UP if x > 0 else decimal.ROUND_HALF_DOWN


def _define_rounding(name: str, rounding: Callable[[Decimal], str], doc: str) -> None:
    def to_bigint(x: float) -> int:
        whole = truncate(x, 64)
        if rounding is _half_up and abs(x) < 2**52:
            return whole + (x - whole >= 0.5) - (x - whole < -0.5)
        return whole

    numbers.define_rounding(define, name, rounding, doc)
    define(name, "x DOUBLE -> BIGINT")(to_bigint)
    define(name, "x DOUBLE, places INTEGER -> DOUBLE")(partial(numbers.rounded_double, rounding))


_define_rounding("ROUND", _half_up, "Rounds to so many places. A half goes up, also for a negative number.")
_define_rounding("TRUNC", lambda _: decimal.ROUND_DOWN, "Like ROUND, but always towards zero.")


def _comparable(types: Sequence[SqlType]) -> None:
    numbers.refuse_booleans(types)
    kinds = {type.kind for type in types if type != NULL}
    if len(kinds) > 1 and "DOUBLE" not in kinds and any(map(is_numeric, types)):
        raise SqlError(f"The arguments mix {' and '.join(sorted(kinds))}. Cast them to one type.")


for _name in ("GREATEST", "LEAST"):
    define.vary(numbers.define, _name, given(order=java_order), check_types=_comparable)


@_instead(nulls.define, "NULLIF")
def _nullif(value: Any, unwanted: Any) -> Any:
    """The value, or NULL if it equals the second argument. NaN equals nothing."""
    return None if value == unwanted else value


# Strings


@_instead(strings.define, "TRIM")
def _trim(text: str) -> str:
    """The text without spaces and control characters at its ends."""
    return text.strip(_BLANKS)


@_instead(strings.define, "INITCAP")
def _initcap(text: str) -> str:
    """Gives each word a capital first letter, and small letters after it. White space separates the words."""
    return _WORD.sub(lambda word: word[0].capitalize(), text)


def _character_or_null(character: Callable[[Any], str]) -> Callable[[Any], str | None]:
    def call(code: Any) -> str | None:
        try:
            return character(code)
        except EvaluationError:
            return None

    return call


def _padding_or_null(pad: Callable[[Any, int, Any], Any]) -> Callable[[Any, int, Any], Any]:
    return lambda text, length, padding: pad(text, length, padding) if padding and length >= 0 else None


define.vary(strings.define, "CHR", _character_or_null)
define.vary(strings.define, "LPAD", _padding_or_null)
define.vary(strings.define, "RPAD", _padding_or_null)
define.vary(strings.define, "REPLACE", lambda _: strings.replace_everywhere)
define.alias("||", strings.define, "CONCAT", doc="The same as CONCAT.")


@_instead(strings.define, "INSTR", takes_nulls=(True, True, False, False))
def _instr(text: str | None, part: str | None, *where: int) -> int:
    """The position of a part in the text. It is 0 if there is none, or if either is NULL."""
    return 0 if text is None or part is None else strings.instr(text, part, *where)


@_instead(strings.define, "SUBSTRING")
def _substring(text: AnyStr, start: int, length: int | None = None) -> AnyStr:
    """The part from `start` on, at most `length` long. A negative start counts from the end."""
    first = max(len(text) + start if start < 0 else start - 1, 0)
    return text[first:] if length is None else text[first : first + max(length, 0)]


@_instead(standard.define, "SPLIT_PART")
def _split_part(text: str, delimiter: str, position: int) -> str:
    """One of the parts between the delimiters, or ''. An empty delimiter cuts after each character."""
    parts = text.split(delimiter) if delimiter else text
    return parts[position - (position > 0)] if 0 < abs(position) <= len(parts) else ""


@define("REGEXP_SPLIT_TO_ARRAY", "text STRING, pattern STRING -> ARRAY<STRING>", check=regexes.checks_pattern_at(1))
def regexp_split_to_array(text: str, pattern: str) -> list[str]:
    """Cuts the text at each match, and keeps empty pieces. An empty pattern cuts after each character.
    A pattern that can match nothing leaves no empty pieces at the end."""
    if not pattern:
        return strings.split(text, "")
    pieces, end = [], 0
    for match in regexes.matches_of(pattern, text):
        if match.end() > 0 and match.start() < len(text):
            pieces.append(text[end : match.start()])
            check_size(len(pieces) * ITEM_SIZE)
            end = match.end()
    pieces.append(text[end:])
    if text and not pieces[-1] and next(regexes.matches_of(pattern, ""), None):
        while pieces and not pieces[-1]:
            pieces.pop()
    return pieces


for _name, _at in (("REGEXP_EXTRACT", 0), ("REGEXP_EXTRACT_ALL", 0), ("REGEXP_REPLACE", 1)):
    define.vary(regexes.define, _name, unchanged, check=regexes.checks_pattern_at(_at))
for _name in ("TO_BYTES", "FROM_BYTES", "ENCODE"):
    define.vary(binary.define, _name, given(errors="replace"))
define.vary(json_text.define, "EXTRACTJSONFIELD", given(null="null"), doc="The value at a path. A JSON null is `null`.")
define.vary(json_text.define, "JSON_RECORDS", given(null="null"))
define.vary(json_text.define, "TO_JSON_STRING", given(exact_times=False))
define.alias("SUBSTR", define, "SUBSTRING", doc="The same as SUBSTRING.")
define.alias("POW", define, "POWER", doc="The same as POWER.")

# Times

for _name in (
    *("FORMAT_TIMESTAMP", "FORMAT_DATE", "FORMAT_TIME", "PARSE_TIMESTAMP", "PARSE_TIME"),
    *("DATETOSTRING", "STRINGTODATE", "TIMESTAMPTOSTRING", "STRINGTOTIMESTAMP"),
):
    define.vary(times.define, _name, given(patterns=date_pattern), check=None)
define.vary(times.define, "PARSE_DATE", given(patterns=loose_date_pattern), check=None)
define.vary(standard.define, "DATE_FORMAT", given(patterns=date_pattern), check=standard.refuse_percent)

# Arrays and maps

for _name in ("ARRAY_MAX", "ARRAY_MIN", "ARRAY_SORT", "ENTRIES"):
    define.vary(collections.define, _name, given(order=java_order))


@_instead(collections.define, "ARRAY_CONTAINS", takes_nulls=True)
def _array_contains(items: list[Any] | None, wanted: Any) -> bool:
    """Whether the array has this item. It is false for an array that is NULL."""
    return items is not None and wanted in items


@_instead(collections.define, "ARRAY_JOIN", takes_nulls=(False, True))
def _array_join(types: Sequence[SqlType]) -> Callable[..., str]:
    """The items as one string, with `null` for NULL. A NULL separator is an empty one."""
    write = nullable_writer(types[0].item if isinstance(types[0], ArrayType) else NULL)
    return lambda items, separator=",": strings.joined(separator or "", list(map(write, items)))


@_instead(collections.define, "SLICE")
def _slice(items: list[Any], first: int | None, last: int | None) -> list[Any] | None:
    """The items from one position to another, both included. NULL if a position is outside the array."""
    start = 0 if first is None else first - 1
    end = len(items) if last is None else last
    return items[start:end] if 0 <= start <= end <= len(items) else None


@_instead(collections.define, "GENERATE_SERIES")
def _generate_series(first: int, last: int, step: int | None = None) -> list[int]:
    """The numbers from `first` to `last`. Without a step, it counts up or down by 1."""
    if step is None:
        step = 1 if last >= first else -1
    if not step or (last - first) * step < 0:
        raise EvaluationError(f"steps of {step} do not lead from {first} to {last}")
    return collections.generate_series(first, last, step)


def _known(value: Any) -> Any:
    if value is None:
        raise EvaluationError("a condition, or a value of the new map, is NULL")
    return value


def _filter(items: Any, keep: Callable[..., bool | None]) -> Any:
    if isinstance(items, list):
        return [item for item in items if _known(keep(item))]
    return {key: _known(value) for key, value in items.items() if _known(keep(key, value))}


def _transform_map(entries: dict[Any, Any], key: Callable[..., Any], value: Callable[..., Any]) -> dict[Any, Any]:
    return lambdas.transform_map(entries, key, lambda *entry: _known(value(*entry)))


define.vary(lambdas.define, "FILTER", lambda _: _filter)
define.vary(lambdas.define, "TRANSFORM", lambda it: _transform_map if it is lambdas.transform_map else it)
