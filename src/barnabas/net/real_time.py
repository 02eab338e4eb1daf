"""The machine's clocks, even while a test of the user's has replaced Python's with freezegun or time-machine.

freezegun also replaces each module's own references to the clocks, so these functions keep none.
"""

from __future__ import annotations

import sys
import time
from typing import Any


def monotonic() -> float:
    """As `time.monotonic`."""
    return getattr(sys.modules.get("freezegun.api"), "real_monotonic", time.monotonic)()


def is_frozen() -> bool:
    """Whether freezegun has replaced the clock that event loops use."""
    return time.monotonic is getattr(sys.modules.get("freezegun.api"), "fake_monotonic", None)


def wall() -> float:
    """As `time.time`."""
    hatch = getattr(sys.modules.get("time_machine"), "escape_hatch", None)
    now: float = getattr(sys.modules.get("freezegun.api"), "real_time", time.time)()
    if hatch is None or not hatch.is_travelling():
        return now
    try:
        return float(hatch.time.time())
    except ValueError:  # another thread has just ended the travel
        return time.time()


def shift() -> float:
    """The seconds by which a test has set Python's clock ahead. Negative if it has set it back."""
    try:
        before, seen, after = wall(), time.time(), wall()
    except IndexError:  # another thread is just taking freezegun's clock away
        return 0.0
    return 0.0 if before <= seen <= after else seen - after


def real_class(kind: type) -> Any:
    """`datetime` or `date` for the subclass that freezegun puts in its place. Any other class is returned."""
    return kind.__bases__[0] if kind.__module__ == "freezegun.api" else kind


def unfrozen(value: Any) -> Any:
    """One of freezegun's dates or datetimes as an equal object of Python's own class."""
    return real_class(type(value))(*value.__reduce_ex__(4)[1])
