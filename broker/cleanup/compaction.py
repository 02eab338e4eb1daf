"""Compacts this broker's logs: chooses the next one, limits the speed, and records those that cannot be cleaned.

There are `log.cleaner.threads` tasks. Each takes the dirtiest log that needs cleaning and that no other task cleans,
and pauses for `log.cleaner.backoff.ms` if there is none. The steps of a round (`storage/compaction/cleaner.py`) run in
threads, one after another. Between two steps the event loop can use the log. All tasks together read and write at most
`log.cleaner.io.max.bytes.per.second`, and their maps share `log.cleaner.dedupe.buffer.size`.

If a log is corrupt, it is not cleaned any more until it is deleted or the broker restarts. It is counted, and the
broker's log has the reason. All other logs are still cleaned.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Final, TypeVar

import msgspec
import trio

from barnabas.broker.cleanup.compaction_statistics import CleanerCounts, LastRound
from barnabas.protocol.records.batch import CorruptRecords
from barnabas.runtime.logging import get_logger
from barnabas.runtime.steps import take_steps
from barnabas.storage.compaction.cleaner import Cleaning, CleaningAborted
from barnabas.storage.compaction.plan import Dirt, survey
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.log.segment_swap import SegmentTooLarge
from barnabas.storage.segments.index import CorruptIndex

if TYPE_CHECKING:
    from barnabas.broker.partitions.partition import Partition
    from barnabas.broker.replicas.replica_manager import ReplicaManager
    from barnabas.runtime.environment import Threads
    from barnabas.storage.log.partition_log import PartitionLog

log = get_logger(__name__)

T = TypeVar("T")


class CleanerConfig(msgspec.Struct, frozen=True):
    """Settings of the cleaner; sizes in bytes."""

    tasks: int = 1
    """`log.cleaner.threads`, or 0 if `log.cleaner.enable` is false."""
    backoff: float = 15.0
    """Seconds (`log.cleaner.backoff.ms`)."""
    map_bytes: int = 134_217_728
    """Memory for the maps of all tasks together (`log.cleaner.dedupe.buffer.size`)."""
    bytes_per_second: float = float("inf")
    """`log.cleaner.io.max.bytes.per.second`"""


class Throttle:
    """Limits the work to a rate, by adding pauses."""

    def __init__(self, per_second: float) -> None:
        self._per_second = max(per_second, 1.0)
        self._even_at = 0.0

    def wait(self, amount: int, now: float) -> float:
        """The pause in seconds after this much work."""
        self._even_at = max(self._even_at, now) + amount / self._per_second
        return self._even_at - now


def _copied(partition: Partition) -> float:
    """The offset that the live followers have reached. A move to another log directory gets the whole log."""
    if partition.log.is_moving:
        return 0
    return inf if partition.leader is None else partition.leader.live_followers_end


class LogCleaner:
    def __init__(
        self,
        manager: ReplicaManager,
        config: CleanerConfig,
        threads: Threads,
        expiry_waits: Callable[[], bool] = lambda: False,
    ) -> None:
        self._expiry_waits: Final = expiry_waits
        self.counts: Final = CleanerCounts()
        self._manager: Final = manager
        self._config = config
        self._nursery: trio.Nursery | None = None
        self._tasks: Final = set[int]()
        self._threads: Final = threads
        self._throttle = Throttle(config.bytes_per_second)
        self._checkpointing: Final = trio.Lock()
        self._under_way: dict[PartitionLog, trio.Event] = {}
        self._uncleanable: dict[PartitionLog, Partition] = {}

    def now(self) -> float:
        """The time in seconds, as in `counts`."""
        return self._manager.clock()

    def start(self, nursery: trio.Nursery) -> None:
        """Begin, once all logs are open."""
        self.counts.last_check = self.now()
        self._nursery = nursery
        self._start_missing(nursery)

    def configure(self, config: CleanerConfig) -> None:
        """Switch to new settings. Rounds that are under way keep their share of the memory."""
        self._config = config
        self._throttle = Throttle(config.bytes_per_second)
        if self._nursery is not None:
            self._start_missing(self._nursery)

    def _start_missing(self, nursery: trio.Nursery) -> None:
        for task in set(range(self._config.tasks)) - self._tasks:
            self._tasks.add(task)
            nursery.start_soon(self._run, task)

    async def _run(self, task: int) -> None:
        while task < self._config.tasks:
            if not await self.clean_filthiest(task):
                await trio.sleep(self._config.backoff)
        self._tasks.remove(task)

    async def clean_filthiest(self, task: int = 0) -> bool:
        """Clean the log that needs it most, for one of the tasks. Returns whether there was one and it was cleaned."""
        chosen = self._choose()
        if chosen is None:
            return False
        partition, dirt = chosen
        self._under_way[partition.log] = trio.Event()
        try:
            return await self._clean(partition, dirt, task)
        finally:
            self._under_way.pop(partition.log).set()

    async def clean_now(self, partition: Partition) -> None:
        """Clean all of this log, however little of it is dirty."""
        manager, replica_log = self._manager, partition.log
        while (ended := self._under_way.get(replica_log)) is not None:
            await ended.wait()
        self._under_way[replica_log] = trio.Event()
        try:
            replica_log.roll(manager.wall_clock_ms())
            await self._sync(partition)
            dirt = self._survey(partition)
            if dirt is not None:
                await self._clean(partition, dirt, 0)
        except StorageError as error:
            manager.storage_failed(error)
        finally:
            self._under_way.pop(replica_log).set()

    async def _sync(self, partition: Partition) -> None:
        synced = trio.Event()
        self._manager.flusher.sync_then(partition, synced.set)
        if not synced.is_set():
            await synced.wait()

    # Choosing a log

    def _choose(self) -> tuple[Partition, Dirt] | None:
        chosen: tuple[Partition, Dirt] | None = None
        counts = self.counts
        counts.last_check, counts.max_dirty_ratio, counts.max_overdue_ms = self._manager.clock(), 0.0, 0
        if self._expiry_waits():
            return None  # a round would write a doubtful time into the tombstones that it keeps
        for partition, dirt in self._dirty():
            counts.max_dirty_ratio = max(counts.max_dirty_ratio, dirt.ratio)
            counts.max_overdue_ms = max(counts.max_overdue_ms, dirt.overdue_ms)
            is_dirtier = chosen is None or dirt.ratio > chosen[1].ratio
            if is_dirtier and dirt.is_enough(partition.log.config) and self._has_room(partition.log):
                chosen = (partition, dirt)
        return chosen

    def _has_room(self, replica_log: PartitionLog) -> bool:
        """Whether the disk has room for a cleaned segment, which exists beside the old ones for a while."""
        size = min(replica_log.size, replica_log.config.segment_bytes)
        return self._manager.disk_space.has_room(replica_log.disk, size)

    def _dirty(self) -> Iterator[tuple[Partition, Dirt]]:
        """The compacted logs with dirty segments besides the active one, without those that cannot be cleaned now."""
        self._forget_gone()
        for partition in list(self._manager):
            replica_log = partition.log
            if partition.error or not replica_log.config.compact:
                continue
            if replica_log in self._under_way or replica_log in self._uncleanable:
                continue
            dirt = self._survey(partition)
            if dirt is not None:
                yield partition, dirt

    def _survey(self, partition: Partition) -> Dirt | None:
        manager, replica_log = self._manager, partition.log
        cleaned = manager.logs.cleaned_offset(replica_log)
        active = replica_log.active.base_offset
        if replica_log.is_changing or active <= (replica_log.log_start_offset if cleaned is None else cleaned):
            return None
        if replica_log.recovery_point < active:
            # Only durable records are cleaned, and nothing else may flush this log soon.
            manager.flusher.sync_then(partition, lambda: None)
        try:
            return survey(replica_log, cleaned, partition.last_stable_offset, manager.wall_clock_ms())
        except StorageError as error:
            manager.storage_failed(error)
            return None

    # Cleaning

    async def _clean(self, partition: Partition, dirt: Dirt, task: int) -> bool:
        manager, replica_log = self._manager, partition.log
        started = manager.clock()
        map_bytes = self._config.map_bytes // max(self._config.tasks, 1)
        copied = partial(_copied, partition)
        cleaning = Cleaning(replica_log, dirt, map_bytes=map_bytes, now_ms=manager.wall_clock_ms(), copied=copied)
        await self._sync(partition)  # the round relies on markers that may lie after its end
        if partition.error or cleaning.is_stale:
            return False
        try:
            await self._take_steps(cleaning)
        except CleaningAborted as aborted:
            log.info("cleaning ended", reason=str(aborted))
            return True
        except StorageError as error:
            manager.storage_failed(error)
            return False
        except MemoryError:
            log.warning(
                "no memory to clean a log now",
                topic=partition.topic,
                partition=partition.index,
                advice="lower log.cleaner.dedupe.buffer.size, or give the node more memory",
            )
            return False
        except (CorruptRecords, CorruptIndex, SegmentTooLarge) as error:
            if not cleaning.is_stale:
                self._give_up(partition, error)
            return False
        manager.logs.set_cleaned_offset(replica_log, cleaning.end_offset)
        self._count(partition, cleaning, task, manager.clock() - started)
        await self._checkpoint(replica_log)
        return True

    async def _checkpoint(self, replica_log: PartitionLog) -> None:
        manager = self._manager
        async with self._checkpointing:
            if manager.logs.get(replica_log.topic, replica_log.partition) is replica_log:
                for failure in await self._threads(manager.logs.prepare_cleaner_checkpoint(replica_log).run):
                    manager.storage_failed(failure)

    async def _take_steps(self, cleaning: Cleaning) -> None:
        statistics = cleaning.statistics

        async def throttled(step: Callable[[], T], /) -> T:
            before = statistics.io_bytes
            result = await self._threads(step)
            delay = self._throttle.wait(statistics.io_bytes - before, self._manager.clock())
            if delay > 0:
                await trio.sleep(delay)
            return result

        await take_steps(throttled, cleaning.steps())

    def _count(self, partition: Partition, cleaning: Cleaning, task: int, seconds: float) -> None:
        counts, done = self.counts, cleaning.statistics
        counts.rounds += 1
        counts.read_bytes += done.map_bytes + done.read_bytes
        counts.written_bytes += done.written_bytes
        counts.last_rounds[task] = LastRound(seconds, done.read_bytes, done.written_bytes, done.map_utilization)
        log.info(
            "log cleaned",
            topic=partition.topic,
            partition=partition.index,
            up_to=cleaning.end_offset,
            bytes_before=done.read_bytes,
            bytes_after=done.written_bytes,
            seconds=round(seconds, 3),
        )
        if done.keyless:
            log.warning(
                "records without a key removed", topic=partition.topic, partition=partition.index, records=done.keyless
            )

    # Uncleanable logs

    def _give_up(self, partition: Partition, error: Exception) -> None:
        self._uncleanable[partition.log] = partition
        log.error("log cannot be cleaned", topic=partition.topic, partition=partition.index, reason=str(error))

    def _forget_gone(self) -> None:
        logs = self._manager.logs
        for gone in [each for each in self._uncleanable if logs.get(each.topic, each.partition) is not each]:
            del self._uncleanable[gone]

    def uncleanable(self) -> dict[tuple[str, ...], tuple[int, int]]:
        """By log directory: the number of logs that cannot be cleaned, and their bytes that are due for cleaning."""
        self._forget_gone()
        logs = self._manager.logs
        found: dict[tuple[str, ...], tuple[int, int]] = {(directory.path,): (0, 0) for directory in logs.directories}
        for replica_log, partition in self._uncleanable.items():
            dirt = self._survey(partition)
            key = (logs.directory_of(replica_log).path,)
            count, size = found[key]
            found[key] = (count + 1, size + (0 if dirt is None else dirt.dirty_bytes))
        return found
