"""The types as data. They compare with `==`, print as SQL, and go into a stored plan as JSON."""

from __future__ import annotations

from collections.abc import Callable
from typing import ClassVar, TypeAlias

import msgspec

from barnabas.sql.errors import SqlError

MAX_PRECISION = 1000


class Primitive(msgspec.Struct, frozen=True, tag="primitive"):
    kind: str

    def __str__(self) -> str:
        return self.kind


class DecimalType(msgspec.Struct, frozen=True, tag="decimal"):
    kind: ClassVar[str] = "DECIMAL"
    precision: int
    scale: int

    def __post_init__(self) -> None:
        if not 1 <= self.precision <= MAX_PRECISION:
            raise SqlError(f"The precision of {self} must be between 1 and {MAX_PRECISION}.")
        if not 0 <= self.scale <= self.precision:
            raise SqlError(f"The scale of {self} must be between 0 and its precision.")

    def __str__(self) -> str:
        return f"DECIMAL({self.precision}, {self.scale})"


class ArrayType(msgspec.Struct, frozen=True, tag="array"):
    kind: ClassVar[str] = "ARRAY"
    item: SqlType

    def __str__(self) -> str:
        return f"ARRAY<{self.item}>"


class MapType(msgspec.Struct, frozen=True, tag="map"):
    kind: ClassVar[str] = "MAP"
    key: SqlType
    value: SqlType

    def __str__(self) -> str:
        return f"MAP<{self.key}, {self.value}>"


class Field(msgspec.Struct, frozen=True):
    """A name with a type: a field of a struct, or a column of a row."""

    name: str
    type: SqlType

    def __str__(self) -> str:
        return f"`{self.name.replace('`', '``')}` {self.type}"


class StructType(msgspec.Struct, frozen=True, tag="struct"):
    kind: ClassVar[str] = "STRUCT"
    fields: tuple[Field, ...]

    def __post_init__(self) -> None:
        seen: set[str] = set()
        for field in self.fields:
            if field.name in seen:
                raise SqlError(f"A struct has two fields named {field.name}.")
            seen.add(field.name)

    def type_of(self, name: str) -> SqlType | None:
        return next((field.type for field in self.fields if field.name == name), None)

    def __str__(self) -> str:
        return f"STRUCT<{', '.join(map(str, self.fields))}>"


SqlType: TypeAlias = Primitive | DecimalType | ArrayType | MapType | StructType

BOOLEAN = Primitive("BOOLEAN")
INTEGER = Primitive("INTEGER")
BIGINT = Primitive("BIGINT")
DOUBLE = Primitive("DOUBLE")
STRING = Primitive("STRING")
BYTES = Primitive("BYTES")
TIME = Primitive("TIME")
DATE = Primitive("DATE")
TIMESTAMP = Primitive("TIMESTAMP")
NULL = Primitive("NULL")
"""The type of a bare NULL. It fits every other type, and no column has it."""

PRIMITIVES: dict[str, Primitive] = {
    **{each.kind: each for each in (BOOLEAN, INTEGER, BIGINT, DOUBLE, STRING, BYTES, TIME, DATE, TIMESTAMP)},
    "INT": INTEGER,
    "VARCHAR": STRING,
}
"""The types without parameters, by every name that a statement may use."""


def is_numeric(type: SqlType) -> bool:
    return type.kind in ("INTEGER", "BIGINT", "DECIMAL", "DOUBLE")


def is_compound(type: SqlType) -> bool:
    return isinstance(type, ArrayType | MapType | StructType)


def contains(type: SqlType, test: Callable[[SqlType], bool]) -> bool:
    """Says whether `test` holds for the type or for any type inside it."""
    if test(type):
        return True
    match type:
        case ArrayType(item):
            return contains(item, test)
        case MapType(key, value):
            return contains(key, test) or contains(value, test)
        case StructType(fields):
            return any(contains(field.type, test) for field in fields)
        case _:
            return False
