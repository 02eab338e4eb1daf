"""Builds one Python function from the code of several expressions and the caller's own lines around them."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from barnabas.sql.dialect import Dialect
from barnabas.sql.errors import SqlError
from barnabas.sql.expressions.compiler import Compiler
from barnabas.sql.expressions.emitter import Emitter, Report, Variable
from barnabas.sql.language.expressions import Expression, Logical
from barnabas.sql.types import BOOLEAN, NULL


class Source:
    """Its own names start with an underscore, so the caller's must not. The lines that it gives start unindented."""

    def __init__(self, report: Report, dialect: Dialect, row: str = "row") -> None:
        """After a failure, `report` gets the value of the Python text `row`."""
        self.out = Emitter(report, dialect, row)

    def constant(self, value: object) -> str:
        """The name under which the code can use a value."""
        return self.out.constant(value)

    def assign(self, target: str, expression: Expression, variables: Mapping[str, Variable]) -> list[str]:
        """Lines that set the variable `target`."""
        with self.out.nested_block() as lines:
            code = Compiler(self.out, variables).code(expression)
        return [*lines, f"{target} = {code.nullable}"]

    def condition(self, target: str, expression: Expression, variables: Mapping[str, Variable]) -> list[str]:
        """Lines that set the variable `target` to True or False. Null counts as false."""
        with self.out.nested_block() as lines:
            compiler = Compiler(self.out, variables)
            is_logical = isinstance(expression, Logical)
            code = compiler.truth(expression, "WHERE") if is_logical else compiler.code(expression)
        if code.type not in (BOOLEAN, NULL):
            raise SqlError(f"A condition must be a BOOLEAN, not {code.type}.", expression.position)
        return [*lines, f"{target} = {code.test(code.text)}"]

    def build(self, lines: Iterable[str], name: str) -> Any:
        """Runs lines that define a function, and returns it."""
        exec(compile("\n".join(lines), "<sql>", "exec"), self.out.namespace)
        return self.out.namespace.pop(name)
