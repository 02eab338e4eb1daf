"""Java's date patterns, such as `yyyy-MM-dd'T'HH:mm:ss.SSSXXX`. Names of months and days are in English."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from datetime import UTC, datetime, timedelta, timezone
from typing import Final, NamedTuple, TypeAlias

from barnabas.connect.data.errors import DataError

_MONTHS: Final = (
    *("January", "February", "March", "April", "May", "June"),
    *("July", "August", "September", "October", "November", "December"),
)
_DAYS: Final = ("Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday")
_PIECE: Final = re.compile(r"(?P<letter>[A-Za-z])(?P=letter)*|'(?P<quoted>(?:[^']|'')+)'|''|.", re.DOTALL)
_OFFSET: Final = r"Z|(?:GMT|UTC)?[+-]\d\d(?::?\d\d)?|GMT|UTC"
_Numbers: TypeAlias = Mapping[str, Callable[[datetime], int]]


def _saturday(moment: datetime) -> datetime:
    """The last day of an American week, which decides the week's year and number."""
    return moment + timedelta(days=(5 - moment.weekday()) % 7)


_NUMBERS: Final[_Numbers] = {
    "y": lambda moment: moment.year,
    "Y": lambda moment: _saturday(moment).year,
    "M": lambda moment: moment.month,
    "w": lambda moment: (_saturday(moment).timetuple().tm_yday + 6) // 7,
    "D": lambda moment: moment.timetuple().tm_yday,
    "d": lambda moment: moment.day,
    "u": datetime.isoweekday,
    "H": lambda moment: moment.hour,
    "k": lambda moment: moment.hour or 24,
    "K": lambda moment: moment.hour % 12,
    "h": lambda moment: moment.hour % 12 or 12,
    "m": lambda moment: moment.minute,
    "s": lambda moment: moment.second,
    "S": lambda moment: moment.microsecond // 1000,
}
_JODA_NUMBERS: Final[_Numbers] = {
    **_NUMBERS,
    "Y": _NUMBERS["y"],
    "x": lambda moment: moment.isocalendar().year,
    "w": lambda moment: moment.isocalendar().week,
    "e": datetime.isoweekday,
}
_WORDS: Final = "aEzZX"


class _Field(NamedTuple):
    letter: str
    width: int

    @property
    def is_number(self) -> bool:
        return self.letter not in _WORDS and not (self.letter == "M" and self.width > 2)


class DatePattern:
    """A pattern of SimpleDateFormat, or else of Joda-Time, in which `YYYY` is simply the year."""

    def __init__(self, pattern: str, *, joda: bool = False) -> None:
        """Raises ValueError."""
        self.pattern: Final = pattern
        self._numbers: Final = _JODA_NUMBERS if joda else _NUMBERS
        self._pieces: Final = [self._piece(found) for found in _PIECE.finditer(pattern)]
        self._fields: Final = [piece for piece in self._pieces if isinstance(piece, _Field)]
        expressions = map(_expression, self._pieces, [*self._pieces[1:], ""])
        self._expression: Final = re.compile("".join(expressions), re.ASCII)

    def _piece(self, found: re.Match[str]) -> _Field | str:
        letter = found["letter"]
        if found[0] == "'":
            raise ValueError(f"a quote in {self.pattern} is not closed")
        if letter is None:
            return (found["quoted"] or found[0]).replace("''", "'")
        if letter not in self._numbers and letter not in _WORDS:
            raise ValueError(f"{letter} in {self.pattern} is not a known pattern letter; put text in single quotes")
        return _Field(letter, len(found[0]))

    def format(self, moment: datetime) -> str:
        """`moment` needs a time zone."""
        return "".join(piece if isinstance(piece, str) else self._write(piece, moment) for piece in self._pieces)

    def _write(self, field: _Field, moment: datetime) -> str:
        letter, width = field
        if field.is_number:
            digits = f"{self._numbers[letter](moment):0{width}d}"
            return digits[-2:] if letter in "yYx" and width == 2 else digits
        if letter in "ME":
            name = _MONTHS[moment.month - 1] if letter == "M" else _DAYS[moment.weekday()]
            return name if width > 3 else name[:3]
        if letter == "a":
            return "AM" if moment.hour < 12 else "PM"
        if letter == "X" and not moment.utcoffset():
            return "Z"
        return f"{moment:%Z}" if letter == "z" else f"{moment:%z}"

    def parse(self, text: str) -> datetime:
        """Text without a zone is in UTC. As in Java, the text may go on after the pattern has ended."""
        found = self._expression.match(text)
        try:
            if found is not None:
                texts = {field.letter: each for field, each in zip(self._fields, found.groups(), strict=True)}
                return self._moment(texts).astimezone(UTC)
        except (ValueError, OverflowError):
            pass
        raise DataError(f"the text {text[:80]!r} is not a time with the pattern {self.pattern}")

    def _moment(self, texts: Mapping[str, str]) -> datetime:
        def number(letters: str, default: int = 0) -> int:
            return next((int(texts[letter]) for letter in letters if letter in texts), default)

        year, month, fraction = number("yY", 1970), texts.get("M", "1"), texts.get("S", "0")
        if year < 100 and any(letter in "yY" and width <= 2 for letter, width in self._fields):
            earliest = datetime.now(UTC).year - 80
            year = earliest + (year - earliest) % 100
        half_day = number("hK") % 12 + (12 if texts.get("a", "").upper() == "PM" else 0)
        moment = datetime(
            year,
            int(month) if month.isdigit() else [name[:3] for name in _MONTHS].index(month[:3].title()) + 1,
            number("d", 1),
            number("k") % 24 if "k" in texts else number("H", half_day),
            number("m"),
            number("s"),
            int(fraction[:3]) * 1000,  # Java takes microseconds for milliseconds, and is then minutes late
            _zone(next((texts[letter] for letter in "zZX" if letter in texts), "Z")),
        )
        return moment if "d" in texts else moment + timedelta(days=number("D", 1) - 1)


def _expression(piece: _Field | str, following: _Field | str) -> str:
    if isinstance(piece, str):
        return re.escape(piece)
    if not piece.is_number:
        return f"({_OFFSET})" if piece.letter in "zZX" else "([A-Za-z]+)"
    has_no_separator = isinstance(following, _Field) and following.is_number
    return rf"(\d{{{piece.width}}})" if has_no_separator else r"(\d{1,9})"


def _zone(text: str) -> timezone:
    digits = "".join(filter(str.isdigit, text)).ljust(4, "0")
    offset = timedelta(hours=int(digits[:2]), minutes=int(digits[2:]))
    return timezone(-offset if "-" in text else offset)
