"""Reads the input partitions for the main loop, and keeps the membership while that loop is busy."""

from __future__ import annotations

from collections.abc import Mapping, Set
from typing import Final

import trio

from barnabas.client.consumer import Consumer
from barnabas.client.errors import ClientError
from barnabas.client.positions import OffsetAndMetadata, Place
from barnabas.streams.runtime.waiting import Wakeup, is_passing, log
from barnabas.streams.steps.batch import RawColumns

_AT_ONCE: Final = 2000
"""Records for one turn. More would save little CPU, and cost memory."""
_AWAY: Final = 1.0
"""Seconds without a read, after which `attend` steps in."""
_STOOD_STILL: Final = (
    "the instance stood still for about %.0f s, and sent no heartbeat. The process was paused, or code has blocked the "
    "event loop or held the GIL. If that repeats, raise session_timeout"
)


class Intake:
    """The group's consumer. All its partitions are paused, except those that the last `read` has named."""

    def __init__(self, consumer: Consumer, wakeup: Wakeup) -> None:
        self._consumer: Final = consumer
        self._wakeup: Final = wakeup
        self._reading: Final = trio.Lock()
        self._resumed: Set[Place] = frozenset()
        self._has_read = False

    def begin(self, starts: Mapping[Place, OffsetAndMetadata]) -> None:
        """A task starts at these offsets."""
        for place in sorted(starts.keys() & self._consumer.assignment):
            self._consumer.seek(*place, starts[place].offset)

    async def read(self, places: Set[Place], seconds: float) -> list[RawColumns]:
        """What has arrived for these partitions. If that is nothing, wait at most this long, or until the wakeup."""
        found: list[RawColumns] = []
        async with self._reading:
            self._has_read = True
            self.steer(places)
            room, wait = _AT_ONCE, 0.0 if self._wakeup.is_set else max(seconds, 0.0)
            with self._wakeup.interrupts():
                while room > 0 and (columns := await self._next(room, wait)) is not None:
                    found.append(columns)
                    room, wait = room - len(columns), 0.0
        return found

    def progress(self) -> dict[Place, tuple[int | None, int | None]]:
        """The lag and the position in each partition, as far as the fetches have shown them."""
        return {place: (each.lag, each.position) for place, each in self._consumer.statistics().partitions.items()}

    def steer(self, places: Set[Place]) -> None:
        """Read these partitions, and no others."""
        if places != self._resumed:
            assigned = self._consumer.assignment
            self._consumer.pause(assigned - places)
            self._consumer.resume(assigned & places)
            self._resumed = places

    async def attend(self, session_timeout: float) -> None:
        """Ask for no records while the main loop is away, so that the consumer stays in its group."""
        while True:
            self._has_read, began = False, trio.current_time()
            await trio.sleep(_AWAY)
            if (seconds := trio.current_time() - began) > max(session_timeout, 2 * _AWAY):
                log.warning(_STOOD_STILL, seconds)
            if not self._has_read:
                async with self._reading:
                    self.steer(frozenset())
                    self._consumer._release_records()
                    await self._next(1, 0.0)

    async def _next(self, most: int, wait: float) -> RawColumns | None:
        try:
            return await self._consumer.read_columns(most, wait)
        except ClientError as error:
            if not is_passing(error):
                raise
            log.warning("the input cannot be read for now: %s", error)
            return None
