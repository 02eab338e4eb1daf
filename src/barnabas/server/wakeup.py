"""Wakes a task that waits for work."""

from __future__ import annotations

import trio


class Bell:
    """Wakes one task. If it rings several times while the task is busy, this counts as once."""

    def __init__(self) -> None:
        self._event = trio.Event()

    def ring(self) -> None:
        self._event.set()

    async def wait(self) -> None:
        await self._event.wait()
        self._event = trio.Event()
