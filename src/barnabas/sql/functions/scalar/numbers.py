"""Functions on numbers. Where there is no result, they fail."""

from __future__ import annotations

import decimal
import math
import random
from collections.abc import Callable, Sequence
from decimal import Decimal
from functools import partial
from typing import Any

from barnabas.java.numbers import double_text
from barnabas.sql.errors import EvaluationError, SqlError
from barnabas.sql.functions.model import Category
from barnabas.sql.functions.values import Order, sort_key
from barnabas.sql.types import BOOLEAN, DOUBLE, INTEGER, DecimalType, SqlType
from barnabas.sql.types.casts import fit_bigint, fit_integer, unchanged
from barnabas.sql.types.decimals import EXACT, fitter
from barnabas.sql.types.model import MAX_PRECISION

define = Category("Numbers")
_EARTH_RADIUS = {"km": 6371, "kilometer": 6371, "kilometre": 6371, "mi": 3959, "mile": 3959}


def _checked(function: Callable[..., float]) -> Callable[..., float]:
    def call(*values: float) -> float:
        try:
            return function(*values)
        except (ValueError, ArithmeticError):
            raise EvaluationError(f"it has no result for {' and '.join(map(double_text, values))}") from None

    return call


for _name, _function, _doc in (
    ("ACOS", math.acos, "The angle in radians that has this cosine.\nACOS(1) => 0E0"),
    ("ASIN", math.asin, "The angle in radians that has this sine.\nASIN(1) => PI() / 2"),
    ("ATAN", math.atan, "The angle in radians that has this tangent.\nATAN(1) => PI() / 4"),
    ("CBRT", math.cbrt, "The cube root.\nCBRT(-8) => -2E0"),
    ("COS", math.cos, "The cosine of an angle in radians.\nCOS(PI()) => -1E0"),
    ("COSH", math.cosh, "The hyperbolic cosine.\nCOSH(0) => 1E0"),
    ("DEGREES", math.degrees, "Turns radians into degrees.\nDEGREES(PI()) => 180E0"),
    ("EXP", math.exp, "The number e to this power.\nEXP(0) => 1E0"),
    ("LN", math.log, "The natural logarithm.\nLN(1) => 0E0"),
    ("RADIANS", math.radians, "Turns degrees into radians.\nRADIANS(180) => PI()"),
    ("SIN", math.sin, "The sine of an angle in radians.\nSIN(PI() / 2) => 1E0"),
    ("SINH", math.sinh, "The hyperbolic sine.\nSINH(0) => 0E0"),
    ("SQRT", math.sqrt, "The square root.\nSQRT(49) => 7E0"),
    ("TAN", math.tan, "The tangent of an angle in radians.\nTAN(0) => 0E0"),
    ("TANH", math.tanh, "The hyperbolic tangent.\nTANH(0) => 0E0"),
):
    define(_name, "x DOUBLE -> DOUBLE", doc=_doc)(_checked(_function))

define(
    "ATAN2",
    "y DOUBLE, x DOUBLE -> DOUBLE",
    doc="The angle in radians from the x axis to the point (x, y).\nATAN2(3, 0) => PI() / 2",
)(math.atan2)
define("RANDOM", "-> DOUBLE", doc="A random number that is at least 0 and less than 1.")(random.random)


@define("PI", "-> DOUBLE")
def pi() -> float:
    """The number π.

    PI() => 3.141592653589793E0
    """
    return math.pi


@define("COT", "x DOUBLE -> DOUBLE")
def cot(x: float) -> float:
    """The cotangent of an angle in radians. At 0 it is infinite.

    COT(1) => 1 / TAN(1)
    """
    return math.nan if math.isinf(x) else 1 / math.tan(x) if x else math.copysign(math.inf, x)


