"""Work of a log that may block on the disk. Each piece has a `run()`, which is called in a thread.

    flush = log.prepare_flush()    on the loop: the files to sync, and up to which offset; or None
    flush.run()                    in a thread, unless the loop may block
    log.complete_flush(flush)      on the loop: the recovery point moves

A log has one flush at a time. If `run` fails, the state of the files is unknown, and the directory must go offline. If
a log is abandoned meanwhile, it may lose its folder, and another log may get the name. `forget_epochs` keeps the flush
from writing to that folder.
"""

from __future__ import annotations

import errno
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from threading import Lock
from typing import TYPE_CHECKING, TypeAlias

import msgspec

from barnabas.storage.disk.disk import Disk, File, StorageError
from barnabas.storage.disk.reserve import if_there_is_room

if TYPE_CHECKING:
    from barnabas.protocol.types import TopicPartition
    from barnabas.storage.disk.log_directory import LogDirectory
    from barnabas.storage.log.producer_snapshots import ProducerSnapshots

_MAX_FOLDERS = 256
"""To sync one by one. A shutdown may have to wait for them."""


class Flush:
    """The files that one flush of a log has to sync."""

    __slots__ = (
        "_by_name",
        "_directory",
        "_disk",
        "_snapshots",
        "epochs",
        "files",
        "generation",
        "new_files",
        "new_folder",
        "offset",
        "paths",
    )

    def __init__(self, disk: Disk, directory: str, offset: int, generation: int, snapshots: ProducerSnapshots) -> None:
        self._disk = disk
        self._snapshots = snapshots
        self._directory = directory
        self.offset = offset
        """Once `run` has returned, the log is durable up to here, exclusive."""
        self.generation = generation
        """How often the log was truncated before. If it is truncated meanwhile, the flush does not count."""
        self.files: list[File] = []
        """Synced in this order."""
        self.paths: list[str] = []
        """Files that were written and closed, but are not durable yet. Some may be deleted already."""
        self.epochs: tuple[str, bytes] | None = None
        """Path and content of the epoch checkpoint, if it is out of date."""
        self.new_files = False
        """Whether files were created since the last flush, so that their names must be synced too."""
        self.new_folder = False
        """Whether the log itself is new, so that its folder's name is not durable."""
        self._by_name = Lock()
        """Held while a name in the folder changes, but never during a sync: the event loop takes it too."""

    def run(self) -> None:
        """Sync. Raises StorageError."""
        for path in self.paths:
            self._unless_gone(self._sync, path)
        for file in self.files:
            file.fdatasync()
        self._write_snapshots()
        self._write_epochs()
        if self.new_files or self.epochs is not None:
            self._unless_gone(self._disk.fsync_directory, self._directory)
        if self.new_folder:
            self._disk.fsync_directory()

    def _write_snapshots(self) -> None:
        with if_there_is_room():  # or else they wait for the next flush
            self._snapshots.write_waiting()

    def _sync(self, path: str) -> None:
        self._disk.open(path).fdatasync()

    @staticmethod
    def _unless_gone(sync: Callable[[str], None], path: str) -> None:
        try:
            sync(path)
        except StorageError as error:
            if error.errno != errno.ENOENT:
                raise

    def _write_epochs(self) -> None:
        with self._by_name:
            if self.epochs is None:
                return
            path, content = self.epochs
            self._disk.write_file(beside := f"{path}.flush.tmp", content, sync=False)
            file = self._disk.open(beside)
        file.fdatasync()
        with self._by_name:
            if self.epochs is not None:
                self._disk.rename(beside, path)

    def forget_epochs(self) -> None:
        """The log was abandoned, or writes other epochs itself, which these must not replace."""
        with self._by_name:
            self.epochs = None

    def write_only(self) -> None:
        """Used instead of `run` if the caller then syncs the whole disk."""
        self._write_snapshots()
        if self.epochs is not None:
            self._disk.write_file(*self.epochs, sync=False)


class Removal:
    """Files and folders whose names mark them for deletion. If they are not removed now, the next start does it."""

    __slots__ = ("_is_durable", "disk", "files", "folders", "rest")

    def __init__(
        self, disk: Disk, *, files: Iterable[str] = (), folders: Iterable[str] = (), is_durable: bool = True
    ) -> None:
        """`is_durable`: whether the folders' new names would survive a crash. If not, `run` syncs the names first."""
        self.disk = disk
        self._is_durable = is_durable
        self.files = list(files)
        self.folders = list(folders)
        self.rest: Callable[[], Removal] | None = None
        """If more must go: call it on the event loop after `run`. Raises StorageError."""

    def __bool__(self) -> bool:
        return bool(self.files or self.folders or not self._is_durable or self.rest)

    def run(self) -> None:
        """Remove them. Raises StorageError."""
        if not self._is_durable:
            self.disk.fsync_directory()
        for path in self.files:
            self.disk.remove(path)
        for path in self.folders:
            self.disk.remove_tree(path)


Write: TypeAlias = "tuple[LogDirectory, str, Mapping[TopicPartition, int], int]"
"""The directory, the file, the offsets, and the directory's `rewinds` when the offsets were collected."""


class Checkpoint(msgspec.Struct):
    """Offsets for a checkpoint. `run` may be called in any thread."""

    writes: list[Write] = msgspec.field(default_factory=list)
    folders: dict[LogDirectory, list[str]] = msgspec.field(default_factory=dict)
    """They are synced first, so that a power cut is not mistaken for a removal of their files."""

    def run(self) -> list[StorageError]:
        """Write the changes. Returns the errors of directories that must go offline."""
        errors: list[StorageError] = []
        for directory, folders in self.folders.items():
            disk, are_many = directory.disk, len(folders) > _MAX_FOLDERS
            for sync in [disk.sync] if are_many else [partial(disk.fsync_directory, each) for each in folders]:
                try:
                    sync()
                except StorageError as error:
                    if error.errno != errno.ENOENT:  # the log may be deleted by now
                        errors.append(error)
                        break
        unsynced = {error.directory for error in errors}
        for directory, name, offsets, rewinds in self.writes:
            if directory.offline is None and directory.path not in unsynced:
                try:
                    directory.write_offsets(name, offsets, as_of=rewinds)
                except StorageError as error:
                    errors.append(error)
        return errors
