"""Brings several expressions to one type. Literals convert more freely than other values, also inside constructors."""

from __future__ import annotations

from collections.abc import Sequence
from decimal import Decimal
from typing import Any

from barnabas.sql.dialect import Dialect
from barnabas.sql.errors import EvaluationError, SqlError
from barnabas.sql.expressions.emitter import Code, Emitter
from barnabas.sql.expressions.type_names import map_type
from barnabas.sql.types import (
    BIGINT,
    BOOLEAN,
    BYTES,
    DATE,
    DOUBLE,
    INTEGER,
    NULL,
    STRING,
    TIME,
    TIMESTAMP,
    ArrayType,
    DecimalType,
    Field,
    MapType,
    SqlType,
    StructType,
    is_compound,
    is_numeric,
    text,
)
from barnabas.sql.types.casts import caster, exact_decimal, unchanged
from barnabas.sql.types.coercion import common_type, widens_to
from barnabas.sql.types.decimals import fitter, type_of_decimal

TIMES = (DATE, TIME, TIMESTAMP)


def type_of_integer(value: int) -> SqlType:
    return INTEGER if -(2**31) <= value < 2**31 else BIGINT


def literal_as(value: Any, source: SqlType, target: SqlType, dialect: Dialect) -> Any:
    """Converts a value that is known before any row is. Raises SqlError unless that loses nothing."""
    try:
        if value is None or source == target:
            return value
        if source == STRING and target == BOOLEAN:
            return text.parse_boolean(value)
        if (source == STRING or is_numeric(source)) and is_numeric(target) and target != DOUBLE:
            read: Any = text.parse_decimal if source == STRING else exact_decimal if source == DOUBLE else Decimal
            return _exactly(read(value), target)
        if source == STRING or (target == STRING and not is_compound(source)) or widens_to(source, target):
            return caster(source, target, dialect)(value)
    except EvaluationError as error:
        raise SqlError(f"{error}.") from None
    raise SqlError(f"It has the type {source}, which does not convert to {target} without a CAST.")


def _exactly(number: Decimal, target: SqlType) -> Decimal | int:
    if isinstance(target, DecimalType):
        return fitter(target, rounding=False)(number)
    end = 2**31 if target == INTEGER else 2**63
    if not -end <= number < end or number != int(number):
        raise EvaluationError(f"{number:.40} does not fit into {target}")
    return int(number)


def list_type(codes: Sequence[Code], first: SqlType = NULL) -> SqlType:
    """The type that all can take. The first that is not NULL decides of what kind it is."""
    for code in codes:
        first = _widened(first, code)
    return first


def _widened(current: SqlType, code: Code) -> SqlType:
    type, parts = code.type, code.parts
    if parts is not None and current.kind == type.kind:
        match current, type:
            case ArrayType(), _:
                return ArrayType(list_type(parts, current.item))
            case MapType(), _:
                return map_type(list_type(parts[::2], current.key), list_type(parts[1::2], current.value))
            case StructType(), StructType():
                types = {field.name: field.type for field in current.fields}
                for field, part in zip(type.fields, parts, strict=True):
                    types[field.name] = _widened(types.get(field.name, NULL), part)
                return StructType(tuple(map(Field, types, types.values())))
    if code.is_literal and (current == STRING or (type == STRING and current in (BOOLEAN, BYTES, DOUBLE, *TIMES))):
        return current
    if code.is_literal and type == STRING and is_numeric(current):
        type = _type_of_number(code.value)
    common = common_type(current, type)
    if common is None:
        raise SqlError(f"The values must have one type, but {type} follows {current}. Use CAST.")
    return common


def _type_of_number(written: str) -> SqlType:
    try:
        number = text.parse_decimal(written)
    except EvaluationError as error:
        raise SqlError(f"{error}.") from None
    is_integer = written.strip().lstrip("+-").isdigit() and -(2**63) <= number < 2**63
    return type_of_integer(int(number)) if is_integer else type_of_decimal(number)


def converted(out: Emitter, code: Code, target: SqlType) -> Code:
    """The value in a type that `list_type` or `common_type` chose for it. This adds no lines."""
    if code.type == target:
        return code
    if code.is_literal:
        return out.literal(target, literal_as(code.value, code.type, target, out.dialect))
    if code.parts is not None:
        return constructed(out, target, code.parts, code.type)
    convert = caster(code.type, target, out.dialect)
    return Code(target, code.text, code.guards) if convert is unchanged else out.apply(target, convert, code)


def constructed(out: Emitter, type: SqlType, parts: Sequence[Code], written: SqlType) -> Code:
    """An array, map or struct of this type. For a struct, `written` names the parts."""

    def part(code: Code, target: SqlType) -> str:
        return converted(out, code, target).nullable

    match type, written:
        case ArrayType(), _:
            source = f"[{', '.join(part(item, type.item) for item in parts)}]"
        case MapType(), _:
            entries = zip(parts[::2], parts[1::2], strict=True)
            source = f"{{{', '.join(f'{part(k, type.key)}: {part(v, type.value)}' for k, v in entries)}}}"
        case StructType(), StructType():
            given = {field.name: code for field, code in zip(written.fields, parts, strict=True)}
            parts = [given.get(field.name) or out.literal(NULL, None) for field in type.fields]
            fields = zip(type.fields, parts, strict=True)
            source = f"{{{', '.join(f'{out.constant(f.name)}: {part(code, f.type)}' for f, code in fields)}}}"
        case _:
            raise AssertionError(type)
    return Code(type, source, parts=tuple(parts))
