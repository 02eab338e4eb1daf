"""Values in ClickHouse's RowBinary. Pure.

The server stores these bytes as they are. It parses, wraps and clamps nothing, so every check is here: an encoder gives
the exact value, or raises one of `MISFITS`.
"""

from __future__ import annotations

import math
import re
import struct
from collections.abc import Callable, Iterator
from datetime import UTC, date, datetime, time, timedelta
from decimal import MAX_PREC, ROUND_HALF_UP, Context, Decimal
from ipaddress import IPv4Address, IPv6Address
from typing import Any, Final, NamedTuple
from uuid import UUID
from zoneinfo import ZoneInfo

import msgspec

from barnabas.connect.api import ConnectError
from barnabas.connect.changes.events import from_plain
from barnabas.connect.connectors.exact import (
    SourceText,
    fitted_time,
    inner_schema,
    is_instant_text,
    meant,
    usual_instant,
)
from barnabas.connect.connectors.text_values import TextValues
from barnabas.connect.data import DECIMAL, DataError, Schema, SinkRecord
from barnabas.connect.data.logical import EPOCH, logical_type
from barnabas.connect.data.text import nearest_float32, parse_number, scalar_text
from barnabas.schemas.times import DAY, MICRO, SECOND, Infinity, Interval, Temporal

Encoder = Callable[[Any], bytes]
MISFITS: Final = (ValueError, TypeError, ArithmeticError, RecursionError, DataError)

_PIECE: Final = re.compile(r"""'(?:\\.|[^'\\])*'|`(?:\\.|[^`\\])*`|[(),]|[^'`(),]+""", re.DOTALL)
_ELEMENT: Final = re.compile(r"(`(?:\\.|[^`\\])*`|\w+) (.+)", re.DOTALL)
_INTEGER: Final = re.compile(r"(U?)Int(\d+)")
_HAS_ZONE: Final = re.compile(r"[T ].*[Z+-]")
_ESCAPES: Final = {"n": "\n", "t": "\t", "r": "\r", "0": "\0", "b": "\b", "f": "\f"}
_SHORT: Final = [bytes((length,)) for length in range(128)]
_EXACT: Final = Context(MAX_PREC, ROUND_HALF_UP)
_MAX_DIGITS: Final = 80
_YEAR_1900: Final = -25_567 * DAY
_YEAR_2300: Final = 120_530 * DAY
_MILLI: Final = SECOND // 1000
_TOO_EARLY: Final = 50 * DAY
"""Where today's milliseconds end up in a finer column. JSON without schemas has its times in milliseconds."""
_JSON: Final = msgspec.json.Encoder(decimal_format="number")
_READABLE: Final = TextValues("", ["*"], is_readable=True)
_MICROSECOND: Final = timedelta(microseconds=1)
_USUAL_UUID: Final = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}").fullmatch
_DOUBLE: Final = struct.Struct("<d").pack


class Target(NamedTuple):
    """What an encoder must know beside the type."""

    rounds: bool
    zone: str
    """The server's."""
    skips_unknown: bool = False


def arguments(text: str) -> list[str]:
    """Splits at the commas outside of brackets and quotes."""
    found, depth = [""], 0
    for piece in _PIECE.findall(text):
        depth += (piece == "(") - (piece == ")")
        if piece == "," and not depth:
            found.append("")
        else:
            found[-1] += piece
    return [each.strip() for each in found if each.strip()]


def unquoted(text: str) -> str:
    return re.sub(r"\\(.)", lambda it: _ESCAPES.get(it[1], it[1]), text[1:-1]) if text[0] in "'`" else text


def sized(data: bytes) -> bytes:
    return _length(len(data)) + data


def unsized(cell: bytes) -> bytes:
    return next(split_sized(cell), b"")


def split_sized(data: bytes) -> Iterator[bytes]:
    """The strings in RowBinary."""
    at = 0
    while at < len(data):
        size = shift = 0
        while data[at] > 127:
            size, shift, at = size | (data[at] & 127) << shift, shift + 7, at + 1
        start = at + 1
        at = start + (size | data[at] << shift)
        yield data[start:at]


