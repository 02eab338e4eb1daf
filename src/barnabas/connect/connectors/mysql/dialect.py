"""MySQL's types in Debezium's forms."""

from __future__ import annotations

import re
import struct
from collections.abc import Callable
from datetime import date
from decimal import Decimal
from typing import Any, Final

from msgspec.structs import replace

from barnabas.connect.api import FatalError
from barnabas.connect.connectors.capture import decimals, times
from barnabas.connect.connectors.capture.codec import POINT, Codec, ColumnType, binary_codec, enum_codec, named
from barnabas.connect.connectors.capture.definitions import Column
from barnabas.connect.connectors.capture.dialect import Dialect
from barnabas.connect.connectors.capture.schemas import INT64, OPTIONAL_INT64, OPTIONAL_STRING, STRING, source_schema
from barnabas.connect.connectors.mysql.columns import INTEGERS, Stored, float_text
from barnabas.connect.connectors.mysql.settings import MysqlSettings
from barnabas.connect.data import Schema

_SOURCE: Final = {
    "table": OPTIONAL_STRING,
    "server_id": INT64,
    "gtid": OPTIONAL_STRING,
    "file": STRING,
    "pos": INT64,
    "row": Schema("int32"),
    "thread": OPTIONAL_INT64,
    "query": OPTIONAL_STRING,
}
_GEOMETRY: Final = Schema.struct(
    {
        "wkb": Schema("bytes"),
        "srid": Schema("int32", optional=True),
        "extensions": Schema.map(STRING, STRING, optional=True),
    },
    name="io.debezium.data.geometry.Geometry",
    version=2,
    doc="Geometry",
)
_NEAREST: Final = {
    **dict.fromkeys(("tinyint", "tinyint unsigned", "smallint"), "int2"),
    **dict.fromkeys(("smallint unsigned", "mediumint", "mediumint unsigned", "int", "year"), "int4"),
    **dict.fromkeys(("int unsigned", "bigint", "bigint unsigned"), "int8"),
    **dict.fromkeys(("binary", "varbinary", "blob"), "bytea"),
    **dict.fromkeys(("set", "inet4", "inet6"), "text"),
    "float": "float4",
    "double": "float8",
    "decimal": "numeric",
    "char": "varchar",
    "datetime": "timestamp",
    "timestamp": "timestamptz",
}
"""PostgreSQL's names, where they differ."""


class _Unsigned(ColumnType, frozen=True):
    """A bigint unsigned in a field that holds only half of its values."""

    column: str = ""

    def parse(self, text: str) -> int:
        if (number := int(text)) >= 2**63:
            raise FatalError(f"a value of {self.column} is too large; set bigint.unsigned.handling.mode=precise")
        return number


def column_type(column: Stored, table: str, settings: MysqlSettings) -> ColumnType:
    native = column.type + " unsigned" * column.is_unsigned
    name = _NEAREST.get(native, native)
    if native == "bigint unsigned":
        if settings.bigint_unsigned_handling_mode == "long":
            return _Unsigned(name, native=native, column=f"{table}.{column.name}")
        name, column = "numeric", replace(column, length=20)
    modifiers = {
        "numeric": (column.length << 16 | column.scale) + 4,
        "varchar": column.length + 4,
        "bit": column.length,
    }
    modifier = column.scale if name.startswith("time") else modifiers.get(name, -1)
    return ColumnType(name, modifier, labels=column.labels, native=native)


def constant_text(column: Stored, default: str | None) -> str | None:
    """The text that rows get from a default. None unless the server takes the constant just as it is written."""
    if default is None or not default.startswith("'"):
        return None
    text, day, clock = default[1:], r"\d{4}-\d\d-\d\d", r"\d\d:\d\d:\d\d"
    fraction = rf"(\.\d{{0,{column.scale}}})?"
    forms: dict[str, tuple[str, Callable[[str], str]]] = {
        **dict.fromkeys(INTEGERS, (r"-?\d+", str)),
        **dict.fromkeys(("varchar", "text"), (r"(?s)(?!b').*", str)),
        **dict.fromkeys(("enum", "set"), ("|".join(map(re.escape, ("", *column.labels))), str)),
        "char": (r"(?s)(?!b').*", lambda text: text.rstrip(" ")),
        "year": (r"\d{4}", str),
        "float": (r"-?\d+(\.\d+)?", lambda text: float_text(float(text))),
        "double": (r"-?\d+(\.\d+)?", str),
        "decimal": (rf"-?\d+{fraction}", lambda text: f"{Decimal(text):.{column.scale}f}"),
        "bit": (r"b'[01]+'", lambda text: f"{int(text[2:-1], 2):0{column.length}b}"),
        "date": (day, str),
        "time": (clock + fraction, str),
        "datetime": (f"{day} {clock}{fraction}", str),
        "timestamp": (f"{day} {clock}{fraction}", lambda text: f"{text}+00"),
    }
    if column.type == "set" and text == ",".join(each for each in column.labels if each in text.split(",")):
        return text
    pattern, spell = forms.get(column.type, ("(?!)", str))
    return spell(text) if re.fullmatch(pattern, text) else None


