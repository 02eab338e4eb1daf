"""Exact decimals: the precision and scale of results, and fitting a number into a type."""

from __future__ import annotations

import decimal
from collections.abc import Callable
from decimal import Decimal

from barnabas.sql.dialect import Dialect
from barnabas.sql.errors import EvaluationError
from barnabas.sql.types.model import BIGINT, INTEGER, MAX_PRECISION, DecimalType, SqlType

EXACT = decimal.Context(prec=4 * MAX_PRECISION, rounding=decimal.ROUND_HALF_UP)
"""Wide enough that no sum or product of two values is rounded. Python's own context has 28 digits."""


def as_decimal_type(type: SqlType) -> DecimalType:
    """The decimal type that holds every value of an exact numeric type."""
    if isinstance(type, DecimalType):
        return type
    return {INTEGER: DecimalType(10, 0), BIGINT: DecimalType(19, 0)}[type]  # type: ignore[index]


def type_of_decimal(value: Decimal) -> DecimalType:
    """The narrowest type that holds a number as it is written, with at least one digit before the point."""
    _, digits, exponent = value.as_tuple()
    scale = max(0, -int(exponent))
    if not value:
        return DecimalType(scale + 1, scale)
    return DecimalType(max(len(digits) + int(exponent), 1) + scale, scale)


def widest(left: DecimalType, right: DecimalType) -> DecimalType:
    scale = max(left.scale, right.scale)
    return DecimalType(max(left.precision - left.scale, right.precision - right.scale) + scale, scale)


def result_type(operator: str, left: DecimalType, right: DecimalType, dialect: Dialect) -> DecimalType:
    """The type of `left operator right`, for one of + - * / %."""
    left_whole, right_whole = left.precision - left.scale, right.precision - right.scale
    scale = max(left.scale, right.scale)
    match operator:
        case "*":
            return DecimalType(left.precision + right.precision + 1, left.scale + right.scale)
        case "/":
            scale = max(16 if dialect.has_standard_values else 6, left.scale + right.precision + 1)
            return DecimalType(left_whole + right.scale + scale, scale)
        case "%":
            return DecimalType(max(1, min(left_whole, right_whole) + scale), scale)
        case _:
            return DecimalType(max(left_whole, right_whole) + scale + 1, scale)


def fitter(type: DecimalType, *, rounding: bool = True) -> Callable[[Decimal], Decimal]:
    """Makes a function that gives a number the scale of `type`, or raises EvaluationError if it does not fit.

    Halves are rounded away from zero. Without `rounding`, a number with too many digits after the point is refused.
    """
    unit = Decimal((0, (1,), -type.scale))
    quantize = decimal.Context(prec=type.precision, rounding=decimal.ROUND_HALF_UP, traps=[]).quantize

    def fit(value: Decimal) -> Decimal:
        fitted = quantize(value, unit)
        if fitted.is_nan():
            raise EvaluationError(f"{value:.40} does not fit into {type}")
        if not rounding and fitted != value:
            raise EvaluationError(f"{value:.40} has more digits after the point than {type}")
        return fitted or fitted.copy_abs()  # SQL has no negative zero

    return fit


def decimal_text(value: Decimal) -> str:
    """The number with all its digits and no exponent."""
    return format(value, "f")
