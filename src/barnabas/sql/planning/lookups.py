"""Finds the keys and the windows that the WHERE clause of a pull query asks for."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

from barnabas.sql.catalog import KeyWindow
from barnabas.sql.dialect import Dialect
from barnabas.sql.errors import SqlError
from barnabas.sql.expressions import constant_value
from barnabas.sql.language.expressions import (
    Between,
    ColumnReference,
    Comparison,
    Expression,
    In,
    IntegerLiteral,
    IsNull,
    Logical,
    columns_in,
)
from barnabas.sql.types import Field

Choices = list[dict[str, Any]]
"""A row can match only if its key columns have the values in one of these."""

_MAX_KEYS: Final = 100_000
_MIRRORED: Final = {"=": "=", "<": ">", "<=": ">=", ">": "<", ">=": "<="}


def conjuncts(condition: Expression) -> list[Expression]:
    if isinstance(condition, Logical) and condition.operator == "AND":
        return [*conjuncts(condition.left), *conjuncts(condition.right)]
    return [condition]


def keys_in(
    conditions: list[Expression], key: Sequence[Field], dialect: Dialect
) -> tuple[tuple[tuple[Any, ...], ...] | None, list[Expression]]:
    """The keys to look up, or None for a scan, and the conditions that the rows must still meet."""
    columns = {field.name: field for field in key}
    choices: Choices = [{}]
    remaining = []
    for condition in conditions:
        its_choices, is_exact = _choices(condition, columns, dialect)
        if len(choices) * len(its_choices) > _MAX_KEYS:
            return None, conditions
        choices = _both(choices, its_choices)
        if not is_exact:
            remaining.append(condition)
    if any(len(choice) < len(key) for choice in choices):
        return None, conditions
    keys = (tuple(choice[field.name] for field in key) for choice in choices)
    return tuple({repr(one): one for one in keys}.values()), remaining  # a key may hold a list, which has no hash


def _choices(condition: Expression, columns: dict[str, Field], dialect: Dialect) -> tuple[Choices, bool]:
    """Also says whether every row with such a key meets the condition."""
    match condition:
        case Logical(operator, left, right):
            (one, is_exact), (other, is_other_exact) = (_choices(it, columns, dialect) for it in (left, right))
            if operator == "OR":
                return one + other, is_exact and is_other_exact
            if len(one) * len(other) <= _MAX_KEYS:
                return _both(one, other), is_exact and is_other_exact
        case Comparison("=", ColumnReference(name), value) if name in columns:
            return _values(columns[name], [value], dialect)
        case Comparison("=", value, ColumnReference(name)) if name in columns:
            return _values(columns[name], [value], dialect)
        case In(ColumnReference(name), values, False) if name in columns:
            return _values(columns[name], values, dialect)
        case IsNull(ColumnReference(name), False) if name in columns and dialect.has_standard_keys:
            return [{name: None}], True
        case _:
            pass
    return [{}], False


def _values(column: Field, expressions: Sequence[Expression], dialect: Dialect) -> tuple[Choices, bool]:
    if any(map(columns_in, expressions)):
        return [{}], False
    try:
        values = [constant_value(expression, column.type, dialect) for expression in expressions]
    except SqlError:  # such as 1.5 for an INT key, which a scan compares by the usual rules
        return [{}], False
    return [{column.name: value} for value in values if value is not None], True


def _both(one: Choices, other: Choices) -> Choices:
    return [a | b for a in one for b in other if all(a[name] == b[name] for name in a.keys() & b.keys())]


def window_range(conditions: Sequence[Expression], window: KeyWindow) -> tuple[int | None, int | None]:
    """Times between which every wanted window starts. A wanted session overlaps them."""
    lows, highs = [], []
    for name, operator, time in (limit for condition in conditions for limit in _limits(condition)):
        if name in ("WINDOWSTART", "WINDOWEND"):
            start = time - (window.size_ms or 0) if name == "WINDOWEND" else time
            if operator in ("=", ">", ">="):
                lows.append(start)
            if operator in ("=", "<", "<="):
                highs.append(start)
    return max(lows, default=None), min(highs, default=None)


def _limits(condition: Expression) -> list[tuple[str, str, int]]:
    match condition:
        case Comparison(operator, ColumnReference(name), IntegerLiteral(time)):
            return [(name, operator, time)]
        case Comparison(operator, IntegerLiteral(time), ColumnReference(name)) if operator in _MIRRORED:
            return [(name, _MIRRORED[operator], time)]
        case Between(ColumnReference(name), IntegerLiteral(low), IntegerLiteral(high), False):
            return [(name, ">=", low), (name, "<=", high)]
        case _:
            return []
