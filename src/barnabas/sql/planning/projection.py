"""Turns a SELECT list into named columns."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from barnabas.sql.catalog.plans import Computed
from barnabas.sql.catalog.sources import PSEUDO_COLUMNS, RESERVED_NAMES, WINDOW_BOUNDS
from barnabas.sql.errors import SqlError
from barnabas.sql.language.expressions import ColumnReference, Expression, FieldAccess, NullLiteral
from barnabas.sql.language.statements import AllColumns, AllFields, SelectColumn, SelectItem
from barnabas.sql.planning.names import GENERATED
from barnabas.sql.planning.scope import Scope
from barnabas.sql.types import StructType, contains

_FUNCTIONS: Final = ("aggregate", "table")


class Projection:
    """`made_up_key` is a join's, and `partition_by` holds resolved expressions. A `*` includes both."""

    def __init__(
        self, scope: Scope, made_up_key: Computed | None, partition_by: Sequence[Expression], *, is_persistent: bool
    ) -> None:
        self._scope: Final = scope
        self._made_up_key: Final = made_up_key
        self._partition_by: Final = partition_by
        self._is_persistent: Final = is_persistent

    def columns(self, items: Sequence[SelectItem]) -> list[Computed]:
        columns: dict[str, Computed] = {}
        for item in items:
            for name, expression in self._named(item):
                column = self._scope.computed(name, expression)
                if name in columns:
                    raise SqlError(f"Two columns have the name {name}. Rename one with AS.", item.position)
                if self._is_persistent and name in RESERVED_NAMES:
                    raise SqlError(f"{name} is a reserved name. Rename the column with AS.", item.position)
                if contains(column.type, lambda type: type.kind == "NULL"):
                    raise SqlError(f"The type of {name} is unknown. Write CAST(NULL AS type).", item.position)
                columns[name] = column
        return list(columns.values())

    def _named(self, item: SelectItem) -> Iterator[tuple[str, Expression]]:
        scope = self._scope
        match item:
            case SelectColumn(written, alias):
                is_own_name = isinstance(written, ColumnReference) and written.name == alias
                if alias and alias.upper() in RESERVED_NAMES and not is_own_name:
                    raise SqlError(f"{alias} is a reserved name, so it cannot be an alias.", item.position)
                expression = scope.resolve(written, "SELECT", allows=_FUNCTIONS)
                yield alias or self._name_of(written), expression
            case AllFields():
                base = scope.resolve(item.base, "SELECT", allows=_FUNCTIONS)
                if not isinstance(type := scope.type_of(base), StructType):
                    raise SqlError(f"->* needs a STRUCT, but {scope.text(base)} is {type}.", item.position)
                yield from ((field.name, FieldAccess(base, field.name)) for field in type.fields)
            case AllColumns():
                yield from self._all_columns(item)

    def _name_of(self, written: Expression) -> str:
        match written:
            case ColumnReference(name, source):
                return f"{source}_{name}" if source and self._scope.is_ambiguous(name) else name
            case FieldAccess():
                return self._scope.names.in_series(written.name)
            case _:
                return self._scope.names.in_series(GENERATED)

    def _all_columns(self, item: AllColumns) -> Iterator[tuple[str, Expression]]:
        scope = self._scope
        if item.source is not None:
            scope.check_alias(item.source, item.position)
        columns: dict[Expression, str] = {
            scope.column(alias, name): f"{alias}_{name}" if scope.is_join else name
            for alias in ([item.source] if item.source else scope.sources)
            for name in self._names_in(alias)
        }
        if item.source is None and self._made_up_key:
            columns = {self._made_up_key.expression: self._made_up_key.name, **columns}
        for key in self._partition_by:
            if key in columns:
                yield columns.pop(key), key
            elif (item.source is None or not scope.is_join) and not isinstance(key, NullLiteral):
                is_pseudo = isinstance(key, ColumnReference)
                yield scope.names.in_series(GENERATED) if is_pseudo else self._name_of(key), key
        yield from ((name, expression) for expression, name in columns.items())

    def _names_in(self, alias: str) -> list[str]:
        source, is_join = self._scope.sources[alias], self._scope.is_join
        if alias in self._scope.subqueries:
            return [column.name for column in source.columns]
        keys = [column.name for column in source.columns if column.role == "KEY"]
        others = [column.name for column in source.columns if column.role == "VALUE"]
        others += [column.name for column in source.columns if column.role in ("HEADERS", "HEADER")]
        bounds = WINDOW_BOUNDS if source.window and (is_join or not self._is_persistent) else ()
        if self._partition_by:  # the old key moves to the end of the value
            return [*others, *(PSEUDO_COLUMNS if is_join else ()), *keys, *bounds]
        return [*keys, *bounds, *others]
