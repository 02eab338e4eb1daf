"""The time by which a broker deletes what is old: records, tombstones, offsets, producers and transactional ids.

This is the wall clock, unless that has jumped days ahead. Then the time goes on from where it was, for an hour or until
the clock comes back. The broker stores this time and not the wall clock, so a restart begins the hour again. A broker
that was down for days cannot tell that from a jump, and waits too.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

import trio

from barnabas.runtime.environment import Environment
from barnabas.runtime.logging import get_logger
from barnabas.storage.log_dirs.log_manager import LogManager

log = get_logger(__name__)

_DAY_MS: Final = 86_400_000
_JUMP_MS: Final = 3 * _DAY_MS
"""More than a weekend, and less than the default retention."""
_WAIT: Final = 3600.0
_CHECK_INTERVAL: Final = 60.0
_STORE_INTERVAL_MS: Final = 3_600_000


class TrustedTime:
    """The rule. `now` is in seconds, on a clock that never jumps."""

    def __init__(self, trusted_ms: int, now: float) -> None:
        self._trusted_ms, self._trusted_at = trusted_ms, now
        self.waits_until: float | None = None

    def step(self, wall_ms: int, now: float) -> int:
        expected_ms = self._trusted_ms + int((now - self._trusted_at) * 1000)
        if wall_ms - expected_ms > _JUMP_MS:
            if self.waits_until is None:
                self.waits_until = now + _WAIT
            if now < self.waits_until:
                return expected_ms
        self._trusted_ms, self._trusted_at, self.waits_until = wall_ms, now, None
        return wall_ms


class ExpiryClock:
    """Applies the rule, logs each wait, and keeps the time in the log directories."""

    def __init__(self, environment: Environment, logs: LogManager) -> None:
        self._environment: Final = environment
        self._logs: Final = logs
        stored_ms = max(each.repairs.expiry_time_ms for each in logs.directories)
        self._time = TrustedTime(stored_ms or environment.clock_ms() - environment.moved_ms(), trio.current_time())

    def at(self, wall_ms: int) -> int:
        """The time for expiry, given what the wall clock shows now."""
        if self._environment.moved_ms():
            return wall_ms
        time, before = self._time, self._time.waits_until
        expiry_ms = time.step(wall_ms, trio.current_time())
        if before is None and time.waits_until is not None:
            log.warning(
                "the clock has jumped ahead, or the broker was down for days: retention by time waits an hour",
                days=round((wall_ms - expiry_ms) / _DAY_MS),
                advice="if the clock is wrong, correct it or stop the broker within the hour",
            )
        elif before is not None and time.waits_until is None:
            log.info("retention by time follows the clock again")
        return expiry_ms

    def is_waiting(self) -> bool:
        wall_ms = self._environment.clock_ms()
        return self.at(wall_ms) < wall_ms

    async def keep_stored(self, save_soon: Callable[[], None]) -> None:
        environment = self._environment
        while True:
            time_ms = self.at(environment.clock_ms()) - environment.moved_ms()
            for directory in self._logs.online:
                if abs(time_ms - directory.repairs.expiry_time_ms) >= _STORE_INTERVAL_MS:
                    directory.repairs.expiry_time_ms = time_ms
                    save_soon()
            await trio.sleep(_CHECK_INTERVAL)
