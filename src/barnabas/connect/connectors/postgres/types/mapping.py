"""Chooses the codec for each of PostgreSQL's types."""

from __future__ import annotations

import json
import struct
from collections.abc import Mapping
from typing import Any, Final

from barnabas.connect.changes.literals import array_items, hstore_pairs
from barnabas.connect.connectors.capture import decimals, times
from barnabas.connect.connectors.capture.codec import POINT, Codec, ColumnType, binary_codec, enum_codec, named
from barnabas.connect.connectors.postgres.settings import PostgresSettings
from barnabas.connect.data import Schema

_TEXTS: Final = (
    *("text", "varchar", "bpchar", "char", "name", "citext", "isbn"),
    *("inet", "cidr", "macaddr", "macaddr8"),
    *("int4range", "int8range", "numrange", "daterange", "tsrange", "tstzrange"),
)
_NAMED_TEXTS: Final = {
    "json": "Json",
    "jsonb": "Json",
    "ltree": "Ltree",
    "tsvector": "Tsvector",
    "uuid": "Uuid",
    "xml": "Xml",
}


def _point(text: str) -> dict[str, Any]:
    x, y = map(float, text[1:-1].split(","))
    return {"x": x, "y": y, "wkb": struct.pack("<BIdd", 1, 1, x, y), "srid": None}


_FIXED: Final[Mapping[str, Codec]] = {
    "bool": Codec(Schema("boolean"), lambda text: text == "t", False),
    "int2": Codec(Schema("int16"), int, 0),
    "int4": Codec(Schema("int32"), int, 0),
    "int8": Codec(Schema("int64"), int, 0),
    "oid": Codec(Schema("int64"), int, 0),
    "float4": Codec(Schema("float32"), float, 0.0),
    "float8": Codec(Schema("float64"), float, 0.0),
    "point": Codec(POINT, _point, _point("(0,0)")),
    "timetz": times.zoned_time_codec(),
    **{name: Codec(Schema("string"), str, "") for name in _TEXTS},
    **{name: Codec(named("string", f"data.{meaning}"), str, "") for name, meaning in _NAMED_TEXTS.items()},
}
"""The types that no setting and no modifier affects."""


def codec_for(kind: ColumnType, settings: PostgresSettings) -> Codec | None:
    """None if the type is unknown, and the settings leave such columns out."""
    if is_text(kind, settings):
        return _FIXED["text"]
    codec = _known(kind, settings)
    if codec is None and settings.include_unknown_datatypes:
        return binary_codec(settings, str.encode)
    return codec


def is_binary(kind: ColumnType, settings: PostgresSettings) -> bool:
    """Whether `binary.handling.mode` gives the form of the type, or of its items."""
    item = kind.item or kind
    return not is_text(kind, settings) and (item.name == "bytea" or _known(item, settings) is None)


def is_text(kind: ColumnType, settings: PostgresSettings) -> bool:
    """As in `Dialect`."""
    is_unknown = kind.is_nested or _known(kind.item or kind, settings) is None
    return is_unknown and settings.include_unknown_datatypes is None


def _known(kind: ColumnType, settings: PostgresSettings) -> Codec | None:
    digits = 6 if kind.modifier < 0 else kind.modifier
    match kind.name:
        case "numeric":
            return decimals.numeric_codec(settings.decimal_handling_mode, kind)
        case "money":
            return decimals.money_codec(settings.decimal_handling_mode, kind, settings.money_fraction_digits)
        case "date":
            return times.date_codec(settings.time_precision_mode)
        case "time":
            return times.time_codec(settings.time_precision_mode, digits)
        case "timestamp":
            return times.timestamp_codec(settings.time_precision_mode, digits)
        case "timestamptz":
            return times.zoned_timestamp_codec(digits)
        case "interval":
            return times.interval_codec(settings.interval_handling_mode)
        case "bytea":
            return binary_codec(settings, lambda text: bytes.fromhex(text[2:]))
        case "bit" | "varbit":
            return _bits(kind.modifier)
        case "hstore":
            return _hstore(settings.hstore_handling_mode)
        case "enum":
            return enum_codec(kind.labels)
        case "array" if kind.item is not None:
            item = codec_for(kind.item, settings)
            return item and _array(item)
    return _FIXED.get(kind.name)


def _bits(length: int) -> Codec:
    def parse(text: str) -> bytes:
        number = int(text or "0", 2)
        return number.to_bytes((number.bit_length() + 7) // 8, "little")

    if length == 1:
        return Codec(Schema("boolean"), lambda text: text == "1", False)
    return Codec(named("bytes", "data.Bits", parameters={"length": str(length % 2**31)}), parse, b"")


def _hstore(mode: str) -> Codec:
    def as_json(text: str) -> str:
        return json.dumps(hstore_pairs(text), separators=(",", ":"), ensure_ascii=False)

    if mode == "map":
        return Codec(Schema.map(Schema("string"), Schema("string", optional=True)), hstore_pairs, {})
    return Codec(named("string", "data.Json"), as_json, "{}")


def _array(item: Codec) -> Codec:
    def parse(text: str) -> list[Any]:
        return [None if each is None else item.parse(each) for each in array_items(text)]

    return Codec(Schema.array(item.schema.replace(optional=True)), parse, [])
