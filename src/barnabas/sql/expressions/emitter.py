"""Collects the lines of generated Python source.

An expression becomes a `Code`: one Python expression that cannot fail, and the variables that make it null. Whatever
can fail, or needs a branch, goes into lines before it, which leave their result in a new variable. So `a * b > 5`
becomes `a is not None and b is not None and a * b > k1`, much as a person would write it.
"""

from __future__ import annotations

import contextlib
import functools
import itertools
from collections.abc import Callable, Iterable, Iterator
from typing import Any, TypeAlias

import msgspec

from barnabas.sql.dialect import Dialect
from barnabas.sql.errors import OutOfTime, SqlError
from barnabas.sql.language.expressions import Expression
from barnabas.sql.language.printing import to_sql
from barnabas.sql.types import SqlType

Report: TypeAlias = Callable[[Exception, str, Any], object]
"""Hears of an operation that failed: the error, the operation as SQL, and the row. It may raise to stop the row."""
_MAX_INDENT = 85  # Python allows 100, and the caller needs some


class Variable(msgspec.Struct, frozen=True):
    """Where generated code finds a column: a name or a cheap Python expression, such as `row[2]`."""

    text: str
    type: SqlType


class Code(msgspec.Struct, frozen=True):
    type: SqlType
    text: str
    """Its value, which is not None. It may be evaluated only when no guard is None, and only once."""
    guards: tuple[str, ...] = ()
    is_literal: bool = False
    value: Any = None
    """The value of a literal."""
    parts: tuple[Code, ...] | None = None
    """For a constructor, the items, the fields, or the keys and values in turn, in the types that they had at first."""

    @property
    def nullable(self) -> str:
        """Its value or None."""
        if self.guards in ((), (self.text,)):
            return self.text
        return f"(None if {any_null(self.guards)} else {self.text})"

    def test(self, text: str) -> str:
        """A condition on its value, which is false for null."""
        return present_and(self.guards, text)


def guards_of(*codes: Code) -> tuple[str, ...]:
    return tuple(dict.fromkeys(guard for code in codes for guard in code.guards))


def any_null(guards: Iterable[str]) -> str:
    return " or ".join(f"{guard} is None" for guard in guards)


def present_and(guards: Iterable[str], text: str) -> str:
    return f"({''.join(f'{guard} is not None and ' for guard in guards)}{text})"


def indented(lines: Iterable[str]) -> list[str]:
    deeper = [f" {line}" for line in lines]
    if any(line.startswith(" " * _MAX_INDENT) for line in deeper):
        raise SqlError("The expression has too many conditions or lambdas inside each other.")
    return deeper


class Emitter:
    def __init__(self, report: Report, dialect: Dialect, row: str = "row") -> None:
        self.dialect = dialect
        self.namespace: dict[str, Any] = {}
        self.lines: list[str] = []
        self.row = row
        """The Python expression whose value `report` gets as the row."""
        self.deadline: str | None = None
        """Inside a lambda, the variable with the time at which it must end."""
        self._report = report
        self._raised: list[Exception | None] = [None]
        """What `report` has raised inside a lambda, on its way through the attempts around it."""
        self._numbers = itertools.count()

    def new_name(self, stem: str = "t") -> str:
        return f"_{stem}{next(self._numbers)}"

    def constant(self, value: object) -> str:
        self.namespace[name := self.new_name("k")] = value
        return name

    def literal(self, type: SqlType, value: Any) -> Code:
        name = self.constant(value)
        return Code(type, name, (name,) if value is None else (), is_literal=True, value=value)

    def apply(self, type: SqlType, function: Callable[..., Any], *operands: Code) -> Code:
        """Calls a function that neither fails nor returns None."""
        return Code(type, f"{self.constant(function)}({', '.join(o.text for o in operands)})", guards_of(*operands))

    def named(self, code: Code) -> Code:
        """The same value in a form that may be evaluated again and again."""
        if code.text.isidentifier() and code.guards in ((), (code.text,)):
            return code
        self.lines.append(f"{(name := self.new_name())} = {code.nullable}")
        return Code(code.type, name, (name,) if code.guards else (), parts=code.parts)

    def maybe_null(self, code: Code) -> Code:
        """For code whose text may itself be None."""
        self.lines.append(f"{(name := self.new_name())} = {code.nullable}")
        return Code(code.type, name, (name,))

    def attempt(self, code: Code, node: Expression) -> Code:
        """For code whose text may be None or may fail. A failure is reported, and gives null."""
        name = self.new_name()
        self.lines += self.attempted(f"{name} = {code.nullable}", node, f"{name} = None")
        return Code(code.type, name, (name,))

    def attempted(self, line: str, node: Expression, otherwise: str = "pass") -> list[str]:
        report, raised, in_lambda = self._report, self._raised, self.deadline is not None
        text = functools.cache(lambda: to_sql(node))

        def failed(error: Exception, row: Any) -> None:
            if error is raised[0]:
                raise error
            if in_lambda and isinstance(error, OutOfTime):
                raise OutOfTime(*error.args)
            try:
                report(error, text(), row)
            except Exception as stop:
                raised[0] = stop if in_lambda else None
                raise

        return [
            f"try: {line}",
            "except Exception as _error:",
            f" {self.constant(failed)}(_error, {self.row})",
            f" {otherwise}",
        ]

    @contextlib.contextmanager
    def nested_block(self) -> Iterator[list[str]]:
        """Collects lines in a list of their own, for a branch or a function."""
        outer, self.lines = self.lines, []
        try:
            yield self.lines
        finally:
            self.lines = outer
