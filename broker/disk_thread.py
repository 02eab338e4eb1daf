"""A thread for one piece of work at a time, whose end the poller reports (`net/polling.py`).

trio's threads cost a task and several turns of its loop for each call. That is more than a small sync costs.
"""

from __future__ import annotations

import os
from collections import deque
from collections.abc import Callable
from queue import SimpleQueue
from threading import Thread
from typing import Final, TypeAlias

from barnabas.compiled import compiled
from barnabas.net.polling import Poller
from barnabas.storage.disk.disk import StorageError

_Job: TypeAlias = tuple[Callable[[], object], Callable[[], None], Callable[[StorageError], None]]


@compiled
class DiskThread:
    """Raises RuntimeError or OSError if the process has no thread or descriptor left. `serve` must run afterwards."""

    def __init__(self) -> None:
        self._jobs: Final[SimpleQueue[_Job | None]] = SimpleQueue()
        self._ended: Final[deque[tuple[_Job, Exception | None]]] = deque()
        self._event: Final[int] = os.eventfd(0, os.EFD_NONBLOCK | os.EFD_CLOEXEC)
        try:
            Thread(target=self._work, name="journal", daemon=True).start()
        except RuntimeError:
            os.close(self._event)
            raise

    @compiled
    def run(self, work: Callable[[], object], then: Callable[[], None], failed: Callable[[StorageError], None]) -> None:
        """Like `Background.in_thread`."""
        self._jobs.put((work, then, failed))

    async def serve(self, poller: Poller) -> None:
        """Make the calls that follow the work, until this is cancelled. The thread then ends after its work."""
        try:
            await poller.serve(self._event, self._report)
        finally:
            self._jobs.put(None)

    @compiled
    def _work(self) -> None:
        while (job := self._jobs.get()) is not None:
            try:
                job[0]()
            except Exception as error:  # noqa: BLE001 - `_report` gets it
                self._ended.append((job, error))
            else:
                self._ended.append((job, None))
            os.eventfd_write(self._event, 1)
        os.close(self._event)

    @compiled
    def _report(self) -> bool:
        for _ in range(os.eventfd_read(self._event)):
            job, error = self._ended.popleft()
            if error is None:
                job[1]()
            elif isinstance(error, StorageError):
                job[2](error)
            else:
                raise error
        return True
