"""Turns the arguments of operations into their plain form, as the client does for its own.

A wrong argument raises ConfigurationError before anything is changed.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping

from barnabas.client.arguments.nouns import int32, texts
from barnabas.client.arguments.rules import mapping, several, text, whole

Selection = Mapping[str, Collection[int] | int] | Iterable[str]
"""Topics with some of their partitions, such as `{"orders": [0, 2]}`. A name alone, or with `[]`, selects them all."""


def selected(wanted: Selection) -> dict[str, list[int]]:
    """The partitions of each topic, each one once. An empty list stands for all."""
    if not isinstance(wanted, Mapping):
        return {name: [] for name in texts(wanted, "wanted")}
    found = mapping(text, several(int32), '{"orders": [0, 2]}')(wanted, "wanted")
    return {name: list(dict.fromkeys(numbers)) for name, numbers in found.items()}


def checked_rate(rate: int | None) -> int | None:
    """Bytes per second, or None for no limit. At a rate of 0, a move would never finish."""
    return None if rate is None else int(whole(1, (1 << 63) - 1)(rate, "rate"))
