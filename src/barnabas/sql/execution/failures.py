"""Tells a record that a query cannot process from the other things that its steps report."""

from __future__ import annotations

from barnabas.sql.errors import Remark
from barnabas.streams.errors import FutureRecord, LateRecord, RecordError


def is_untimely(error: RecordError) -> bool:
    """Whether the row is too late for its window, or too far ahead of the clock."""
    return isinstance(error, LateRecord | FutureRecord)


def is_failure(error: RecordError) -> bool:
    """A remark keeps its row."""
    return not (is_untimely(error) or isinstance(error.__cause__, Remark))
