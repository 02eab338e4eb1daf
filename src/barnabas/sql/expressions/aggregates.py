"""The aggregate calls of one query, as functions of one state: a list with a state for each call."""

from __future__ import annotations

import itertools
import time
from collections.abc import Callable, Sequence
from typing import Any, TypeAlias

import msgspec

from barnabas.sql.dialect import Dialect
from barnabas.sql.errors import SqlError
from barnabas.sql.expressions.branches import Branch
from barnabas.sql.expressions.compiler import Compiler, located
from barnabas.sql.expressions.emitter import Code, Emitter, Report, guards_of, indented, present_and
from barnabas.sql.expressions.rows import Row, variables_for
from barnabas.sql.expressions.source import Source
from barnabas.sql.functions.aggregate.base import Aggregator, Undoable
from barnabas.sql.functions.aggregate.numeric import Count
from barnabas.sql.functions.values import packer, unpack
from barnabas.sql.language.expressions import Call
from barnabas.sql.types import DOUBLE, Field, SqlType

State: TypeAlias = list[Any]


class Aggregates(msgspec.Struct, frozen=True):
    """No function changes a state. A call that fails for a row is reported, and keeps its state."""

    types: tuple[SqlType, ...]
    initial: Callable[[], State]
    add: Callable[[State, Row], State]
    undo: Callable[[State, Row], State]
    merge: Callable[[State, State], State]
    """Takes the earlier session first."""
    results: Callable[[State], list[Any]]
    encode: Callable[[State], bytes]
    decode: Callable[[bytes], State]
    cannot_undo: tuple[str, ...]
    """The names of the functions that do not work on a table."""
    limits: tuple[tuple[int, str, int], ...]
    """The place, the function and the `max_kept` of each call that has one."""


class _Compiled(msgspec.Struct, frozen=True):
    call: Call
    type: SqlType
    aggregator: Aggregator
    state: str
    lines: list[str]
    arguments: list[Code]
    passes: Branch | None


def compile_aggregates(
    calls: Sequence[Call], columns: Sequence[Field], report: Report, dialect: Dialect, *, merges: bool = True
) -> Aggregates:
    """Without `merges`, which only session windows need, equal rows always give equal states."""
    source = Source(report, dialect)
    out = source.out
    variables, loads = variables_for(calls, columns)
    compiled = []
    for number, call in enumerate(calls):
        with out.nested_block() as lines, located(call):
            compiler = Compiler(out, variables)
            resolved = compiler.resolve(call)
            with out.nested_block() as of_filter:
                condition = compiler.passes(call)
            passes = None if condition is None else Branch(of_filter, condition)
            compiled.append(
                _Compiled(call, resolved.type, resolved.aggregator(), f"s{number}", lines, resolved.columns(), passes)
            )
    # Counting from the clock keeps the order of arrival across a restart.
    arrivals = itertools.count(time.time_ns()) if merges else itertools.repeat(0)
    arrival = f"next({out.constant(arrivals)})"
    states = f"[{', '.join(each.state for each in compiled)}]"
    cannot_undo = tuple(dict.fromkeys(each.call.name for each in compiled if not isinstance(each.aggregator, Undoable)))

    def function(parameters: str, lines: list[str]) -> Any:
        body = [f"{states} = state", *lines, f"return {states}"]
        return source.build([f"def change({parameters}):", *(f" {line}" for line in body)], "change")

    def refuse_undo(state: State, row: Row) -> State:
        raise SqlError(f"{', '.join(cannot_undo)} cannot aggregate a table.")

    def step(method: str) -> Any:
        return function("state, row", loads + [line for each in compiled for line in _step(out, each, method, arrival)])

    add, undo = step("add"), refuse_undo if cannot_undo else step("undo")
    out.row = "None"
    first = [each.aggregator.initial() for each in compiled]
    return Aggregates(
        tuple(each.type for each in compiled),
        first.copy,
        add,
        undo,
        function("state, later", [line for at, each in enumerate(compiled) for line in _merge(out, each, at)]),
        function("state", [line for each in compiled for line in _result(out, each)]),
        packer(),
        unpack,
        cannot_undo,
        tuple((at, each.call.name, limit) for at, each in enumerate(compiled) if (limit := each.aggregator.max_kept())),
    )


def _step(out: Emitter, each: _Compiled, method: str, arrival: str) -> list[str]:
    aggregator, state, sign = each.aggregator, each.state, "+" if method == "add" else "-"
    values = [code.nullable if aggregator.takes_nulls else code.text for code in each.arguments]
    if type(aggregator) is Count:
        lines = [f"{state} {sign}= 1"]
    elif aggregator.is_plain_total:
        lines = [f"{state} {sign}= {values[0]}"]
    else:
        arguments = ", ".join([state, *values, *([arrival] if aggregator.ordered else [])])
        lines = out.attempted(f"{state} = {out.constant(getattr(aggregator, method))}({arguments})", each.call)
    guards = () if aggregator.takes_nulls else guards_of(*each.arguments)
    lines = [*each.lines, f"if {present_and(guards, 'True')}:", *indented(lines)]
    if each.passes is None:
        return lines
    return [*each.passes.lines, f"if {each.passes.code.nullable}:", *indented(lines)]


def _merge(out: Emitter, each: _Compiled, at: int) -> list[str]:
    return out.attempted(f"{each.state} = {out.constant(each.aggregator.merge)}({each.state}, later[{at}])", each.call)


def _result(out: Emitter, each: _Compiled) -> list[str]:
    kind = type(each.aggregator)
    if kind.result is Aggregator.result or (each.aggregator.is_plain_total and each.type == DOUBLE):
        return []
    line = f"{each.state} = {out.constant(each.aggregator.result)}({each.state})"
    return out.attempted(line, each.call, f"{each.state} = None")
