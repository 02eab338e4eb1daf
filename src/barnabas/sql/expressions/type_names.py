"""Turns the name of a type, as a statement has it, into the type."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from barnabas.sql.errors import Position, SqlError, did_you_mean
from barnabas.sql.language.expressions import ArrayOf, MapOf, NamedType, StructOf, TypeName
from barnabas.sql.types import PRIMITIVES, ArrayType, DecimalType, Field, MapType, SqlType, StructType, is_compound

_MAX_PARTS: Final = 10_000
_DEEPEST: Final = 100
_STANDARD: Final = {"TEXT": "STRING", "NUMERIC": "DECIMAL", "FLOAT": "DOUBLE", "FLOAT8": "DOUBLE", "BOOL": "BOOLEAN"}
"""CREATE TYPE may give these names another meaning."""


def resolve_type(name: TypeName) -> SqlType:
    """Raises SqlError for a type that does not exist. Names from CREATE TYPE must have been spelled out."""
    try:
        return _resolved(name)
    except SqlError as error:
        raise SqlError(error.message, error.position or name.position) from None


def _resolved(name: TypeName) -> SqlType:
    match name:
        case ArrayOf():
            return ArrayType(resolve_type(name.item))
        case MapOf():
            return map_type(resolve_type(name.key), resolve_type(name.value))
        case StructOf():
            return StructType(tuple(Field(field, resolve_type(type)) for field, type in name.fields))
        case NamedType(word, parameters) if word in _STANDARD:
            return _resolved(NamedType(_STANDARD[word], parameters))
        case NamedType("DECIMAL", (precision, scale)):
            return DecimalType(precision, scale)
        case NamedType("DECIMAL"):
            raise SqlError("DECIMAL needs a precision and a scale, as in DECIMAL(10, 2).")
        case NamedType(word):
            if word not in PRIMITIVES:
                raise SqlError(f"There is no type {word}.{did_you_mean(word, [*PRIMITIVES, 'DECIMAL'])}")
            return PRIMITIVES[word]


def map_type(key: SqlType, value: SqlType) -> MapType:
    if is_compound(key):
        raise SqlError(f"The keys of a map cannot be {key}.")
    return MapType(key, value)


def check_type_size(whole: TypeName | SqlType, custom: Mapping[str, SqlType], position: Position | None) -> None:
    """The parser's limits do not cover types made of other types, which can double with every statement or lambda."""
    waiting: list[tuple[TypeName | SqlType, int]] = [(whole, 1)]
    for _ in range(_MAX_PARTS):
        if not waiting:
            return
        part, depth = waiting.pop()
        if depth > _DEEPEST:
            break
        match part:
            case NamedType(word) if word in custom:
                waiting.append((custom[word], depth))
            case ArrayOf(inner) | ArrayType(inner):
                waiting.append((inner, depth + 1))
            case MapOf(key, value) | MapType(key, value):
                waiting += [(key, depth + 1), (value, depth + 1)]
            case StructOf(pairs):
                waiting += [(type, depth + 1) for _, type in pairs]
            case StructType(fields):
                waiting += [(field.type, depth + 1) for field in fields]
    raise SqlError(f"A type must have fewer than {_MAX_PARTS} parts, and at most {_DEEPEST} levels.", position)
