"""Notices rows that appear behind a feed's position, where no pass reads them. This is pure.

Rows are counted in slots, such as a minute. A slot may lose rows, but it gains only those that were read.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Mapping
from datetime import timedelta
from typing import Any, Final

TIME_REACH: Final = timedelta(hours=27)
"""No two zones are further apart."""
NUMBER_REACH: Final = 100_000
NUMBERS_IN_A_SLOT: Final = 100
_MOST_SLOTS: Final = 5000
"""More than twice those within reach."""


class Census:
    def __init__(self, counts: Mapping[Any, int]) -> None:
        self._counts: Final = OrderedDict(counts)

    def add(self, slot: object) -> None:
        self._counts[slot] = self._counts.get(slot, 0) + 1
        if len(self._counts) > _MOST_SLOTS:
            self._counts.popitem(last=False)

    def first_with_more(self, counts: Mapping[Any, int]) -> Any:
        return min((slot for slot, count in counts.items() if count > self._counts.get(slot, 0)), default=None)