define(
    "LOG",
    "x DOUBLE -> DOUBLE",
    doc="The logarithm to a base, or to the base 10.\nLOG(1000) => 3E0\nLOG(2, 4) => 2E0",
)(_checked(math.log10))
define("LOG", "base DOUBLE, x DOUBLE -> DOUBLE")(
    _checked(lambda base, x: math.log10(x) if base == 10 else math.log2(x) / math.log2(base))
)
define(
    "POWER",
    "base DOUBLE, exponent DOUBLE -> DOUBLE",
    doc="The base to the power of the exponent.\nPOWER(2, 10) => 1024E0",
)(_checked(math.pow))


@define("ABS", "x NUMBER -> NUMBER", typed=True)
def absolute(types: Sequence[SqlType]) -> Callable[[Any], Any]:
    """The number without its sign.

    ABS(-2.50) => 2.50
    """
    if isinstance(types[0], DecimalType):
        return Decimal.copy_abs
    fit = fit_integer if types[0] == INTEGER else fit_bigint
    return abs if types[0] == DOUBLE else lambda x: x if x >= 0 else fit(-x)


@define("SIGN", "x NUMBER -> INTEGER")
def sign(x: Any) -> int:
    """-1 for a negative number, 0 for zero, and 1 for a positive number.

    SIGN(-7.5) => -1
    """
    return int(x > 0) - int(x < 0)


def _with_room_to_round(types: Sequence[SqlType]) -> SqlType:
    """9.9 rounds to 10.0, which has one digit more."""
    if isinstance(type := types[0], DecimalType):
        return DecimalType(min(type.precision + 1, MAX_PRECISION), type.scale)
    return type


def _whole(types: Sequence[SqlType]) -> SqlType:
    type = types[0]
    assert isinstance(type, DecimalType)
    return DecimalType(min(type.precision - type.scale + 1, MAX_PRECISION), 0)


def _to_whole(types: Sequence[SqlType], rounding: str, whole: Callable[[float], int]) -> Callable[[Any], Any]:
    if isinstance(result := _with_room_to_round(types), DecimalType):
        fit = fitter(result)
        return lambda x: fit(x.to_integral_value(rounding))
    return (lambda x: math.copysign(whole(x), x) if math.isfinite(x) else x) if result == DOUBLE else unchanged


@define("CEIL", "x NUMBER -> NUMBER", typed=True, result_type=_with_room_to_round)
def ceil(types: Sequence[SqlType]) -> Callable[[Any], Any]:
    """The nearest whole number that is not smaller.

    CEIL(2.1) => 3.0
    """
    return _to_whole(types, decimal.ROUND_CEILING, math.ceil)


@define("FLOOR", "x NUMBER -> NUMBER", typed=True, result_type=_with_room_to_round)
def floor(types: Sequence[SqlType]) -> Callable[[Any], Any]:
    """The nearest whole number that is not larger.

    FLOOR(-2.1) => -3.0
    """
    return _to_whole(types, decimal.ROUND_FLOOR, math.floor)


def _to_places(x: Decimal, places: int, rounding: Callable[[Decimal], str]) -> Decimal:
    if not x.is_finite() or places >= -int(x.as_tuple().exponent):
        return x
    return x.quantize(Decimal((0, (1,), min(-places, MAX_PRECISION + 2))), rounding(x), EXACT)


def define_rounding(category: Category, name: str, rounding: Callable[[Decimal], str], doc: str) -> None:
    """The signatures that both dialects have. They come before each dialect's own."""

    def of_decimal(types: Sequence[SqlType]) -> Callable[..., Decimal]:
        result = _whole(types) if len(types) == 1 else _with_room_to_round(types)
        assert isinstance(result, DecimalType)
        fit = fitter(result)
        return lambda x, places=0: fit(_to_places(x, places, rounding))

    category(name, "x BIGINT -> BIGINT", doc=doc)(unchanged)
    category(name, "x DECIMAL -> DECIMAL", typed=True, result_type=_whole)(of_decimal)
    category(name, "x DECIMAL, places INTEGER -> DECIMAL", typed=True, result_type=_with_room_to_round)(of_decimal)


