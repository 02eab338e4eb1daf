"""A field of a record, and what its value means."""

from __future__ import annotations

import json
import math
import re
from base64 import b64decode, urlsafe_b64decode
from collections.abc import Callable, Mapping
from datetime import date, time
from decimal import Decimal
from typing import Any, Final, NamedTuple

import msgspec
from msgspec.structs import replace

from barnabas.connect.changes.headers import SourceColumn
from barnabas.connect.changes.literals import array_items
from barnabas.connect.data import Schema
from barnabas.connect.data.logical import logical_type, meaning
from barnabas.schemas.times import SECOND, Infinity, Interval, Temporal

_DECODERS: Final[Mapping[str, Callable[[str], bytes]]] = {
    "hex": bytes.fromhex,
    "base64": b64decode,
    "base64-url-safe": urlsafe_b64decode,
}
_NOT_FINITE: Final = {"POSITIVE_INFINITY": "Infinity", "NEGATIVE_INFINITY": "-Infinity"}
_TEXTS: Final = ("text", "varchar", "bpchar")


class Bits(str):
    """Zeros and ones, the highest first."""

    __slots__ = ()


class Field(NamedTuple):
    schema: Schema | None
    value: Any
    source: SourceColumn | None = None
    text: str | None = None
    """PostgreSQL's text of the value, where `value` lacks a part of it."""
    is_plain: bool = False
    """Whether the record had no schema, so that `schema` comes from a header."""
    is_bare: bool = False
    """Whether records in its format may lack Debezium's names of types: plain JSON and Protobuf."""

    @property
    def is_float32(self) -> bool:
        return self.source_type == "float4" or (self.schema is not None and self.schema.type == "float32")

    @property
    def source_type(self) -> str:
        return "" if self.source is None else self.source.type

    @property
    def was_text(self) -> bool:
        """Then "007" is not the number 7."""
        return self.source_type in _TEXTS

    @property
    def has_padding_in_text(self) -> bool:
        return self.text is not None and self.source_type == "bpchar" and self.text.rstrip(" ") == self.value

    def item(self, value: Any = None, text: str | None = None) -> Field:
        source = self.source and replace(self.source, type=self.source.type.removesuffix("[]"))
        return Field(self.schema and self.schema.values, value, source, text, self.is_plain, self.is_bare)

    def meaning(self) -> Any:
        """As in `barnabas.schemas.logical`, but an array is a list of fields. Raises ValueError or DataError."""
        schema, value, source, text, _, _ = self
        if isinstance(value, list) and (text is None or (value and text[:1] == "{")):  # Protobuf has [] for null
            texts = [None] * len(value) if text is None else array_items(text)
            return [self.item(*each) for each in zip(value, texts, strict=True)]
        if text is not None:
            return _parsed(self.source_type, text)
        if value is None:
            return None
        if source is not None:
            if source.encoding in _DECODERS and isinstance(value, str):
                value = _DECODERS[source.encoding](value)
            if source.is_text and isinstance(value, bytes):
                return value.decode()
            if source.type in ("numeric", "money") and isinstance(value, str):
                return Decimal(_NOT_FINITE.get(value, value))
        found = meaning(schema, value)
        if isinstance(found, Temporal) and self.source_type == "timestamp":  # Kafka's Timestamp makes it an instant
            return Temporal("timestamp", found.nanos)
        return Bits(found) if isinstance(value, bytes) and isinstance(found, str) else found

    @property
    def kind(self) -> str | None:
        logical = logical_type(self.schema)
        return None if logical is None else logical.kind

    @property
    def family(self) -> str | None:
        logical = logical_type(self.schema)
        return None if logical is None else logical.family

    def as_json(self) -> str:
        return msgspec.json.encode(self._for_json()).decode()

    def _for_json(self) -> Any:
        """Times become ISO 8601, but Avro's counts stay. Decimals and the floats that JSON lacks become strings."""
        if (isinstance(self.value, date | time) or self.family == "Avro") and self.text is None:
            return self.value
        match found := self.meaning():
            case list():
                return [each._for_json() for each in found]
            case dict():
                of = self.schema
                return {n: Field(of and (of.values or of.fields.get(n)), v)._for_json() for n, v in found.items()}
            case Temporal() | Interval() | Infinity():
                return found.text()
            case float() if not math.isfinite(found):
                return json.dumps(found)
            case Bits():
                return str(found)
        return found


def _parsed(source_type: str, text: str) -> Any:
    match source_type:
        case "date" | "timestamp" | "timestamptz" | "interval" if text.endswith("infinity"):
            return Infinity(text)
        case "timestamptz" if text.endswith("Z"):
            return Temporal.parse("instant", text)
        case "numeric":
            return Decimal(text)
        case "interval":
            return Interval.parse(text)
        case "bit" | "varbit":
            return Bits(text)
        case "time" if span := re.fullmatch(r"(-?)(\d+)(:.*)", text):
            nanos = int(span[2]) * 3600 * SECOND + Temporal.parse("time", f"00{span[3]}").nanos
            return Temporal("time", -nanos if span[1] else nanos)
        case "time" | "timetz":
            return Temporal.parse("time" if source_type == "time" else "zoned_time", text)
    return text
