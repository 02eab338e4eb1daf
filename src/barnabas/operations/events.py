"""What an operation tells its caller while it runs. Pass any function of one event as `report`."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Notice:
    """Something that a person should know. The operation continues."""

    text: str
    is_warning: bool = True


@dataclass(frozen=True, slots=True)
class Progress:
    """`copied` of `total` bytes have reached their new replicas. Each wait ends with an event that `is_last`."""

    copied: int
    total: int
    is_last: bool = False


@dataclass(frozen=True, slots=True)
class LeftMoving:
    """The caller stopped waiting, and the cluster continues the moves. If `throttled`, their throttles remain."""

    throttled: bool


Event = Notice | Progress | LeftMoving
Report = Callable[[Event], None]


def ignore(event: Event) -> None:
    """The `report` of a caller that wants only the result."""
