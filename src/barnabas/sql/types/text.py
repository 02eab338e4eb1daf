"""Values as text, and text as values. Each `parse_` function raises EvaluationError for text that it cannot read."""

from __future__ import annotations

import base64
import functools
import math
import re
import struct
from collections.abc import Callable
from decimal import Decimal
from typing import Any

from barnabas.java import times
from barnabas.java.numbers import double_text
from barnabas.sql.errors import EvaluationError
from barnabas.sql.types.decimals import decimal_text
from barnabas.sql.types.model import ArrayType, MapType, SqlType, StructType

_INTEGER = re.compile(r"[+-]?0*+\d{0,19}(?<=\d)", re.ASCII)
_NUMBER = re.compile(r"[+-]?(?:\d++\.?\d*+|\.\d++)(?:[eE][+-]?\d{1,6})?", re.ASCII)
_DATE = r"(\d{4}|[+-]\d{4,9})(?:-(\d\d)(?:-(\d\d))?)?"
_TIME = r"(\d\d)(?::(\d\d)(?::(\d\d)(?:\.(\d{1,9}))?)?)?"
_DATE_ALONE = re.compile(_DATE, re.ASCII)
_TIME_ALONE = re.compile(_TIME, re.ASCII)
_TIMESTAMP = re.compile(rf"{_DATE}(?:[T ](?:{_TIME})?(?: UTC| ?(Z|[+-][\d:]{{2,8}}))?)?", re.ASCII)


def format_date(days: int) -> str:
    year, month, day = times.calendar_date(days)
    return f"{year:04}-{month:02}-{day:02}" if 0 <= year <= 9999 else f"{year:+05}-{month:02}-{day:02}"


def format_time(millis: int) -> str:
    """`09:30`, `09:30:05` or `09:30:05.250`: the shortest that loses nothing."""
    hour, minute, second, milli = times.clock_time(millis)
    if milli:
        return f"{hour:02}:{minute:02}:{second:02}.{milli:03}"
    return f"{hour:02}:{minute:02}:{second:02}" if second else f"{hour:02}:{minute:02}"


def format_timestamp(millis: int) -> str:
    hour, minute, second, milli = times.clock_time(millis)
    return f"{format_date(millis // times.DAY)}T{hour:02}:{minute:02}:{second:02}.{milli:03}"


def parse_integer(text: str, bits: int) -> int:
    digits = text.strip()
    if _INTEGER.fullmatch(digits) and -(1 << bits - 1) <= (value := int(Decimal(digits))) < 1 << bits - 1:
        return value
    raise _unreadable(text, "an INTEGER" if bits == 32 else "a BIGINT")


def parse_double(text: str) -> float:
    number = text.strip()
    if _NUMBER.fullmatch(number) or number in ("NaN", "Infinity", "+Infinity", "-Infinity"):
        return float(number)
    raise _unreadable(text, "a number")


def parse_finite(text: str) -> float:
    """Takes Java's suffixes, as in `2.5f`, but neither NaN nor an infinity."""
    number = text.strip()
    value = parse_double(number[:-1] if number.endswith(tuple("dDfF")) and _NUMBER.fullmatch(number[:-1]) else text)
    if not math.isfinite(value):
        raise _unreadable(text, "a finite number")
    return value


def parse_base64(text: str) -> bytes:
    digits = text.strip().rstrip("=")
    try:
        return base64.b64decode(digits + "=" * (-len(digits) % 4), validate=True)
    except ValueError:
        raise _unreadable(text, "Base64") from None


def parse_decimal(text: str) -> Decimal:
    if _NUMBER.fullmatch(number := text.strip()):
        return Decimal(number)
    raise _unreadable(text, "a number")


def parse_boolean(text: str) -> bool:
    """Reads `true`, `false`, `yes`, `no`, or the start of one of them, in any case."""
    for word, value in (("true", True), ("yes", True), ("false", False), ("no", False)):
        if (start := text.strip().lower()) and word.startswith(start):
            return value
    raise _unreadable(text, "a BOOLEAN")


