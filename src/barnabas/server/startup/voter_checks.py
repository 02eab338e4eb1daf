"""Compares a controller's settings and directory with the voters in its metadata log.

`controller.quorum.voters` names the voters of a new cluster. Afterwards the metadata log has them, and they change one
at a time. A new controller that the setting lists therefore asks the running quorum for a vote. Any other difference
needs an operator, so the controller logs the commands to run. It does not stop, because the setting is rightly out of
date after `barnabas quorum add` or `remove`.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

import trio

from barnabas.protocol.types import uuid_text
from barnabas.raft.config import Identity
from barnabas.raft.voters import ReplicaKey, VoterSet
from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.logging import get_logger
from barnabas.runtime.settings.settings import Settings
from barnabas.server.quorum.metadata_directory import former_home, was_used
from barnabas.server.quorum.metadata_log import METADATA_FOLDER
from barnabas.server.startup.format import configured_voters
from barnabas.storage.disk.checkpoint import META_PROPERTIES, MetaProperties
from barnabas.storage.disk.disk import Disk

log = get_logger(__name__)

VOTERS: Final = "controller.quorum.voters"
_POLL_SECONDS: Final = 2.0


def refuse_to_wait_for_ever(me: Identity, voters: VoterSet, home: Disk) -> None:
    """Raise NodeFailure if this is the only controller, and it can never lead. Blocks on the disk."""
    own = voters.get(me.key.id)
    if own is not None and len(voters) == 1 and own.key != me.key:
        raise NodeFailure(
            f"the metadata log in {home.directory} comes from the directory with the id "
            f"{uuid_text(own.key.directory_id)}, which is the only voter. Move that directory's {META_PROPERTIES} here "
            "too, and run barnabas format --ignore-formatted"
        )
    addresses = {(each.host, each.port) for each in me.endpoints}
    is_alone = all((each.host, each.port) in addresses for each in me.bootstrap)
    if not voters.voters and is_alone and was_used(home):
        former = former_home(home)
        raise NodeFailure(
            f"no directory in log.dirs or metadata.log.dir has the metadata log ({METADATA_FOLDER}), and there is no "
            f"other controller to fetch it from{'' if former is None else f'. It was in {former}'}. Mount and list its "
            "directory again, or run barnabas metadata restore"
        )


def missing_role(me: Identity, voters: VoterSet) -> str | None:
    """Why a voter must not run as a broker only: it would look healthy to the leader, but could not vote."""
    if me.endpoints or me.key not in voters:
        return None
    return (
        "this node is a voter, but process.roles no longer has controller. Add the role again, or run: "
        f"barnabas quorum remove {me.key.id}"
    )


def is_listed_newcomer(settings: Settings, owner: MetaProperties, voters: VoterSet) -> bool:
    """Whether the controller was formatted as one of `controller.quorum.voters`, and knows no voters yet.

    A controller that an operator has removed knows the voters, so it does not come back by itself.
    """
    listed = configured_voters(settings, owner.cluster_id)
    return listed is not None and ReplicaKey(owner.node_id, owner.directory_id) in listed and not voters.voters


def difference(listed: VoterSet, voters: VoterSet) -> str | None:
    """What to do because the setting lists other nodes than the metadata log. None if they agree."""
    missing = [each for each in listed.voters if voters.get(each.id) is None]
    surplus = [each for each in voters.voters if listed.get(each.id) is None]
    if not voters.voters or not (missing or surplus):
        return None
    commands = [
        *(f"barnabas quorum add {each.id}@{each.endpoints[0]}" for each in missing),
        *(f"barnabas quorum remove {each.id}" for each in surplus),
    ]
    return (
        f"{VOTERS} lists {_ids(listed)}, but the voters are {_ids(voters)}, and {voters.majority()} of them must run. "
        f"Correct the setting, or start all these controllers and run: {'; '.join(commands)}"
    )


async def watch_voters(settings: Settings, cluster_id: str, voters: Callable[[], VoterSet]) -> None:
    """Warn once about each difference that lasts, for ever."""
    listed = configured_voters(settings, cluster_id)
    told = None
    while listed is not None:
        before = difference(listed, voters())
        await trio.sleep(_POLL_SECONDS)
        found = difference(listed, voters())
        if found == before and found != told:
            told = found
            if found is None:
                log.info("the voters are as listed", setting=VOTERS, voters=_ids(listed))
            else:
                log.warning("the voters are not as listed", reason=found)


def _ids(voters: VoterSet) -> str:
    return ",".join(str(voter.id) for voter in voters.voters)
