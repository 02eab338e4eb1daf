"""Prints records as Kafka's DefaultMessageFormatter does."""

from __future__ import annotations

import struct
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from typing import Final

from barnabas.cli.failures import CommandError, UsageError
from barnabas.cli.kafka_tools.properties import switch
from barnabas.client.consumer.fetcher import ConsumerRecord
from barnabas.java.numbers import double_text

_COLUMNS: Final = ("print.timestamp", "print.partition", "print.offset", "print.headers", "print.key", "print.value")
_NEVER: Final = ("print.epoch", "print.delivery")
_TEXTS: Final[Mapping[str, str]] = {
    "key.separator": "\t",
    "line.separator": "\n",
    "headers.separator": ",",
    "null.literal": "null",
}
_PARTS: Final = ("key.deserializer", "value.deserializer", "headers.deserializer")
_PACKAGE: Final = "org.apache.kafka.common.serialization."


def _whole(form: str, data: bytes) -> bytes:
    return b"%d" % struct.unpack(form, data)[0]


def _real(form: str, data: bytes) -> bytes:
    """With the fewest digits that give the same number again."""
    [number] = struct.unpack(form, data)
    if special := {"nan": b"NaN", "inf": b"Infinity", "-inf": b"-Infinity"}.get(repr(number)):
        return special
    shorter = (float(f"{number:.{digits}g}") for digits in range(1, 10) if form == ">f" and abs(number) < 3e38)
    return double_text(next((each for each in shorter if struct.pack(form, each) == data), number)).encode()


def _string(data: bytes) -> bytes:
    return data.decode(errors="replace").encode()


_DESERIALIZERS: Final[Mapping[str, Callable[[bytes], bytes]]] = {
    "StringDeserializer": _string,
    "UUIDDeserializer": _string,
    "ByteArrayDeserializer": bytes,
    "ShortDeserializer": partial(_whole, ">h"),
    "IntegerDeserializer": partial(_whole, ">i"),
    "LongDeserializer": partial(_whole, ">q"),
    "FloatDeserializer": partial(_real, ">f"),
    "DoubleDeserializer": partial(_real, ">d"),
}


class Printer:
    """Formats records as lines, following the properties of Kafka's formatter."""

    def __init__(self, properties: Mapping[str, str]) -> None:
        for name in properties:
            if name not in (*_COLUMNS, *_TEXTS, *_PARTS) and (name not in _NEVER or switch(properties, name)):
                raise UsageError(f"--formatter-property {name} is not supported")
        self._columns: Final = [name for name in _COLUMNS if switch(properties, name, default=name == "print.value")]
        texts = (properties.get(name, default).encode() for name, default in _TEXTS.items())
        self._separator, self._end, self._between_headers, self._null = texts
        self._key, self._value, self._header_value = (_deserializer(properties.get(name)) for name in _PARTS)

    def line(self, record: ConsumerRecord) -> bytes:
        """The record with the text that separates it from the next one. CommandError if it cannot be deserialized."""
        try:
            return self._separator.join(self._cells(record)) + self._end
        except struct.error as error:
            where = f"{record.topic}-{record.partition} at offset {record.offset}"
            raise CommandError(f"the record in {where} does not fit its deserializer: {error}") from None

    def _cells(self, record: ConsumerRecord) -> Iterator[bytes]:
        for column in self._columns:
            match column:
                case "print.timestamp":
                    kind = record.timestamp_type.encode()
                    yield b"%b:%d" % (kind, record.timestamp) if record.timestamp >= 0 else b"NO_TIMESTAMP"
                case "print.partition":
                    yield b"Partition:%d" % record.partition
                case "print.offset":
                    yield b"Offset:%d" % record.offset
                case "print.headers":
                    yield self._between_headers.join(map(self._header, record.headers)) or b"NO_HEADERS"
                case "print.key":
                    yield self._text(record.key, self._key)
                case _:
                    yield self._text(record.value, self._value)

    def _header(self, header: tuple[str, bytes | None]) -> bytes:
        name, value = header
        return name.encode() + b":" + self._text(value, self._header_value)

    def _text(self, part: bytes | None, deserialize: Callable[[bytes], bytes]) -> bytes:
        return self._null if part is None else deserialize(part)


def _deserializer(name: str | None) -> Callable[[bytes], bytes]:
    found = bytes if not name else _DESERIALIZERS.get(name.strip().removeprefix(_PACKAGE))
    if found is None:
        raise UsageError(f"the deserializer {name} is not supported; these are: {', '.join(_DESERIALIZERS)}")
    return found
