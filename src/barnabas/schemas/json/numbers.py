"""Reads and writes JSON without rounding its numbers, for libraries that know only `float`."""

from __future__ import annotations

import json
from decimal import Decimal
from typing import Any


class LongFloat(float):
    """A number with more digits than a float holds. Its text and its integer are exact."""

    def __init__(self, text: str) -> None:
        self._text = text

    def __repr__(self) -> str:
        return self._text

    def is_integer(self) -> bool:
        return super().is_integer() and Decimal(self._text) == int(self)

    def __int__(self) -> int:
        return super().__int__() and int(Decimal(self._text))  # the first refuses an exponent that would take for ever


def read_exactly(text: str | bytes) -> Any:
    return json.loads(text, parse_float=_number)


def _number(text: str) -> float:
    number = float(text)
    try:
        is_exact = abs(number) < 2**53 and Decimal(repr(number)) == Decimal(text)
    except ArithmeticError:
        raise ValueError(f"the exponent of {text:.40} is too large") from None
    return number if is_exact else LongFloat(text)


def write_exactly(value: Any, encoder: json.JSONEncoder) -> str:
    if not _has_long_float(value):
        return encoder.encode(value)
    if isinstance(value, dict):
        items = (encoder.encode(k) + encoder.key_separator + write_exactly(v, encoder) for k, v in value.items())
        return f"{{{encoder.item_separator.join(items)}}}"
    if isinstance(value, list):
        return f"[{encoder.item_separator.join(write_exactly(each, encoder) for each in value)}]"
    return repr(value)


def _has_long_float(value: Any) -> bool:
    if isinstance(value, dict | list):
        return any(map(_has_long_float, value.values() if isinstance(value, dict) else value))
    return isinstance(value, LongFloat)
