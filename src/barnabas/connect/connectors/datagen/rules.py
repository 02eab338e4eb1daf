"""The `arg.properties` of an Avro type, and the numbers that they allow."""

from __future__ import annotations

from collections.abc import Callable
from decimal import Decimal
from math import ceil
from random import Random
from typing import Annotated, Any, Final

from msgspec import Meta, Struct, convert

from barnabas.schemas.avro.types import AvroType

PROPERTY: Final = "arg.properties"
_LIMITS: Final = {"int": 2**31, "long": 2**63, "string": 2**63, "float": 2**127, "double": 2**1022}
_DAYS: Final = (18262, 21915)
"""From 2020 to 2030."""
_UNITS_OF_A_DAY: Final = {"date": 1, "millis": 86_400 * 10**3, "micros": 86_400 * 10**6, "nanos": 86_400 * 10**9}
_MAX_DIGITS: Final = 1000
_RULES_OF_KINDS: Final = {
    **dict.fromkeys(("int", "long", "float", "double"), ("range", "iteration")),
    "decimal": ("range",),
    "boolean": ("odds", "iteration"),
    "string": ("regex", "length", "iteration", "prefix", "suffix"),
    "bytes": ("length",),
    "array": ("length",),
    "map": ("length", "keys"),
}


class Range(Struct, frozen=True, forbid_unknown_fields=True):
    min: int | float | None = None
    max: int | float | None = None


class Length(Struct, frozen=True, forbid_unknown_fields=True):
    min: int = 0
    max: int | None = None


class Iteration(Struct, frozen=True, forbid_unknown_fields=True):
    start: bool | int | float
    restart: int | float | None = None
    step: int | float | None = None
    initial: int | float | None = None


class Rules(Struct, frozen=True):
    options: Annotated[list[Any], Meta(min_length=1)] | None = None
    iteration: Iteration | None = None
    range: Range = Range()
    length: int | Length | None = None
    regex: str | None = None
    prefix: str = ""
    suffix: str = ""
    odds: Annotated[float, Meta(ge=0, le=1)] = 0.5
    keys: dict[str, Any] | None = None


def kind_of(type: AvroType) -> str:
    is_decimal = type.kind in ("bytes", "fixed") and type.properties.get("logicalType") == "decimal"
    return "decimal" if is_decimal else type.kind


def rules_of(type: AvroType) -> Rules:
    """Raises ValueError, also for a rule that would have no effect."""
    given = type.properties.get(PROPERTY, {})
    rules = convert(given, Rules)
    if unknown := set(given) - {"options", *_RULES_OF_KINDS.get(kind_of(type), ())}:
        raise ValueError(f"the type {kind_of(type)} does not support {', '.join(sorted(unknown))}")
    if len(rivals := set(given) - {"prefix", "suffix"}) > 1 and rivals & {"options", "iteration"}:
        raise ValueError(f"{' and '.join(sorted(rivals))} exclude each other")
    return rules


def lengths(rule: int | Length | None) -> range:
    if isinstance(rule, Length):
        found = range(rule.min, rule.min + 16 if rule.max is None else rule.max)
    else:
        found = range(8, 16) if rule is None else range(rule, rule + 1)
    if not 0 <= found.start < found.stop:
        raise ValueError("a length needs 0 <= min < max")
    return found


def numbers(type: AvroType, rule: Range) -> Callable[[Random], float]:
    limit, is_whole = _LIMITS[type.kind], type.kind in ("int", "long")
    usual = (-limit, limit) if is_whole or rule != Range() else (0, 1)
    logical = str(type.properties.get("logicalType"))
    if day := _UNITS_OF_A_DAY.get(logical.rpartition("-")[2]):
        usual = (0, day) if logical.startswith("time-") else (_DAYS[0] * day, _DAYS[1] * day)
    low, high = usual[0] if rule.min is None else rule.min, usual[1] if rule.max is None else rule.max
    if not -limit <= low < high <= limit:
        raise ValueError(f"the range from {low} to {high} is empty, or does not fit the type {type.kind}")
    return lambda random: random.randrange(ceil(low), ceil(high)) if is_whole else random.uniform(low, high)


def decimals(type: AvroType, rule: Range) -> Callable[[Random], bytes]:
    precision, scale = type.properties.get("precision"), type.properties.get("scale", 0)
    if not (isinstance(precision, int) and isinstance(scale, int) and 0 <= scale <= precision <= _MAX_DIGITS):
        raise ValueError(f"a decimal needs 0 <= scale <= precision <= {_MAX_DIGITS}")
    limit: int = 10**precision
    low = 1 - limit if rule.min is None else ceil(Decimal(str(rule.min)).scaleb(scale))
    high = limit if rule.max is None else ceil(Decimal(str(rule.max)).scaleb(scale))
    if not -limit < low < high <= limit:
        raise ValueError(f"the range is empty, or needs more than {precision} digits")
    return lambda random: random.randrange(low, high).to_bytes(type.size or precision // 2 + 1, signed=True)


def sequence(kind: str, rule: Iteration) -> Callable[[int], Any]:
    """The function gives the n-th value."""
    start = rule.start
    if kind == "boolean" or isinstance(start, bool):
        if kind != "boolean" or not isinstance(start, bool) or rule != Iteration(start):
            raise ValueError("an iteration of booleans has only a start, which is true or false")
        return lambda n: start != bool(n % 2)
    limit = _LIMITS[kind]
    end = rule.restart if rule.restart is not None else -limit if (rule.step or 0) < 0 else limit
    step = rule.step if rule.step is not None else 1 if end > start else -1
    first = start if rule.initial is None else rule.initial
    if kind not in ("float", "double") and any(isinstance(each, float) for each in (start, end, step, first)):
        raise ValueError(f"an iteration of the type {kind} needs whole numbers")
    if not (
        (step > 0 and -limit <= start <= first < end <= limit) or (step < 0 and -limit <= end < first <= start < limit)
    ):
        raise ValueError(
            f"the step of an iteration must lead from start over initial to restart, within the type {kind}"
        )
    return lambda n: start + (first - start + n * step) % (end - start)
