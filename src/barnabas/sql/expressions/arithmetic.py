"""The operators + - * / and %. Integers divide towards zero."""

from __future__ import annotations

import decimal
import math
from collections.abc import Callable
from decimal import Decimal

from barnabas.sql.errors import EvaluationError, SqlError
from barnabas.sql.expressions.conversions import converted
from barnabas.sql.expressions.emitter import Code, Emitter, any_null, guards_of
from barnabas.sql.types import DOUBLE, INTEGER, NULL, STRING, DecimalType, is_numeric
from barnabas.sql.types.casts import fit_bigint, fit_integer
from barnabas.sql.types.coercion import common_type
from barnabas.sql.types.decimals import EXACT, as_decimal_type, fitter, result_type

_OPERATORS = {operator: operator for operator in "+-*/%"}
"""Even an operator reaches the source from here, and not from a stored plan."""


def binary(out: Emitter, operator: str, left: Code, right: Code) -> tuple[Code, bool]:
    """The operation, and whether it can fail."""
    operator = _OPERATORS[operator]
    type, guards = common_type(left.type, right.type), guards_of(left, right)
    if type is None or not (is_numeric(type) or (type == STRING and operator == "+")):
        raise SqlError(f"The operator {operator} does not work on {left.type} and {right.type}.")
    if NULL in (left.type, right.type):
        if out.dialect.propagates_nulls:
            return binary(out, operator, *(converted(out, it, type) for it in (left, right)))
        raise SqlError(f"The operator {operator} does not work on a bare NULL. Use CAST(NULL AS {type}).")
    may_fail = operator in "/%" and not (right.is_literal and right.value)
    if isinstance(type, DecimalType):
        type = result_type(operator, as_decimal_type(left.type), as_decimal_type(right.type), out.dialect)
        return out.apply(type, _decimal_operation(operator, type), left, right), may_fail
    if type == DOUBLE and out.dialect.has_standard_values:
        return _of_checked_doubles(out, operator, _as_operand(out, left), _as_operand(out, right)), True
    if type == DOUBLE:
        return _of_doubles(out, operator, _as_operand(out, left), _as_operand(out, right)), False
    if type == STRING and out.dialect.propagates_nulls:
        return Code(type, f"({left.text} + {right.text})", guards), False
    if type == STRING:
        return Code(type, f"({_spelled(out, left)} + {_spelled(out, right)})"), False
    if operator in "+-*":
        return _fitted(out, Code(type, f"{left.text} {operator} {right.text}", guards)), True
    if right.is_literal and right.value > 0:
        name, by = out.new_name(), f"{'//' if operator == '/' else '%'} {right.text}"
        return Code(type, f"({name} {by} if ({name} := {left.text}) >= 0 else -(-{name} {by}))", guards), False
    return _fitted(out, out.apply(type, _quotient if operator == "/" else _remainder, left, right)), True


def negated(out: Emitter, operand: Code) -> Code:
    if isinstance(operand.type, DecimalType):
        return out.apply(operand.type, EXACT.minus, operand)
    code = Code(operand.type, f"(-{operand.text})", operand.guards)
    return code if operand.type == DOUBLE else _fitted(out, code)


def _spelled(out: Emitter, code: Code) -> str:
    return f"({out.constant('null')} if {any_null(code.guards)} else {code.text})" if code.guards else code.text


def _fitted(out: Emitter, code: Code) -> Code:
    # Python compares numbers below 2**30 most quickly, and `fit` checks the others.
    end, fit = (2**30 - 1, fit_integer) if code.type == INTEGER else (2**63, fit_bigint)
    name = out.new_name()
    text = f"({name} if {-end} <= ({name} := {code.text}) < {end} else {out.constant(fit)}({name}))"
    return Code(code.type, text, code.guards)


def _as_operand(out: Emitter, code: Code) -> Code:
    """Python itself turns an int that meets a float into a float."""
    return converted(out, code, DOUBLE) if code.is_literal or isinstance(code.type, DecimalType) else code


def _of_checked_doubles(out: Emitter, operator: str, left: Code, right: Code) -> Code:
    if operator == "%" or (operator == "/" and not (right.is_literal and right.value)):
        return out.apply(DOUBLE, _checked_quotient if operator == "/" else _checked_remainder, left, right)
    result, one, other = out.new_name(), out.new_name(), out.new_name()
    operation = f"({result} := ({one} := {left.text}) {operator} ({other} := {right.text}))"
    checked = f"{out.constant(_checked_double)}({result}, {one}, {other})"
    # Only an infinity or NaN leaves a difference to itself.
    return Code(DOUBLE, f"({checked} if {operation} - {result} else {result})", guards_of(left, right))


def _checked_double(result: float, left: float, right: float) -> float:
    if math.isinf(result) and math.isfinite(left) and math.isfinite(right):
        raise EvaluationError(f"the result for {left} and {right} does not fit into a DOUBLE")
    return result


def _checked_quotient(left: float, right: float) -> float:
    if not right and left == left:
        raise EvaluationError("division by zero")
    return _checked_double(_double_quotient(left, right), left, right)


def _checked_remainder(left: float, right: float) -> float:
    if not right:
        raise EvaluationError("division by zero")
    return _double_remainder(left, right)


def _of_doubles(out: Emitter, operator: str, left: Code, right: Code) -> Code:
    if operator == "%" or (operator == "/" and not (right.is_literal and right.value)):
        return out.apply(DOUBLE, _double_quotient if operator == "/" else _double_remainder, left, right)
    return Code(DOUBLE, f"({left.text} {operator} {right.text})", guards_of(left, right))


def _double_quotient(left: float, right: float) -> float:
    if right:
        return left / right
    return math.copysign(math.inf, left) * math.copysign(1, right) if left and left == left else math.nan


def _double_remainder(left: float, right: float) -> float:
    return math.fmod(left, right) if right and math.isfinite(left) else math.nan


def _quotient(left: int, right: int) -> int:
    if not right:
        raise EvaluationError("division by zero")
    return left // right if (left < 0) == (right < 0) else -(-left // right)


def _remainder(left: int, right: int) -> int:
    return left - right * _quotient(left, right)


def _decimal_operation(operator: str, type: DecimalType) -> Callable[[Decimal, Decimal], Decimal]:
    if operator in "+-":
        return EXACT.add if operator == "+" else EXACT.subtract
    if operator == "*":
        multiply = EXACT.multiply
        return lambda left, right: (product := multiply(left, right)) or product.copy_abs()
    fit = fitter(type)
    cut = decimal.Context(prec=type.precision + 2, rounding=decimal.ROUND_DOWN)  # so that only `fit` rounds
    divide = cut.divide if operator == "/" else EXACT.remainder

    def divided(left: Decimal, right: Decimal) -> Decimal:
        if not right:
            raise EvaluationError("division by zero")
        return fit(divide(left, right))

    return divided
