"""Functions that choose between values."""

from __future__ import annotations

from typing import Any

from barnabas.sql.functions.model import Category
from barnabas.sql.types.casts import unchanged

define = Category("Nulls and keys")


@define("COALESCE", "values T... -> T", takes_nulls=True)
def coalesce(*values: Any) -> Any:
    """The first argument that is not NULL.

    COALESCE(NULL, 'tea', 'water') => 'tea'
    """
    return next((value for value in values if value is not None), None)


define(
    "IFNULL",
    "value T, otherwise T -> T",
    takes_nulls=True,
    doc="The value, or the second argument if the value is NULL.\nIFNULL(CAST(NULL AS INT), 0) => 0",
)(coalesce)


@define("NULLIF", "value T, unwanted T -> T", takes_nulls=(False, True))
def nullif(value: Any, unwanted: Any) -> Any:
    """The value, or NULL if it equals the second argument.

    NULLIF('n/a', 'n/a') => NULL
    """
    return None if value == unwanted or (value != value and unwanted != unwanted) else value


define(
    "AS_VALUE",
    "key T -> T",
    doc="Its argument. In a SELECT it puts a copy of a key column into the record's value.\nAS_VALUE(7) => 7",
)(unchanged)
