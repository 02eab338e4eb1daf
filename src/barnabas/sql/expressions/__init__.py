"""Checks the types of expressions, and compiles them to Python functions.

The generated source has only names that the compiler made up. Every literal, field name and function reaches it as a
constant in its namespace, so no text from a statement ever becomes code. An operation that fails for a row gives null
and calls `report`. This folder imports `sql.dialect`, `sql.functions`, `sql.language` and `sql.types`, and does no I/O.
"""

from barnabas.sql.expressions.aggregates import Aggregates, compile_aggregates
from barnabas.sql.expressions.constants import constant_value
from barnabas.sql.expressions.emitter import Report, Variable
from barnabas.sql.expressions.row_times import with_timestamps
from barnabas.sql.expressions.rows import (
    TableFunctions,
    compile_filter,
    compile_row,
    compile_table_functions,
    compile_value,
    type_of,
)
from barnabas.sql.expressions.source import Source
from barnabas.sql.expressions.type_names import resolve_type
from barnabas.sql.functions import function_kind

__all__ = [
    "Aggregates",
    "Report",
    "Source",
    "TableFunctions",
    "Variable",
    "compile_aggregates",
    "compile_filter",
    "compile_row",
    "compile_table_functions",
    "compile_value",
    "constant_value",
    "function_kind",
    "resolve_type",
    "type_of",
    "with_timestamps",
]
