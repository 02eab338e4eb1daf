"""Tests records against a condition.

Each path into a record, such as `items[1]->price`, becomes a column. Each test between AND, OR and NOT is compiled for
the types that a record has at its paths. A test that does not fit them is null for that record, and is reported.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from datetime import tzinfo
from functools import lru_cache
from typing import Any, Final

from barnabas.operations.records.where import Decoded, Findings
from barnabas.sql.dialect import STANDARD
from barnabas.sql.errors import EvaluationError, SqlError, did_you_mean
from barnabas.sql.expressions import Source, Variable, with_timestamps
from barnabas.sql.functions.library import CATEGORIES, built_in
from barnabas.sql.language import expressions as tree
from barnabas.sql.language.expressions import Expression
from barnabas.sql.language.parser import parse_expression
from barnabas.sql.language.printing import to_sql
from barnabas.sql.search.compiler import RecordCompiler
from barnabas.sql.search.names import NUMBERS, PSEUDOCOLUMNS
from barnabas.sql.search.values import MISSING, root_of, typed, value_at, with_moments
from barnabas.sql.types import BIGINT, BOOLEAN, NULL, SqlType

_Path = tuple[str, tuple[str | int, ...]]
"""A pseudocolumn, and the steps from there."""


class RecordCondition:
    """Raises SqlError for a text that no record could be tested with."""

    def __init__(self, text: str, zone: tzinfo) -> None:
        self._tests: Final[list[_Test]] = []
        expression = parse_expression(text)
        for node in tree.walk(expression):
            _check(node)

        def split(node: Expression) -> Expression | None:
            if isinstance(node, tree.Logical | tree.Not):
                return None
            self._tests.append(_Test(node, zone))
            return tree.ColumnReference(str(len(self._tests) - 1))

        logic, source = tree.rewrite(expression, split), Source(lambda *_: None, STANDARD)
        results = {str(n): Variable(f"row({n})", BOOLEAN) for n in range(len(self._tests))}
        lines = [*source.condition("passes", logic, results), "return passes"]
        self._passes: Final = source.build(["def evaluate(row):", *(f" {line}" for line in lines)], "evaluate")
        self.fields: Final = list(dict.fromkeys(name for test in self._tests for name in test.fields))

    def matches(self, record: Decoded, findings: Findings) -> bool:
        roots: dict[str, Any] = {}
        results = [test.run(record, roots, findings.seen) for test in self._tests]
        failures: list[str] = []

        def result(number: int) -> bool | None:
            """A failure counts only if AND and OR get as far as its test."""
            failures.extend(self._tests[number].failures)
            return results[number]

        passes: bool = self._passes(result)
        findings.tested += 1
        if failures:
            location = f"At offset {record.offset} of partition {record.partition}"
            why = failures[0][:400].encode(errors="backslashreplace").decode().rstrip(".")
            findings.add(Findings(failed=1, first_failure=f"{location}: {why}."))
        return passes

    async def test(self, records: Sequence[Decoded]) -> tuple[list[bool], Findings]:
        findings = Findings()
        return [self.matches(record, findings) for record in records], findings


class _Test:
    def __init__(self, node: Expression, zone: tzinfo) -> None:
        self.failures: Final[list[str]] = []
        """The first failure of the last record."""
        self._text, self._zone = to_sql(node), zone
        self._paths: Final[dict[str, _Path]] = {}
        in_columns = tree.rewrite(node, self._as_column)
        self._node: Final = with_timestamps(in_columns, lambda it: it == tree.ColumnReference("ROWTIME"))
        self._needs_types: Final = not (isinstance(node, tree.IsNull) and _path(node.operand))
        self._texts: Final = _compared_texts(self._node)
        inner = [f"->{name}" for each in tree.walk(self._node) if (name := _inner_field(each))]
        self.fields: Final = [*(name for name, (_, steps) in self._paths.items() if steps), *inner]
        self._compile(tuple(BIGINT if name in NUMBERS else NULL for name in self._paths))
        self._compiled: Final = lru_cache(maxsize=256)(self._compile_or_refuse)

    def _as_column(self, node: Expression) -> Expression | None:
        if (path := _path(node)) is None:
            return None
        self._paths[name := to_sql(node)] = path
        return tree.ColumnReference(name, at=node.at)

    def _fail(self, error: object, *_: object) -> None:
        if not self.failures:
            self.failures.append(f"{self._text:.150}: {error.message if isinstance(error, SqlError) else error}")

    def _compile(self, types: tuple[SqlType, ...]) -> tuple[Callable[[Sequence[Any]], bool | None], set[str]]:
        source = Source(self._fail, STANDARD)
        columns = {name: Variable(f"row[{n}]", types[n]) for n, name in enumerate(self._paths)}
        compiler = RecordCompiler(source.out, columns, self._zone)
        code = compiler.code(self._node)
        if code.type not in (BOOLEAN, NULL):
            advice = "Compare it with a value, or add IS NOT NULL."
            raise SqlError(f"A condition must be a BOOLEAN, not {code.type.kind}. {advice}", self._node.position)
        lines = [f" {line}" for line in (*source.out.lines, f"return {code.nullable}")]
        return source.build(["def evaluate(row):", *lines], "evaluate"), {f"->{name}" for name in compiler.seen}

    def _compile_or_refuse(self, types: tuple[SqlType, ...]) -> tuple[Callable[[Sequence[Any]], bool | None], set[str]]:
        try:
            return self._compile(types)
        except SqlError as error:
            message = error.message
            return lambda _: self._fail(message), set(self.fields) - self._paths.keys()

    def run(self, record: Decoded, roots: dict[str, Any], seen: set[str]) -> bool | None:
        self.failures.clear()
        try:
            found = []
            for name, (root, steps) in self._paths.items():
                if root not in roots:
                    roots[root] = root_of(record, root)
                if (value := value_at(roots[root], steps)) is not MISSING:
                    seen.add(name)
                found.append(typed(value if self._needs_types or value in (None, MISSING) else True))
            if self._texts is not None:
                found = with_moments(found, self._texts)
            evaluate, inner = self._compiled(tuple(type for type, _ in found))
            seen |= inner
            return evaluate([value for _, value in found])
        except (SqlError, EvaluationError, ValueError, RecursionError) as error:
            self._fail(error)
            return None


def _path(node: Expression) -> _Path | None:
    step: str | int
    match node:
        case tree.ColumnReference(name):
            return (name, ()) if name in PSEUDOCOLUMNS else ("ROWVALUE", (name,))
        case tree.FieldAccess(base, step) | tree.Subscript(base, tree.IntegerLiteral(step) | tree.StringLiteral(step)):
            return None if (path := _path(base)) is None else (path[0], (*path[1], step))
        case _:
            return None


def _compared_texts(node: Expression) -> list[str] | None:
    """The literals of a comparison that has only columns and texts."""
    operands = tree.children(node) if isinstance(node, tree.Comparison | tree.Between | tree.In) else [node]
    if not all(isinstance(each, tree.ColumnReference | tree.StringLiteral) for each in operands):
        return None
    return [each.value for each in operands if isinstance(each, tree.StringLiteral)]


def _inner_field(node: Expression) -> str | None:
    match node:
        case tree.FieldAccess(_, name) | tree.Subscript(tree.LambdaVariable(), tree.StringLiteral(name)):
            return name
        case _:
            return None


def _check(node: Expression) -> None:
    match node:
        case tree.ColumnReference(name, str(source)):
            raise SqlError(f"Write a nested field as {source}->{name}.", node.position)
        case tree.Subscript(_, tree.IntegerLiteral(0) as index):
            raise SqlError("SQL counts the items of a list from 1.", index.position)
        case tree.Comparison(operator, left, right) if "DISTINCT" not in operator and tree.NullLiteral() in (
            left,
            right,
        ):
            raise SqlError("A comparison with NULL finds nothing. Use IS NULL or IS NOT NULL.", node.position)
        case tree.Call(name):  # even looking up an installed function would run its module
            if (function := built_in(name)) is None or function.kind != "scalar":
                known = {each for it in CATEGORIES if it.kind == "scalar" for each in it.names()} - {name}
                raise SqlError(f"{name} is not a built-in scalar function.{did_you_mean(name, known)}", node.position)
