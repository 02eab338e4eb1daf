"""Brings failed log directories back into use without a restart of the broker.

While a directory is offline, the broker checks it every `barnabas.log.dir.retry.ms`. These steps bring it back. If one
of them fails, the directory stays offline until the next check.

1. The controllers know that the directory failed, so they no longer rely on its replicas.
2. All work that the broker had begun in threads has finished, including any write that hung on the disk.
3. `meta.properties` shows that the disk has the same directory that failed. It can be locked and written to.
4. Its logs are opened as after a crash. Those that are not needed any more are deleted or kept as stray logs.
5. The broker registers again, with this directory. The controllers then know that its replicas may lack their latest
   records.
6. The replicas follow their leaders.

If a directory fails again soon, the broker leaves it alone for longer each time (`Pauses`).
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Final, TypeAlias

import trio

from barnabas.backoff import ExponentialBackoff
from barnabas.broker.replicas.metadata_changes import ReplicaChanges
from barnabas.metadata.delta import MetadataDelta
from barnabas.runtime.logging import get_logger
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.disk.log_directory import LogDirectory
from barnabas.storage.log.blocking_work import Removal
from barnabas.storage.log_dirs.recovered_directory import reopen

if TYPE_CHECKING:
    from barnabas.broker.logs.loading import LogLoader
    from barnabas.broker.metadata.cache import MetadataCache
    from barnabas.broker.replicas.replica_manager import ReplicaManager
    from barnabas.metadata.image import MetadataImage
    from barnabas.metadata.topics import PartitionImage
    from barnabas.runtime.environment import WatchedThreads

log = get_logger(__name__)

_LONGEST: Final = 32
"""The longest pause, in intervals."""
_STEADY: Final = 10
"""A directory's failures are forgotten once it has worked for this many times its pause."""
_PORTION: Final = 50
"""The number of replicas that are taken back before other tasks get their turn."""

NewLoader: TypeAlias = "Callable[[Callable[[LogDirectory, StorageError], None]], LogLoader]"
"""Returns a loader, which calls the given function for each directory whose disk fails."""


class Pauses:
    """How long to leave one directory alone before the next check. No I/O; times in seconds."""

    def __init__(self, interval: float) -> None:
        self._backoff: Final = ExponentialBackoff(interval, _LONGEST * interval)
        self.pause = self._backoff.next()
        self._used_since: float | None = -inf

    def used(self, now: float) -> None:
        """The directory is used again."""
        self._used_since = now

    def failed(self, now: float) -> None:
        """The directory has failed, or its logs cannot be opened."""
        if self._used_since is not None and now - self._used_since >= _STEADY * self.pause:
            self._backoff.reset()
        self.pause = self._backoff.next()
        self._used_since = None


