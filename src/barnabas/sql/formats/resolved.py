"""SQL's type for a node of a resolved schema, and the way from the node's values to those of a column."""

from __future__ import annotations

from functools import partial
from typing import Any, Final

from barnabas.runtime.logging import FieldWarning, get_logger
from barnabas.schemas.times import DAY, MILLI
from barnabas.schemas.tree import PRECISION, Node
from barnabas.sql import types
from barnabas.sql.dialect import Dialect
from barnabas.sql.errors import SqlError
from barnabas.sql.formats.conversions import Convert, from_unscaled
from barnabas.sql.types import ArrayType, DecimalType, Field, MapType, SqlType, StructType

PLAIN: Final[dict[str, SqlType]] = {
    **dict.fromkeys(("int8", "int16", "int32"), types.INTEGER),
    **dict.fromkeys(("float32", "float64"), types.DOUBLE),
    "int64": types.BIGINT,
    "boolean": types.BOOLEAN,
    "string": types.STRING,
    "bytes": types.BYTES,
}
_TIMES: Final = {"date": types.DATE, "time": types.TIME, "timestamp": types.TIMESTAMP, "instant": types.TIMESTAMP}
UNITS: Final = {"DATE": DAY, "TIME": MILLI, "TIMESTAMP": MILLI}
WHOLE_VALUE: Final = "the value"
"""In messages, the name of a column that is in no struct."""
_USUAL_PRECISION: Final = 64
_log: Final = get_logger(__name__)


def sql_type(node: Node) -> SqlType | None:
    """None if SQL has no such type. As in ksqlDB, Debezium's times and those finer than SQL's stay numbers."""
    if node.type == "cycle":
        raise ValueError(f"{node.name} contains itself")
    if node.type in ("struct", "union"):
        parts = ((name.rpartition(".")[2] if node.type == "union" else name, it) for name, it in node.fields.items())
        return StructType(tuple(Field(name, type) for name, part in parts if (type := sql_type(part))))
    if node.values is not None:
        inner = sql_type(node.values)
        return inner and (MapType(types.STRING, inner) if node.keys else ArrayType(inner))
    if (scale := node.scale) is not None:
        try:
            precision = int(str(node.parameters.get(PRECISION) or _USUAL_PRECISION))
            return DecimalType(precision - min(scale, 0), max(scale, 0))
        except (SqlError, ValueError):
            return None
    logical = node.logical
    if logical and logical.family != "Debezium" and (logical.unit >= MILLI or logical.family == "Protobuf"):
        return _TIMES.get(logical.kind)
    return PLAIN.get(node.type)


def interpreter(node: Node, type: SqlType, column: str, dialect: Dialect) -> Convert | None:
    """What gives a logical type's number or bytes the form of a column's type. None if they have it already."""
    if (scale := node.scale) is not None and type != types.BYTES:
        return partial(from_unscaled, scale=scale)
    if node.logical is None or node.logical.kind not in _TIMES or node.logical.base not in ("int32", "int64"):
        return None
    unit = node.logical.unit
    wanted = UNITS.get(type.kind, unit)
    return None if unit == wanted else in_unit(unit, wanted, column, dialect)


def in_unit(unit: int, wanted: int, column: str, dialect: Dialect) -> Convert:
    """It cuts what is finer than a millisecond, since no SQL type holds that."""
    warn = FieldWarning(_log, "a time is finer than its SQL type, and is cut")

    def convert(count: int) -> int:
        whole, rest = divmod(count * unit, wanted)
        if rest and wanted == DAY and dialect.reads_exactly:
            raise ValueError(f"{count} has a time of day, which DATE cannot hold. Declare {column} as TIMESTAMP")
        if rest:
            warn(column)
        return whole

    return convert


def as_signed(column: str) -> Convert:
    def convert(number: int) -> int:
        if number >> 63:
            raise ValueError(f"{column}: the number does not fit both uint64 and BIGINT; declare it as DECIMAL(20, 0)")
        return number

    return convert


def unchanged(value: Any) -> Any:
    return value


def or_null(convert: Convert) -> Convert:
    return lambda value: None if value is None else convert(value)
