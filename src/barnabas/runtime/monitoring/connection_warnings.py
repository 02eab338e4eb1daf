"""Warnings about connections. Each is logged at once, and then once a minute for as long as the problem lasts.

A client that is refused usually tries again at once, and one that guesses passwords does so all day.
"""

from __future__ import annotations

from typing import Final

import msgspec
import trio

from barnabas.net.addresses import host_of
from barnabas.runtime.logging import get_logger

log = get_logger(__name__)

_AGAIN_SECONDS: Final = 60.0
_MAX_REMEMBERED: Final = 1000


class _Told(msgspec.Struct):
    at: float
    since: int = 0
    """How often it has happened since it was last logged."""


class Complaints:
    """Remembers which warnings were logged for each host."""

    def __init__(self) -> None:
        self._told: Final[dict[tuple[str, str, str], _Told]] = {}

    def warn(self, event: str, *, reason: str, peer: str, **values: object) -> None:
        """Log the warning, unless it was logged for this host in the last minute. `more` counts the skipped ones."""
        key, now = (event, reason, host_of(peer)), trio.current_time()
        told = self._told.get(key)
        if told is not None and now < told.at + _AGAIN_SECONDS:
            told.since += 1
            return
        if told is not None and told.since:
            values["more"] = told.since
        if len(self._told) >= _MAX_REMEMBERED:
            self._told.clear()
        self._told[key] = _Told(now)
        log.warning(event, reason=reason, peer=peer, **values)