class ReturnedDirectories:
    def __init__(
        self,
        replicas: ReplicaManager,
        cache: MetadataCache,
        new_loader: NewLoader,
        threads: WatchedThreads,
        *,
        cluster_id: str,
        interval: float,
        give_up_emptied: Callable[[Sequence[LogDirectory]], Awaitable[None]],
        register: Callable[[bytes], None],
        remember_deleted: Callable[[bool], None],
    ) -> None:
        """`interval` is in seconds. With 0, a failed directory stays offline until the next start.

        `give_up_emptied` gets all log directories, and reports the replicas that are in none. `register` tells the
        controllers that the directory with this id works. `remember_deleted` says whether it matters which topics are
        deleted now.
        """
        self._replicas: Final = replicas
        self._cache: Final = cache
        self._new_loader: Final = new_loader
        self._threads: Final = threads
        self._cluster_id: Final = cluster_id
        self._interval: Final = interval
        self._give_up_emptied: Final = give_up_emptied
        self._register: Final = register
        self._remember_deleted: Final = remember_deleted
        self._pauses: Final[dict[str, Pauses]] = {}
        self._one_at_a_time: Final = trio.Lock()
        self._nursery: trio.Nursery | None = None

    def start(self, nursery: trio.Nursery) -> None:
        """Begin, once the broker has taken its replicas."""
        self._nursery = nursery
        self._cache.subscribe(self._agree)
        self._remember_deleted(False)
        for directory in self._replicas.logs.directories:
            if directory.offline is not None:
                self.failed(directory)

    def failed(self, directory: LogDirectory) -> None:
        """A log directory has gone offline."""
        if self._nursery is not None and self._interval:
            pauses = self._pauses.setdefault(directory.path, Pauses(self._interval))
            pauses.failed(self._replicas.clock())
            self._remember_deleted(True)
            self._nursery.start_soon(self._bring_back, directory, pauses)

    async def _bring_back(self, failed: LogDirectory, pauses: Pauses) -> None:
        """Check a directory repeatedly until it is in use again."""
        logs, said = self._replicas.logs, {failed.offline}
        while failed in logs.directories:
            await trio.sleep(pauses.pause)
            await self._cache.wait_until(lambda image: not self._is_registered(image, failed))
            found = await self._probe(failed)
            try:
                if found.offline is None:
                    async with self._one_at_a_time:
                        await self._use(failed, found, pauses)
            finally:
                if found not in logs.directories:
                    logs.mark_offline(found, "the broker stops")
                    found.close(None)
            if failed in logs.directories and found.offline not in said:
                said.add(found.offline)
                log.warning("log directory stays offline", directory=found.path, reason=found.offline)

    def _agree(self, _: MetadataImage, delta: MetadataDelta) -> None:
        """A late heartbeat may report a directory as failed when it already works again. Its replicas must then be
        brought back once more.
        """
        own = delta.cluster.brokers.get(self._replicas.config.broker_id)
        if own is None or not own.directories:
            return
        for directory in self._replicas.logs.online:
            if directory.directory_id not in own.directories:
                error = OSError(0, "the controllers have marked it as failed")
                self._replicas.storage_failed(StorageError(directory.path, "", error))

    def _is_registered(self, image: MetadataImage, directory: LogDirectory) -> bool:
        """Whether the controllers believe that this broker uses the directory."""
        broker = image.cluster.broker(self._replicas.config.broker_id)
        return broker is not None and directory.directory_id in broker.directories

    async def _probe(self, failed: LogDirectory) -> LogDirectory:
        await self._threads.wait_for_all()
        others = [each.directory_id for each in self._replicas.logs.directories if each is not failed]
        return await self._threads(partial(reopen, failed, others, self._cluster_id, self._replicas.config.broker_id))

    async def _use(self, failed: LogDirectory, found: LogDirectory, pauses: Pauses) -> None:
        """Open the logs in `found`, and take the replicas back. If its disk fails meanwhile, `found` goes offline."""
        logs, loader = self._replicas.logs, self._new_loader(self._directory_failed)
        log.info("log directory works again", directory=found.path)
        directories = [found if each is failed else each for each in logs.directories]
        await loader.load_returned(found, directories, self._replicas.wall_clock_ms())
        if found.offline is None:
            await self._give_up_emptied(directories)
            self._register(found.directory_id)
            await self._cache.wait_until(lambda image: self._is_registered(image, found))
        if found.offline is not None:
            pauses.failed(self._replicas.clock())
            return
        logs.bring_back(failed, found)
        pauses.used(self._replicas.clock())
        count = await self._take_replicas()
        self._remove(found, loader.remove_unwanted())
        self._remember_deleted(len(logs.online) < len(logs.directories))
        log.info("log directory is used again", directory=found.path, replicas=count)

    def _directory_failed(self, directory: LogDirectory, error: StorageError) -> None:
        if directory in self._replicas.logs.directories:
            self._replicas.storage_failed(error)
        elif not error.is_shortage:  # a replica may have taken its log after a leader change
            self._replicas.take_offline(directory, error)

    async def _take_replicas(self) -> int:
        """Take back the replicas whose logs are open again. Returns their number."""
        manager, count = self._replicas, 0
        for state in list(manager.metadata.image.topics.hosted_by(manager.config.broker_id)):
            if self._is_back(state):
                image = manager.metadata.image
                ReplicaChanges(manager, MetadataDelta(image), image).take_again(state)
                count += 1
                if count % _PORTION == 0:
                    await trio.lowlevel.checkpoint()
        return count

    def _is_back(self, state: PartitionImage) -> bool:
        """Whether this replica is out of use and has its log again. If all directories work, it may start without a
        log.
        """
        manager = self._replicas
        topic = manager.metadata.image.topics.by_id.get(state.topic_id)
        hosted = manager.by_id.get(state.topic_id, {}).get(state.index)
        if topic is None or (hosted is not None and not hosted.error):
            return False
        logs = manager.logs
        return logs.get(topic.name, state.index) is not None or len(logs.online) == len(logs.directories)

    def _remove(self, directory: LogDirectory, removals: Sequence[Removal]) -> None:
        """Delete these logs, and those in the directory that are marked for deletion."""

        def remove() -> None:
            for removal in (*removals, Removal(directory.disk, folders=directory.deleted_folders())):
                removal.run()

        self._replicas.background.in_thread(remove, lambda: None, self._replicas.storage_failed)
