"""Finds where a statement would sort or compare numbers that a column holds as text, so that 999 comes after 1000.

DuckDB plans the statement on empty tables, in which each such column has an ENUM type of its own. That type shows where
the column's values go, whatever names, stars and subqueries lead there.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from itertools import chain
from typing import Any, Final, NamedTuple

import pyarrow as pa
from duckdb import DuckDBPyConnection
from duckdb.sqltypes import DuckDBPyType

from barnabas.frames.errors import QueryError
from barnabas.frames.names import quoted
from barnabas.schemas.json.inference import Path

_MARK: Final = "barnabas: "
_SORTS: Final = re.compile(r"min|max|greatest|least|median|.*quantile.*|(list|array)_(\w*sort|grade_up|min|max|aggr.*)")
_SORTS_BY_SECOND: Final = re.compile(r"arg_?m(in|ax).*|m(in|ax)_by")
_CLEANS: Final = re.compile(r"[lr]?trim|(regexp_)?replace|lower|upper")
_SET_OPERATIONS: Final = ("LOGICAL_UNION", "LOGICAL_EXCEPT", "LOGICAL_INTERSECT")
_PASSES_ON: Final = ("OPERATOR_COALESCE", "CASE_EXPR")
_EQUALS: Final = re.compile(r"COMPARE_((NOT)?EQUAL|(NOT_)?(IN|DISTINCT_FROM))")
_CAST: Final = re.compile(rb"::|(try_)?cast\s*\(", re.IGNORECASE)
_KEEPS: Final = ("LOGICAL_CREATE_TABLE", "LOGICAL_INSERT")


class View(NamedTuple):
    """A topic or a file. `schema` has the names that the paths of the doubts use."""

    name: str
    select: str
    schema: pa.Schema
    doubts: Mapping[Path, str]
    is_temporary: bool = False

    def create(self, connection: DuckDBPyConnection) -> None:
        connection.execute(f"CREATE OR REPLACE {'TEMP' * self.is_temporary} VIEW {self.name} AS {self.select}")


def check(connection: DuckDBPyConnection, statement: str, views: Sequence[View]) -> None:
    """Raises QueryError. A statement without a plan passes: it lacks a table, or running it gives the better error."""
    if not any(view.doubts for view in views):
        return
    for view in views:
        real = connection.sql(view.select)
        columns = (
            f"NULL::{_marked(type, field.type, view.doubts, (field.name,))} AS {quoted(name)}"
            for name, type, field in zip(real.columns, real.types, view.schema, strict=True)
        )
        view._replace(select=f"SELECT {', '.join(columns)}").create(connection)
    ((plan,),) = connection.execute("SELECT json_serialize_plan(?)", [statement]).fetchall()
    for view in views:
        view.create(connection)
    operators, text = json.loads(plan).get("plans", []), statement.encode()
    for operator in operators:
        _carry_marks(operator, text)
    for doubt in _misuses(operators, text):
        raise QueryError(f"{doubt} To sort, compare or store it as text, cast it to VARCHAR.")


def _marked(type: DuckDBPyType, original: pa.DataType, doubts: Mapping[Path, str], path: Path) -> str:
    """The type as SQL writes it, with a mark for each doubt."""
    inner: list[Any] = type.children if type.id in ("struct", "list", "map") else []
    if type.id == "struct" and inner:
        fields = zip(inner, original, strict=True)
        parts = (f"{quoted(name)} {_marked(it, own.type, doubts, (*path, own.name))}" for (name, it), own in fields)
        return f"STRUCT({', '.join(parts)})"
    if type.id == "list":
        return f"{_marked(inner[0][1], original.value_type, doubts, path)}[]"
    if type.id == "map":
        return f"MAP({inner[0][1]}, {_marked(inner[1][1], original.item_type, doubts, path)})"
    if path in doubts:
        return "ENUM('{}{}')".format(_MARK, doubts[path].replace("'", "''"))
    return "INTEGER" if type.id == "null" else str(type)


def _carry_marks(operator: dict[str, Any], text: bytes) -> list[list[str]]:
    """Marks the references to values that have become VARCHAR below. Returns the doubts of each output column."""
    inputs = [_carry_marks(child, text) for child in operator.get("children", [])]
    for node in _nodes([each for key, each in operator.items() if key != "children"]) if len(inputs) == 1 else ():
        if node.get("type") == "BOUND_REF" and node["return_type"]["id"] == "VARCHAR":
            doubts = inputs[0][node["index"]] if node["index"] < len(inputs[0]) else []
            node["return_type"]["marks"] = [_MARK + doubt for doubt in doubts]
    if operator["type"] in ("LOGICAL_PROJECTION", "LOGICAL_AGGREGATE_AND_GROUP_BY"):
        return [list(_doubts_of(it, text)) for it in (*operator.get("groups", []), *operator["expressions"])]
    if operator["type"] in _SET_OPERATIONS:
        return [list(chain(*column)) for column in zip(*inputs, strict=False)]
    return inputs[-1] if "CTE" in operator["type"] and inputs else list(chain(*inputs))


def _nodes(part: Any) -> Iterator[dict[str, Any]]:
    if isinstance(part, dict):
        yield part
    for each in list(part.values()) if isinstance(part, dict) else part if isinstance(part, list) else ():
        yield from _nodes(each)


def _misuses(plan: Any, text: bytes) -> Iterator[str]:
    """The doubt of each column that a plan of `json_serialize_plan` sorts or compares."""
    return (doubt for node in _nodes(plan) for doubt in _doubts_of(_compared(node), text))


def _name(node: dict[str, Any]) -> str:
    return str(node.get("name") or node.get("qname", {}).get("path", [""])[-1])


def _compared(node: dict[str, Any]) -> list[Any]:
    """To be equal to a text is the same for a number and its text. A new table would lose the mark."""
    kind, children = str(node.get("comparison") or node.get("type")), node.get("children", [])
    name = _name(node)
    if kind.startswith("COMPARE_"):
        operands = children or [node[side] for side in ("left", "right") if side in node]
        is_text = all(each["return_type"]["id"] in ("VARCHAR", "ENUM") for each in operands)
        return [] if is_text and _EQUALS.fullmatch(kind) else operands
    if kind in _KEEPS:
        return [each for child in children for each in child.get("expressions", [])]
    if "expression_class" in node and _SORTS.fullmatch(name):
        return list(children)
    if "expression_class" in node and _SORTS_BY_SECOND.fullmatch(name):
        return list(children[1:])
    return [node["expression"]] if "null_order" in node and "expression" in node else []


def _doubts_of(node: Any, text: bytes) -> Iterator[str]:
    """Of the marked values that an expression may give. Only a cast that the user has written removes the mark."""
    if isinstance(node, list):
        yield from (doubt for each in node for doubt in _doubts_of(each, text))
    elif isinstance(node, dict):
        yield from _marks_in(node.get("return_type"))
        if node.get("type") in (None, *_PASSES_ON) or _CLEANS.fullmatch(_name(node)) or _is_implicit_cast(node, text):
            yield from _doubts_of([each for key, each in node.items() if key != "when_expr"], text)


def _is_implicit_cast(node: dict[str, Any], text: bytes) -> bool:
    return node["type"] == "OPERATOR_CAST" and not _CAST.match(text[node["query_location"] :])


def _marks_in(type: Any) -> Iterator[str]:
    if isinstance(type, str) and type.startswith(_MARK):
        yield type.removeprefix(_MARK)
    for each in type.values() if isinstance(type, dict) else type if isinstance(type, list) else ():
        yield from _marks_in(each)
