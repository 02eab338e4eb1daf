"""Reads the metrics that clients push (KIP-714): OpenTelemetry's `MetricsData`, in the format of Protocol Buffers.

A message is a list of fields. Each has a number and a value: an integer, 4 or 8 bytes, or a part of any length, which
may be a message itself. These messages matter here, with the numbers of their fields:

    MetricsData 1 ResourceMetrics 2 ScopeMetrics 2 Metric 1 name
                                                          5 Gauge or 7 Sum 1 NumberDataPoint

Clients send only gauges and sums. Histograms and all other fields are skipped. Pure.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from enum import Enum
from typing import Final, NamedTuple, TypeAlias

from barnabas.protocol.errors import MalformedMessage
from barnabas.protocol.types import Buffer

_DOUBLE: Final = struct.Struct("<d")
_MAX_VARINT_BYTES: Final = 10
_DELTA: Final = 1

_Value: TypeAlias = int | bytes | memoryview
"""An integer, 4 or 8 bytes, or a part."""


class Kind(Enum):
    """The meaning of a value."""

    GAUGE = "goes up and down"
    TOTAL = "the sum since the client's start"
    INCREASE = "added to the sum since the last push"


class Point(NamedTuple):
    """One value of a metric. A metric may have several, with different labels: for example one for each broker."""

    name: str
    labels: dict[str, str]
    kind: Kind
    value: float


def read_points(data: Buffer) -> Iterator[Point]:
    """All values in a `MetricsData`. Raises `MalformedMessage` if the data is invalid."""
    for resource in _parts(memoryview(data), 1):
        for scope in _parts(resource, 2):
            for metric in _parts(scope, 2):
                yield from _points(metric)


def _points(metric: memoryview) -> Iterator[Point]:
    name = next(map(_text, _parts(metric, 1)), "")
    for gauge in _parts(metric, 5):
        yield from _numbers(name, Kind.GAUGE, gauge)
    for total in _parts(metric, 7):
        temporality = [value for number, value in _fields(total) if number == 2]
        yield from _numbers(name, Kind.INCREASE if temporality == [_DELTA] else Kind.TOTAL, total)


def _numbers(name: str, kind: Kind, content: memoryview) -> Iterator[Point]:
    for point in _parts(content, 1):
        for number, value in _fields(point):
            if isinstance(value, bytes) and number in (4, 6):
                yield Point(name, dict(map(_label, _parts(point, 7))), kind, _number(value, is_integer=number == 6))


def _number(value: bytes, *, is_integer: bool) -> float:
    if len(value) != _DOUBLE.size:
        raise MalformedMessage("a number of 4 bytes, not 8", 0, "NumberDataPoint")
    if is_integer:
        return float(int.from_bytes(value, "little", signed=True))
    (number,) = _DOUBLE.unpack(value)
    return float(number)


def _label(attribute: memoryview) -> tuple[str, str]:
    """The key and value of a `KeyValue`. Lists and maps count as empty."""
    key = next(map(_text, _parts(attribute, 1)), "")
    for value in _parts(attribute, 2):
        for field in _fields(value):
            return key, _plain(*field)
    return key, ""


def _plain(number: int, value: _Value) -> str:
    """The text of an `AnyValue`."""
    if isinstance(value, memoryview):
        return _text(value) if number == 1 else ""
    if isinstance(value, bytes):
        return str(_number(value, is_integer=False))
    if number == 2:
        return "true" if value else "false"
    return str(value - (value >> 63 << 64))


def _text(part: memoryview) -> str:
    return str(part, "utf-8", "replace")


def _parts(message: memoryview, number: int) -> Iterator[memoryview]:
    """The parts with this number."""
    return (value for each, value in _fields(message) if each == number and isinstance(value, memoryview))


def _fields(message: memoryview) -> Iterator[tuple[int, _Value]]:
    """The numbers and values of a message, in their order."""
    position, end = 0, len(message)
    while position < end:
        key, position = _varint(message, position)
        value: _Value
        kind = key & 7
        if kind == 0:
            value, position = _varint(message, position)
        elif kind in (1, 5):
            size = 8 if kind == 1 else 4
            value, position = bytes(message[position : position + size]), position + size
        elif kind == 2:
            size, position = _varint(message, position)
            value, position = message[position : position + size], position + size
        else:
            raise MalformedMessage(f"a value of the unknown type {kind}", position, "MetricsData")
        if position > end:
            raise MalformedMessage(f"{position - end} bytes are missing", end, "MetricsData")
        yield key >> 3, value


def _varint(message: memoryview, position: int) -> tuple[int, int]:
    """An unsigned 64-bit integer, and the position after it."""
    value = 0
    for place, byte in enumerate(message[position : position + _MAX_VARINT_BYTES]):
        value |= (byte & 0x7F) << 7 * place
        if byte < 0x80:
            return value & 0xFFFF_FFFF_FFFF_FFFF, position + place + 1
    raise MalformedMessage("an integer does not end", position, "MetricsData")
