"""Functions on numbers. Where Python raises an error, they give NaN or an infinity as Java does."""

from __future__ import annotations

import decimal
import math
import random
from collections.abc import Callable, Sequence
from decimal import Decimal
from typing import Any

from barnabas.sql.errors import EvaluationError, SqlError
from barnabas.sql.functions.model import Category
from barnabas.sql.functions.values import sort_key
from barnabas.sql.types import BOOLEAN, DOUBLE, INTEGER, NULL, DecimalType, SqlType, is_numeric
from barnabas.sql.types.casts import fit_bigint, fit_integer, truncate, unchanged
from barnabas.sql.types.decimals import EXACT, fitter
from barnabas.sql.types.model import MAX_PRECISION

define = Category("Numbers")
_EARTH_RADIUS = {"km": 6371, "kilometer": 6371, "kilometre": 6371, "mi": 3959, "mile": 3959}


def _total(function: Callable[[float], float], *, odd: bool = False) -> Callable[[float], float]:
    def call(value: float) -> float:
        try:
            return function(value)
        except ValueError:
            return math.nan
        except OverflowError:
            return math.copysign(math.inf, value) if odd else math.inf

    return call


for _name, _function, _doc in (
    ("ACOS", _total(math.acos), "The angle in radians that has this cosine, or NaN.\nACOS(1) => 0E0"),
    ("ASIN", _total(math.asin), "The angle in radians that has this sine, or NaN.\nASIN(1) => PI() / 2"),
    ("ATAN", math.atan, "The angle in radians that has this tangent.\nATAN(1) => PI() / 4"),
    ("CBRT", math.cbrt, "The cube root.\nCBRT(-8) => -2E0"),
    ("COS", _total(math.cos), "The cosine of an angle in radians.\nCOS(PI()) => -1E0"),
    ("COSH", _total(math.cosh), "The hyperbolic cosine.\nCOSH(0) => 1E0"),
    ("DEGREES", math.degrees, "Turns radians into degrees.\nDEGREES(PI()) => 180E0"),
    ("EXP", _total(math.exp), "The number e to this power.\nEXP(0) => 1E0"),
    ("RADIANS", math.radians, "Turns degrees into radians.\nRADIANS(180) => PI()"),
    ("SIN", _total(math.sin), "The sine of an angle in radians.\nSIN(PI() / 2) => 1E0"),
    ("SINH", _total(math.sinh, odd=True), "The hyperbolic sine.\nSINH(0) => 0E0"),
    ("SQRT", _total(math.sqrt), "The square root, or NaN for a negative number.\nSQRT(49) => 7E0"),
    ("TAN", _total(math.tan), "The tangent of an angle in radians.\nTAN(0) => 0E0"),
    ("TANH", math.tanh, "The hyperbolic tangent.\nTANH(0) => 0E0"),
):
    define(_name, "x DOUBLE -> DOUBLE", doc=_doc)(_function)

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


@define("LN", "x DOUBLE -> DOUBLE")
def ln(x: float) -> float:
    """The natural logarithm. It is -Infinity for 0, and NaN for a negative number.

    LN(1) => 0E0
    """
    return math.log(x) if x > 0 else -math.inf if x == 0 else math.nan


@define("LOG", "base DOUBLE, x DOUBLE -> DOUBLE")
def log(base: float, x: float) -> float:
    """The logarithm to a base. It is NaN for a base that is 1, 0 or negative. Without a base it is LN, which is what
    ksqlDB computes, though its manual names the base 10.

    LOG(2, 4) => 2E0
    LOG(1000) => LN(1000)
    """
    return math.nan if base <= 0 or base == 1 else ln(x) / ln(base)


define("LOG", "x DOUBLE -> DOUBLE")(ln)


@define("POWER", "base DOUBLE, exponent DOUBLE -> DOUBLE")
def power(base: float, exponent: float) -> float:
    """The base to the power of the exponent. A result that is too large is infinite.

    POWER(2, 10) => 1024E0
    """
    try:
        return math.pow(base, exponent)
    except (OverflowError, ValueError):
        if base < 0 and not exponent.is_integer():
            return math.nan
        return math.copysign(math.inf, base) if exponent % 2 == 1 else math.inf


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


def _half_up(x: Decimal) -> str:
    return decimal.ROUND_HALF_UP if x > 0 else decimal.ROUND_HALF_DOWN


def _down(_: Decimal) -> str:
    return decimal.ROUND_DOWN


def _to_places(x: Decimal, places: int, rounding: Callable[[Decimal], str]) -> Decimal:
    if not x.is_finite() or places >= -int(x.as_tuple().exponent):
        return x
    return x.quantize(Decimal((0, (1,), min(-places, MAX_PRECISION + 2))), rounding(x), EXACT)


