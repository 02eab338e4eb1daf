"""Formats a node's directories at its first start, if the node is told to (`barnabas.auto.format`).

This is done only while all of its directories are empty, or hold nothing but the beginning of an earlier format. If one
of them holds more, an empty one may be a disk that is not mounted, and formatting it would hide that. A controller that
has lost its disk does not get its old vote again, either (`running_quorum.py`).

At every start, the settings that count only for formatting are compared with what was formatted.
"""

from __future__ import annotations

from functools import partial
from typing import Final

import trio

from barnabas.metadata.records import decode_record
from barnabas.net.transport import Network
from barnabas.protocol.types import ZERO_UUID, random_uuid
from barnabas.raft.checkpoint import FIRST, CorruptCheckpoint, checkpoint_name, decode_checkpoint
from barnabas.raft.voters import Voter
from barnabas.runtime.environment import Environment
from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.logging import get_logger
from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.server.quorum.config import bootstrap_servers
from barnabas.server.quorum.metadata_log import METADATA_FOLDER
from barnabas.server.startup.format import (
    Formatted,
    check_owner,
    configured_voters,
    disks_of,
    format_directory,
    standalone_voters,
)
from barnabas.server.startup.initial_acls import SETTING as FIRST_ACLS
from barnabas.server.startup.initial_users import SETTING as FIRST_USERS
from barnabas.server.startup.initial_users import changed_users
from barnabas.server.startup.running_quorum import Beginning, beginning_of, refuse_to_revive_a_voter
from barnabas.storage.disk.checkpoint import META_PROPERTIES, MetaProperties
from barnabas.storage.disk.checkpoint import CorruptCheckpoint as CorruptFile
from barnabas.storage.disk.disk import DirectoryLocked, Disk, StorageError
from barnabas.storage.disk.log_directory import LOCK_FILE

log = get_logger(__name__)

_FIRST_VOTER_SECONDS: Final = 10.0
_PAUSE_SECONDS: Final = 0.1
_LEAST_TO_REJOIN: Final = 3
"""Fewer voters have no majority without the one that has lost its disk."""
NO_DATA: Final = (META_PROPERTIES, LOCK_FILE, "lost+found", ".gitkeep", ".gitignore", ".DS_Store")
"""The files that a directory may contain and still count as empty."""


async def format_at_first_start(settings: Settings, environment: Environment) -> None:
    """Format the directories if `barnabas.auto.format` is on and they are new. NodeFailure if this is not possible, or
    if they belong to a cluster other than `barnabas.cluster.id`.
    """
    cluster_id = settings.optional_str("barnabas.cluster.id")
    settings.value(FIRST_ACLS)
    settings.value(FIRST_USERS)  # `barnabas format` uses all three, so never report them as unused
    may_format = settings.bool("barnabas.auto.format")
    if may_format and not cluster_id:
        place = settings.place("barnabas.auto.format")
        raise SettingsError(
            [f"{place}: barnabas.auto.format: needs the cluster's id: barnabas.cluster.id or CLUSTER_ID"]
        )
    is_controller = "controller" in settings.list("process.roles")
    if not cluster_id and not settings.is_set(FIRST_USERS):
        return
    disks = await environment.threads(partial(disks_of, settings, environment.disk))
    await environment.threads(partial(_compare_with_format, settings, disks[0]))
    if not may_format or not cluster_id or not await environment.threads(partial(_are_new, disks)):
        return
    try:
        beginning = Beginning.FOUNDER
        if is_controller and await environment.threads(partial(_is_new, disks[0])):
            beginning = await _beginning(environment.network, settings, cluster_id)
        formatted = await environment.threads(partial(_format, settings, environment, disks[0], cluster_id, beginning))
    except (StorageError, DirectoryLocked) as error:
        raise NodeFailure(f"cannot format: {error}") from None
    for path, _, new in formatted.directories:
        if new:
            log.info("directory formatted", directory=path, cluster_id=cluster_id)


def _compare_with_format(settings: Settings, home: Disk) -> None:
    """Refuse another cluster id than the directory's, and warn about first users that came too late."""
    try:
        data = home.read_file(META_PROPERTIES)
        first = home.read_file(f"{METADATA_FOLDER}/{checkpoint_name(FIRST)}")
        owner = None if data is None else MetaProperties.from_file(data)
        records = None if first is None else decode_checkpoint(first).records
    except (StorageError, CorruptFile, CorruptCheckpoint):
        return  # the node says what is wrong when it opens the directory
    if cluster_id := settings.optional_str("barnabas.cluster.id"):
        check_owner(home, owner, cluster_id, settings.int("node.id"), ignore_formatted=True)
    if owner is None or records is None:
        return
    if late := changed_users(settings, map(decode_record, records)):
        log.warning(
            "setting has no such effect",
            reason=f"{settings.place(FIRST_USERS)}: {FIRST_USERS} counts only when a new cluster is formatted, and has "
            f"changed since. Remove it, and run: {'; '.join(f'barnabas user set {name}' for name in late)}",
        )


async def _beginning(network: Network, settings: Settings, cluster_id: str) -> Beginning:
    if voters := configured_voters(settings, cluster_id):
        first = voters.get(int(settings.list("controller.quorum.voters")[0].partition("@")[0]))
        assert first is not None
        is_first = first.id == settings.int("node.id")
        if settings.bool("barnabas.auto.rejoin") and len(voters) >= _LEAST_TO_REJOIN:
            return await beginning_of(network, settings, is_first=is_first)
        if not is_first:
            await _wait_for_first_voter(network, first)
    return Beginning.NEWCOMER if await refuse_to_revive_a_voter(network, settings) else Beginning.FOUNDER


async def _wait_for_first_voter(network: Network, first: Voter) -> None:
    """Give the first of `controller.quorum.voters` time to start, in case that it has a cluster already.

    If one controller and two new ones start together, the new ones would otherwise begin a cluster of their own.
    """
    with trio.move_on_after(_FIRST_VOTER_SECONDS):
        while True:
            try:
                transport = await network.connect(first.endpoints[0].host, first.endpoints[0].port)
            except OSError:
                await trio.sleep(_PAUSE_SECONDS)
            else:
                transport.close()
                return


def _format(
    settings: Settings, environment: Environment, home: Disk, cluster_id: str, beginning: Beginning
) -> Formatted:
    """Blocks on the disk."""
    home.make_directory("")
    lock = home.lock(LOCK_FILE)  # Another process may be starting here.
    try:
        return format_directory(
            settings,
            cluster_id=cluster_id,
            new_uuid=partial(random_uuid, environment.random.randbytes),
            standalone=_is_new(home) and _is_alone(settings, cluster_id),
            no_initial_controllers=beginning is Beginning.OBSERVER,
            quorum_runs=beginning is Beginning.NEWCOMER,
            ignore_formatted=True,
            disk=environment.disk,
        )
    finally:
        lock.close()


def _are_new(disks: list[Disk]) -> bool:
    """Whether there is something to format, and no node has run here."""
    try:
        return any(map(_is_new, disks)) and all(map(_is_empty, disks))
    except StorageError as error:
        log.warning("nothing is formatted, because a directory cannot be read", reason=str(error))
        return False


def _is_new(disk: Disk) -> bool:
    return not disk.exists(META_PROPERTIES)


def _is_empty(disk: Disk) -> bool:
    """Whether no node has run here."""
    for entry in disk.scan():
        if entry.name == METADATA_FOLDER:
            if any(not inner.name.startswith(checkpoint_name(FIRST)) for inner in disk.scan(METADATA_FOLDER)):
                return False
        elif not entry.name.startswith(NO_DATA):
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
