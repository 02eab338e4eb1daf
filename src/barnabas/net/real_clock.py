"""A clock for the event loops that Barnabas starts inside the user's process."""

from __future__ import annotations

import trio

from barnabas.net import real_time


class RealClock(trio.abc.Clock):
    """freezegun stops trio's own clock in every thread, after moving it by decades. This one goes on."""

    def start_clock(self) -> None:
        """It runs already."""

    def current_time(self) -> float:
        return real_time.monotonic()

    def deadline_to_sleep_time(self, deadline: float) -> float:
        return deadline - self.current_time()