def _length(number: int) -> bytes:
    return _SHORT[number] if number < 128 else bytes((number & 127 | 128,)) + _length(number >> 7)


def encoder(type: str, schema: Schema | None, target: Target) -> Encoder:
    """Raises ConnectError for a type that the sink cannot write, which is no record's fault."""
    name, _, rest = type.partition("(")
    inner = arguments(rest[:-1])
    if name in ("LowCardinality", "SimpleAggregateFunction"):
        return encoder(inner[-1], schema, target)
    if name == "Nullable":
        present, is_text = encoder(inner[0], schema, target), inner[0] == "String"
        if schema is None or is_text:
            return lambda value: b"\1" if value is None else b"\0" + present(value)
        return lambda value: b"\1" if value is None or _is_zero_date(value) else b"\0" + present(value)
    if found := _INTEGER.fullmatch(name):
        return _integer(int(found[2]) // 8, not found[1], schema, target.rounds)
    match name:
        case "String":
            return _string(schema)
        case "FixedString":
            return lambda value: _fixed(_text(value, schema), int(inner[0]))
        case "Float64" | "Float32":
            return _float(name == "Float32", schema, target.rounds)
        case "Bool":
            return _boolean
        case "Decimal":
            return _decimal(int(inner[0]), int(inner[1]), schema, target.rounds)
        case "Date" | "Date32" | "DateTime" | "DateTime64":
            return _moment(name, inner, schema, target)
        case "UUID":
            return _uuid
        case "IPv4":
            return lambda value: IPv4Address(_expect(value, str)).packed[::-1]
        case "IPv6":
            return lambda value: IPv6Address(value if ":" in _expect(value, str) else f"::ffff:{value}").packed
        case "Enum8" | "Enum16":
            return _enum(inner, int(name[4:]) // 8)
        case "JSON":
            return lambda value: sized(_text(_expect(value, dict | str), schema))
        case "Array" | "Map":
            return _collection(inner, schema, target)
        case "Tuple":
            return _tuple(inner, schema, target)
    raise ConnectError(f"the sink cannot write the type {type}: change the column, or leave its field out")


def _is_zero_date(value: Any) -> bool:
    return isinstance(value, SourceText) and value.is_zero_date


def _misfit(value: Any) -> ValueError:
    if isinstance(value, SourceText):
        return ValueError(value.refusal)
    return ValueError("it is not Nullable" if value is None else f"it cannot hold this {type(value).__name__}")


def _expect(value: Any, kind: Any) -> Any:
    if not isinstance(value, kind):
        raise _misfit(value)
    return value


def _string(schema: Schema | None) -> Encoder:
    is_plain = schema is None or schema.type == "string"

    def encode(value: Any) -> bytes:
        data = value.encode() if is_plain and type(value) is str else _text(value, schema)
        return (_SHORT[size] if (size := len(data)) < 128 else _length(size)) + data

    return encode


def _text(value: Any, schema: Schema | None) -> bytes:
    if schema is not None and schema.type == "string" and isinstance(value, str):
        return value.encode()
    if isinstance(value, SourceText):
        return value.text.encode()
    if schema is not None and schema.type == "bytes" and logical_type(schema) is None:
        value = from_plain("of bytes", schema, value)
    elif not isinstance(value, date | time):
        value = meant(schema, value)
    if isinstance(value, date | time):
        value = Temporal.of(value)
    match value:
        case None:
            raise _misfit(value)
        case bytes():
            return value
        case dict() | list():
            return _JSON.encode(_READABLE.value(SinkRecord("", value, value_schema=schema)))
        case Temporal() | Infinity() | Interval():
            return value.text().encode()
        case Decimal() if abs(value.adjusted()) < _MAX_DIGITS:
            return f"{value:f}".encode()
    return scalar_text(value, schema).encode()


def _fixed(data: bytes, size: int) -> bytes:
    if len(data) > size:
        raise ValueError("the value is too long")
    return data.ljust(size, b"\0")


def _uuid(value: Any) -> bytes:
    """Each half is little-endian."""
    data = bytes.fromhex(value.replace("-", "")) if _USUAL_UUID(_expect(value, str)) else UUID(value).bytes
    return data[7::-1] + data[:7:-1]


def _boolean(value: Any) -> bytes:
    if value not in (0, 1, "true", "false"):
        raise _misfit(value)
    return b"\1" if value in (1, "true") else b"\0"


def _number(value: Any, schema: Schema | None) -> Decimal:
    value = meant(schema, value)
    if isinstance(value, float):
        value = Decimal(repr(nearest_float32(value) if schema and schema.type == "float32" else value))
    number = parse_number(value) if isinstance(value, str) else Decimal(_expect(value, int | Decimal))
    if number is None or not number.is_finite():
        raise ValueError("the value is no finite number")
    return number


def _scaled(number: Decimal, scale: int, rounds: bool) -> int:
    if number and number.adjusted() > _MAX_DIGITS:
        raise ValueError("the value is out of range")
    fitted = _EXACT.quantize(number, Decimal(1).scaleb(-scale))
    if fitted != number and not rounds:
        raise ValueError("the value has more digits after the point: widen the column, or see round.fields")
    return int(_EXACT.scaleb(fitted, scale))


def _integer(size: int, is_signed: bool, schema: Schema | None, rounds: bool) -> Encoder:
    def encode(value: Any) -> bytes:
        number = value if isinstance(value, int) else _scaled(_number(value, schema), 0, rounds)
        try:
            return number.to_bytes(size, "little", signed=is_signed)
        except OverflowError:
            raise ValueError("the value is out of range") from None

    return encode


def _decimal(precision: int, scale: int, schema: Schema | None, rounds: bool) -> Encoder:
    size, limit = next(size for most, size in ((9, 4), (18, 8), (38, 16), (76, 32)) if precision <= most), 10**precision

    step, is_decimal = Decimal(1).scaleb(-scale), schema is not None and schema.logical == DECIMAL

    def encode(value: Any) -> bytes:
        has_scale = is_decimal and type(value) is Decimal and value.same_quantum(step)
        digits = int(_EXACT.scaleb(value, scale)) if has_scale else _scaled(_number(value, schema), scale, rounds)
        if abs(digits) >= limit:
            raise ValueError("the value is out of range")
        return digits.to_bytes(size, "little", signed=True)

    return encode


def _float(is_single: bool, schema: Schema | None, rounds: bool) -> Encoder:
    """A number fits if the column gives it back, or prints it with the same digits."""

    def encode(value: Any) -> bytes:
        if isinstance(value, float) or value in ("NaN", "Infinity", "-Infinity"):
            number = float(value)
        else:
            exact = _number(value, schema)
            if math.isinf(number := float(exact)) or not (rounds or exact in (number, Decimal(repr(number)))):
                raise ValueError("the value has more digits; see round.fields")
        if not is_single:
            return _DOUBLE(number)
        data = struct.pack("<f", number)
        if math.isfinite(number) and not rounds and number not in (*struct.unpack("<f", data), nearest_float32(number)):
            raise ValueError("the value has more digits; see round.fields")
        return data

    return encode


def _moment(name: str, inner: list[str], schema: Schema | None, target: Target) -> Encoder:
    """A bare integer counts the column's own steps. A string without a zone is in the column's zone."""
    unit, size, low, high = {
        "Date": (DAY, 2, 0, 65_536 * DAY),
        "Date32": (DAY, 4, _YEAR_1900, _YEAR_2300),
        "DateTime": (SECOND, 4, 0, SECOND << 32),
    }.get(name) or (10 ** (9 - int(inner[0])), 8, _YEAR_1900, _YEAR_2300)
    first, last = low // unit, min(high // unit, 1 << 63) - 1
    zone = next((unquoted(each) for each in inner if each[0] == "'"), target.zone)
    kind, is_bare = "date" if unit == DAY else "instant", logical_type(schema) is None
    takes_micros = unit <= MICRO and is_instant_text(schema)

    def encode(value: Any) -> bytes:
        if is_bare and type(value) is int:
            count = value
            if unit < _MILLI and 0 < count * unit < _TOO_EARLY and not target.rounds:
                raise ValueError(
                    "the integer would be a time in 1970; for milliseconds, use a DateTime64(3) or a schema"
                )
        elif takes_micros and (moment := usual_instant(value)):
            count = (moment - EPOCH) // _MICROSECOND * (MICRO // unit)
        else:
            if isinstance(value, SourceText):
                raise _misfit(value)
            found = meant(schema, _expect(value, str | int | date | dict))
            if isinstance(found, str):
                found = _parsed(found, "UTC" if unit == DAY else zone)
            count = fitted_time(found, kind, unit, rounds=target.rounds).nanos // unit
        if not (first <= count <= last or target.rounds):
            raise ValueError("the value is out of range; see round.fields")
        return max(first, min(count, last)).to_bytes(size, "little", signed=low < 0)

    return encode


def _parsed(text: str, zone: str) -> Temporal:
    has_zone = _HAS_ZONE.search(text)
    text = re.sub(r"([+-]\d\d)(\d\d)$", r"\1:\2", text) if has_zone else text
    found = Temporal.parse("instant" if ":" in text else "date", text)
    if has_zone or zone == "UTC":
        return found
    clock = datetime(1970, 1, 1) + timedelta(seconds=found.nanos // SECOND)
    local = clock.replace(tzinfo=ZoneInfo(zone))
    if local.astimezone(UTC).astimezone(local.tzinfo).replace(tzinfo=None) != clock:
        raise ValueError(f"the clocks of {zone} skip this time")
    return Temporal("instant", Temporal.of(local).nanos + found.nanos % SECOND)


def _enum(members: list[str], size: int) -> Encoder:
    numbers = {unquoted(label): int(number) for label, _, number in (each.rpartition(" = ") for each in members)}

    def encode(value: Any) -> bytes:
        number = numbers.get(value) if isinstance(value, str) else _expect(value, int)
        if number is None or number not in numbers.values():
            raise ValueError("it has no such member")
        return number.to_bytes(size, "little", signed=True)

    return encode


def _collection(inner: list[str], schema: Schema | None, target: Target) -> Encoder:
    item = encoder(inner[-1], schema and schema.values, target)
    key = encoder(inner[0], schema and schema.keys, target) if len(inner) == 2 else None
    fields = {name: encoder(inner[-1], each, target) for name, each in (schema.fields if schema else {}).items()}

    def encode(value: Any) -> bytes:
        if value is None and target.rounds:
            return b"\0"
        if key is None:
            cells = [item(each) for each in _expect(value, list)]
        else:
            cells = [key(name) + fields.get(name, item)(each) for name, each in _expect(value, dict).items()]
        return _length(len(cells)) + b"".join(cells)

    return encode


def _tuple(elements: list[str], schema: Schema | None, target: Target) -> Encoder:
    parts: dict[str, Encoder] = {}
    for number, element in enumerate(elements, 1):
        name, type = (unquoted(it[1]), it[2]) if (it := _ELEMENT.fullmatch(element)) else (str(number), element)
        parts[name] = encoder(type, inner_schema(schema, name), target)

    def encode(value: Any) -> bytes:
        if isinstance(value, list) and len(value) == len(parts):
            value = dict(zip(parts, value, strict=True))
        given = _expect(value, dict)
        if given.keys() - parts.keys() and not target.skips_unknown:
            raise ValueError("the value has a field that the tuple lacks")
        return b"".join(part(given.get(name)) for name, part in parts.items())

    return encode
