"""Reads and writes JSON without rounding its numbers."""

from __future__ import annotations

import json
from decimal import Decimal, InvalidOperation
from typing import Any, Final

_MAX_DIGITS: Final = 4000
"""Arithmetic on a number such as 1e999999999 would never end."""
_write: Final = json.JSONEncoder(ensure_ascii=False).encode


def exact(text: str) -> Any:
    """The JSON, with a Decimal for each number that is not written as an integer. Raises ValueError."""
    return json.loads(text.removeprefix("\ufeff"), parse_float=_number)


def json_text(raw: Any, *, sorts: bool) -> str:
    """Compact JSON. Numbers of the same value, such as 1.5 and 1.50, get the same text."""
    if isinstance(raw, dict):
        names = sorted(raw) if sorts else raw
        return "{" + ",".join([f"{_write(name)}:{json_text(raw[name], sorts=sorts)}" for name in names]) + "}"
    if isinstance(raw, list):
        return "[" + ",".join([json_text(each, sorts=sorts) for each in raw]) + "]"
    return _number_text(raw) if isinstance(raw, Decimal) else _write(raw)


def _number(text: str) -> Decimal:
    try:
        if len(text) <= _MAX_DIGITS and abs((found := Decimal(text)).adjusted()) <= _MAX_DIGITS:
            return found
    except InvalidOperation:
        pass
    raise ValueError(f"the number {text[:40]} has more than {_MAX_DIGITS} digits")


def _number_text(number: Decimal) -> str:
    if Decimal(short := repr(float(number))) == number:
        return short
    sign, digits, exponent = number.as_tuple()
    kept = len("".join(map(str, digits)).rstrip("0"))
    text = str(Decimal((sign, digits[:kept], int(exponent) + len(digits) - kept)))
    return text if "." in text or "E" in text else f"{text}.0"
