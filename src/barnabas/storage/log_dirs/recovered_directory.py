"""Checks whether a log directory that failed works again.

The result is a new `LogDirectory`. The failed object stays offline for good, so that anything still referring to it
leaves the disk alone, such as a pending checkpoint or a replica that was being copied there.
"""

from __future__ import annotations

from collections.abc import Collection

from barnabas.storage.disk.checkpoint import META_PROPERTIES, RECOVERY_POINTS, format_offsets
from barnabas.storage.disk.disk import DirectoryLocked, StorageError, forget_cached
from barnabas.storage.disk.folder_names import is_segment
from barnabas.storage.disk.log_directory import LogDirectory, WrongDirectory


def reopen(failed: LogDirectory, others: Collection[bytes], cluster_id: str, node_id: int) -> LogDirectory:
    """Open the directory again, in a thread. The result is locked for this process, or offline with the reason.

    No writes through the `failed` object may be in progress. `others` are the ids of the other log directories.
    """
    failed.close(None)  # so that a disk that is gone can be unmounted
    found = LogDirectory(failed.disk, failed.journal.size)
    found.warn = failed.warn
    try:
        if found.disk.read_file(META_PROPERTIES) is None:
            raise WrongDirectory(f"{found.path} has no {META_PROPERTIES}: its disk is not mounted, or is a new one")
        found.open(cluster_id, node_id, directory_id=failed.directory_id)
        if found.directory_id in others:
            raise WrongDirectory(f"{found.path} has the directory id of another log directory: one is a copy")
        if found.offline is None:
            found.clean = False
            _try_to_write(found)
            _forget_cached_records(found)
    except (DirectoryLocked, WrongDirectory, StorageError) as error:
        found.fail(error)
    if found.offline is not None:
        found.close(None)
    return found


def _try_to_write(directory: LogDirectory) -> None:
    """Rewrite an existing file with the same content."""
    data = directory.disk.read_file(RECOVERY_POINTS)
    directory.disk.write_file(RECOVERY_POINTS, format_offsets({}) if data is None else data)


def _forget_cached_records(directory: LogDirectory) -> None:
    """Drop cached records, so that recovery reads the data that is really on disk."""
    disk = directory.disk
    for folder, _, _ in directory.partition_folders():
        for entry in disk.scan(folder):
            if is_segment(entry.name) and entry.problem is None:
                forget_cached(disk.open(f"{folder}/{entry.name}"))
