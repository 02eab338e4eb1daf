"""AND, OR, CASE and COALESCE, which evaluate an operand only if it can matter. Long chains of them stay flat."""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from barnabas.sql.errors import SqlError
from barnabas.sql.expressions.conversions import converted
from barnabas.sql.expressions.emitter import Code, Emitter, indented
from barnabas.sql.types import BOOLEAN, NULL, SqlType
from barnabas.sql.types.coercion import common_type

_MAX_ELIFS = 50


class Branch(msgspec.Struct, frozen=True):
    """Code with the lines that must run before it."""

    lines: list[str]
    code: Code


def logical(out: Emitter, is_and: bool, operands: Sequence[Branch]) -> Code:
    """A null operand makes the result null, unless another operand decides it."""
    first, *rest = operands
    out.lines += first.lines
    nullable = any(each.code.guards for each in operands)
    if not nullable and not any(each.lines for each in rest):
        return Code(BOOLEAN, f"({(' and ' if is_and else ' or ').join(each.code.text for each in operands)})")
    result, next = out.new_name(), out.new_name()
    out.lines.append(f"{result} = {first.code.nullable}")
    for each in rest:
        step = [f"if ({next} := {each.code.nullable}) is not {is_and}: {result} = {next}"]
        out.lines += [f"if {result} is not {not is_and}:", *indented(each.lines + step)]
    return Code(BOOLEAN, result, (result,) if nullable else ())


def first_present(out: Emitter, type: SqlType, operands: Sequence[Branch]) -> Code:
    name = out.new_name()
    first, *rest = ([*each.lines, f"{name} = {each.code.nullable}"] for each in operands)
    out.lines += first
    for lines in rest:
        out.lines += [f"if {name} is None:", *indented(lines)]
    return Code(type, name, (name,) if all(each.code.guards for each in operands) else ())


def chosen(out: Emitter, conditions: Sequence[Branch], results: Sequence[Branch]) -> Code:
    """The last result is that of ELSE."""
    type = _result_type([result.code.type for result in results])
    name = out.new_name()
    *bodies, otherwise = (
        indented([*result.lines, f"{name} = {converted(out, result.code, type).nullable}"]) for result in results
    )
    if len(conditions) <= _MAX_ELIFS and not any(condition.lines for condition in conditions[1:]):
        out.lines += conditions[0].lines
        for number, (condition, body) in enumerate(zip(conditions, bodies, strict=True)):
            out.lines += [f"{'elif' if number else 'if'} {condition.code.nullable}:", *body]
        out.lines += ["else:", *otherwise]
    else:
        out.lines.append(f"{(found := out.new_name())} = False")
        for condition, body in zip(conditions, bodies, strict=True):
            test = f"if ({found} := {condition.code.nullable}):"
            out.lines += [f"if not {found}:", *indented([*condition.lines, test, *body])]
        out.lines += [f"if not {found}:", *otherwise]
    return Code(type, name, (name,) if any(result.code.guards for result in results) else ())


def _result_type(types: Sequence[SqlType]) -> SqlType:
    common: SqlType = NULL
    for type in types:
        wider = common_type(common, type)
        if wider is None:
            raise SqlError(f"The results of CASE must have one type, but {type} follows {common}. Use CAST.")
        common = wider
    if common == NULL:
        raise SqlError("Every result of this CASE is NULL, so it has no type. Use CAST.")
    return common