def parse_date(text: str) -> int:
    """Reads `2024-03-09`, `2024-03` or `2024`."""
    if match := _DATE_ALONE.fullmatch(text.strip()):
        return _days(*match.groups())
    raise _unreadable(text, "a DATE such as 2024-03-09")


def parse_time(text: str) -> int:
    if (match := _TIME_ALONE.fullmatch(text.strip())) and match[2]:
        return _millis(*match.groups())
    raise _unreadable(text, "a TIME such as 17:45:00")


def parse_timestamp(text: str) -> int:
    """Reads ISO 8601. Parts at the end may be missing, and a time without an offset is in UTC."""
    match = _TIMESTAMP.fullmatch(text.strip())
    if not match:
        raise _unreadable(text, "a TIMESTAMP such as 2024-03-09T17:45:00.000")
    *parts, offset = match.groups()
    local = _days(*parts[:3]) * times.DAY + _millis(*parts[3:])
    return times.from_local(local, times.zone(offset)) if offset else local


def _days(year: str, month: str | None, day: str | None) -> int:
    return times.days_of(int(year), int(month or 1), int(day or 1))


def _millis(hour: str | None, minute: str | None, second: str | None, fraction: str | None) -> int:
    return times.millis_of(int(hour or 0), int(minute or 0), int(second or 0), int(f"{fraction or ''}000"[:3]))


def _unreadable(text: str, what: str) -> EvaluationError:
    return EvaluationError(f"{text[:100]!r} is not {what}")


_WRITERS: dict[str, Callable[[Any], str]] = {
    "BOOLEAN": lambda value: "true" if value else "false",
    "DOUBLE": double_text,
    "DECIMAL": decimal_text,
    "BYTES": lambda value: base64.b64encode(value).decode(),
    "DATE": format_date,
    "TIME": lambda millis: format_time(millis - millis % 1000),
    "TIMESTAMP": format_timestamp,
}


def writer(type: SqlType, *, exact_times: bool = False) -> Callable[[Any], str]:
    """Makes the function that writes a value of this type as `CAST(... AS STRING)` does. The value is not null.

    With `exact_times` a TIME keeps its milliseconds, and always shows its seconds.
    """
    match type:
        case ArrayType():
            item = nullable_writer(type.item, exact_times=exact_times)
            return lambda items: f"[{', '.join(map(item, items))}]"
        case MapType():
            key, value = (nullable_writer(it, exact_times=exact_times) for it in (type.key, type.value))
            return lambda entries: "{" + ", ".join(f"{key(k)}={value(v)}" for k, v in in_hash_order(entries)) + "}"
        case StructType():
            fields = [(field.name, writer(field.type, exact_times=exact_times)) for field in type.fields]
            return lambda row: (
                "Struct{"
                + ",".join(f"{name}={write(row[name])}" for name, write in fields if row[name] is not None)
                + "}"
            )
        case _ if exact_times and type.kind == "TIME":
            return lambda millis: format_time(millis) + ("" if millis % 60_000 else ":00")
        case _:
            return _WRITERS.get(type.kind, str)


def nullable_writer(type: SqlType, *, exact_times: bool = False) -> Callable[[Any], str]:
    write = writer(type, exact_times=exact_times)
    return lambda value: "null" if value is None else write(value)


def in_hash_order(entries: dict[Any, Any]) -> list[tuple[Any, Any]]:
    """A map's entries in the order of the smallest Java HashMap that holds them, which is how ksqlDB visits them."""
    buckets = 1
    while len(entries) > buckets * 3 // 4:
        buckets *= 2
    return sorted(entries.items(), key=lambda entry: _spread_hash(entry[0]) % buckets)


def _spread_hash(key: object) -> int:
    if isinstance(key, str):
        code = _remembered_hash(key) if len(key) <= 100 else _string_hash(key)
    else:
        code = key & 0xFFFFFFFF if isinstance(key, int) else 0
    return code ^ code >> 16


def _string_hash(text: str) -> int:
    code = 0
    for (unit,) in struct.iter_unpack(">H", text.encode("utf-16-be", "surrogatepass")):
        code = (31 * code + unit) & 0xFFFFFFFF
    return code


_remembered_hash = functools.lru_cache(maxsize=1024)(_string_hash)