def _define_rounding(name: str, rounding: Callable[[Decimal], str], doc: str) -> None:
    def of_decimal(types: Sequence[SqlType]) -> Callable[..., Decimal]:
        result = _whole(types) if len(types) == 1 else _with_room_to_round(types)
        assert isinstance(result, DecimalType)
        fit = fitter(result)
        return lambda x, places=0: fit(_to_places(x, places, rounding))

    def of_double(x: float, places: int) -> float:
        return float(_to_places(Decimal(repr(x)), places, rounding)) + 0.0  # the sum turns -0.0 into 0.0

    def to_bigint(x: float) -> int:
        whole = truncate(x, 64)
        if rounding is _half_up and abs(x) < 2**52:
            return whole + (x - whole >= 0.5) - (x - whole < -0.5)
        return whole

    define(name, "x BIGINT -> BIGINT", doc=doc)(unchanged)
    define(name, "x DECIMAL -> DECIMAL", typed=True, result_type=_whole)(of_decimal)
    define(name, "x DOUBLE -> BIGINT")(to_bigint)
    define(name, "x DECIMAL, places INTEGER -> DECIMAL", typed=True, result_type=_with_room_to_round)(of_decimal)
    define(name, "x DOUBLE, places INTEGER -> DOUBLE")(of_double)


_define_rounding(
    "ROUND",
    _half_up,
    """Rounds to a whole number, or to so many places after the point. Negative places round to tens, hundreds and so
    on. A half goes up, also for a negative number. With places, a decimal keeps its scale.

    ROUND(2.5) => CAST(3 AS DECIMAL(1, 0))
    ROUND(-2.5E0) => -2
    ROUND(17.346, 2) => 17.350
    ROUND(1250, -2) => 1300E0
    """,
)
_define_rounding(
    "TRUNC",
    _down,
    """Like ROUND, but always towards zero.

    TRUNC(-2.9E0) => -2
    TRUNC(17.349, 2) => 17.340
    """,
)


def refuse_booleans(types: Sequence[SqlType]) -> None:
    if types[0] == BOOLEAN:
        raise SqlError("No BOOLEAN is larger than another. Turn it into a number with CASE.")


def _comparable(types: Sequence[SqlType]) -> None:
    refuse_booleans(types)
    kinds = {type.kind for type in types if type != NULL}
    if len(kinds) > 1 and "DOUBLE" not in kinds and any(map(is_numeric, types)):
        raise SqlError(f"The arguments mix {' and '.join(sorted(kinds))}. Cast them to one type.")


@define("GREATEST", "values SIMPLE... -> SIMPLE", takes_nulls=True, check_types=_comparable)
def greatest(*values: Any) -> Any:
    """The largest argument that is not NULL. Numbers must have one type, unless one of them is a DOUBLE.

    GREATEST(3, NULL, 8) => 8
    """
    return max((value for value in values if value is not None), key=sort_key, default=None)


@define("LEAST", "values SIMPLE... -> SIMPLE", takes_nulls=True, check_types=_comparable)
def least(*values: Any) -> Any:
    """The smallest argument that is not NULL. Numbers must have one type, unless one of them is a DOUBLE.

    LEAST('pear', 'fig', NULL) => 'fig'
    """
    return min((value for value in values if value is not None), key=sort_key, default=None)


@define(
    "GEO_DISTANCE",
    "latitude1 DOUBLE, longitude1 DOUBLE, latitude2 DOUBLE, longitude2 DOUBLE, [unit STRING] -> DOUBLE",
    takes_nulls=(False, False, False, False, True),
)
def geo_distance(lat1: float, lon1: float, lat2: float, lon2: float, unit: str | None = None) -> float:
    """The distance over the earth's surface between two points, given in degrees. The unit is `KM` or `MILES`.

    ROUND(GEO_DISTANCE(0, 0, 0, 90)) => 10008
    ROUND(GEO_DISTANCE(0, 0, 0, 90, 'miles')) => 6219
    """
    radius = _EARTH_RADIUS.get(((unit or "").strip() or "km").lower().removesuffix("s"))
    if radius is None:
        raise EvaluationError("the unit must be KM or MILES")
    if max(abs(lat1), abs(lat2)) > 90 or max(abs(lon1), abs(lon2)) > 180:
        raise EvaluationError("a latitude must be within ±90 degrees, and a longitude within ±180")
    north, east = math.sin(math.radians(lat2 - lat1) / 2), math.sin(math.radians(lon2 - lon1) / 2)
    haversine = north**2 + east**2 * math.cos(math.radians(lat1)) * math.cos(math.radians(lat2))
    return 2 * radius * math.asin(math.sqrt(min(haversine, 1)))
