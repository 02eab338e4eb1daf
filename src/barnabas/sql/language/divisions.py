"""Finds the columns and fields that a statement divides. JSON writes 10.0 as 10, so a guess must not cut 10 / 4."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from msgspec import Struct
from msgspec.structs import astuple

from barnabas.sql.language import expressions as e
from barnabas.sql.language.statements import SelectColumn, Statement

_KEEPING_TYPES: Final = frozenset(
    {
        "ABS",
        "COALESCE",
        "EARLIEST_BY_OFFSET",
        "GREATEST",
        "IFNULL",
        "LATEST_BY_OFFSET",
        "LEAST",
        "MAX",
        "MIN",
        "NULLIF",
        "SUM",
    }
)


def divided_names(statement: Statement) -> frozenset[str]:
    """Of any source, also behind the alias of a subquery. A cast says which type is meant, so it hides its operand."""
    nodes = list(_nodes(statement))
    waiting: list[e.Expression] = [it for it in nodes if isinstance(it, e.Arithmetic) and it.operator == "/"]
    aliases = [it for it in nodes if isinstance(it, SelectColumn) and it.alias]
    names = set[str]()
    while waiting:
        match node := waiting.pop():
            case e.ColumnReference(name=name) | e.FieldAccess(name=name) if name not in names:
                names.add(name)
                waiting += [it.expression for it in aliases if it.alias == name]
            case e.Subscript(base):
                waiting.append(base)
            case e.Case(whens, default):
                waiting += [*(it.result for it in whens), *([default] if default else [])]
            case e.Arithmetic() | e.Sign():
                waiting += e.children(node)
            case e.Call(name, arguments) if name in _KEEPING_TYPES:
                waiting += arguments
    return frozenset(names)


def _nodes(root: object) -> Iterator[object]:
    waiting = [root]
    while waiting:
        yield (node := waiting.pop())
        waiting += astuple(node) if isinstance(node, Struct) else node if isinstance(node, tuple) else ()
