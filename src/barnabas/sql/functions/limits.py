"""How much memory and time one call may take. A call that would take more fails for its row."""

from __future__ import annotations

from collections.abc import Sized
from typing import Any, TypeVar

import msgspec

from barnabas.sql.errors import EvaluationError

_Sized = TypeVar("_Sized", bound=Sized)
ITEM_SIZE = 16
"""An item of an array or a map counts as this many characters."""
MAX_COUNTED = 1_000
"""In ksqlDB's dialect, the most values that an aggregate keeps unless a setting says otherwise."""
_MAX_COLLECTED = 10_000
"""Each result repeats the whole collection, so a group's work grows with the square of its size."""


class Limits(msgspec.Struct):
    value_size: int = 16 * 1024 * 1024
    """The most characters or bytes in a value that a function makes."""
    lambda_seconds: float = 10.0
    """How long the lambdas of one call may run. Loops inside loops would otherwise run for years."""
    regex_seconds: float = 1.0
    regex_length: int = 10_000
    collect_list: int | None = None
    collect_set: int | None = None
    distinct_values: int = _MAX_COLLECTED


LIMITS = Limits()
"""The limits of this process. A server sets them from its settings before it runs a query."""


def check_size(size: int) -> None:
    if size > LIMITS.value_size:
        raise EvaluationError(f"the result would be larger than the limit of {LIMITS.value_size:,} bytes")


def check_count(count: int, limit: int | None, setting: str) -> None:
    if count > (limit := limit or _MAX_COLLECTED):
        raise EvaluationError(f"a group has more than {limit:,} values: raise the server's {setting}")


def check_distinct(count: int) -> None:
    check_count(count, LIMITS.distinct_values, "barnabas.sql.distinct.values.limit")


def bounded(value: _Sized) -> _Sized:
    """Checks a result that can be only a few times as long as its arguments."""
    check_size(len(value))
    return value


def size_of(value: Any) -> int:
    """The characters and bytes in a value, with ITEM_SIZE for each item. It stops counting at the limit."""
    if isinstance(value, str | bytes):
        return len(value)
    if not isinstance(value, list | dict):
        return 0
    size = ITEM_SIZE * len(value)
    for item in value if isinstance(value, list) else (*value, *value.values()):
        size += size_of(item)
        check_size(size)
    return size
