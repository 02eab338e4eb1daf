"""The reference of SQL's built-in functions, from their signatures and docstrings."""

from __future__ import annotations

from barnabas.sql.functions import Function
from barnabas.sql.functions.aggregate.base import Undoable
from barnabas.sql.functions.library import CATEGORIES
from docgen import markdown

_INTRODUCTION = """\
These functions are built in, and you can [add your own](own-functions.md). `SHOW FUNCTIONS` lists them all, and
`DESCRIBE FUNCTION name` explains one.

Unless its description says otherwise, a function gives NULL if an argument is NULL, and an aggregate skips that row.
A call that fails [stops its query](types.md#when-a-row-fails). [Types and expressions](types.md) has the date patterns,
the regular expressions, the limits, and the results in [ksqlDB's dialect](types.md#ksqldbs-dialect). Positions count
from 1, and a character is a Unicode code point.

| in a signature | means |
|---|---|
| `[name TYPE]` | the argument may be left out |
| `TYPE...` | one or more arguments |
| `CONSTANT` | a literal |
| `T`, `U`, `K`, `V` | any type, but the same wherever the letter stands |
| `SIMPLE`, `NUMBER` | the same, for a type that is no array, map or struct, and for a numeric type |
| `ANY` | any type |
| `(T) => U` | a lambda, such as `x => x + 1` |
"""


def page() -> str:
    contents = markdown.table(
        ("kind", "functions"),
        ((each.title, ", ".join(f"[{name}](#{name.lower()})" for name in each.names())) for each in CATEGORIES),
    )
    blocks = []
    for category in CATEGORIES:
        blocks.append(f"## {category.title}")
        for name in category.names():
            blocks += _entry(category.function(name))
    return markdown.page("SQL functions", "the modules in sql/functions", _INTRODUCTION, contents, *blocks)


def _entry(function: Function) -> list[str]:
    signatures = "\n".join(f"{function.name}{signature}" for signature in function.signatures)
    description = function.description
    implementation = function.signatures[0].implementation
    if function.kind == "aggregate" and not (isinstance(implementation, type) and issubclass(implementation, Undoable)):
        description += " It aggregates only streams, not tables."
    examples = "\n".join(f"{call}  -- {_shown(result)}" for call, result in function.examples)
    return [
        f"### {function.name}",
        f"```text\n{signatures}\n```",
        markdown.prose(description),
        examples and f"```sql\n{examples}\n```",
    ]


def _shown(result: str) -> str:
    """A result is SQL, so that a test can evaluate it. A reader needs neither its cast nor its exponent."""
    return result[5:].rpartition(" AS ")[0] if result.startswith("CAST(") else result.removesuffix("E0")
