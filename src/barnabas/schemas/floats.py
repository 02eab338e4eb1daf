"""Floats of 32 bits."""

from __future__ import annotations

import math
import struct
from typing import Final

_FLOAT32: Final = struct.Struct(">f")


def nearest_float32(value: float) -> float:
    """The float with the fewest digits that is the same float32 as `value`: 0.1, not 0.10000000149011612."""
    try:
        packed = _FLOAT32.pack(value)
    except OverflowError:
        return math.copysign(math.inf, value)
    exact: float = _FLOAT32.unpack(packed)[0]
    for digits in range(6, 10):
        short = float(f"{exact:.{digits}g}")
        if abs(short) < 3.4028236e38 and _FLOAT32.pack(short) == packed:
            return short
    return exact
