"""The names that other databases have taught people. A user's function of the same name wins, since it may be older."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import lru_cache, partial
from typing import Any, AnyStr, Final

from barnabas.java.times import DAY, calendar_date, days_of
from barnabas.sql.errors import EvaluationError
from barnabas.sql.functions.limits import bounded
from barnabas.sql.functions.model import Category
from barnabas.sql.functions.scalar import numbers, strings, times
from barnabas.sql.types import DATE, TIME, SqlType
from barnabas.sql.types.casts import fit_bigint

define = Category("Standard spellings")
operators = Category("Operators")
"""The parser makes these calls. No installed function can have their names."""

_PARTS: Final = {"YEAR": 2024, "MONTH": 2, "DAY": 29, "HOUR": 17, "MINUTE": 45, "SECOND": 30}
"""The fields that have a function of their own, with the result of its example."""
SHIFTS: Final = {"+ INTERVAL": 1, "- INTERVAL": -1}
TIME_FUNCTIONS: Final = frozenset({"EXTRACT FROM", "DATE_PART", "DATE_TRUNC", "DATE_FORMAT", *_PARTS, *SHIFTS})

_MONTHS: Final = {"YEAR": 12, "QUARTER": 3, "MONTH": 1}
_MILLISECONDS: Final = {"WEEK": 7 * DAY, **{unit[:-1]: ms for unit, ms in times.UNITS.items()}}
_OF_CLOCK: Final[dict[str, Callable[[int], int]]] = {
    "HOUR": lambda at: at // 3_600_000 % 24,
    "MINUTE": lambda at: at // 60_000 % 60,
    "SECOND": lambda at: at // 1000 % 60,
    "MILLISECOND": lambda at: at % 60_000,
    "EPOCH": lambda at: at // 1000,
}
_FIELDS: Final[dict[str, Callable[[int], int]]] = {
    "YEAR": lambda at: calendar_date(at // DAY)[0],
    "QUARTER": lambda at: (calendar_date(at // DAY)[1] + 2) // 3,
    "MONTH": lambda at: calendar_date(at // DAY)[1],
    "WEEK": lambda at: (_day_of_year(_monday(at // DAY) + 3) + 6) // 7,
    "DAY": lambda at: calendar_date(at // DAY)[2],
    "DOY": lambda at: _day_of_year(at // DAY),
    "DOW": lambda at: (at // DAY + 4) % 7,
    "ISODOW": lambda at: (at // DAY + 3) % 7 + 1,
    **_OF_CLOCK,
}

for _name, _category, _original, _example in (
    ("LOWER", strings, "LCASE", "('Tea') => 'tea'"),
    ("UPPER", strings, "UCASE", "('Tea') => 'TEA'"),
    ("LENGTH", strings, "LEN", "('crème') => 5"),
    ("CHAR_LENGTH", strings, "LEN", "('crème') => 5"),
    ("SUBSTR", strings, "SUBSTRING", "('teapot', 4) => 'pot'"),
    ("CEILING", numbers, "CEIL", "(1.5) => 2.0"),
    ("POW", numbers, "POWER", "(2, 3) => 8E0"),
):
    define.alias(_name, _category.define, _original, doc=f"The same as {_original}.\n{_name}{_example}")

define("LTRIM", "text STRING -> STRING", doc="The text without spaces at its start.\nLTRIM(' tea ') => 'tea '")(
    lambda text: text.lstrip(" ")
)
define("RTRIM", "text STRING -> STRING", doc="The text without spaces at its end.\nRTRIM(' tea ') => ' tea'")(
    lambda text: text.rstrip(" ")
)
define("NOW", "-> TIMESTAMP", doc="The server's time as it reads the row.\nNOW() > TIMESTAMP '2020-01-01' => TRUE")(
    times.now
)


@operators("||", "left STRING, right STRING -> STRING", "left BYTES, right BYTES -> BYTES")
def concatenation(left: AnyStr, right: AnyStr) -> AnyStr:
    return bounded(left + right)


@define("MOD", "dividend NUMBER, divisor NUMBER -> NUMBER")
def remainder(*_: object) -> None:
    """The same as `dividend % divisor`.

    MOD(-7, 3) => -1
    """
    raise AssertionError("the compiler writes the operator instead")


@define("SPLIT_INDEX", "text STRING, delimiter STRING, index INTEGER -> STRING")
def split_index(text: str, delimiter: str, index: int) -> str | None:
    """One of the parts between the delimiters, counted from 0, or NULL if there is no such part.

    SPLIT_INDEX('shop/tea/green', '/', 1) => 'tea'
    """
    parts = text.split(delimiter) if delimiter else text
    return parts[index] if 0 <= index < len(parts) else None


@define("SPLIT_PART", "text STRING, delimiter STRING, position INTEGER -> STRING")
def split_part(text: str, delimiter: str, position: int) -> str:
    """One of the parts between the delimiters, or '' if there is no such part. A negative position counts from the end.

    SPLIT_PART('shop/tea/green', '/', 1) => 'shop'
    """
    if not position:
        raise EvaluationError("the position must not be 0")
    parts = text.split(delimiter) if delimiter else [text]
    return parts[position - (position > 0)] if abs(position) <= len(parts) else ""


def refuse_percent(literals: Sequence[Any]) -> None:
    if "%" in (literals[1] or ""):
        raise EvaluationError("its pattern is one of Java's, such as 'yyyy-MM-dd', and not one with %")


def _check_pattern(literals: Sequence[Any]) -> None:
    refuse_percent(literals)
    times.check_pattern(literals)


define(
    "DATE_FORMAT",
    "at TIMESTAMP, pattern STRING -> STRING",
    check=_check_pattern,
    doc="Like FORMAT_TIMESTAMP, in UTC.\nDATE_FORMAT('2024-07-01T12:30', 'HH:mm') => '12:30'",
)(times.format_timestamp)


@lru_cache(maxsize=256)
def _unit(text: str, known: tuple[str, ...]) -> str:
    if (unit := text.upper().removesuffix("S")) not in known:
        raise EvaluationError(f"{text:.60} is none of {', '.join(known)}")
    return unit


_field: Final = partial(_unit, known=tuple(_FIELDS))
_period: Final = partial(_unit, known=(*_MONTHS, *_MILLISECONDS))


def _checks(position: int, check: Callable[[str], object]) -> Callable[[Sequence[Any]], object]:
    return lambda literals: literals[position] is None or check(literals[position])


def _monday(days: int) -> int:
    return days - (days + 3) % 7


def _day_of_year(days: int) -> int:
    return days - days_of(calendar_date(days)[0], 1, 1) + 1


def _for_times(signature: str) -> list[str]:
    return [signature.format(type) for type in ("TIMESTAMP", "DATE", "TIME")]


@define("DATE_PART", *_for_times("field STRING, at {} -> BIGINT"), typed=True, check=_checks(0, _field))
@operators("EXTRACT FROM", *_for_times("field STRING, at {} -> BIGINT"), typed=True, check=_checks(0, _field))
def date_part(types: Sequence[SqlType]) -> Callable[[str, int], int]:
    """The same as `EXTRACT(field FROM at)`. It also takes ROWTIME and a window's bounds, but no other number.

    The fields are YEAR, QUARTER, MONTH, DAY, HOUR, MINUTE and SECOND, and these: WEEK of ISO 8601, DOY for the day of
    the year, DOW from 0 on Sunday, ISODOW from 1 on Monday, MILLISECOND within the minute, and EPOCH in whole seconds.

    DATE_PART('dow', '2024-02-29') => 4
    """
    scale, has_date = DAY if types[-1] == DATE else 1, types[-1] != TIME

    def part(name: str, at: int) -> int:
        if not ((field := _field(name)) in _OF_CLOCK or has_date):
            raise EvaluationError(f"a TIME has no {field}")
        return _FIELDS[field](at * scale)

    return part


def _define_part(field: str, example: int) -> None:
    doc = f"The same as `EXTRACT({field} FROM at)`.\n{field}('2024-02-29T17:45:30') => {example}"
    signatures = [it for it in _for_times("at {} -> BIGINT") if field in _OF_CLOCK or " TIME " not in it]
    define(field, *signatures, typed=True, doc=doc)(lambda types: partial(date_part(types), field))


for _name, _value in _PARTS.items():
    _define_part(_name, _value)


@define(
    "DATE_TRUNC",
    *(f"unit STRING, at {type} -> TIMESTAMP" for type in ("TIMESTAMP", "DATE")),
    typed=True,
    check=_checks(0, _period),
)
def date_trunc(types: Sequence[SqlType]) -> Callable[[str, int], int]:
    """The start of the year, quarter, month, week, day, hour, minute or second, in UTC. A week starts on Monday.
    It also takes ROWTIME and a window's bounds, but no other number.

    DATE_TRUNC('month', '2024-02-29T17:45') => CAST('2024-02-01T00:00' AS TIMESTAMP)
    """
    scale = DAY if types[1] == DATE else 1
    return lambda unit, at: fit_bigint(_start_of(_period(unit), at * scale))


def _start_of(unit: str, at: int) -> int:
    if unit in _MONTHS:
        year, month, _ = calendar_date(at // DAY)
        return DAY * days_of(year, month - (month - 1) % _MONTHS[unit], 1)
    return DAY * _monday(at // DAY) if unit == "WEEK" else at - at % _MILLISECONDS[unit]


@lru_cache(maxsize=256)
def _interval(text: str) -> tuple[int, int]:
    """The months and the milliseconds of a text such as `1 day 2 hours`."""
    words = text.split()
    try:
        pairs = [(int(count), _period(unit)) for count, unit in zip(words[::2], words[1::2], strict=True)]
    except ValueError:
        pairs = []
    if not pairs:
        raise EvaluationError("an interval has whole numbers with units, as in INTERVAL '1 hour 30 minutes'")
    months, ms = (sum(count * sizes.get(unit, 0) for count, unit in pairs) for sizes in (_MONTHS, _MILLISECONDS))
    return months, ms


def _shifted(at: int, months: int, ms: int) -> int:
    """A day beyond the end of the new month becomes its last day."""
    if months:
        year, month, day = calendar_date(at // DAY)
        number = 12 * year + month - 1 + months
        first, following = (days_of(it // 12, it % 12 + 1, 1) for it in (number, number + 1))
        at = DAY * min(first + day - 1, following - 1) + at % DAY
    return fit_bigint(at + ms)


def _shift(sign: int, types: Sequence[SqlType]) -> Callable[[int, str], int]:
    scale, wraps = DAY if types[0] == DATE else 1, types[0] == TIME

    def shift(at: int, text: str) -> int:
        months, ms = _interval(text)
        at = _shifted(at * scale, sign * months, sign * ms)
        return at % DAY if wraps else at

    return shift


for _name, _sign in SHIFTS.items():
    operators(
        _name,
        "at TIMESTAMP, interval STRING -> TIMESTAMP",
        "at DATE, interval STRING -> TIMESTAMP",
        "at TIME, interval STRING -> TIME",
        typed=True,
        check=_checks(1, _interval),
    )(partial(_shift, _sign))
