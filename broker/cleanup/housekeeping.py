"""Regular work on a broker's logs: checkpoints, retention, closing idle files, forgetting idle producers.

Nothing is written while nothing changes. An idle broker only checks every few seconds whether its high watermarks have
moved, and whether its log directories are still there.
"""

from __future__ import annotations

import errno
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Final, TypeAlias

import msgspec
from msgspec.structs import replace

from barnabas.storage.disk.disk import StorageError

if TYPE_CHECKING:
    from barnabas.broker.partitions.partition import Partition
    from barnabas.broker.replicas.replica_manager import ReplicaManager
    from barnabas.storage.disk.log_directory import LogDirectory
    from barnabas.storage.disk.waiting import Steps

_RELEASE_INTERVAL: Final = 60.0
_SYNC_PAUSE: Final = 0.1

_Offsets: TypeAlias = Mapping[tuple[str, int], int]


class HousekeepingConfig(msgspec.Struct, frozen=True):
    """Intervals are in seconds, except `producer_expiration_ms`."""

    checkpoint_interval: float = 5.0
    """`replica.high.watermark.checkpoint.interval.ms`"""
    retention_interval: float = 300.0
    """`log.retention.check.interval.ms`"""
    retention_delay: float = 30.0
    """`log.initial.task.delay.ms`: the delay before retention first runs, unless its interval is shorter"""
    producer_expiration_ms: int = 86_400_000
    """`producer.id.expiration.ms`"""
    producer_expiration_interval: float = 600.0
    """`producer.id.expiration.check.interval.ms`"""


class LogHousekeeping:
    def __init__(
        self,
        manager: ReplicaManager,
        config: HousekeepingConfig,
        retention_lag_ms: Callable[[], int] = lambda: 0,
        expiry_time: Callable[[int], int] = lambda now_ms: now_ms,
        expire: Callable[[Partition, int], None] | None = None,
    ) -> None:
        """`expire` gets each log's start after retention, and may keep more."""
        self._expire: Final = expire or manager.log_starts.move_to
        self._expiry_time: Final = expiry_time
        self._retention_lag_ms: Final = retention_lag_ms
        self._manager: Final = manager
        self._config = config
        self._synced = 0
        self._written: dict[tuple[str, int], int] = {}
        self._writing = False
        self._unsynced: list[Partition] = []

    def expire_producers_after(self, milliseconds: int) -> None:
        """`producer.id.expiration.ms` has changed."""
        self._config = replace(self._config, producer_expiration_ms=milliseconds)

    def start(self) -> None:
        """Start the work, which the replica manager's timers repeat."""
        config = self._config
        self._every(config.checkpoint_interval, self.checkpoint)
        self._every(config.retention_interval, self.apply_retention, first=config.retention_delay)
        self._every(config.producer_expiration_interval, self.expire_producers)
        self._every(_RELEASE_INTERVAL, self.release_idle)

    def _every(self, interval: float, call: Callable[[], object], *, first: float = inf) -> None:
        def run() -> None:
            call()
            self._every(interval, call)

        self._manager.timers.call_at(self._manager.clock() + min(first, interval), run)

    def checkpoint(self) -> None:
        """Write the high watermarks, recovery points and start offsets to disk if any has changed.

        Otherwise only check the directories, because nothing else would show that a disk is gone.
        """
        if self._writing:
            return
        self._writing = True
        manager = self._manager
        high_watermarks, synced = manager.high_watermarks(), sum(log.recovery_point for log in manager.logs)
        work: Callable[[], list[StorageError]]
        if high_watermarks == self._written and synced == self._synced:
            work = partial(_missing, manager.logs.online)
        else:
            work = manager.logs.prepare_checkpoint(high_watermarks).run
            manager.background.start(self._check_files(high_watermarks, self._written))
        failures: list[StorageError] = []

        def done() -> None:
            self._writing = False
            if not failures:
                self._written, self._synced = high_watermarks, synced
            for failure in failures:
                manager.storage_failed(failure)

        manager.background.in_thread(lambda: failures.extend(work()), done, manager.storage_failed)

    def _check_files(self, high_watermarks: _Offsets, written: _Offsets) -> Steps[None]:
        """An open file takes records even after somebody has removed it."""
        for key, offset in high_watermarks.items():
            yield None
            if offset != written.get(key, 0) and (log := self._manager.logs.get(*key)) is not None and log.size:
                try:
                    if not log.is_changing and not log.disk.exists(path := log.active.log_path):
                        raise StorageError(log.disk.directory, path, OSError(errno.ENOENT, "the file was removed"))
                except StorageError as error:
                    self._manager.storage_failed(error)

    def apply_retention(self) -> None:
        """Delete old segments."""
        self._manager.background.start(self._apply_retention())

    def _apply_retention(self) -> Steps[None]:
        manager = self._manager
        now_ms = self._expiry_time(manager.wall_clock_ms()) - self._retention_lag_ms()
        for partition in list(manager):
            yield None
            if not partition.error:
                try:
                    start = partition.retained_from(now_ms)
                except StorageError as error:
                    manager.storage_failed(error)
                else:
                    self._expire(partition, start)

    def expire_producers(self) -> None:
        """Forget producers that have not written for a long time."""
        now_ms = self._expiry_time(self._manager.wall_clock_ms())
        self._manager.background.start(self._expire_producers(now_ms))

    def _expire_producers(self, now_ms: int) -> Steps[None]:
        for log in list(self._manager.logs):
            yield None
            if not log.is_changing and (producers := log.producers):
                for _ in producers.expire(now_ms, self._config.producer_expiration_ms):
                    yield None

    def release_idle(self) -> None:
        """Close files that were not used recently, and sync the logs whose unsynced records are no longer fresh."""
        self._manager.background.start(self._release_idle())

    def _release_idle(self) -> Steps[None]:
        for log in list(self._manager.logs):
            yield None
            try:
                log.release_idle()
            except StorageError as error:
                self._manager.storage_failed(error)
        if not self._unsynced:
            self._unsynced = [each for each in self._manager if each.log.recovery_point < each.log.fresh_from]
            self._sync_next()

    def _sync_next(self) -> None:
        """The system has written old records by now. After a sync, recovery no longer blames their loss on a crash."""
        if self._unsynced:
            self._manager.flusher.sync_then(self._unsynced.pop(), lambda: None)
            self._manager.call_later(_SYNC_PAUSE, self._sync_next)


def _missing(directories: Iterable[LogDirectory]) -> list[StorageError]:
    """The errors of directories that cannot be examined. Runs in a thread."""
    errors = []
    for directory in directories:
        try:
            directory.disk.space()
        except StorageError as error:
            errors.append(error)
    return errors
