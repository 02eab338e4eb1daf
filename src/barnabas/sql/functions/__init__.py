"""SQL's functions: the built-in scalar, aggregate and table functions, and those that users install.

A function here works on values. `sql.expressions` picks its signature and writes the code that calls it. This folder
imports only `sql.types`, `sql.dialect` and `sql.errors`, and does no I/O except to load users' functions.
"""

from barnabas.sql.functions.library import all_functions, find_function, function_kind
from barnabas.sql.functions.limits import LIMITS, Limits
from barnabas.sql.functions.model import Function, Kind, Signature

__all__ = ["LIMITS", "Function", "Kind", "Limits", "Signature", "all_functions", "find_function", "function_kind"]
