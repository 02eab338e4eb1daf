"""Finds the directory that holds a node's metadata log, whatever the order of `log.dirs`.

A new node keeps the log in `metadata.log.dir`, or else in the first of `log.dirs`. Afterwards the log stays where it
is. A controller that overlooked it would start a second, empty cluster, and its brokers would treat all their logs as
stray.

Each of the node's other directories has a file that names the log's directory. So the node can also say where the log
is after that directory has vanished from its settings.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Final

from barnabas.raft.checkpoint import FIRST, checkpoint_name
from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.logging import get_logger
from barnabas.runtime.settings.settings import Settings
from barnabas.server.quorum.metadata_log import METADATA_FOLDER, QUORUM_STATE, RESTORED_FOLDER
from barnabas.server.settings.log_dirs import log_directories
from barnabas.storage.disk.checkpoint import META_PROPERTIES
from barnabas.storage.disk.disk import Disk, StorageError
from barnabas.storage.disk.folder_names import is_segment, partition_of
from barnabas.storage.disk.real_disk import RealDisk

log = get_logger(__name__)

LOCATION: Final = "metadata-log-location"
_SETTING: Final = "metadata.log.dir"


def metadata_home(
    settings: Settings, open_disk: Callable[[str], Disk] = RealDisk, *, is_controller: bool | None = None
) -> str:
    """The one of `log_directories` that has the metadata log, or should get it. Blocks on the disk.

    NodeFailure names the log's place if the settings rule it out. A broker without a controller has only a copy, which
    it can fetch again, so it is refused less often. `is_controller` overrides `process.roles`.
    """
    if is_controller is None:
        is_controller = "controller" in settings.list("process.roles")
    disks = {path: open_disk(path) for path in log_directories(settings)}
    first, is_named = next(iter(disks)), bool(settings.optional_str(_SETTING))
    used, begun, failures = _survey(disks)
    if is_named and used and first not in used and first not in failures:
        raise NodeFailure(_is_elsewhere(disks[used[0]], f"but {_SETTING} is {first}", disks[first]))
    if len(used) > 1 and is_controller and not is_named:
        raise NodeFailure(
            f"there is a metadata log in each of {', '.join(used)}. `barnabas metadata show DIRECTORY` shows what each "
            f"holds. Move the wrong {METADATA_FOLDER} out of its directory, or name the right one in {_SETTING}"
        )
    if not used and failures and is_controller:
        raise NodeFailure(
            f"the metadata log may be in a directory that cannot be read: {next(iter(failures.values()))}"
        )
    if not used and (dropped := _dropped_home([*disks.values()], open_disk)) is not None:
        text = _is_elsewhere(dropped, f"which is neither in log.dirs nor {_SETTING}", disks[first])
        if is_controller:
            raise NodeFailure(text)
        log.warning("the metadata log is fetched again", former_directory=dropped.directory, directory=first)
    return first if is_named else [*used, *begun, first][0]


def record_home(home: Disk, disks: Sequence[Disk]) -> None:
    """Name the metadata log's directory in each of the other formatted ones. Blocks on the disk."""
    for disk in disks:
        try:
            if disk.directory == home.directory:
                if disk.exists(LOCATION):
                    disk.remove(LOCATION)
            elif former_home(disk) != home.directory and disk.exists(META_PROPERTIES):
                disk.write_file(LOCATION, os.fsencode(f"{home.directory}\n"))
        except StorageError as error:
            log.warning("cannot note where the metadata log is", directory=disk.directory, reason=str(error))


def former_home(disk: Disk) -> str | None:
    """The other directory that had the metadata log when this one was last used. Raises StorageError."""
    data = disk.read_file(LOCATION)
    return None if data is None else os.fsdecode(data).removesuffix("\n") or None


def was_used(disk: Disk) -> bool:
    """Whether a node has run with this directory, and had logs or its metadata elsewhere. Raises StorageError."""
    names = (entry.name for entry in disk.scan() if entry.name != METADATA_FOLDER)
    return any(name == LOCATION or partition_of(name) is not None for name in names)


def how_to_move(source: str, target: str) -> str:
    """The steps that take the metadata log to another directory. The id goes with it, because it names the voter."""
    return (
        f"move {METADATA_FOLDER} and {META_PROPERTIES} from {source} to {target}, "
        "and run barnabas format --ignore-formatted"
    )


def _is_elsewhere(found: Disk, objection: str, wanted: Disk) -> str:
    return (
        f"the metadata log is in {found.directory}, {objection}. Set {_SETTING}={found.directory}, or "
        f"{how_to_move(found.directory, wanted.directory)}"
    )


def _survey(disks: dict[str, Disk]) -> tuple[list[str], list[str], dict[str, StorageError]]:
    """The directories with a log that was in use, those that were formatted for a first voter, and those that fail."""
    used: list[str] = []
    begun: list[str] = []
    failures: dict[str, StorageError] = {}
    for path, disk in disks.items():
        try:
            if _has_log(disk):
                used.append(path)
            elif disk.exists(f"{METADATA_FOLDER}/{checkpoint_name(FIRST)}") and disk.exists(META_PROPERTIES):
                begun.append(path)
        except StorageError as error:
            failures[path] = error
    return used, begun, failures


def _has_log(disk: Disk) -> bool:
    """Whether the directory has records, a snapshot or a vote of the quorum."""
    return disk.exists(RESTORED_FOLDER) or any(
        entry.name == QUORUM_STATE
        or (is_segment(entry.name) and (entry.size or entry.problem))
        or (entry.name.endswith(".checkpoint") and entry.name != checkpoint_name(FIRST))
        for entry in disk.scan(METADATA_FOLDER)
    )


def _dropped_home(disks: Sequence[Disk], open_disk: Callable[[str], Disk]) -> Disk | None:
    """The directory that the settings no longer list, if it still has this node's metadata log."""
    listed = {disk.directory for disk in disks}
    for disk in disks:
        with suppress(StorageError):  # a disk that has died is rightly dropped from the settings
            path = former_home(disk)
            found = None if path is None or path in listed else open_disk(path)
            if found is not None and _has_log(found) and _node_of(found) == _node_of(disk):
                return found
    return None


def _node_of(disk: Disk) -> list[bytes]:
    lines = (disk.read_file(META_PROPERTIES) or b"").splitlines()
    return sorted(line for line in lines if line.startswith((b"cluster.id", b"node.id")))
