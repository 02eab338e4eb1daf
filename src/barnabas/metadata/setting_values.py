"""The values of settings: which texts are legal, and what they mean.

Every setting is parsed here, whether it belongs to a node, a topic or a group, and whether it comes from a file, a
variable, a request or the metadata log. So if one part accepts a value, no other part can refuse it later.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from functools import cache
from math import inf
from typing import Final, TypeAlias

import msgspec

Value: TypeAlias = bool | int | float | str | list[str]

_BITS: Final = {"SHORT": 16, "INT": 32, "LONG": 64}
_INTEGER: Final = re.compile(r"[+-]?0*([0-9]+)")
_MAX_DIGITS: Final = 19
"""As many as 2^63 has. Python refuses to read numbers with thousands of digits."""
_DOUBLE: Final = re.compile(r"([+-]?)(?:(inf|infinity)|((?:[0-9]+\.?[0-9]*|\.[0-9]+)(?:e[+-]?[0-9]+)?)[df]?)", re.I)
_RANGE: Final = re.compile(r"^\[(-?[\d.]+),\.\.\.(?:,(-?[\d.]+))?\](?: or (-?\d+))?$")
_CHOICE: Final = re.compile(r"^(\(case insensitive\) )?\[([\w., -]+)\]$")


class InvalidValue(ValueError):
    """A text that is not legal.

    `value` and `reason` have Kafka's wording, which its clients show. str() is for readers of our own errors.
    """

    def __init__(self, value: object, reason: str, plain: str) -> None:
        super().__init__(plain)
        self.value: Final = value
        self.reason: Final = reason


class Limits(msgspec.Struct, frozen=True):
    """The legal values of one type.

    `also` is legal outside the range. `filled`: a list or text must not be empty.
    """

    min: float | None = None
    max: float | None = None
    also: int | None = None
    choices: tuple[str, ...] = ()
    any_case: bool = False
    filled: bool = False

    def __str__(self) -> str:
        """In Kafka's notation."""
        if self.choices:
            return ", ".join(self.choices)
        high = "" if self.max is None else f",{self.max}"
        return f"[{'' if self.min is None else self.min},...{high}]" + ("" if self.also is None else f" or {self.also}")


@cache
def limits_of(valid: str | None) -> Limits:
    """The limits that Kafka's documentation writes as `[1,...,9] or -1`, `[compact, delete]`, `non-empty list`."""
    if bounds := _RANGE.match(valid or ""):
        low, high, also = bounds.groups()
        return Limits(min=_bound(low), max=_bound(high), also=None if also is None else int(also))
    if choice := _CHOICE.match(valid or ""):
        names = tuple(name.strip() for name in choice.group(2).split(","))
        return Limits(choices=names, any_case=choice.group(1) is not None)
    return Limits(filled=(valid or "").startswith("non-empty"))


def parse_value(kind: str, text: str, limits: Limits) -> Value:
    """The value of a text, for a type of setting as Kafka names it. Raises `InvalidValue`."""
    text = text.strip()
    value = _typed(kind, text)
    if isinstance(value, list):
        _check_choices(value, limits)
    elif isinstance(value, str):
        _check_choices([value], limits)
    elif not isinstance(value, bool):
        _check_range(value, limits)
    if limits.filled and not value:
        raise InvalidValue(text, "must not be empty", "is empty")
    return value


def list_items(text: str) -> list[str]:
    """The items between the commas of a node's setting."""
    return [item for item in map(str.strip, text.split(",")) if item]


def without_last_comma(text: str) -> str:
    """Templates often leave one. A comma alone stays, because it may stand for items that are missing."""
    return text.strip().removesuffix(",") or text


def _bound(text: str | None) -> float | None:
    return None if text is None else float(text) if "." in text else int(text)


def _typed(kind: str, text: str) -> Value:
    if kind in _BITS:
        return _integer(kind, text)
    if kind == "DOUBLE":
        return _double(text)
    if kind == "BOOLEAN":
        if text.lower() not in ("true", "false"):
            raise InvalidValue(text, "Expected value to be either true or false", f"{text!r} is not true or false")
        return text.lower() == "true"
    if kind == "LIST":
        return [item.strip() for item in text.split(",")] if text else []
    return text


def _integer(kind: str, text: str) -> int:
    reason, bits = f"Not a number of type {kind}", _BITS[kind]
    digits = _INTEGER.fullmatch(text)
    if digits is None:
        raise InvalidValue(text, reason, f"{text!r} is not a whole number")
    if len(digits[1]) > _MAX_DIGITS or not -(1 << bits - 1) <= int(text) < 1 << bits - 1:
        raise InvalidValue(text, reason, f"{text} does not fit into {bits} bits")
    return int(text)


def _double(text: str) -> float:
    """Like Java, but refuses NaN, which cannot be compared."""
    found = _DOUBLE.fullmatch(text)
    if found is None:
        raise InvalidValue(text, "Not a number of type DOUBLE", f"{text!r} is not a number")
    sign, infinite, number = found.groups()
    value = inf if infinite else float(number)
    return -value if sign == "-" else value


def _check_range(value: float, limits: Limits) -> None:
    if value == limits.also:
        return
    low, high = limits.min, limits.max
    reason = None
    if low is not None and value < low:
        reason = f"Value must be at least {low}"
    elif high is not None and value > high:
        reason = f"Value must be no more than {high}"
    if reason is not None:
        if limits.also is not None:
            reason = f"Value must be between {low} and {high} or equal to {limits.also}"
        raise InvalidValue(value, reason, f"{value} is not in {limits}")


def _check_choices(values: Iterable[str], limits: Limits) -> None:
    if not limits.choices:
        return
    fold = str.lower if limits.any_case else str
    legal = {fold(choice) for choice in limits.choices}
    for value in values:
        if fold(value) not in legal:
            raise InvalidValue(value, f"String must be one of: {limits}", f"{value!r} is not one of {limits}")
