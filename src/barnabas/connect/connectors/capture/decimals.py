"""numeric and money, under `decimal.handling.mode`."""

from __future__ import annotations

import re
from decimal import ROUND_HALF_UP, Decimal
from typing import Any, Final

from barnabas.connect.connectors.capture.codec import Codec, ColumnType, named
from barnabas.connect.data import Schema
from barnabas.connect.data.logical import decimal_to_bytes

_NOT_FINITE: Final = {"NaN": "NAN", "Infinity": "POSITIVE_INFINITY", "-Infinity": "NEGATIVE_INFINITY"}
_VARIABLE_SCALE: Final = named(
    "struct",
    "data.VariableScaleDecimal",
    doc="Variable scaled decimal",
    fields={"scale": Schema("int32"), "value": Schema("bytes")},
)


def numeric_codec(mode: str, numeric: ColumnType) -> Codec:
    if mode == "double":
        return Codec(Schema("float64"), float, 0.0)
    if mode == "string":
        zero = "0" if numeric.modifier < 0 else f"{0:.{max(numeric.scale, 0)}f}"
        return Codec(Schema("string"), lambda text: _NOT_FINITE.get(text, text), zero)
    if numeric.modifier < 0:
        return Codec(_VARIABLE_SCALE, _with_own_scale, _with_own_scale("0"))
    schema = Schema.decimal(numeric.scale, parameters={"connect.decimal.precision": str(numeric.precision)})
    return Codec(schema, _finite, Decimal(0))


def money_codec(mode: str, money: ColumnType, scale: int) -> Codec:
    def amount(text: str) -> Decimal:
        """Every locale writes all digits, and marks a debt with a minus or with brackets."""
        units = Decimal(re.sub("[^0-9]", "", text)).scaleb(-money.modifier)
        return -units if "-" in text or "(" in text else units

    if mode == "double":
        return Codec(Schema("float64"), lambda text: float(amount(text)), 0.0)
    if mode == "string":
        return Codec(Schema("string"), lambda text: f"{amount(text):f}", f"{0:.{scale}f}")
    step = Decimal(1).scaleb(-scale)
    return Codec(Schema.decimal(scale), lambda text: amount(text).quantize(step, ROUND_HALF_UP), Decimal(0))


def _finite(text: str) -> Decimal:
    if text in _NOT_FINITE:
        raise ValueError("a precise decimal cannot be NaN or infinite")
    return Decimal(text)


def _with_own_scale(text: str) -> dict[str, Any]:
    scale = len(text.partition(".")[2].rstrip("0"))
    return {"scale": scale, "value": decimal_to_bytes(_finite(text), scale)}
