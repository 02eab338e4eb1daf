"""Moves replicas between the log directories of this broker (KIP-113), one after another.

A move copies the log while it is being written and read. When little is left, the rest is copied between two requests,
and the copy replaces the log (`storage/log_dirs/future_log.py`). The replica, its role and its waiting requests are
unaffected. A move that does not fit on its target is refused. If the room runs out later, the move is given up. All
work that waits for a disk runs in threads.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Final

import trio

from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.records.batch import CorruptRecords
from barnabas.runtime.logging import get_logger
from barnabas.runtime.steps import take_steps
from barnabas.storage.disk.disk import LogSlice, StorageError
from barnabas.storage.disk.folder_names import FUTURE, mark_of, partition_of
from barnabas.storage.disk.markers import (
    MOVING_TO,
)
from barnabas.storage.disk.waiting import retrying
from barnabas.storage.log.partition_log import MissingSegment
from barnabas.storage.log_dirs.future_log import FutureLog

if TYPE_CHECKING:
    from barnabas.broker.partitions.partition import Partition
    from barnabas.broker.replicas.replica_manager import ReplicaManager
    from barnabas.runtime.environment import Threads
    from barnabas.storage.disk.log_directory import LogDirectory
    from barnabas.storage.log.blocking_work import Removal

log = get_logger(__name__)

_CHUNK_BYTES: Final = 1 << 20
_LAST_BYTES: Final = 1 << 16
"""The most bytes that are copied while the event loop is blocked."""
_FULL_SECONDS: Final = 1.0
_LONGEST_PAUSE: Final = 1.0


class ReplicaMoves:
    """`per_second` returns the current limit on the bytes copied per second."""

    def __init__(self, manager: ReplicaManager, threads: Threads, per_second: Callable[[], float]) -> None:
        self._manager: Final = manager
        self._threads: Final = threads
        self._per_second: Final = per_second
        self._targets: dict[Partition, LogDirectory] = {}
        self._wake = trio.Event()
        self.current: tuple[Partition, FutureLog] | None = None
        """The replica that is being copied."""

    def target(self, path: str) -> LogDirectory:
        """The directory with this path. WireError if it cannot take replicas."""
        directory = next((each for each in self._manager.logs.directories if each.path == path), None)
        if directory is None:
            raise WireError(ErrorCode.LOG_DIR_NOT_FOUND)
        if directory.offline is not None:
            raise WireError(ErrorCode.KAFKA_STORAGE_ERROR)
        if directory.cordoned:
            raise WireError(ErrorCode.INVALID_REPLICA_ASSIGNMENT)
        return directory

    def move(self, partition: Partition, target: LogDirectory) -> None:
        """Move the replica to `target`. This cancels any move of it to another directory. WireError if the replica
        does not fit there, together with those that are on their way.
        """
        if partition.error:
            raise WireError(partition.error)
        if self._manager.logs.directory_of(partition.log) is not target and self._targets.get(partition) is not target:
            self.check_room(target, partition.log.size)
        self._enqueue(partition, target)

    def check_room(self, target: LogDirectory, size: int) -> None:
        """Raise WireError unless the directory has room for one more replica of this size."""
        promised = sum(
            each.log.size - copied
            for each, log_dir, copied, _ in self.futures()
            if log_dir is target and not each.error
        )
        needed = max(promised + size, 1)
        room = self._manager.disk_space.copy_room(target.disk, needed=needed)
        if room < needed:
            log.warning("no room to move a replica", target=target.path, needed_bytes=needed, room_bytes=room)
            raise WireError(ErrorCode.KAFKA_STORAGE_ERROR)

    def _enqueue(self, partition: Partition, target: LogDirectory) -> None:
        self._targets.pop(partition, None)
        if self._manager.logs.directory_of(partition.log) is not target:
            self._targets[partition] = target
            self._wake.set()

    def futures(self) -> list[tuple[Partition, LogDirectory, int, int]]:
        """All current and queued moves: replica, target, bytes copied, offsets still to be copied."""
        copied = {} if self.current is None else {self.current[0]: self.current[1]}
        return [
            (partition, target, future.size, future.lag)
            if (future := copied.get(partition)) is not None and future.target is target
            else (partition, target, 0, partition.log.log_end_offset - partition.log.local_start_offset)
            for partition, target in self._targets.items()
        ]

    async def run(self) -> None:
        """Carry out the requested moves, for ever. Moves that were begun before the last stop come first."""
        await self._resume()
        while True:
            self._wake = trio.Event()
            while self._targets:
                await self._move(*next(iter(self._targets.items())))
            await self._wake.wait()

    async def _resume(self) -> None:
        manager = self._manager
        for directory in manager.logs.online:
            try:
                folders = await self._threads(partial(directory.marked_folders, FUTURE))
            except StorageError as error:
                manager.storage_failed(error)
                continue
            for folder in folders:
                name, _ = mark_of(folder) or (folder, "")
                topic, index = partition_of(name) or ("", -1)
                known = manager.by_name.get(topic, {}).get(index)
                if known is not None and not known.error and known.topic_id.hex() in folder:
                    self._enqueue(known, directory)

    async def _move(self, partition: Partition, target: LogDirectory) -> None:
        manager = self._manager
        source = manager.logs.directory_of(partition.log).path if not partition.error else ""
        is_done = False
        try:
            while not is_done and self._is_wanted(partition, target):
                is_done = await self._copy(partition, target)
        except StorageError as error:
            manager.storage_failed(error)
            if error.is_shortage and self._is_wanted(partition, target):
                await trio.sleep(_FULL_SECONDS)
                return
        except (CorruptRecords, MissingSegment) as error:
            name = f"{partition.topic}-{partition.index}"
            log.error("replica not moved, because its log is corrupt", replica=name, source=source, reason=str(error))
        finally:
            self.current = None
        if self._targets.get(partition) is target:
            del self._targets[partition]
        if is_done:
            log.info(
                "replica moved", topic=partition.topic, partition=partition.index, source=source, target=target.path
            )

    def _is_wanted(self, partition: Partition, target: LogDirectory) -> bool:
        return not partition.error and target.offline is None and self._targets.get(partition) is target

    async def _copy(self, partition: Partition, target: LogDirectory) -> bool:
        """Returns whether the replica is in `target` now. If not, the caller retries unless the move was cancelled."""
        future = FutureLog(self._manager.logs, partition.log, target)
        self.current = partition, future
        try:
            is_done = await self._fill(partition, future)
        except (StorageError, CorruptRecords, MissingSegment):
            self._drop(partition, future)
            raise
        if not is_done:
            self._drop(partition, future)
        return is_done

    async def _fill(self, partition: Partition, future: FutureLog) -> bool:
        """Copy the log, and let the copy replace it. False if the move was cancelled or the log was truncated."""
        manager, target = self._manager, future.target
        await self._threads(partial(future.create, manager.wall_clock_ms()))
        while self._goes_on(partition, future):
            records = await self._next_records(partition, future)
            if records is not None:
                if not self._take_room(partition, future, records.size):
                    return False
                await self._threads(partial(future.append, records, manager.wall_clock_ms()))
                await self._heed_limit(partition, target, records.size)
            if (records is None or records.size < _CHUNK_BYTES) and await self._change_over(partition, future):
                return True
        return False

    async def _next_records(self, partition: Partition, future: FutureLog) -> LogSlice | None:
        steps = retrying(lambda: future.next_records(_CHUNK_BYTES) if self._goes_on(partition, future) else None)
        return await take_steps(self._threads, steps)

    def _take_room(self, partition: Partition, future: FutureLog, size: int) -> bool:
        """Count these bytes as written, or give up the move if the rest of the log no longer fits."""
        space, target = self._manager.disk_space, future.target
        needed = max(partition.log.size - future.size, size)
        room = space.copy_room(target.disk, needed=needed)
        if room >= needed and space.may_write(target.disk, size, self._manager.clock()):
            return True
        del self._targets[partition]
        log.error(
            "replica not moved, because the target has no room for it",
            replica=f"{partition.topic}-{partition.index}",
            target=target.path,
            needed_bytes=needed,
            room_bytes=room,
        )
        return False

    def _goes_on(self, partition: Partition, future: FutureLog) -> bool:
        return self._is_wanted(partition, future.target) and not future.is_stale

    async def _heed_limit(self, partition: Partition, target: LogDirectory, copied: int) -> None:
        owed = float(copied)
        while owed > 0 and self._is_wanted(partition, target):  # the limit may have changed meanwhile
            rate = max(self._per_second(), 1.0)
            pause = min(owed / rate, _LONGEST_PAUSE)
            await trio.sleep(pause)
            owed -= max(pause * rate, 1.0)

    async def _change_over(self, partition: Partition, future: FutureLog) -> bool:
        """Whether the copy has taken the log's place. If too much is left to copy, nothing has happened."""
        manager = self._manager
        is_free = trio.Event()
        manager.flusher.hold(partition, is_free.set)
        try:
            await is_free.wait()
            unneeded = await self._replace_current_log(partition, future)
        finally:
            manager.flusher.let_go(partition)
        if unneeded is None:
            return False
        manager.directory_assignments.assign(partition.key, future.target.directory_id)
        self._manager.removals.add(unneeded)
        try:
            await self._threads(future.sync_name)
            self._manager.removals.add(future.leave())
        except StorageError as error:  # the next start can tell which folder is the log
            manager.storage_failed(error)
        return True

    async def _replace_current_log(self, partition: Partition, future: FutureLog) -> Removal | None:
        manager = self._manager
        if not self._goes_on(partition, future) or not future.catch_up(_LAST_BYTES, manager.wall_clock_ms()):
            return None
        last = future.prepare()
        try:
            await self._threads(last.run)
        except StorageError:
            if not partition.error:
                partition.log.take_back(last.left)
            raise
        future.prepared(last, manager.wall_clock_ms())
        while self._goes_on(partition, future):
            if future.catch_up(_LAST_BYTES, manager.wall_clock_ms()):
                return future.change_over()
            records = await self._next_records(partition, future)
            if records is not None:
                await self._threads(partial(future.append, records, manager.wall_clock_ms()))
        return None

    def _drop(self, partition: Partition, future: FutureLog) -> None:
        removal = future.discard()
        if future.target.offline is None:
            self._manager.removals.add(removal)
        if not partition.error and MOVING_TO in (markers := partition.log.markers):
            try:
                markers.remove(MOVING_TO)
                self._manager.background.in_thread(markers.sync, lambda: None, self._manager.storage_failed)
            except StorageError as error:
                self._manager.storage_failed(error)
