"""Makes records durable: through the journal of their directory (`journal_writer.py`), or by a flush of their log.

A log is flushed for appends that the journal has not taken, for a complete segment, and with `write.caching` when
`flush.messages` or `flush.ms` say so.

Each log has at most one flush under way, in a thread. Records that are appended meanwhile wait for the next flush,
which starts as soon as this one ends (group commit). The leader counts synced records at once (`Partition.synced`).
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from barnabas.broker.background import Background
from barnabas.broker.logs.journal_writer import JournalWriter
from barnabas.compiled import compiled
from barnabas.storage.config import MAX_LONG
from barnabas.storage.disk.disk import StorageError

if TYPE_CHECKING:
    from barnabas.broker.partitions.partition import Partition
    from barnabas.server.timers import TimerSource
    from barnabas.storage.disk.journal import Journal

_RETRY_SECONDS: Final = 0.5

Waiters = list[tuple[int, Callable[[], None]]]


@compiled
class LogFlusher:
    """`clock` is in seconds, `wall_clock_ms` in ms. `failed` is called if a disk fails."""

    def __init__(
        self,
        background: Background,
        timers: TimerSource,
        clock: Callable[[], float],
        wall_clock_ms: Callable[[], int],
        failed: Callable[[StorageError], None],
    ) -> None:
        self._background = background
        self._timers = timers
        self._clock = clock
        self._wall_clock_ms = wall_clock_ms
        self._failed = failed
        self._under_way: set[Partition] = set()
        self._timed: set[Partition] = set()
        """The partitions that have a timer for `flush.ms`."""
        self._waiters: dict[Partition, Waiters] = {}
        """The callbacks of `sync_then`, each with the offset that the recovery point must reach."""
        self._durable_waiters: dict[Partition, Waiters] = {}
        """Those of `durable_then`."""
        self._writers: dict[Journal, JournalWriter] = {}
        self._held: dict[Partition, Callable[[], None]] = {}
        """See `hold`."""

    @compiled
    def appended(self, partition: Partition, now_ms: int) -> None:
        """The partition's log has grown. Flush it now or later if its configuration asks for that.

        After an append this does nothing unless the log `needs_flusher`, so a frequent caller may check that first.
        """
        if partition.log.syncs:
            self.make_durable(partition)
        else:
            self._cached(partition, now_ms)

    def _cached(self, partition: Partition, now_ms: int) -> None:
        log = partition.log
        if log.flush_needed(now_ms):
            self._flush(partition)
        elif log.config.flush_ms < MAX_LONG and partition not in self._timed:
            self._timed.add(partition)
            delay = max(log.last_flush_ms + log.config.flush_ms - now_ms, 0) / 1000
            self._timers.call_at(self._clock() + delay, lambda: self._flush_timed(partition))
        try:
            if not partition.error and (begin_writing := log.active.take_unwritten()) is not None:
                self._background.in_thread(begin_writing, lambda: None, self._failed)
        except StorageError as error:
            self._failed(error)

    @compiled
    def make_durable(self, partition: Partition) -> None:
        """Begin to make everything in the log durable."""
        log = partition.log
        if partition.error or partition in self._held:
            return
        journal, begins = log.share.journal, log.share.begins
        if log.recovery_point < begins:
            self._flush(partition)
            if journal is not None and not journal.room:
                self._writer_of(journal).create()
        if journal is not None and begins < log.log_end_offset and log.durable_offset < log.log_end_offset:
            self._writer_of(journal).add(partition)

    @compiled
    def _writer_of(self, journal: Journal) -> JournalWriter:
        return self._writers[journal] if journal in self._writers else self._new_writer(journal)

    def _new_writer(self, journal: Journal) -> JournalWriter:
        """A directory that has failed and come back has a new journal."""
        self._writers = {each: writer for each, writer in self._writers.items() if each.disk is not journal.disk}
        writer = self._writers[journal] = JournalWriter(
            journal, self._background, self._timers, self._clock, self._count_durable, self._failed
        )
        return writer

    @compiled
    def durable_then(self, partition: Partition, then: Callable[[], None]) -> None:
        """Call `then` once everything now in the log is durable, or its disk has failed."""
        end_offset = partition.log.log_end_offset
        if partition.error or partition.log.durable_offset >= end_offset:
            then()
            return
        self._durable_waiters.setdefault(partition, []).append((end_offset, then))
        self.make_durable(partition)

    def sync_then(self, partition: Partition, then: Callable[[], None]) -> None:
        """Call `then` once the log's own files durably have everything now in it, or its disk has failed."""
        end_offset = partition.log.log_end_offset
        if partition.error or partition.log.recovery_point >= end_offset:
            then()
            return
        self._waiters.setdefault(partition, []).append((end_offset, then))
        self._flush(partition)

    def hold(self, partition: Partition, then: Callable[[], None]) -> None:
        """Make nothing more of this log durable until `let_go`, and call `then` when no flush is under way."""
        self._held[partition] = then
        if partition not in self._under_way:
            then()

    def let_go(self, partition: Partition) -> None:
        """The log may be flushed again."""
        del self._held[partition]
        self._go_on(partition)

    def rewound(self, partition: Partition) -> None:
        """No flush could begin during the log's rewind."""
        if partition not in self._under_way:
            self._go_on(partition)

    def _flush_timed(self, partition: Partition) -> None:
        self._timed.discard(partition)
        if partition.error:
            self._give_up(partition)
        elif partition.log.recovery_point < partition.log.log_end_offset:
            self._flush(partition)

    def _flush(self, partition: Partition) -> None:
        if partition in self._under_way or partition in self._held or partition.error:
            return
        try:
            flush = partition.log.prepare_flush()
        except StorageError as error:
            self._failed(error)
            if error.is_shortage:
                self._flush_later(partition)
            else:
                self._give_up(partition)
            return
        if flush is None:
            return
        self._under_way.add(partition)

        def done() -> None:
            self._ended(partition)
            try:
                if not partition.error:
                    partition.log.complete_flush(flush, self._wall_clock_ms())
            except StorageError as error:
                self._failed(error)
            self._go_on(partition)

        def failed(error: StorageError) -> None:
            self._ended(partition)
            self._failed(error)
            if error.is_shortage and not partition.error:
                partition.log.take_back(flush)
                self._flush_later(partition)
            else:
                self._give_up(partition)

        self._background.in_thread(flush.run, done, failed)

    def _ended(self, partition: Partition) -> None:
        self._under_way.discard(partition)
        if partition in self._held:
            self._held[partition]()

    def _flush_later(self, partition: Partition) -> None:
        """The disk works, but the flush could not be started now."""
        self._timers.call_at(self._clock() + _RETRY_SECONDS, lambda: self._flush_timed(partition))

    def _give_up(self, partition: Partition) -> None:
        for _, then in self._waiters.pop(partition, []) + self._durable_waiters.pop(partition, []):
            then()

    @compiled
    def _count_durable(self, partition: Partition) -> None:
        if partition.error:
            self._give_up(partition)
            return
        partition.synced(partition.log.durable_offset, self._clock())
        if partition in self._durable_waiters:
            for then in _take_reached(self._durable_waiters, partition, partition.log.durable_offset):
                then()

    def _go_on(self, partition: Partition) -> None:
        """No flush is under way: notify waiters whose records are durable, and begin the next flush if one is due."""
        self._count_durable(partition)
        if partition.error:
            return
        log = partition.log
        reached = _take_reached(self._waiters, partition, log.recovery_point)
        if partition in self._waiters or log.flush_needed(self._wall_clock_ms()):
            self._flush(partition)
        if log.syncs or partition in self._durable_waiters:
            self.make_durable(partition)
        for then in reached:
            then()


@compiled
def _take_reached(waiters: dict[Partition, Waiters], partition: Partition, offset: int) -> list[Callable[[], None]]:
    """If the log was truncated meanwhile, it is shorter than the offset waited for. Then all of it is enough."""
    waiting, has_all = waiters.pop(partition, []), offset >= partition.log.log_end_offset
    reached = [then for wanted, then in waiting if has_all or wanted <= offset]
    if len(reached) < len(waiting):
        waiters[partition] = [(wanted, then) for wanted, then in waiting if wanted > offset]
    return reached
