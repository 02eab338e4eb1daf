"""Opens and closes a broker's log directories, and checks their owner."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial

from barnabas.protocol.types import ZERO_UUID, TopicPartition
from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.logging import get_logger
from barnabas.runtime.settings.settings import Settings
from barnabas.server.quorum.metadata_directory import metadata_home, record_home
from barnabas.server.settings.log_dirs import log_directories, own_log_directories
from barnabas.storage.disk.checkpoint import META_PROPERTIES, CorruptCheckpoint, MetaProperties
from barnabas.storage.disk.disk import DirectoryLocked, Disk, StorageError
from barnabas.storage.disk.journal import JOURNAL_BYTES
from barnabas.storage.disk.log_directory import LogDirectory, WrongDirectory
from barnabas.storage.log_dirs.log_manager import LogManager

log = get_logger(__name__)


class LogDirectories:
    """The directories of `log.dirs`, and that of the metadata log. `open` finds out which that is."""

    def __init__(
        self,
        settings: Settings,
        open_disk: Callable[[str], Disk],
        *,
        has_controller: bool = False,
        journal_bytes: int = JOURNAL_BYTES,
    ) -> None:
        """`has_controller`: whether a controller in this process uses the same metadata log."""
        self._node_id = settings.int("node.id")
        paths = log_directories(settings)
        self._disks = disks = {path: open_disk(path) for path in paths}
        self._find_home = partial(metadata_home, settings, open_disk, is_controller=has_controller)
        self.metadata_disk = disks[paths[0]]
        own = own_log_directories(settings)
        self.logs = LogManager([disks[path] for path in dict.fromkeys(own)], journal_bytes)
        for directory in self.logs.directories:
            directory.warn = lambda message: log.warning("log directory may be corrupt", what=message)
        apart = paths[0] not in own
        self._apart = LogDirectory(self.metadata_disk) if apart else None
        self.cluster_id = ""
        self._loaded = False

    @property
    def metadata_directory(self) -> LogDirectory:
        """The directory that holds the metadata log."""
        return self._apart or next(each for each in self.logs.directories if each.disk is self.metadata_disk)

    @property
    def metadata_directory_id(self) -> bytes:
        return self.metadata_directory.directory_id

    def open(self) -> None:
        """Lock all directories for this process. Blocks on the disk. NodeFailure if one belongs to another node."""
        self.metadata_disk = self._disks[self._find_home()]
        try:
            self.cluster_id = self._read_cluster_id()
            self.logs.open(self.cluster_id, self._node_id)
            if self._apart is not None:
                self._apart.open(self.cluster_id, self._node_id)
                self._check_own_id(self._apart)
        except (DirectoryLocked, WrongDirectory, StorageError) as error:
            self.release()
            raise NodeFailure(str(error)) from None
        metadata = self.metadata_directory
        if metadata.offline is not None:
            self.release()
            raise NodeFailure(f"the directory of the metadata log cannot be used: {metadata.offline}")
        record_home(self.metadata_disk, [each.disk for each in (metadata, *self.logs.online)])
        for directory in self.logs.directories:
            if directory.offline is not None:
                log.error("log directory failed", directory=directory.path, reason=directory.offline)
            elif directory.had_journal:
                log.info("the newest records are restored from the journal", directory=directory.path)

    def _check_own_id(self, apart: LogDirectory) -> None:
        for other in self.logs.directories:
            if other.directory_id == apart.directory_id != ZERO_UUID:
                raise WrongDirectory(
                    f"{apart.path} and {other.path} have the same directory id: remove {other.path}/{META_PROPERTIES}, "
                    "and run barnabas format --ignore-formatted"
                )

    def _read_cluster_id(self) -> str:
        data = self.metadata_disk.read_file(META_PROPERTIES)
        if data is None:
            raise WrongDirectory(f"{self.metadata_disk.directory} is not formatted: run barnabas format first")
        try:
            return MetaProperties.from_file(data).cluster_id
        except CorruptCheckpoint as error:
            raise WrongDirectory(f"{self.metadata_disk.directory}/{META_PROPERTIES} is corrupt: {error}") from None

    def begin_loading(self) -> None:
        """From now on the directories change. Only `close` marks them as cleanly shut down."""
        self._loaded = True

    def close(self, broker_epoch: int, high_watermarks: Mapping[TopicPartition, int], now_ms: int) -> None:
        """Make everything durable, and mark the directories as cleanly shut down. Blocks on the disk."""
        self.logs.close(broker_epoch, high_watermarks, now_ms)

    def release(self, broker_epoch: int = -1) -> None:
        """Release the directories that are still locked. If nothing was opened, a clean shutdown stays marked.

        `broker_epoch` is that of the broker's latest registration with the controllers, if there is one. They accept
        only a mark with the last epoch.
        """
        for directory in self.logs.directories:
            was_clean = directory.clean and not self._loaded
            epoch = broker_epoch if broker_epoch >= 0 else directory.previous_broker_epoch
            directory.close(epoch if was_clean else None)
        if self._apart is not None:
            self._apart.close(None)
