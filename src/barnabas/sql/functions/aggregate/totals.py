"""Totals that lose nothing, so that subtracting a table's row leaves no trace of it. A total is stored as it is."""

from __future__ import annotations

import math
import operator
from collections.abc import Callable
from decimal import Decimal
from functools import reduce
from typing import Any

import msgspec

from barnabas.java.numbers import double_text
from barnabas.sql.errors import EvaluationError
from barnabas.sql.types import DOUBLE, DecimalType, SqlType
from barnabas.sql.types.casts import fit_bigint, unchanged
from barnabas.sql.types.decimals import EXACT, fitter


class Totals(msgspec.Struct, frozen=True):
    zero: Any
    plus: Callable[[Any, Any], Any]
    minus: Callable[[Any, Any], Any]
    merge: Callable[[Any, Any], Any]
    fit: Callable[[Any], object]
    """Raises EvaluationError for a total that the type cannot hold."""
    value: Callable[[Any], Any]
    mean: Callable[[Any, int], float]


def totals_of(type: SqlType) -> Totals:
    if type == DOUBLE:
        return Totals([0, 0], _plus, _minus, _merge, unchanged, _value, lambda total, count: _value(total) / count)
    if isinstance(type, DecimalType):
        fit = fitter(type)
        return Totals(Decimal(0), EXACT.add, EXACT.subtract, EXACT.add, fit, fit, lambda it, count: float(it / count))
    return Totals(0, operator.add, operator.sub, operator.add, fit_bigint, fit_bigint, operator.truediv)


# A total of doubles is a list. It starts with the counts of Infinity and of -Infinity, and NaN counts as both. Then
# come a few doubles whose digits do not overlap, and whose exact sum is that of all finite values.


def _plus(total: list[float], value: float, count: int = 1) -> list[float]:
    if not math.isfinite(value):
        return [total[0] + count * (value != -math.inf), total[1] + count * (value != math.inf), *total[2:]]
    parts, carried = total[:2], value * count
    for part in total[2:]:
        rounded = carried + part
        if lost := part - (rounded - carried) if abs(carried) > abs(part) else carried - (rounded - part):
            parts.append(lost)
        carried = rounded
    if not math.isfinite(carried):
        raise EvaluationError(f"with {double_text(value)}, the sum does not fit into a DOUBLE")
    parts.append(carried)
    return parts


def _minus(total: list[float], value: float) -> list[float]:
    return _plus(total, value, -1)


def _merge(one: list[float], other: list[float]) -> list[float]:
    return reduce(_plus, other[2:], [one[0] + other[0], one[1] + other[1], *one[2:]])


def _value(total: list[float]) -> float:
    if total[0] or total[1]:
        return math.nan if total[0] and total[1] else math.inf if total[0] else -math.inf
    return math.fsum(total[2:])
