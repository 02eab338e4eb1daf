"""The clocks of the event loops that Barnabas starts."""

from __future__ import annotations

import time

import trio

from barnabas.net import real_time


class RealClock(trio.abc.Clock):
    """For the user's process. freezegun stops trio's own clock in every thread, after moving it by decades. This one
    goes on.
    """

    def start_clock(self) -> None:
        """It runs already."""

    def current_time(self) -> float:
        return real_time.monotonic()

    def deadline_to_sleep_time(self, deadline: float) -> float:
        return deadline - self.current_time()


class ProcessClock(RealClock):
    """For a process of our own. Each request reads it, and unlike trio's clock it runs no Python code for that."""

    current_time = staticmethod(time.monotonic)  # pyright: ignore[reportAssignmentType]
