"""Counts what share groups do at this broker's partitions."""

from __future__ import annotations

from typing import Final

KINDS: Final = ("gap", "accept", "release", "reject", "renew")
"""The kinds of acknowledgement, by their numbers."""


class ShareStatistics:
    """Numbers of records since the start."""

    __slots__ = ("acknowledged", "dead_letters", "delivered", "lock_timeouts", "lost_dead_letters")

    def __init__(self) -> None:
        self.delivered = 0
        self.acknowledged: Final = [0] * len(KINDS)
        self.lock_timeouts = 0
        self.dead_letters = 0
        self.lost_dead_letters = 0
