"""The values at which settings break: just inside and outside of their limits, and of their types."""

from __future__ import annotations

import re
from collections.abc import Iterator

_BITS = {"SHORT": 15, "INT": 31, "LONG": 63}
_CHOICES = re.compile(r"(?:\(case insensitive\) )?\[([\w., -]+)\]")


def boundary_values(kind: str, valid: str | None) -> Iterator[str]:
    """Texts for a setting of this type, by Kafka's name of it; `valid` is Kafka's text for what is legal."""
    if kind in _BITS:
        ends = [int(number) for number in re.findall(r"-?\d+", valid or "")]
        most = 1 << _BITS[kind]
        numbers = {-most - 1, -most, -2, -1, 0, 1, 2, most - 1, most}
        numbers.update(end + step for end in ends for step in (-1, 0, 1))
        yield from map(str, sorted(numbers))
        yield from ("", "+7", " 7 ", "1.0", "1_000", "x", "9" * 5000)
    elif kind == "DOUBLE":
        yield from (
            "0",
            "1",
            "0.5",
            "-0.1",
            "1.1",
            "1e-300",
            "1e400",
            "-1e400",
            "NaN",
            "Infinity",
            "",
            "x",
            "1_0",
            "1d",
        )
    elif kind == "BOOLEAN":
        yield from ("true", "FALSE", "", "yes", "1")
    else:
        choices = _CHOICES.fullmatch(valid or "")
        names = [name.strip() for name in choices[1].split(",")] if choices else []
        yield from (*names, ",".join(names), "", " ", "nonsense", "a,", ",", "\0", "ä", "x" * 70_000)
