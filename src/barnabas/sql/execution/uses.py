"""Which columns and struct fields of a source a query uses, and on which it computes."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from barnabas.sql.catalog import plans
from barnabas.sql.formats.layouts import Path
from barnabas.sql.language.expressions import (
    Between,
    Call,
    Case,
    ColumnReference,
    Comparison,
    Expression,
    FieldAccess,
    In,
    IsNull,
    StringLiteral,
    Subscript,
    children,
    walk,
)
from barnabas.sql.planning.pipeline import expressions_of

PLACEHOLDER: Final = "__debezium_unavailable_value"
_ORDERING: Final = ("MIN", "MAX", "TOPK", "TOPKDISTINCT", "GREATEST", "LEAST", "ARRAY_MIN", "ARRAY_MAX", "ARRAY_SORT")
_CHOOSING: Final = ("COALESCE", "IFNULL", "NULLIF")
_PRESENCE: Final = ""
"""Ends the path of IS NULL, which looks at no field of a struct."""


class Uses:
    def __init__(self, columns: Iterable[tuple[str, str]], query: Sequence[plans.Step]) -> None:
        """`columns` are as in `plans.Read`."""
        self._origins: Final[dict[str, Path]] = {in_row: (name,) for in_row, name in columns}
        self._computed: Final[set[Path]] = set()
        self._tested: Final[set[Path]] = set()
        """The query itself compares these with the placeholder."""
        self._compared: Final[set[Path]] = set()
        last = next((step for step in reversed(query) if isinstance(step, plans.Select)), None)
        copied = set(self._origins.values())
        for step in plans.all_steps(tuple(query)):
            expressions = expressions_of(step)
            if isinstance(step, plans.Select):
                plain = {it.name: path for it in step.columns if (path := self._path(it.expression))}
                self._mark_computed([it.expression for it in step.columns if it.name not in plain])
                if step is last:
                    copied = set(plain.values())
                else:
                    self._origins.update(plain)
            elif isinstance(step, plans.Aggregate):
                self._mark_computed([it.expression for it in step.calls])
            elif isinstance(step, plans.Regroup):
                self._computed.update(filter(None, map(self._origins.get, step.key)))
            else:
                self._mark_computed(expressions)
        self._used: Final = copied | self._computed

    def uses(self, path: Path) -> bool:
        return any(path[: len(it)] == it[: len(path)] for it in self._used)

    def uses_all_of(self, path: Path) -> bool:
        return any(path[: len(it)] == it for it in self._used)

    def computes_on(self, path: Path) -> bool:
        return path not in self._tested and any(path[: len(it)] == it for it in self._computed)

    def compares(self, path: Path) -> bool:
        return path in self._compared

    def _mark_computed(self, expressions: list[Expression]) -> None:
        for node in (node for each in expressions for node in walk(each)):
            if isinstance(node, Comparison | Between | In) or (isinstance(node, Call) and node.name in _ORDERING):
                self._compared.update(path for it in children(node) for path in self._passed_on(it))
        self._computed.update(self._paths(expressions))

    def _passed_on(self, node: Expression) -> Iterator[Path]:
        """The places whose values it may give unchanged."""
        if path := self._path(node):
            yield path
        elif isinstance(node, Subscript):
            yield from self._passed_on(node.base)
        elif isinstance(node, Case) or (isinstance(node, Call) and node.name in _CHOOSING):
            yield from (path for it in children(node) for path in self._passed_on(it))

    def _paths(self, waiting: list[Expression]) -> Iterator[Path]:
        while waiting:
            node = waiting.pop()
            if isinstance(node, IsNull) and (path := self._path(node.operand)):
                yield (*path, _PRESENCE)
            elif path := self._path(node):
                yield path
            else:
                waiting += (parts := list(children(node)))
                if any(isinstance(it, StringLiteral) and it.value == PLACEHOLDER for it in parts):
                    self._tested.update(filter(None, map(self._path, parts)))

    def _path(self, node: Expression) -> Path | None:
        if isinstance(node, FieldAccess):
            return (base := self._path(node.base)) and (*base, node.name)
        return self._origins.get(node.name) if isinstance(node, ColumnReference) else None
