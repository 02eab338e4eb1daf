"""Formats a node's directories at its first start, if the node is told to (`barnabas.auto.format`).

This is done only while all of its directories are empty, or hold nothing but the beginning of an earlier format. If one
of them holds more, an empty one may be a disk that is not mounted, and formatting it would hide that. A controller that
has lost its disk does not become a voter again, either (`running_quorum.py`).
"""

from __future__ import annotations

from functools import partial
from typing import Final

from barnabas.protocol.types import ZERO_UUID
from barnabas.raft.checkpoint import FIRST, checkpoint_name
from barnabas.server.environment import Environment
from barnabas.server.failure import NodeFailure
from barnabas.server.first_users import SETTING as FIRST_USERS
from barnabas.server.format import (
    Formatted,
    check_owner,
    configured_voters,
    format_directory,
    owner_of,
    standalone_voters,
)
from barnabas.server.log_dirs import log_directories
from barnabas.server.logging import get_logger
from barnabas.server.metadata_log import METADATA_FOLDER
from barnabas.server.quorum_config import bootstrap_servers
from barnabas.server.running_quorum import refuse_to_revive_a_voter
from barnabas.server.settings import Settings, SettingsError
from barnabas.storage.checkpoint import META_PROPERTIES
from barnabas.storage.disk import DirectoryLocked, Disk, StorageError
from barnabas.storage.log_directory import LOCK_FILE

log = get_logger(__name__)

_UUID_BYTES: Final = 16
_NO_DATA: Final = (META_PROPERTIES, LOCK_FILE, "lost+found")
"""The files that a directory may contain and still count as empty."""


async def format_at_first_start(settings: Settings, environment: Environment) -> None:
    """Format the directories if `barnabas.auto.format` is on and they are new. NodeFailure if this is not possible, or
    if they belong to a cluster other than `barnabas.cluster.id`.
    """
    cluster_id = settings.optional_str("barnabas.cluster.id")
    settings.value(FIRST_USERS)  # `barnabas format` uses both, so never report them as unused
    if not settings.bool("barnabas.auto.format"):
        return
    if not cluster_id:
        place = settings.place("barnabas.auto.format")
        raise SettingsError(
            [f"{place}: barnabas.auto.format: needs the cluster's id: barnabas.cluster.id or CLUSTER_ID"]
        )
    disks = [environment.disk(path) for path in log_directories(settings)]
    is_controller = "controller" in settings.list("process.roles")
    try:
        if is_controller and await environment.threads(partial(_is_new, disks[0])):
            await refuse_to_revive_a_voter(environment.network, settings)
        formatted = await environment.threads(partial(_format, settings, environment, disks, cluster_id))
    except (StorageError, DirectoryLocked) as error:
        raise NodeFailure(f"cannot format: {error}") from None
    for path, _, new in () if formatted is None else formatted.directories:
        if new:
            log.info("directory formatted", directory=path, cluster_id=cluster_id)


def _format(settings: Settings, environment: Environment, disks: list[Disk], cluster_id: str) -> Formatted | None:
    """Format the directories, or return None if they are in use. Blocks on the disk."""
    if not all(map(_is_empty, disks)):
        for disk in disks:
            check_owner(disk, owner_of(disk), cluster_id, settings.int("node.id"), ignore_formatted=True)
        return None
    disks[0].make_directory("")
    lock = disks[0].lock(LOCK_FILE)  # Another process may be starting here.
    try:
        return format_directory(
            settings,
            cluster_id=cluster_id,
            new_uuid=lambda: environment.random.randbytes(_UUID_BYTES),
            standalone=_is_alone(settings, cluster_id),
            ignore_formatted=True,
            disk=environment.disk,
        )
    finally:
        lock.close()


def _is_new(disk: Disk) -> bool:
    return not disk.exists(META_PROPERTIES)


def _is_empty(disk: Disk) -> bool:
    """Whether no node has run here."""
    for entry in disk.scan():
        if entry.name == METADATA_FOLDER:
            if any(not inner.name.startswith(checkpoint_name(FIRST)) for inner in disk.scan(METADATA_FOLDER)):
                return False
        elif not entry.name.startswith(_NO_DATA):
            return False
    return True


def _is_alone(settings: Settings, cluster_id: str) -> bool:
    """Whether this node is the only controller of its cluster, even though its settings do not list the voters."""
    if "controller" not in settings.list("process.roles") or configured_voters(settings, cluster_id) is not None:
        return False
    (own,) = standalone_voters(settings, ZERO_UUID).voters
    if bootstrap_servers(settings, own.endpoints[0].name) != own.endpoints:
        raise NodeFailure(
            "barnabas.auto.format: cannot tell who the first controllers are: name them in controller.quorum.voters, "
            "or run barnabas format"
        )
    return True
