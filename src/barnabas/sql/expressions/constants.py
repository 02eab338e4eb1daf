"""Evaluates an expression that reads no column, for INSERT VALUES and for the key of a pull query."""

from __future__ import annotations

from typing import Any

from barnabas.sql.dialect import Dialect
from barnabas.sql.errors import SqlError
from barnabas.sql.expressions.compiler import located
from barnabas.sql.expressions.conversions import literal_as
from barnabas.sql.expressions.rows import compile_value, type_of
from barnabas.sql.language.expressions import ArrayConstructor, Expression, MapConstructor, StructConstructor
from barnabas.sql.types import ArrayType, MapType, SqlType, StructType


def constant_value(expression: Expression, type: SqlType, dialect: Dialect) -> Any:
    """The value in the given type, by the rules for literals.

    Raises:
        SqlError: The expression is wrong or fails, or its value does not fit the type without loss.
    """
    with located(expression):
        match expression, type:
            case ArrayConstructor(items), ArrayType():
                return [constant_value(item, type.item, dialect) for item in items]
            case MapConstructor(entries), MapType():
                return {
                    constant_value(key, type.key, dialect): constant_value(value, type.value, dialect)
                    for key, value in entries
                }
            case StructConstructor(), StructType():
                return _struct(expression, type, dialect)
            case _:
                return literal_as(
                    compile_value(expression, (), _refuse, dialect)(()), type_of(expression, (), dialect), type, dialect
                )


def _struct(expression: StructConstructor, type: StructType, dialect: Dialect) -> dict[str, Any]:
    """As in a CAST, a field that the type lacks is left out."""
    struct: dict[str, Any] = {}
    names = [field.name for field in type.fields]
    for name, value in expression.fields:
        if name in struct:
            raise SqlError(f"A struct has two fields named {name}.")
        struct[name] = constant_value(value, type.type_of(name) or type_of(value, (), dialect), dialect)
    return {name: struct.get(name) for name in names}


def _refuse(error: Exception, text: str, row: Any) -> None:
    raise SqlError(f"{text} fails: {error}.") from None
