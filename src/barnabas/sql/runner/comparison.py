"""Compares the records that a test expects with those that its queries wrote."""

from __future__ import annotations

import math
from decimal import Decimal
from itertools import zip_longest
from typing import Any

from msgspec import UNSET

from barnabas.sql.formats.conversions import matching
from barnabas.sql.runner.files import Record, as_json


def differences(expected: list[Record], written: list[Record]) -> list[str]:
    """The first difference in each topic that `expected` names. If it is empty, nothing may be written anywhere."""
    found = []
    for topic in dict.fromkeys(record.topic for record in expected or written):
        pairs = zip_longest(*([each for each in records if each.topic == topic] for records in (expected, written)))
        for number, (wanted, got) in enumerate(pairs, 1):
            if difference := _difference(wanted, got):
                found.append(f"{topic}, record {number}: {difference}")
                break
    return found


def _difference(wanted: Record | None, got: Record | None) -> str | None:
    if wanted is None:
        return f"expected no more records, but got {_shown(got)}"
    if got is None:
        return f"expected {_shown(wanted)}, but got no more records"
    for part in ("key", "value", "timestamp", "headers"):
        one, other = getattr(wanted, part), getattr(got, part)
        if part == "headers" and other is UNSET:
            other = []
        if one is not UNSET and not _same(one, other):
            return f"expected the {part} {_shown(one)}, but got {_shown(other)}"
    if wanted.window and (
        not got.window or (wanted.window.start, wanted.window.end) != (got.window.start, got.window.end)
    ):
        return f"expected the window {_shown(wanted.window)}, but got {_shown(got.window)}"
    return None


def _same(wanted: Any, got: Any) -> bool:
    """Names match in any case, and a missing field equals a null one. A DOUBLE may differ in its last digits."""
    if isinstance(wanted, dict) and isinstance(got, dict):
        wanted = {matching(name, got) or name: value for name, value in wanted.items()}
        return all(_same(wanted.get(name), got.get(name)) for name in wanted.keys() | got.keys())
    if isinstance(wanted, list) and isinstance(got, list):
        return len(wanted) == len(got) and all(map(_same, wanted, got))
    if isinstance(got, float) and isinstance(wanted, int | Decimal) and not isinstance(wanted, bool):
        return math.isclose(float(Decimal(wanted)), got, rel_tol=1e-12)
    return isinstance(wanted, bool) == isinstance(got, bool) and bool(wanted == got)


def _shown(value: object) -> str:
    return as_json(value).decode()
