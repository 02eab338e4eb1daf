"""Which columns a schema has, and in which unit it counts the times that SQL reads as numbers."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any, Final, TypeAlias

from barnabas.schemas.logical import LAST_COUNT, TEMPORAL, Logical
from barnabas.schemas.times import DAY, MICRO, MILLI, NANO
from barnabas.schemas.tree import Node
from barnabas.sql.formats.conversions import RANGES, Convert, matching
from barnabas.sql.formats.format import Row, identifier
from barnabas.sql.types import ArrayType, Field, MapType, SqlType, StructType

Path: TypeAlias = tuple[str, ...]
"""A column's name, and then those of struct fields. Arrays and maps add nothing."""
Units: TypeAlias = tuple[tuple[Path, int], ...]
Layout: TypeAlias = dict[Path, int]
"""The nanoseconds in a step of each number, or 0 if it is no time."""

UNIT_NAMES: Final = {DAY: "days", MILLI: "milliseconds", MICRO: "microseconds", NANO: "nanoseconds"}
VANISHED: Final = "is NULL, because the records no longer have it. If it was renamed, declare its new name"
AS_TIME: Final = "Declare it as TIMESTAMP or TIME"
_COUNTS: Final = ("INTEGER", "BIGINT", "DOUBLE", "DECIMAL", "STRING")


def unit_of(logical: Logical | None) -> int:
    return logical.unit if logical and logical.kind in TEMPORAL and logical.base.startswith("int") else 0


def mixed(unit: int, before: int, cure: str = AS_TIME) -> str:
    return f"now counts {UNIT_NAMES[unit]}, but earlier records count {UNIT_NAMES[before]}. {cure}"


def paths_in(node: Node, type: SqlType, path: Path = ()) -> Iterator[tuple[Path, int]]:
    if isinstance(type, ArrayType | MapType) and node.values:
        yield from paths_in(node.values, type.item if isinstance(type, ArrayType) else type.value, path)
    else:
        yield path, unit_of(node.logical) if type.kind in _COUNTS else 0
        for field in type.fields if isinstance(type, StructType) else ():
            if name := matching(field.name, node.fields) or matching(identifier(field.name), node.fields):
                yield from paths_in(node.fields[name], field.type, (*path, field.name))


def innermost(type: SqlType) -> SqlType:
    match type:
        case ArrayType(inner) | MapType(_, inner):
            return innermost(inner)
        case _:
            return type


def types_in(fields: Sequence[Field], path: Path = ()) -> Iterator[tuple[Path, SqlType]]:
    for field in fields:
        yield (*path, field.name), field.type
        if isinstance(inner := innermost(field.type), StructType):
            yield from types_in(inner.fields, (*path, field.name))


def rescaled(row: Row, columns: Sequence[Field], steps: dict[Path, tuple[int, int]], *, cuts: bool) -> Row:
    """`steps` has the unit that a number has, and the one that it gets. Raises ValueError."""
    struct, type = {it.name: value for it, value in zip(columns, row, strict=True)}, StructType(tuple(columns))
    for path, (unit, wanted) in steps.items():
        struct = _changed(struct, type, path, _scaler(path, unit, wanted, cuts))
    return tuple(struct.values())


def _scaler(path: Path, unit: int, wanted: int, cuts: bool) -> Convert:
    def convert(count: int) -> int:
        if abs(count) >= LAST_COUNT:
            return count
        whole, rest = divmod(count * unit, wanted)
        if (rest and not cuts) or whole not in RANGES["BIGINT"]:
            raise ValueError(f"{'->'.join(path)} does not fit into {UNIT_NAMES[wanted]}; drop and declare its source")
        return whole

    return convert


def _changed(value: Any, type: SqlType | None, path: Path, convert: Convert) -> Any:
    match type:
        case _ if value is None:
            return None
        case ArrayType(inner):
            return [_changed(each, inner, path, convert) for each in value]
        case MapType(_, inner):
            return {key: _changed(each, inner, path, convert) for key, each in value.items()}
        case StructType():
            return value | {path[0]: _changed(value[path[0]], type.type_of(path[0]), path[1:], convert)}
        case _:
            return convert(value)
