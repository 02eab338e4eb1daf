"""Writes MySQL's binary JSON as the server prints it."""

from __future__ import annotations

import base64
import struct
from decimal import Decimal
from json.encoder import encode_basestring
from typing import Final

from barnabas.connect.connectors.mysql.binlog import cells

_LITERAL, _DOUBLE, _STRING, _OPAQUE = 4, 11, 12, 15
_INTEGERS: Final = {kind: struct.Struct(f"<{letter}") for kind, letter in enumerate("hHiIqQ", 5)}
_TIMESTAMP, _DATE, _TIME, _DATETIME, _DECIMAL, _VAR_STRING = 7, 10, 11, 12, 246, 253


def json_text(data: bytes) -> str:
    return _value(data[0], data, 1) if data else "null"


def _value(kind: int, data: bytes, at: int) -> str:
    if kind < _LITERAL:
        return _container(data, at, is_object=kind < 2, is_large=bool(kind & 1))
    if kind == _LITERAL:
        return ("null", "true", "false")[data[at]]
    if kind == _DOUBLE:
        return _double(struct.unpack_from("<d", data, at)[0])
    if kind == _STRING:
        return encode_basestring(_sized(data, at).decode())
    if kind == _OPAQUE:
        return _opaque(data[at], _sized(data, at + 1))
    return str(_INTEGERS[kind].unpack_from(data, at)[0])


def _container(data: bytes, start: int, *, is_object: bool, is_large: bool) -> str:
    """A count, a size, an entry for each key, and one for each value. A value that fits lies in its entry."""
    letter, width, last_inline = ("I", 4, 8) if is_large else ("H", 2, 6)
    [count], at = struct.unpack_from(f"<{letter}", data, start), start + 2 * width
    keys, items = [""] * count, []
    for index in range(count if is_object else 0):
        offset, size = struct.unpack_from(f"<{letter}H", data, at)
        keys[index] = encode_basestring(data[start + offset : start + offset + size].decode()) + ": "
        at += width + 2
    for key in keys:
        kind, offset = struct.unpack_from(f"<B{letter}", data, at)
        items.append(key + _value(kind, data, at + 1 if _LITERAL <= kind <= last_inline else start + offset))
        at += width + 1
    return f"{{{', '.join(items)}}}" if is_object else f"[{', '.join(items)}]"


def _sized(data: bytes, at: int) -> bytes:
    size = shift = 0
    while data[at] & 0x80:
        size, shift, at = size | (data[at] & 0x7F) << shift, shift + 7, at + 1
    return data[at + 1 : at + 1 + (size | data[at] << shift)]


def _double(number: float) -> str:
    exact = Decimal(repr(number)).normalize()
    if exact.adjusted() < -15 or (exact.adjusted() >= 15 and number.is_integer()):
        return f"{exact:e}".replace("+", "")
    return f"{exact:f}.0" if number.is_integer() else f"{exact:f}"


def _opaque(kind: int, data: bytes) -> str:
    if kind == _DECIMAL:
        return cells.decimal(data[0], data[1])(data, 2)[0]
    if kind == _VAR_STRING:
        return encode_basestring(data.decode())
    if kind not in (_TIMESTAMP, _DATE, _TIME, _DATETIME):
        return encode_basestring(f"base64:type{kind}:{base64.encodebytes(data).decode().rstrip()}")
    number = int.from_bytes(data, "little", signed=True)
    seconds, micros = divmod(abs(number), 1 << 24)
    text = "-" * (number < 0) + cells.clock_text(seconds) if kind == _TIME else cells.datetime_text(seconds)
    return f'"{text[:10]}"' if kind == _DATE else f'"{text}.{micros:06}"'
