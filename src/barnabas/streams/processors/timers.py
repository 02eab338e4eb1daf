"""Timers that repeat, on event time or on the clock."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Final


class Timer:
    """What `Processor.every` returns."""

    def __init__(self, callback: Callable[[int], object], interval: int, due: int) -> None:
        self.callback: Final = callback
        self.interval: Final = interval
        self.due = due
        self.is_cancelled = False

    def cancel(self) -> None:
        """Do not fire again."""
        self.is_cancelled = True


class Timers:
    """One processor's timers on one kind of time, in ms."""

    def __init__(self) -> None:
        self._timers: list[Timer] = []

    def add(self, timer: Timer) -> Timer:
        self._timers.append(timer)
        return timer

    @property
    def next_due(self) -> int | None:
        return min((timer.due for timer in self._timers if not timer.is_cancelled), default=None)

    def due_at(self, now: int) -> Iterator[Timer]:
        """The timers that must fire, the most overdue first. Each fires once, however many intervals it has missed."""
        self._timers = [timer for timer in self._timers if not timer.is_cancelled]
        for timer in sorted((timer for timer in self._timers if timer.due <= now), key=lambda timer: timer.due):
            if not timer.is_cancelled:
                timer.due += ((now - timer.due) // timer.interval + 1) * timer.interval
                yield timer