def _bytes(text: str) -> bytes:
    return bytes.fromhex(text[2:])


def _shape(text: str) -> dict[str, Any]:
    if not (data := _bytes(text)):
        raise ValueError("the geometry has no bytes")
    return {"wkb": data[4:], "srid": int.from_bytes(data[:4], "little", signed=True) or None}


def _point(text: str) -> dict[str, Any]:
    shape = _shape(text)
    x, y = struct.unpack_from("<dd" if shape["wkb"][0] else ">dd", shape["wkb"], 5)
    return {"x": x, "y": y, **shape}


def _vector(text: str) -> list[float]:
    return [float(float_text(each)) for [each] in struct.iter_unpack("<f", _bytes(text))]


_OWN: Final = {
    "tinyint": Codec(Schema("int8"), int, 0),
    "year": Codec(named("int32", "time.Year"), int, 0),
    "json": Codec(named("string", "data.Json"), str, ""),
    "uuid": Codec(named("string", "data.Uuid"), str, ""),
    "point": Codec(POINT, _point, None),
    "geometry": Codec(_GEOMETRY, lambda text: _shape(text) | {"extensions": None}, None),
    "vector": Codec(named("array", "data.FloatVector", values=Schema("float32")), _vector, []),
}
_PLAIN: Final = {
    "int2": Codec(Schema("int16"), int, 0),
    "int4": Codec(Schema("int32"), int, 0),
    "int8": Codec(INT64, int, 0),
    "float4": Codec(Schema("float32"), float, 0.0),
    "float8": Codec(Schema("float64"), float, 0.0),
}


class MysqlDialect(Dialect):
    name = "mysql"
    source_schema = source_schema(name, _SOURCE)

    def __init__(self, settings: MysqlSettings) -> None:
        self._settings: Final = settings

    def codec(self, kind: ColumnType) -> Codec:
        settings, mode = self._settings, self._settings.time_precision_mode
        match kind.native:
            case "bigint unsigned":
                return (
                    Codec(INT64, kind.parse, 0)
                    if isinstance(kind, _Unsigned)
                    else decimals.numeric_codec("precise", kind)
                )
            case "decimal":
                return decimals.numeric_codec(settings.decimal_handling_mode, kind)
            case "date":
                return _of_real_days(times.date_codec(mode))
            case "time":
                return _signed(times.time_codec(mode, kind.modifier))
            case "datetime":
                return _of_real_days(times.timestamp_codec(mode, kind.modifier))
            case "timestamp":
                return _of_real_days(times.zoned_timestamp_codec(kind.modifier))
            case "binary" | "varbinary" | "blob":
                return binary_codec(settings, _bytes)
            case "bit":
                return _bits(kind.modifier)
            case "enum":
                return enum_codec(kind.labels)
            case "set":
                return Codec(named("string", "data.EnumSet", parameters={"allowed": ",".join(kind.labels)}), str, "")
        return _OWN.get(kind.native) or _PLAIN.get(kind.name) or Codec(STRING, str, "")

    def default(self, column: Column, codec: Codec) -> Any:
        text = column.default or ""
        if column.type.name.startswith("timestamp") and text.lower().startswith("(current_timestamp"):
            return codec.zero
        try:
            return codec.parse(text[1:]) if text.startswith("'") else None
        except (ValueError, FatalError):
            return None  # such as a zero date

    def is_binary(self, kind: ColumnType) -> bool:
        return kind.name == "bytea"

    def loss_test(self, kind: ColumnType) -> None:
        return None


class MariadbDialect(MysqlDialect):
    name = "mariadb"
    source_schema = source_schema(name, _SOURCE)


def _bits(length: int) -> Codec:
    if length == 1:
        return Codec(Schema("boolean"), lambda text: text == "1", False)
    schema = named("bytes", "data.Bits", parameters={"length": str(length)})
    return Codec(schema, lambda text: int(text, 2).to_bytes((length + 7) // 8, "little"), b"")


def _of_real_days(codec: Codec) -> Codec:
    """A codec that makes numbers refuses a zero date by itself."""

    def parse(text: str) -> Any:
        date.fromisoformat(text[:10])
        return codec.parse(text)

    return replace(codec, parse=parse) if codec.schema.type == "string" else codec


def _signed(codec: Codec) -> Codec:
    """A time is a duration of up to 839 hours, in either direction."""

    def duration(text: str) -> Any:
        return -codec.parse(text[1:]) if text[0] == "-" else codec.parse(text)

    def time_of_day(text: str) -> Any:
        if text[2] != ":" or text >= "24":
            raise ValueError("a time lies outside a day; use time.precision.mode=adaptive_time_microseconds")
        return codec.parse(text)

    return replace(codec, parse=duration if codec.schema.type == "int64" else time_of_day)
