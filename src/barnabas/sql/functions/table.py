"""Table functions, which make any number of rows from one."""

from __future__ import annotations

import itertools
from typing import Any

from barnabas.sql.functions.limits import ITEM_SIZE, check_size, size_of
from barnabas.sql.functions.model import Category

define = Category("Table functions", "table")


@define("EXPLODE", "items ARRAY<T> -> T")
def explode(items: list[Any]) -> list[Any]:
    """Makes a row for each item. An array that is empty or NULL makes no row."""
    return items


@define("CUBE_EXPLODE", "items ARRAY<T> -> ARRAY<T>")
def cube_explode(items: list[Any]) -> list[list[Any]]:
    """Makes a row for each way to replace some of the items with NULL.

    `ARRAY[4, 9]` gives `[NULL, NULL]`, `[NULL, 9]`, `[4, NULL]` and `[4, 9]`.
    """
    check_size((ITEM_SIZE + size_of(items)) << min(sum(item is not None for item in items), 64))
    return [list(row) for row in itertools.product(*([None] if item is None else [None, item] for item in items))]
