"""Deletes old logs and segments in threads, one at a time on each disk.

A deleted topic may leave thousands of folders. Reads and flushes share the threads, and must not wait behind them.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Final

from barnabas.storage.disk.disk import StorageError

if TYPE_CHECKING:
    from barnabas.broker.background import Background
    from barnabas.storage.log.blocking_work import Removal


class Removals:
    """If the broker stops before it has removed everything, its next start removes the rest."""

    def __init__(self, background: Background, storage_failed: Callable[[StorageError], None]) -> None:
        self._background: Final = background
        self._storage_failed: Final = storage_failed
        self._waiting: dict[str, deque[Removal]] = {}
        """By log directory, for each one where something is being removed."""

    def add(self, removal: Removal) -> None:
        """Remove these files and folders when it is their turn."""
        directory = removal.disk.directory
        if not removal:
            return
        if directory in self._waiting:
            self._waiting[directory].append(removal)
        else:
            self._waiting[directory] = deque()
            self._run(directory, removal)

    def _run(self, directory: str, removal: Removal) -> None:
        self._background.in_thread(removal.run, partial(self._done, directory, removal), partial(self._fail, directory))

    def _done(self, directory: str, removal: Removal) -> None:
        try:
            if removal.rest is not None:
                self.add(removal.rest())
        except StorageError as error:
            self._storage_failed(error)
        self._next(directory)

    def _next(self, directory: str) -> None:
        waiting = self._waiting[directory]
        if waiting:
            self._run(directory, waiting.popleft())
        else:
            del self._waiting[directory]

    def _fail(self, directory: str, error: StorageError) -> None:
        self._storage_failed(error)
        self._next(directory)
