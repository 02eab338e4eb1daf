"""Opens logs, several at a time and with progress: all at startup, or those of a directory that works again."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import Final, TypeVar

import msgspec
import trio

from barnabas.broker.logs.deletion import Removals
from barnabas.metadata.records import DIRECTORY_LOST
from barnabas.protocol.types import ZERO_UUID
from barnabas.runtime.environment import Threads, in_thread
from barnabas.runtime.logging import get_logger
from barnabas.runtime.steps import take_steps
from barnabas.storage.config import LogConfig
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.disk.folder_names import DELETED, FUTURE, SECOND, STRAY, mark_of, partition_of
from barnabas.storage.disk.log_directory import LogDirectory
from barnabas.storage.disk.waiting import WouldBlock, without_waiting
from barnabas.storage.log.blocking_work import Removal
from barnabas.storage.log.partition_log import PartitionLog
from barnabas.storage.log.verdict import Findings
from barnabas.storage.log_dirs.loading import LogLoad, Unclaimed
from barnabas.storage.log_dirs.log_manager import LogManager
from barnabas.storage.log_dirs.stray_logs import stray_logs_in

log = get_logger(__name__)

T = TypeVar("T")

_NAMED: Final = 5
"""The most folders that one log line names."""
_RETRY_SECONDS: Final = 0.5


class LoadProgress(msgspec.Struct):
    """The number of logs to open, and of those that are open. None until it is known."""

    total: int | None = None
    loaded: int = 0

    @property
    def done(self) -> bool:
        return self.loaded == self.total


class LogLoader:
    """Opens the logs in the log directories. After a crash, recovery reads the records that may not be durable.

    A log that the metadata does not assign to this broker stays closed. It is deleted only if the metadata log says
    that its topic was deleted or its replica was moved away. Otherwise the controllers may have been formatted again or
    restored, and the log may be the last copy.
    """

    def __init__(
        self,
        logs: LogManager,
        log_config: Callable[[str], LogConfig],
        wanted: Callable[[str, int], bytes | None],
        given_up: Callable[[str, int, bytes], bool],
        failed: Callable[[LogDirectory, StorageError], None],
        *,
        assigned_directory: Callable[[str, int], bytes | None],
        uploaded: Callable[[str, int, LogConfig], int | None] = lambda *_: 0,
        threads: Threads = in_thread,
        threads_per_directory: int,
    ) -> None:
        """`wanted` returns the topic's id if the metadata assigns the partition to this broker, and otherwise None.
        `assigned_directory` returns the id of the log directory that the metadata names for the log.

        `given_up` returns whether the metadata log says that this replica should be deleted. `failed` is called for
        each directory whose disk fails, before the directory is taken offline.
        """
        self.progress: Final = LoadProgress()
        self._logs = logs
        self._log_config = log_config
        self._wanted = wanted
        self._given_up = given_up
        self._failed = failed
        self._threads = threads
        self._threads_per_directory = threads_per_directory
        self._assigned_directory = assigned_directory
        self._uploaded = uploaded

    async def load(self, now_ms: int) -> None:
        """Open all logs. WrongDirectory if a partition is in two directories, and nothing shows which log is newer."""
        plan = self._logs.plan_loading(self._log_config, now_ms, self._failed, self._assigned_directory)
        loads = await take_steps(self._threads, plan)
        self.progress.total = len(loads)
        await self._load_all(loads)
        await self._take_back(now_ms, self._logs.directories)
        for directory in self._logs.online:
            await self._report_strays(directory)

    async def load_returned(self, directory: LogDirectory, directories: Sequence[LogDirectory], now_ms: int) -> None:
        """Open the logs in a directory that works again. `directories`: all directories, including this one."""
        try:
            folders = await self._retrying(directory.partition_folders, directory.path)
        except StorageError as error:
            self._failed(directory, error)
            return
        loads = self._logs.plan_return(directory, folders, self._log_config, now_ms)
        self.progress.total = len(loads)
        await self._load_all(loads)
        await self._take_back(now_ms, directories)
        for each in directories:
            if each.offline is None:
                await self._report_strays(each)

    async def _load_all(self, loads: list[LogLoad]) -> None:
        by_directory: dict[str, list[LogLoad]] = {}
        for load in loads:
            by_directory.setdefault(load.directory.path, []).append(load)
        async with trio.open_nursery() as nursery:
            for mine in by_directory.values():
                for part in _dealt(mine, self._threads_per_directory):
                    nursery.start_soon(self._load_some, part)

    async def _load_some(self, loads: list[LogLoad]) -> None:
        for load in loads:
            if load.directory.offline is None:
                try:
                    key = (load.topic, load.partition)
                    wanted = None if self._logs.is_used(*key) else self._wanted(*key)
                    load.uploaded = self._uploaded(*key, load.config)
                    found = await self._retrying(partial(load.run_if, wanted), load.folder)
                    if load.directory.offline is None:
                        await self._take(load, found)
                    elif isinstance(found, PartitionLog):  # another log has taken the disk offline meanwhile
                        found.abandon()
                except StorageError as error:
                    self._failed(load.directory, error)
            self.progress.loaded += 1

    async def _retrying(self, read: Callable[[], T], what: str) -> T:
        """Open a log. If too many files are open, close those of other logs first, which reopen them when needed."""
        while True:
            try:
                return await self._threads(read)
            except StorageError as error:
                if not error.is_shortage:
                    raise
                log.error("log cannot be opened yet", what=what, reason=str(error))
            with suppress(StorageError):
                self._logs.release_idle()
            await trio.sleep(_RETRY_SECONDS)

    def _keep_other(self, load: LogLoad, found: PartitionLog | Unclaimed) -> PartitionLog | None:
        """A directory that works again may have a second log of a partition. Returns the first one, or makes it stray
        if it is older and no replica uses it.
        """
        other = self._logs.get(load.topic, load.partition)
        if (
            load.directory in self._logs.directories
            and self._assigned_directory(load.topic, load.partition) != DIRECTORY_LOST
        ):
            return None  # no disk has failed, so a second log is the operator's mistake
        if other is None or isinstance(found, Unclaimed) or self._logs.is_used(load.topic, load.partition):
            return other
        if not _is_newer(found, other):
            return other
        try:
            self._logs.make_stray(other, SECOND if other.log_end_offset else DELETED)
        except StorageError as error:
            self._fail(error)
        return None

    async def _take(self, load: LogLoad, found: PartitionLog | Unclaimed) -> None:
        newer = self._keep_other(load, found)
        has_moved = newer is not None and newer.topic_id == found.topic_id != ZERO_UUID
        is_empty = isinstance(found, PartitionLog) and not found.log_end_offset
        is_outdated = has_moved and (is_empty or (load.topic, load.partition) not in self._logs.loaded)
        if is_outdated or self._given_up(load.topic, load.partition, found.topic_id):
            log.info(
                "removing the log of a replica that the cluster has removed", topic=load.topic, partition=load.partition
            )
            await self._take_out(load, found, DELETED)
        elif isinstance(found, PartitionLog) and newer is None:
            try:
                without_waiting(self._add, load, found)
            except WouldBlock as blocked:
                await self._threads(blocked.work)
                await self._take(load, found)  # a second log of the partition may have come meanwhile
                return
            for message in found.recovery_messages:
                log.warning("log repaired", topic=load.topic, partition=load.partition, what=message)
        elif isinstance(found, PartitionLog) or found.is_log:
            key, has_id = (load.topic, load.partition), found.topic_id != ZERO_UUID  # a power cut may take the id
            if newer is None and (reached := load.directory.high_watermarks.get(key)):
                self._logs.missing[key] = Findings(reached=reached, is_foreign=has_id)
            await self._take_out(load, found, SECOND if has_moved else STRAY)
        else:
            self._logs.leave(load)

    def _add(self, load: LogLoad, found: PartitionLog) -> None:
        self._logs.sync_names()
        if load.directory.offline is None:
            self._logs.add(load, found)
        else:
            found.abandon()

    async def _take_out(self, load: LogLoad, found: PartitionLog | Unclaimed, mark: str) -> None:
        self._logs.leave(load)
        if isinstance(found, PartitionLog):
            found.abandon()
        await self._retrying(partial(load.directory.mark, load.folder, found.topic_id, mark), load.folder)

    async def _take_back(self, now_ms: int, directories: Sequence[LogDirectory]) -> None:
        loads: list[LogLoad] = []
        try:
            find = partial(self._logs.find_wanted_again, self._wanted, directories)
            for directory, name, folder in await self._retrying(find, "logs that were quarantined"):
                log.warning("taking back a log that was quarantined", directory=directory.path, folder=name)
                take_back = partial(self._logs.take_back, directory, name, folder, self._log_config, now_ms)
                loads.append(await self._threads(take_back))
        except StorageError as error:
            self._fail(error, directories)
        self.progress.total = (self.progress.total or 0) + len(loads)
        await self._load_all(loads)

    async def _report_strays(self, directory: LogDirectory) -> None:
        try:
            found = await self._threads(partial(stray_logs_in, directory))
        except StorageError as error:
            self._failed(directory, error)
            return
        found = [each for each in found if not self._is_moving(each.folder)]
        if found:
            log.warning(
                "logs are quarantined",
                directory=directory.path,
                folders=len(found),
                bytes=sum(each.size for each in found),
                first=[each.folder for each in found[:_NAMED]],
                why="the cluster's metadata does not assign them to this broker, or their partitions have other logs",
                advice="if the metadata is wrong, restore it and restart this broker, which takes back the logs "
                "that it lacks; else delete the folders once nobody needs their records",
            )

    def _is_moving(self, folder: str) -> bool:
        """Whether it is the copy of an interrupted move, which will go on."""
        name, mark = mark_of(folder) or ("", "")
        own = self._logs.get(*(partition_of(name) or ("", -1)))
        return mark == FUTURE and own is not None and own.topic_id.hex() in folder

    def _fail(self, error: StorageError, directories: Sequence[LogDirectory] = ()) -> None:
        for directory in directories or self._logs.directories:
            if directory.path == error.directory:
                self._failed(directory, error)

    def remove_leftovers(self, removals: Removals) -> None:
        """Keep as stray the logs that were no longer needed when loading ended, and delete those that are marked for
        deletion.

        Call this just before the newest image is applied.
        """
        for removal in [*self._logs.unfinished_removals(), *self.remove_unwanted()]:
            removals.add(removal)

    def remove_unwanted(self) -> list[Removal]:
        """Keep as stray the open logs that are not needed, or mark them for deletion. Returns the removals."""
        removals: list[Removal] = []
        for unwanted in [each for each in self._logs if not self._is_wanted(each)]:
            try:
                if self._given_up(unwanted.topic, unwanted.partition, unwanted.topic_id):
                    removals.append(self._logs.delete(unwanted))
                else:
                    folder = self._logs.make_stray(unwanted)
                    log.warning("log quarantined", topic=unwanted.topic, partition=unwanted.partition, folder=folder)
            except StorageError as error:
                self._fail(error)
        return removals

    def _is_wanted(self, opened: PartitionLog) -> bool:
        wanted = self._wanted(opened.topic, opened.partition)
        return wanted is not None and opened.topic_id in (ZERO_UUID, wanted)


def _is_newer(one: PartitionLog, other: PartitionLog) -> bool:
    """For two logs of the same replica. A log without records may know no epoch."""
    if one.latest_epoch != other.latest_epoch and min(one.latest_epoch, other.latest_epoch) >= 0:
        return one.latest_epoch > other.latest_epoch
    return (one.log_end_offset, one.log_start_offset) > (other.log_end_offset, other.log_start_offset)


def _dealt(loads: list[LogLoad], workers: int) -> list[list[LogLoad]]:
    """Split the loads into this many parts of similar size. No part is empty."""
    return [loads[start::workers] for start in range(min(workers, len(loads)))]
