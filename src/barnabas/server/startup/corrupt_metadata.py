"""Opens a node's metadata log. If it is corrupt, the node quarantines the folder and begins like one with a new disk.

- The node keeps its copy unless a majority of the voters works without it. Otherwise that copy may be the best one.
- A controller forgets its votes and its acknowledged records, so it must not count as the same voter (KAFKA-14077). The
  directory's id names the voter, and is therefore replaced first. After a crash, the node has either its old log or a
  new id. With the new id it rejoins the quorum (`raft/own_voter_entry.py`).
- The replicas in the directory stay. Their broker reports the new id, as it does for replicas that were moved.
"""

from __future__ import annotations

from collections.abc import Collection
from functools import partial
from itertools import count
from typing import Final

from barnabas.protocol.types import random_uuid, uuid_text
from barnabas.runtime.environment import Environment
from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.logging import get_logger
from barnabas.runtime.settings.settings import Settings
from barnabas.server.quorum.config import bootstrap_servers, metadata_log_config, raft_config
from barnabas.server.quorum.metadata_log import METADATA_FOLDER, CorruptMetadata, MetadataLog
from barnabas.server.startup.running_quorum import lives_without_this_node
from barnabas.storage.disk.checkpoint import META_PROPERTIES, MetaProperties
from barnabas.storage.disk.disk import Disk
from barnabas.storage.disk.log_directory import LogDirectory

log = get_logger(__name__)

QUARANTINED: Final = f"{METADATA_FOLDER}.corrupt"
"""A number follows. Brokers ignore folders of such names."""


async def open_metadata_log(
    settings: Settings,
    environment: Environment,
    home: LogDirectory,
    cluster_id: str,
    addresses: Collection[tuple[str, int]] = (),
) -> MetadataLog:
    """Open the log in `home`, which this process has locked. Its `directory_id` may change.

    `addresses` are those of this node's controller, if it has one. Raises StorageError and NodeFailure.
    """
    is_controller = "controller" in settings.list("process.roles")
    open_log = partial(MetadataLog.open, home.disk, metadata_log_config(settings), is_controller=is_controller)
    try:
        return await environment.threads(partial(open_log, environment.clock_ms()))
    except CorruptMetadata as error:
        problem = error.problem  # the error's frames would keep the folder's files open

    if is_controller and not raft_config(settings).rejoins:
        raise CorruptMetadata(f"{problem}. It is not fetched again, because barnabas.auto.rejoin is off")
    servers = [each for each in bootstrap_servers(settings, listener="") if (each.host, each.port) not in addresses]
    if not servers:
        raise CorruptMetadata(f"{problem}. There is no other controller to fetch it from")
    log.warning("the metadata log is corrupt; looking for a quorum to fetch it from", directory=home.path)
    if not await lives_without_this_node(environment.network, settings, cluster_id, servers):
        raise NodeFailure(
            f"{problem}. It is kept, because no quorum runs without this node. Start the other controllers, and then "
            "this node. If too many of them are lost, restore the metadata from a backup"
        )

    if is_controller:
        owner = MetaProperties(cluster_id, settings.int("node.id"), random_uuid(environment.random.randbytes))
        await environment.threads(partial(_change_identity, home, owner))
    folder = await environment.threads(partial(_quarantine, home.disk))
    log.warning(
        "the metadata log is quarantined, and is fetched again",
        reason=problem,
        folder=f"{home.path}/{folder}",
        directory_id=uuid_text(home.directory_id),
        advice="check the disk, and remove the folder once barnabas doctor passes",
    )
    return await environment.threads(partial(open_log, environment.clock_ms()))


def _change_identity(home: LogDirectory, owner: MetaProperties) -> None:
    home.disk.write_file(META_PROPERTIES, owner.to_file())
    home.directory_id = owner.directory_id


def _quarantine(disk: Disk) -> str:
    """Returns the folder's new name."""
    names = (f"{QUARANTINED}.{number}" for number in count(1))
    name = next(each for each in names if not disk.exists(each))
    disk.rename(METADATA_FOLDER, name)
    disk.fsync_directory()
    return name
