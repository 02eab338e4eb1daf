"""Functions of a row. A row is a sequence with a value for each of the given columns, in their order."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterable, Sequence
from typing import Any, TypeAlias

import msgspec

from barnabas.sql.dialect import Dialect
from barnabas.sql.errors import SqlError
from barnabas.sql.expressions.compiler import Compiler
from barnabas.sql.expressions.emitter import Emitter, Report, Variable
from barnabas.sql.expressions.source import Source
from barnabas.sql.language.expressions import Call, ColumnReference, Expression, walk
from barnabas.sql.language.printing import to_sql
from barnabas.sql.types import NULL, Field, SqlType, contains

Row: TypeAlias = Sequence[Any]


def never_called(error: Exception, text: str, row: Any) -> None:
    raise AssertionError(f"{text} was only to be checked") from error


def variables_for(expressions: Iterable[Expression], columns: Sequence[Field]) -> tuple[dict[str, Variable], list[str]]:
    """A variable for each column, and the lines that fill those from `row` that the expressions read."""
    read = {node.name for expression in expressions for node in walk(expression) if isinstance(node, ColumnReference)}
    variables, lines = {}, []
    for position, column in enumerate(columns):
        variables[column.name] = Variable(f"c{position}" if column.name in read else f"row[{position}]", column.type)
        if column.name in read:
            lines.append(f"c{position} = row[{position}]")
    return variables, lines


def type_of(expression: Expression, columns: Sequence[Field], dialect: Dialect) -> SqlType:
    """Checks an expression, which may call aggregate and table functions. Only a bare NULL has the type NULL.

    Raises:
        SqlError: The expression is wrong.
    """
    variables, _ = variables_for([], columns)
    type = Compiler(Emitter(never_called, dialect), variables, checks_only=True).code(expression).type
    if type != NULL and contains(type, lambda part: part == NULL):
        advice = "Give it a value that is not NULL, or use CAST."
        raise SqlError(f"The type of {to_sql(expression)} is not known. {advice}", expression.position)
    return type


def _function(source: Source, lines: Iterable[str]) -> Any:
    return source.build(["def evaluate(row):", *(f" {line}" for line in lines)], "evaluate")


def compile_value(
    expression: Expression, columns: Sequence[Field], report: Report, dialect: Dialect
) -> Callable[[Row], Any]:
    source = Source(report, dialect)
    variables, lines = variables_for([expression], columns)
    lines += source.assign("value", expression, variables)
    function: Callable[[Row], Any] = _function(source, [*lines, "return value"])
    return function


def compile_row(
    expressions: Sequence[Expression], columns: Sequence[Field], report: Report, dialect: Dialect
) -> Callable[[Row], list[Any]]:
    source = Source(report, dialect)
    variables, source.out.lines = variables_for(expressions, columns)
    values = ", ".join(Compiler(source.out, variables).code(expression).nullable for expression in expressions)
    function: Callable[[Row], list[Any]] = _function(source, [*source.out.lines, f"return [{values}]"])
    return function


def compile_filter(
    expression: Expression, columns: Sequence[Field], report: Report, dialect: Dialect
) -> Callable[[Row], bool]:
    source = Source(report, dialect)
    variables, lines = variables_for([expression], columns)
    lines += source.condition("passes", expression, variables)
    function: Callable[[Row], bool] = _function(source, [*lines, "return passes"])
    return function


class TableFunctions(msgspec.Struct, frozen=True):
    types: tuple[SqlType, ...]
    rows: Callable[[Row], Iterable[tuple[Any, ...]]]
    """The results of all calls side by side. A call with fewer results than another is filled up with nulls."""


def compile_table_functions(
    calls: Sequence[Call], columns: Sequence[Field], report: Report, dialect: Dialect
) -> TableFunctions:
    source = Source(report, dialect)
    out = source.out
    variables, out.lines = variables_for(calls, columns)
    results = [out.attempt(Compiler(out, variables).resolve(call).call(out), call) for call in calls]
    zipped = f"{out.constant(itertools.zip_longest)}({', '.join(f'{result.text} or ()' for result in results)})"
    return TableFunctions(tuple(result.type for result in results), _function(source, [*out.lines, f"return {zipped}"]))