def rounded_double(rounding: Callable[[Decimal], str], x: float, places: int = 0) -> float:
    return float(_to_places(Decimal(repr(x)), places, rounding)) + 0.0  # the sum turns -0.0 into 0.0


def _define_standard_rounding(name: str, mode: str, doc: str) -> None:
    def rounding(_: Decimal) -> str:
        return mode

    def to_whole(x: float) -> float:
        fraction, whole = math.modf(x)
        return whole + ((fraction >= 0.5) - (fraction <= -0.5) if mode == decimal.ROUND_HALF_UP else 0)

    fit = fitter(wide := DecimalType(20, 0))
    define_rounding(define, name, rounding, doc)
    define(name, "x BIGINT, places INTEGER -> DECIMAL", result_type=lambda _: wide)(
        lambda x, places: fit(_to_places(Decimal(x), places, rounding))
    )
    define(name, "x DOUBLE -> DOUBLE")(to_whole)
    define(name, "x DOUBLE, places INTEGER -> DOUBLE")(partial(rounded_double, rounding))


_define_standard_rounding(
    "ROUND",
    decimal.ROUND_HALF_UP,
    """Rounds to a whole number, or to so many places after the point. Negative places round to tens, hundreds and so
    on. A half goes away from zero. With places, a decimal keeps its scale.

    ROUND(-2.5) => CAST(-3 AS DECIMAL(1, 0))
    ROUND(17.346, 2) => 17.350
    ROUND(1250E0, -2) => 1300E0
    """,
)
_define_standard_rounding(
    "TRUNC",
    decimal.ROUND_DOWN,
    """Like ROUND, but always towards zero.

    TRUNC(-2.9E0) => -2E0
    TRUNC(17.349, 2) => 17.340
    """,
)


def refuse_booleans(types: Sequence[SqlType]) -> None:
    if types[0] == BOOLEAN:
        raise SqlError("No BOOLEAN is larger than another. Turn it into a number with CASE.")


@define("GREATEST", "values SIMPLE... -> SIMPLE", takes_nulls=True, check_types=refuse_booleans)
def greatest(*values: Any, order: Order = sort_key) -> Any:
    """The largest argument that is not NULL.

    GREATEST(3, NULL, 8) => 8
    """
    return max((value for value in values if value is not None), key=order, default=None)


@define("LEAST", "values SIMPLE... -> SIMPLE", takes_nulls=True, check_types=refuse_booleans)
def least(*values: Any, order: Order = sort_key) -> Any:
    """The smallest argument that is not NULL.

    LEAST('pear', 'fig', NULL) => 'fig'
    """
    return min((value for value in values if value is not None), key=order, default=None)


@define(
    "GEO_DISTANCE",
    "latitude1 DOUBLE, longitude1 DOUBLE, latitude2 DOUBLE, longitude2 DOUBLE, [unit STRING] -> DOUBLE",
    takes_nulls=(False, False, False, False, True),
)
def geo_distance(lat1: float, lon1: float, lat2: float, lon2: float, unit: str | None = None) -> float:
    """The distance over the earth's surface between two points, given in degrees. The unit is `KM` or `MILES`.

    ROUND(GEO_DISTANCE(0, 0, 0, 90)) => 10008E0
    ROUND(GEO_DISTANCE(0, 0, 0, 90, 'miles')) => 6219E0
    """
    radius = _EARTH_RADIUS.get(((unit or "").strip() or "km").lower().removesuffix("s"))
    if radius is None:
        raise EvaluationError("the unit must be KM or MILES")
    if max(abs(lat1), abs(lat2)) > 90 or max(abs(lon1), abs(lon2)) > 180:
        raise EvaluationError("a latitude must be within ±90 degrees, and a longitude within ±180")
    north, east = math.sin(math.radians(lat2 - lat1) / 2), math.sin(math.radians(lon2 - lon1) / 2)
    haversine = north**2 + east**2 * math.cos(math.radians(lat1)) * math.cos(math.radians(lat2))
    return 2 * radius * math.asin(math.sqrt(min(haversine, 1)))
