"""How long a coordinator waits for clients that it could not hear.

A coordinator removes clients that are silent for too long. But if its broker or the whole machine has stalled, the
silence means nothing: requests that came in time are still unread, and clients that closed their connections are
looking for the coordinator again. So everything that became due meanwhile is put off until `CONTACT_SECONDS` after the
broker resumed. Live clients make contact by then and keep their sessions. All other sessions expire.

The active controller does the same with brokers (`controller.heartbeats`).
"""

from __future__ import annotations

from typing import Final

CONTACT_SECONDS: Final = 10.0
"""The longest pause of clients before they connect again (librdkafka's `reconnect.backoff.max.ms`)."""

HEARTBEAT_SECONDS: Final = 4.0
"""A live member of a classic group sends a heartbeat within this time, if it has the clients' default of 3 seconds."""

_APART_SECONDS: Final = 1.0


class Clocks:
    """Notices that the machine was suspended: the wall clock keeps running then, and the monotonic clock does not."""

    __slots__ = ("_last",)

    def __init__(self) -> None:
        self._last: tuple[float, int] | None = None

    def have_parted(self, now: float, now_ms: int) -> bool:
        """Whether the wall clock (`now_ms`) has moved on further than `now` (seconds) since the last call."""
        last, self._last = self._last, (now, now_ms)
        return last is not None and (now_ms - last[1]) / 1000 - (now - last[0]) > _APART_SECONDS
