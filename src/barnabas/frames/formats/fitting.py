"""Checks Python values against an Arrow type.

Arrow's own conversion would cut 1.5 to 1, and drop an unknown field.
"""

from __future__ import annotations

from base64 import b64decode
from collections.abc import Callable, Sequence
from decimal import Decimal
from functools import lru_cache, partial
from typing import Any, Final, TypeAlias

import pyarrow as pa
from pyarrow import types

from barnabas.frames.arrays import NO_COLUMN, Misfit, as_text, misfit
from barnabas.schemas import decimals
from barnabas.schemas.json.inference import fits_float

Fit: TypeAlias = Callable[[Any], Any]

_KINDS: Final = {dict: "an object", list: "an array", str: "a string", bool: "a boolean", int: "an integer"}


def holds(column: pa.DataType, values: Sequence[Any]) -> bool:
    try:
        list(map(fitter(column, True), values))
    except Misfit:
        return False
    return True


@lru_cache(1000)
def fitter(column: pa.DataType, is_declared: bool) -> Fit:
    """What makes a value ready for an array of this type. It raises Misfit. Only a declared decimal can be base64."""
    if types.is_string(column):
        return as_text
    ways = _ways(column, is_declared)
    is_number = types.is_integer(column) or types.is_floating(column) or types.is_decimal(column)

    def fit(value: Any) -> Any:
        if value is None or (is_number and value == ""):
            return None
        try:
            return ways[type(value)](value)
        except (KeyError, ValueError, OverflowError):
            raise misfit(_KINDS.get(type(value), "a fraction"), column) from None

    return fit


def _ways(column: pa.DataType, is_declared: bool) -> dict[type, Fit]:
    """For each class of values that the type takes, their way into it."""
    if types.is_struct(column):
        return {dict: partial(_object, {each.name: fitter(each.type, is_declared) for each in column})}
    if types.is_list(column):
        of_item = fitter(column.value_type, is_declared)
        return {list: lambda items: list(map(of_item, items))}
    if types.is_map(column):
        of_value = fitter(column.item_type, is_declared)
        return {dict: lambda entries: {key: of_value(value) for key, value in entries.items()}}
    if types.is_integer(column):
        return {int: partial(_integer, 1 << column.bit_width - 1)}
    if types.is_floating(column):
        return {float: float, Decimal: _exact_float, int: _exact_float}
    if types.is_binary(column):
        return {bytes: bytes, str: partial(b64decode, validate=True)}
    if types.is_decimal(column):
        number = partial(_decimal, column)
        packed = partial(decimals.from_bytes, scale=column.scale)
        of_text: dict[type, Fit] = {str: lambda text: number(packed(b64decode(text, validate=True)))}
        return {int: number, Decimal: number, **(of_text if is_declared else {})}
    return {bool: bool} if types.is_boolean(column) else {}


def _object(fields: dict[str, Fit], found: dict[str, Any]) -> dict[str, Any]:
    fitted = {}
    for name, value in found.items():
        if value is None:
            continue
        if name not in fields:
            raise Misfit(NO_COLUMN, (name,))
        try:
            fitted[name] = fields[name](value)
        except Misfit as error:
            raise error.inside(name) from None
    return fitted


def _integer(limit: int, value: int) -> int:
    if not -limit <= value < limit:
        raise OverflowError
    return value


def _exact_float(value: int | Decimal) -> float:
    if not fits_float(value):
        raise OverflowError
    return float(value)


def _decimal(column: pa.DataType, value: int | Decimal) -> Decimal:
    if abs(decimals.unscaled(Decimal(value), column.scale)) >= 10**column.precision:
        raise OverflowError
    return Decimal(value)
