"""Writes one log directory's journal (`storage/disk/journal.py`), one block at a time, in a thread.

Appends that arrive during a write share the next one. While there is no journal, or it has no room, the logs are
flushed instead. So a slow disk only slows the producers.
"""

from __future__ import annotations

from collections.abc import Callable
from math import inf
from typing import TYPE_CHECKING, Final

from barnabas.compiled import compiled
from barnabas.runtime.logging import get_logger
from barnabas.storage.disk.reserve import NO_ROOM

if TYPE_CHECKING:
    from barnabas.broker.background import Background
    from barnabas.broker.partitions.partition import Partition
    from barnabas.server.timers import TimerSource
    from barnabas.storage.disk.disk import StorageError
    from barnabas.storage.disk.journal import Journal

logger = get_logger(__name__)

_RETRY_SECONDS: Final = 0.5
_CREATE_AGAIN_SECONDS: Final = 60.0
_WARN_AGAIN_SECONDS: Final = 60.0


@compiled
class JournalWriter:
    """`written` is called for a partition whose entries are durable, or never will be. `failed` takes a directory
    offline.
    """

    def __init__(
        self,
        journal: Journal,
        background: Background,
        timers: TimerSource,
        clock: Callable[[], float],
        written: Callable[[Partition], None],
        failed: Callable[[StorageError], None],
    ) -> None:
        self._journal: Final = journal
        self._background: Final = background
        self._in_own_thread: Final = background.own_thread(journal.disk.directory)
        self._timers: Final = timers
        self._clock: Final = clock
        self._written: Final = written
        self._failed: Final = failed
        self._waiting: dict[Partition, tuple[int, int]] = {}
        """The partitions of the next block, each with its log's generation and end."""
        self._writing: dict[Partition, tuple[int, int]] = {}
        self._create_at = -inf
        self._is_busy = False
        """Whether a block is being written, or is about to be."""
        self._syncs_left_part = False
        self._awaits_left_part = False
        self._warn_at = -inf
        journal.on_failed_marker = self._not_marked

    def _not_marked(self, error: StorageError) -> None:
        if self._clock() >= self._warn_at:  # each append tries again
            self._warn_at = self._clock() + _WARN_AGAIN_SECONDS
            logger.warning("a log cannot use the journal, so it is synced by itself", reason=str(error))

    def create(self) -> None:
        """A log would have used the journal."""
        if self._clock() >= self._create_at:
            self._create_at = inf
            self._in_own_thread(self._journal.create, self._journal.begin, self._not_created)

    def _not_created(self, error: StorageError) -> None:
        if error.is_shortage or error.errno in NO_ROOM:
            self._create_at = self._clock() + _CREATE_AGAIN_SECONDS
            logger.warning("the journal cannot be created, so each log is synced by itself", reason=str(error))
        else:
            self._failed(error)

    @compiled
    def add(self, partition: Partition) -> None:
        """The last append to its log is in the journal."""
        log = partition.log
        if self._journal.waiting:
            self._waiting[partition] = (log.generation, log.log_end_offset)
            if not self._is_busy:
                self._is_busy = True
                self._background.soon(self._write)
        elif self._is_busy:
            self._writing[partition] = (log.generation, log.log_end_offset)
        else:
            self._count({partition: (log.generation, log.log_end_offset)})

    @compiled
    def _write(self) -> None:
        journal = self._journal
        if journal.must_turn():
            if self._syncs_left_part:
                self._awaits_left_part = True
                return
            journal.turn()
            self._sync_left_part()
        journal.seal()
        self._writing, self._waiting = self._waiting, {}
        self._in_own_thread(journal.write, self._block_written, self._fail)

    @compiled
    def _block_written(self) -> None:
        """The next write begins first, so that the disk works while the responses are sent."""
        ends, self._writing = self._writing, {}
        if self._waiting:
            self._write()
        else:
            self._is_busy = False
        self._count(ends)

    @compiled
    def _count(self, ends: dict[Partition, tuple[int, int]]) -> None:
        for partition, (generation, end_offset) in ends.items():
            partition.log.journaled(generation, end_offset)
            self._written(partition)

    def _sync_left_part(self) -> None:
        self._syncs_left_part = True
        self._background.in_thread(self._journal.sync_left_part, self._left_part_synced, self._left_part_failed)

    def _left_part_synced(self) -> None:
        self._journal.free_left_part()
        self._syncs_left_part = False
        if self._awaits_left_part:
            self._awaits_left_part = False
            self._write()

    def _left_part_failed(self, error: StorageError) -> None:
        if error.is_shortage:  # a file could not be opened, so no sync has failed
            self._failed(error)
            self._timers.call_at(self._clock() + _RETRY_SECONDS, self._sync_left_part)
        else:
            self._fail(error)

    def _fail(self, error: StorageError) -> None:
        """The writer stays busy, so nothing more is written or counted."""
        self._failed(error)
        for partition in [*self._writing, *self._waiting]:
            self._written(partition)
