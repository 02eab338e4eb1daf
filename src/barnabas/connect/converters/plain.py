"""Converters for a single value: text, bytes, a number, a boolean, or a header."""

from __future__ import annotations

import struct
from typing import Any, ClassVar, Final

from barnabas.connect.api import Converter, SettingError, setting
from barnabas.connect.converters.settings import ConverterSettings
from barnabas.connect.data import DataError, Schema
from barnabas.connect.data.literals import read_literal, write_literal
from barnabas.connect.data.text import nearest_float32, plain_text

_STRING: Final = Schema("string", optional=True)
_BYTES: Final = Schema("bytes", optional=True)


class StringSettings(ConverterSettings):
    converter_encoding: str = setting("The character set of the text.", default="UTF-8")

    def check(self) -> None:
        try:
            "a".encode(self.converter_encoding)
        except (LookupError, ValueError):
            raise SettingError("converter.encoding", f"{self.converter_encoding} is not a character set") from None


class StringConverter(Converter[StringSettings]):
    """Writes any value as text, and reads text."""

    def encode(self, topic: str, schema: Schema | None, value: Any) -> bytes | None:
        if value is None:
            return None
        text = value if isinstance(value, str) else plain_text(value, schema)
        return _encode(text, self.settings.converter_encoding)

    def decode(self, topic: str, data: bytes | None) -> tuple[Schema | None, Any]:
        return _STRING, None if data is None else str(data, self.settings.converter_encoding, "replace")


class ByteArrayConverter(Converter[ConverterSettings]):
    """Passes bytes on as they are."""

    def encode(self, topic: str, schema: Schema | None, value: Any) -> bytes | None:
        if value is None or type(value) is bytes:
            return value
        if not isinstance(value, bytes | bytearray | memoryview):
            raise DataError(f"ByteArrayConverter writes only bytes, not a {type(value).__name__}")
        return bytes(value)

    def decode(self, topic: str, data: bytes | None) -> tuple[Schema | None, Any]:
        return _BYTES, data


class SimpleHeaderConverter(Converter[ConverterSettings]):
    """Writes headers as text, and guesses their types when it reads them. Bytes that are not UTF-8 stay bytes."""

    def encode(self, topic: str, schema: Schema | None, value: Any) -> bytes | None:
        return None if value is None else _encode(write_literal(value, schema), "UTF-8")

    def decode(self, topic: str, data: bytes | None) -> tuple[Schema | None, Any]:
        try:
            return (None, None) if data is None else read_literal(data.decode())
        except UnicodeDecodeError:
            return _BYTES, data


def _encode(text: str, encoding: str) -> bytes:
    try:
        return text.encode(encoding)
    except UnicodeError as error:
        raise DataError(f"the text cannot be written in {encoding}: {error}") from None


class _FixedWidthConverter(Converter[ConverterSettings]):
    schema: ClassVar[Schema]
    layout: ClassVar[struct.Struct]

    def encode(self, topic: str, schema: Schema | None, value: Any) -> bytes | None:
        if value is None:
            return None
        if isinstance(value, bool) != (self.schema.type == "boolean"):
            raise DataError(f"a {type(value).__name__} cannot be written as {self.schema.type}")
        try:
            return self.layout.pack(value)
        except (struct.error, OverflowError) as error:
            raise DataError(f"the value cannot be written as {self.schema.type}: {error}") from None

    def decode(self, topic: str, data: bytes | None) -> tuple[Schema | None, Any]:
        if data is None:
            return self.schema, None
        if len(data) != self.layout.size:
            raise DataError(f"{self.schema.type} needs {self.layout.size} bytes, but there are {len(data)}")
        (value,) = self.layout.unpack(data)
        return self.schema, nearest_float32(value) if self.schema.type == "float32" else value


class BooleanConverter(_FixedWidthConverter):
    """A boolean in one byte."""

    schema, layout = Schema("boolean", optional=True), struct.Struct("?")


class ShortConverter(_FixedWidthConverter):
    """An int16, big-endian."""

    schema, layout = Schema("int16", optional=True), struct.Struct(">h")


class IntegerConverter(_FixedWidthConverter):
    """An int32, big-endian."""

    schema, layout = Schema("int32", optional=True), struct.Struct(">i")


class LongConverter(_FixedWidthConverter):
    """An int64, big-endian."""

    schema, layout = Schema("int64", optional=True), struct.Struct(">q")


class FloatConverter(_FixedWidthConverter):
    """A float32, big-endian."""

    schema, layout = Schema("float32", optional=True), struct.Struct(">f")


class DoubleConverter(_FixedWidthConverter):
    """A float64, big-endian."""

    schema, layout = Schema("float64", optional=True), struct.Struct(">d")
