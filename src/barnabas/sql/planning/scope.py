"""The columns that a query's expressions may name.

A resolved expression names each column by its name in the row. That is the column's own name, or in a join the alias, a
dot and the column's name. In the first subquery, `q1:` stands before that.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import starmap
from typing import Final

import msgspec
from msgspec.structs import replace

from barnabas.sql.catalog import Catalog, Column, Source
from barnabas.sql.catalog.plans import Computed
from barnabas.sql.catalog.sources import RESERVED_NAMES, WINDOW_BOUNDS
from barnabas.sql.errors import Position, SqlError, did_you_mean
from barnabas.sql.expressions import function_kind, type_of, with_timestamps
from barnabas.sql.language.expressions import (
    Between,
    Call,
    ColumnReference,
    Comparison,
    Expression,
    In,
    IntegerLiteral,
    Lambda,
    StringLiteral,
    columns_in,
    map_children,
    rewrite,
    walk,
)
from barnabas.sql.language.printing import to_sql
from barnabas.sql.language.statements import AllColumns, Query
from barnabas.sql.planning.facts import Facts
from barnabas.sql.planning.names import Names, source_of, with_plain_casts
from barnabas.sql.planning.pipeline import Pipeline
from barnabas.sql.types import BIGINT, BOOLEAN, Field, SqlType
from barnabas.sql.types.text import parse_timestamp

_TIMES: Final = ("ROWTIME", *WINDOW_BOUNDS)
_CLOCKS: Final = {"CURRENT_TIMESTAMP": "NOW()", "CURRENT_DATE": "NOW()::DATE", "CURRENT_TIME": "NOW()::TIME"}


class Subquery(msgspec.Struct, frozen=True):
    """`columns` select from the rows of `pipeline`."""

    pipeline: Pipeline
    columns: tuple[Computed, ...]
    reads: tuple[Source, ...]


class Scope:
    """`inner` has an item for each relation. `number` is that of the subquery, or 0 for the outermost SELECT."""

    def __init__(
        self, query: Query, catalog: Catalog, facts: Facts, inner: Sequence[Subquery | None], number: int
    ) -> None:
        self._catalog: Final = catalog
        self._number: Final = number
        self.dialect: Final = facts.dialect
        self.is_join: Final = bool(query.joins)
        self._starred: Final = {item.source for item in query.select if isinstance(item, AllColumns)}
        self.sources: Final[dict[str, Source]] = {}
        """By alias, from left to right. A subquery has its own columns, and the topic and formats of what it reads."""
        self.subqueries: Final[dict[str, Subquery]] = {}
        self.reads: Final[list[Source]] = []
        """The streams and tables themselves, also those in subqueries."""
        self.origins: Final[dict[str, tuple[str, str]]] = {}
        """The alias and the own name of each source's columns, by their names in the row."""
        self.types: Final[dict[str, SqlType]] = {}
        """By the name in the row. It also has the columns that planning adds."""
        self._in_row: Final[dict[str, dict[str, str]]] = {}
        """The names in the row, by own name and alias."""
        self._added: Final[dict[str, str]] = {}
        for position, (relation, subquery) in enumerate(zip(query.relations, inner, strict=True), 1):
            alias = relation.alias or relation.name or f"SUBQUERY_{position}"
            if subquery is None:
                self._add_read(source := source_of(relation, catalog, facts), relation.position)
                self._add_source(alias, source, source.types(), relation.position)
            else:
                self._add_subquery(alias, subquery, relation.position)
        self.names: Final = Names(self._in_row)

    def _add_subquery(self, alias: str, subquery: Subquery, position: Position | None) -> None:
        for read in subquery.reads:
            self._add_read(read, position)
        self.subqueries[alias], types = subquery, {it.name: it.type for it in subquery.columns}
        kind, columns = "TABLE" if subquery.pipeline.is_table else "STREAM", tuple(starmap(Column, types.items()))
        source = replace(subquery.reads[0], name=alias, kind=kind, columns=columns, window=None)
        self._add_source(alias, source, types, position)

    def _add_read(self, source: Source, position: Position | None) -> None:
        for other in self.reads:
            if other.topic == source.topic:
                raise SqlError(
                    f"A query can read the topic {source.topic} only once, so {other.name} cannot join {source.name}. "
                    "Copy one side with AS SELECT first.",
                    position,
                )
        self.reads.append(source)

    def _add_source(self, alias: str, source: Source, types: dict[str, SqlType], position: Position | None) -> None:
        if alias in self.sources:
            raise SqlError(f"Two sources have the alias {alias}.", position)
        self.sources[alias] = source
        for name, type in types.items():
            in_row = self._free(f"{alias}.{name}" if self.is_join else name)
            self.origins[in_row], self.types[in_row] = (alias, name), type
            self._in_row.setdefault(name, {})[alias] = in_row

    def named(self, name: str) -> str:
        """For a store or an internal topic."""
        return f"q{self._number}-{name}" if self._number else name

    def _free(self, name: str) -> str:
        name = f"q{self._number}:{name}" if self._number else name
        while name in self.types:
            name += "'"
        return name

    def add(self, name: str, type: SqlType, *, is_visible: bool = False) -> ColumnReference:
        """A column that no source has. If it is visible, the query may name it, and it hides a source's column."""
        in_row = self._free(name)
        self.types[in_row] = type
        if is_visible:
            self._added[name] = in_row
        return ColumnReference(in_row)

    def column(self, alias: str, name: str) -> ColumnReference:
        return ColumnReference(self._in_row[name][alias])

    def fields_of(self, alias: str) -> tuple[Field, ...]:
        return tuple(Field(name, self.types[name]) for name, (its, _) in self.origins.items() if its == alias)

    def selects_all_of(self, alias: str) -> bool:
        return not self._starred.isdisjoint((alias, None))

    def has(self, name: str) -> bool:
        return name in self._in_row or name in self._added

    def is_ambiguous(self, name: str) -> bool:
        return len(self._in_row.get(name, ())) > 1

    def check_alias(self, alias: str, position: Position | None) -> None:
        if alias not in self.sources:
            raise SqlError(f"The query has no source or alias {alias}.{did_you_mean(alias, self.sources)}", position)

    def resolve(self, expression: Expression, clause: str, *, allows: tuple[str, ...] = ()) -> Expression:
        """`allows` lists the kinds of functions, beyond scalar ones, that the clause may call."""
        for kind in ("aggregate", "table"):
            if kind not in allows and (call := next(calls_in(expression, kind), None)):
                raise SqlError(f"{clause} cannot use the {kind} function {call.name}.", call.position)
        resolved = rewrite(expression, lambda node: self._column(node, clause))
        if not self.dialect.propagates_nulls:
            resolved = rewrite(resolved, _as_concat)
        return self._with_times(with_plain_casts(resolved, self._catalog))

    def _column(self, node: Expression, clause: str) -> Expression | None:
        if isinstance(node, Call) and not node.arguments and node.name != "COUNT":
            if function_kind(node.name) != "aggregate":
                return None
            rowtime = ColumnReference("ROWTIME", next(iter(self.sources)), at=node.at)  # MAX(*) is the latest
            return rewrite(replace(node, arguments=(rowtime,), star=False), lambda it: self._column(it, clause))
        if isinstance(node, Lambda) and (taken := [name for name in node.parameters if name in self._in_row]):
            raise SqlError(f"{taken[0]} is a column, so the lambda's parameter needs another name.", node.position)
        if not isinstance(node, ColumnReference):
            return None
        found = self._in_row.get(node.name, {})
        if node.source is not None:
            self.check_alias(node.source, node.position)
            found = {alias: name for alias, name in found.items() if alias == node.source}
        if node.name in self._added and (node.source is None or node.name in WINDOW_BOUNDS):
            return ColumnReference(self._added[node.name], at=node.at)
        if len(found) > 1:
            choices = " or ".join(f"{alias}.{node.name}" for alias in found)
            raise SqlError(f"The column {node.name} is ambiguous: write {choices}.", node.position)
        if not found:
            known = [name for name, aliases in self._in_row.items() if node.source in (None, *aliases)]
            hint = did_you_mean(node.name, known)
            if node.name in RESERVED_NAMES and self.subqueries:
                hint = " A subquery has only the columns that it selects."
            elif node.name in WINDOW_BOUNDS:
                hint = " Only a windowed source, and the SELECT and HAVING of a windowed aggregate, have window bounds."
            elif node.name in _CLOCKS:
                hint = f" For the server's clock, write {_CLOCKS[node.name]}."
            raise SqlError(f"{clause} names the column {to_sql(node)}, which does not exist.{hint}", node.position)
        return ColumnReference(next(iter(found.values())), at=node.at)

    def _with_times(self, expression: Expression) -> Expression:
        """Time functions take ROWTIME and a window's bounds. Text that is compared with them stands for a time."""

        def is_time(node: Expression) -> bool:
            if not isinstance(node, ColumnReference):
                return False
            is_bound = node.name in map(self._added.get, WINDOW_BOUNDS)
            return is_bound or self.origins.get(node.name, ("", ""))[1] in _TIMES

        def convert(node: Expression) -> Expression | None:
            if (isinstance(node, Comparison) and (is_time(node.left) or is_time(node.right))) or (
                isinstance(node, Between | In) and is_time(node.operand)
            ):
                return map_children(node, lambda child: _as_time(rewrite(child, convert)))
            return None

        return with_timestamps(rewrite(expression, convert), is_time)

    def type_of(self, expression: Expression) -> SqlType:
        if isinstance(expression, ColumnReference):
            return self.types[expression.name]
        return type_of(expression, [Field(name, self.types[name]) for name in columns_in(expression)], self.dialect)

    def computed(self, name: str, expression: Expression) -> Computed:
        return Computed(name, self.type_of(expression), expression)

    def check_condition(self, condition: Expression, clause: str) -> None:
        if (type := self.type_of(condition)) != BOOLEAN:
            raise SqlError(f"{clause} needs a BOOLEAN, but {self.text(condition)} is {type}.", condition.position)

    def add_window_bounds(self) -> tuple[str, str]:
        start, end = (self.add(name, BIGINT, is_visible=True).name for name in WINDOW_BOUNDS)
        return start, end

    def aliases_in(self, expression: Expression) -> set[str]:
        return {self.origins[name][0] for name in columns_in(expression)}

    def text(self, expression: Expression) -> str:
        """A resolved expression as the user would write it."""

        def written(node: Expression) -> Expression | None:
            if isinstance(node, ColumnReference) and node.name in self.origins:
                alias, name = self.origins[node.name]
                return replace(node, name=name, source=alias if self.is_join else None)
            return None

        return to_sql(rewrite(expression, written))


def _as_concat(node: Expression) -> Expression | None:
    """Stored plans have `||` as CONCAT, and OR REPLACE compares them with the new one."""
    if isinstance(node, Call) and node.name == "||":
        return replace(node, name="CONCAT", arguments=tuple(rewrite(it, _as_concat) for it in node.arguments))
    return None


def _as_time(node: Expression) -> Expression:
    if not isinstance(node, StringLiteral):
        return node
    try:
        return IntegerLiteral(parse_timestamp(node.value), at=node.at)
    except ValueError:
        raise SqlError(f"{to_sql(node)} is not a time such as '2031-05-17T09:30:00'.", node.position) from None


def calls_in(expression: Expression, kind: str) -> Iterator[Call]:
    return (node for node in walk(expression) if isinstance(node, Call) and function_kind(node.name) == kind)
