"""Reads the numbers, times and strings of a row image."""

from __future__ import annotations

import struct
import time
from collections.abc import Callable
from functools import lru_cache
from typing import Final, TypeAlias

from barnabas.connect.connectors.mysql.columns import Decode, float_text

Cell: TypeAlias = Callable[[bytes, int], tuple[str, int]]
"""Gives the text of the value at a place, and the next place."""

_DIGIT_BYTES: Final = (0, 1, 1, 2, 2, 3, 3, 4, 4, 4)
_number: Final = int.from_bytes


def fixed(size: int, decode: Decode) -> Cell:
    return lambda data, at: (decode(data[at : at + size]), at + size)


def integer(size: int, *, signed: bool) -> Cell:
    return lambda data, at: (str(_number(data[at : at + size], "little", signed=signed)), at + size)


def floating(size: int) -> Cell:
    unpack, text = struct.Struct("<f" if size == 4 else "<d").unpack_from, float_text if size == 4 else repr
    return lambda data, at: (text(unpack(data, at)[0]), at + size)


def prefixed(width: int, decode: Decode) -> Cell:
    def read(data: bytes, at: int) -> tuple[str, int]:
        start = at + width
        end = start + _number(data[at:start], "little")
        return decode(data[start:end]), end

    return read


def decimal(precision: int, scale: int) -> Cell:
    """Groups of up to nine digits. The first bit is set for a plus, and a minus inverts all bits."""
    whole = precision - scale
    counts = [each for each in (whole % 9, *[9] * (whole // 9 + scale // 9), scale % 9) if each]
    size = rest = sum(_DIGIT_BYTES[count] for count in counts)
    groups = [(10**count, 8 * (rest := rest - _DIGIT_BYTES[count]), 256 ** _DIGIT_BYTES[count] - 1) for count in counts]
    plus = 1 << 8 * size - 1

    def read(data: bytes, at: int) -> tuple[str, int]:
        raw, units = _number(data[at : at + size]), 0
        bits = raw ^ (plus if raw & plus else plus - 1)
        for factor, shift, mask in groups:
            units = units * factor + (bits >> shift & mask)
        digits = str(units).zfill(scale + 1)
        text = f"{digits[:-scale]}.{digits[-scale:]}" if scale else digits
        return text if raw & plus or not units else f"-{text}", at + size

    return read


def date(data: bytes, at: int) -> tuple[str, int]:
    bits = _number(data[at : at + 3], "little")
    return f"{bits >> 9:04}-{bits >> 5 & 15:02}-{bits & 31:02}", at + 3


def clock_text(bits: int) -> str:
    return f"{bits >> 12:02}:{bits >> 6 & 63:02}:{bits & 63:02}"


@lru_cache(256)
def datetime_text(bits: int) -> str:
    year, month = divmod(bits >> 22, 13)
    return f"{year:04}-{month:02}-{bits >> 17 & 31:02} {clock_text(bits & 0x1FFFF)}"


@lru_cache(256)
def _instant_text(seconds: int) -> str:
    return time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(seconds))


def temporal(kind: str, digits: int) -> Cell:
    """The seconds, and then a byte for each two digits. All but a timestamp count from the middle of their range."""
    forms: dict[str, tuple[int, Callable[[int], str], str]] = {
        "time": (3, clock_text, ""),
        "datetime": (5, datetime_text, ""),
        "timestamp": (4, _instant_text, "+00"),
    }
    (size, seconds_text, zone), extra = forms[kind], (digits + 1) // 2
    size, unit = size + extra, 256**extra
    middle = 0 if zone else 1 << 8 * size - 1

    def read(data: bytes, at: int) -> tuple[str, int]:
        number = _number(data[at : at + size]) - middle
        seconds, fraction = divmod(abs(number), unit)
        text = datetime_text(0) if zone and not number else seconds_text(seconds)
        if digits:
            text = f"{text}.{str(fraction).zfill(2 * extra)[:digits]}"
        return f"-{text}" if number < 0 else text + zone, at + size

    return read
