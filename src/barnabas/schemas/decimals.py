"""Decimals as a whole number and a scale. Nothing is rounded: each function is exact, or raises ValueError."""

from __future__ import annotations

from decimal import MAX_EMAX, MIN_EMIN, Context, Decimal, Inexact, InvalidOperation
from typing import Final

_MAX_DIGITS: Final = 150_000
"""More than PostgreSQL's numeric has. Without a limit, the text `1e999999999` would fill the memory."""
_MAX_BYTES: Final = int(_MAX_DIGITS * 0.415)
_EXACT: Final = Context(prec=_MAX_DIGITS, Emax=MAX_EMAX, Emin=MIN_EMIN, traps=[Inexact, InvalidOperation])


def unscaled(value: Decimal, scale: int) -> int:
    """1250 for 12.5 with a scale of 2."""
    if not isinstance(value, Decimal) or not value.is_finite():
        kind = value if isinstance(value, Decimal) else type(value).__name__
        raise ValueError(f"a decimal must be a finite Decimal, not {kind}")
    if value.adjusted() + scale >= _MAX_DIGITS:
        raise ValueError(f"a decimal may have {_MAX_DIGITS} digits at most")
    try:
        return int(_EXACT.to_integral_exact(_EXACT.scaleb(value, scale)))
    except ArithmeticError:
        raise ValueError(f"a decimal has more digits after the point than its scale of {scale}") from None


def to_text(value: Decimal) -> str:
    """As a database prints it, without an exponent."""
    return f"{value:f}" if abs(value.adjusted()) < _MAX_DIGITS else str(value)


def to_bytes(value: Decimal, scale: int) -> bytes:
    number = unscaled(value, scale)
    return number.to_bytes((~number if number < 0 else number).bit_length() // 8 + 1, signed=True)


def from_bytes(data: bytes, scale: int) -> Decimal:
    if not 0 < len(data) <= _MAX_BYTES:
        raise ValueError(f"a decimal cannot have {len(data)} bytes")
    try:
        return _EXACT.scaleb(int.from_bytes(data, signed=True), -scale)
    except ArithmeticError:
        raise ValueError(f"a decimal cannot have a scale of {scale}") from None
