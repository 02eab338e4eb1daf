"""Comparisons, IN and LIKE. With a null operand LIKE is null, and the dialect decides about the others."""

from __future__ import annotations

from collections.abc import Sequence

from barnabas.sql.errors import EvaluationError, SqlError
from barnabas.sql.expressions.conversions import TIMES, converted, list_type
from barnabas.sql.expressions.emitter import Code, Emitter, any_null, guards_of, present_and
from barnabas.sql.functions.scalar.regexes import like_matcher
from barnabas.sql.functions.values import signed
from barnabas.sql.language.expressions import Expression, Like
from barnabas.sql.types import (
    BOOLEAN,
    BYTES,
    DATE,
    DOUBLE,
    INTEGER,
    NULL,
    STRING,
    TIMESTAMP,
    SqlType,
    is_compound,
    is_numeric,
)
from barnabas.sql.types.casts import caster
from barnabas.sql.types.coercion import common_type

_OPERATORS = {"=": "==", "<>": "!=", "<": "<", "<=": "<=", ">": ">", ">=": ">="}
_WITH_NAN = {
    "=": "({0} == {1} or {0} != {0} and {1} != {1})",
    "<>": "({0} != {1} and ({0} == {0} or {1} == {1}))",
    "<": "({0} < {1} or {1} != {1} and {0} == {0})",
    "<=": "({0} <= {1} or {1} != {1})",
    ">": "({0} > {1} or {0} != {0} and {1} == {1})",
    ">=": "({0} >= {1} or {0} != {0})",
}
"""NaN equals itself and is larger than all numbers, as in MAX and ARRAY_SORT."""


def compared(out: Emitter, operator: str, left: Code, right: Code, node: Expression) -> Code:
    is_distinct = operator not in _OPERATORS
    if NULL in (left.type, right.type) and not out.dialect.propagates_nulls:
        raise SqlError("A comparison cannot have a bare NULL. Use IS NULL or IS NOT NULL.")
    type = _compared_as(left.type, right.type)
    if type is None or (operator in ("<", "<=", ">", ">=") and (is_compound(type) or type == BOOLEAN)):
        is_rowtime = {str(left.type), str(right.type)} == {"BIGINT", "TIMESTAMP"}
        cure = " FROM_UNIXTIME turns milliseconds, such as ROWTIME, into a TIMESTAMP." if is_rowtime else ""
        raise SqlError(f"The operator {operator} cannot compare {left.type} with {right.type}.{cure}")
    left, right = _comparable(out, left, type, node), _comparable(out, right, type, node)
    knows_nan = type == DOUBLE and out.dialect.has_standard_values
    if knows_nan:
        left, right = out.named(left), out.named(right)
    if is_distinct and knows_nan:
        return Code(BOOLEAN, _WITH_NAN["=" if "NOT" in operator else "<>"].format(left.text, right.text))
    if is_distinct:
        return Code(BOOLEAN, f"({left.nullable} {'==' if 'NOT' in operator else '!='} {right.nullable})")
    if type == BYTES and not out.dialect.has_standard_values:
        left, right = out.apply(type, signed, left), out.apply(type, signed, right)
    form = _WITH_NAN[operator] if knows_nan else f"({{}} {_OPERATORS[operator]} {{}})"
    test, guards = form.format(left.text, right.text), guards_of(left, right)
    return Code(BOOLEAN, test, guards) if out.dialect.propagates_nulls else Code(BOOLEAN, present_and(guards, test))


def _compared_as(left: SqlType, right: SqlType) -> SqlType | None:
    for one, other in ((left, right), (right, left)):
        if (one in TIMES and other == STRING) or (one, other) == (TIMESTAMP, DATE):
            return one
    return common_type(left, right)


def _comparable(out: Emitter, code: Code, type: SqlType, node: Expression) -> Code:
    if code.is_literal:
        return converted(out, code, type)
    if is_numeric(type) and (type != DOUBLE or code.type == INTEGER):
        return code  # Python compares these exactly as they are
    if code.type == STRING and type in TIMES:
        return out.attempt(out.apply(type, caster(STRING, type, out.dialect), code), node)
    return converted(out, code, type)


def among(out: Emitter, operand: Code, choices: Sequence[Code]) -> Code:
    type = list_type([operand, *choices])
    operand, *choices = (converted(out, code, type) for code in (operand, *choices))
    if out.dialect.propagates_nulls:
        return _among_or_null(out, operand, choices)
    if all(choice.is_literal for choice in choices):
        members = out.constant(frozenset(choice.value for choice in choices))
        return Code(BOOLEAN, operand.test(f"{operand.text} in {members}"))
    if type == DOUBLE:  # `in` would find a NaN that is the same object
        operand = out.named(operand)
        return Code(BOOLEAN, operand.test(f"({' or '.join(f'{operand.text} == {c.nullable}' for c in choices)})"))
    return Code(BOOLEAN, operand.test(f"{operand.text} in [{', '.join(choice.nullable for choice in choices)}]"))


def _among_or_null(out: Emitter, operand: Code, choices: Sequence[Code]) -> Code:
    """A null choice might have been equal, so the result is null unless another is."""
    if all(choice.is_literal and choice.value == choice.value for choice in choices):
        values = frozenset(choice.value for choice in choices)
        found, is_open = f"({operand.text} in {out.constant(values)})", "True" if None in values else ""
    else:
        operand, *choices = map(out.named, (operand, *choices))
        found = f"({operand.text} in [{', '.join(it.text for it in choices)}])"
        if operand.type == DOUBLE:
            found = f"({' or '.join(_WITH_NAN['='].format(operand.text, it.text) for it in choices)})"
        is_open = any_null(guards_of(*choices))
    if not is_open:
        return Code(BOOLEAN, found, operand.guards)
    return out.maybe_null(Code(BOOLEAN, f"({found} or (None if {is_open} else False))", operand.guards))


def like(out: Emitter, text: Code, pattern: Code, node: Like) -> Code:
    escape = node.escape
    if {text.type, pattern.type} - {STRING, NULL}:
        raise SqlError(f"LIKE works on strings, not on {text.type} and {pattern.type}.")
    if escape is not None and len(escape) != 1:
        raise SqlError("The ESCAPE of LIKE must be one character.")
    if pattern.is_literal and pattern.value is not None:
        try:
            matcher = out.constant(like_matcher(pattern.value, escape))
        except EvaluationError as error:
            raise SqlError(f"LIKE cannot use its pattern: {error}.") from None
        return Code(BOOLEAN, f"({matcher}({text.text}) is not None)", text.guards)
    match = out.apply(BOOLEAN, lambda text, pattern: like_matcher(pattern, escape)(text) is not None, text, pattern)
    return out.attempt(match, node)
