"""`kafka-metadata-quorum`: shows the controllers and the nodes that follow them, and adds and removes voters."""

from __future__ import annotations

import json
import time
from argparse import Namespace
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Final

from barnabas.cli.connection.session import with_admin
from barnabas.cli.failures import CommandError
from barnabas.cli.kafka_tools.connection import access_of, cluster_id_of
from barnabas.cli.kafka_tools.options import Options
from barnabas.client.admin import Admin, QuorumDescription, QuorumReplica
from barnabas.net.addresses import host_port_text
from barnabas.operations.metadata_backup.archive import owner_of
from barnabas.protocol.types import uuid_text
from barnabas.runtime.settings.endpoints import advertised_listeners, controller_listener_names
from barnabas.runtime.settings.properties import read_properties
from barnabas.runtime.settings.settings import Given, Settings
from barnabas.server.quorum.metadata_directory import metadata_home

_OF_CONTROLLER: Final = (
    "advertised.listeners",
    "controller.listener.names",
    "listener.security.protocol.map",
    "listeners",
    "log.dir",
    "log.dirs",
    "metadata.log.dir",
    "node.id",
    "process.roles",
)
"""The settings in the file of `add-controller` that are not the client's."""

_COLUMNS = ("NodeId", "DirectoryId", "LogEndOffset", "Lag", "LastFetchTimestamp", "LastCaughtUpTimestamp", "Status")


def metadata_quorum(arguments: Sequence[str]) -> None:
    """The program."""
    options = Options("kafka-metadata-quorum", "Show and change the quorum of the controllers.")
    options.connecting(controllers=["--bootstrap-controller"])
    options.add_argument("action", choices=("describe", "add-controller", "remove-controller"))
    options.flags("--status", "--replication", "--human-readable", "--dry-run", "--unregister")
    options.add_argument("--controller-id", "-i", type=int, metavar="NUMBER")
    options.add_argument("--controller-directory-id", "-d", metavar="ID")
    options.only_for("describe", "--status", "--replication", "--human-readable")
    options.only_for("add-controller remove-controller", "--dry-run")
    options.only_for("remove-controller", "--unregister", "--controller-id", "--controller-directory-id")
    found = options.read(arguments)
    options.at_most_one("--status", "--human-readable")
    match found.action:
        case "describe":
            if found.status == found.replication:
                options.error("describe needs --status or --replication")
            print("\n".join(_described(found)))
        case "add-controller":
            if found.command_config is None:
                options.error("add-controller needs the controller's own file as --command-config")
            print(_add(found))
        case _:
            if found.controller_id is None or found.controller_directory_id is None:
                options.error("remove-controller needs --controller-id and --controller-directory-id")
            print("\n".join(_remove(found)))


def _described(found: Namespace) -> list[str]:
    async def ask(admin: Admin) -> tuple[str, QuorumDescription]:
        return await cluster_id_of(found, admin), await admin.describe_quorum()

    cluster_id, quorum = with_admin(access_of(found), ask)
    return status(cluster_id, quorum) if found.status else replication(quorum, _ago if found.human_readable else str)


def _add(found: Namespace) -> str:
    """The controller's identity comes from its own properties file and directory."""
    file: Path = found.command_config
    entries, malformed = read_properties(file)
    if malformed:
        raise CommandError(f"{file}, line {malformed[0].line}: {malformed[0].reason}")
    properties = [entry for entry in entries if entry.name in _OF_CONTROLLER]
    settings = Settings(Given(entry.name, entry.value, f"{file}:{entry.line}") for entry in properties)
    if "controller" not in settings.list("process.roles"):
        raise CommandError(f"{file} is not a controller's file (process.roles)")
    directory = Path(metadata_home(settings))
    owner = owner_of(directory)
    if owner is None:
        raise CommandError(f"{directory} is not formatted")
    names = controller_listener_names(settings)
    listeners = [each for each in advertised_listeners(settings, {}, "localhost") if each.name in names]
    node_id, directory_id = settings.int("node.id"), uuid_text(owner.directory_id)
    if not found.dry_run:
        addresses = {each.name: host_port_text(each.host, each.port) for each in listeners}
        with_admin(access_of(found), lambda admin: admin.add_raft_voter(node_id, directory_id, addresses))
    verb = "DRY RUN of adding" if found.dry_run else "Added"
    return (
        f"{verb} controller {node_id} with directory id {directory_id} and endpoints: {', '.join(map(str, listeners))}"
    )


def _remove(found: Namespace) -> Iterator[str]:
    node_id, directory_id = found.controller_id, found.controller_directory_id
    if not found.dry_run:
        with_admin(access_of(found), lambda admin: admin.remove_raft_voter(node_id, directory_id))
    verb = "DRY RUN of removing" if found.dry_run else "Removed"
    yield f"{verb} KRaft controller {node_id} with directory id {directory_id}"
    if found.unregister:
        if not found.dry_run:
            with_admin(access_of(found), lambda admin: admin.unregister_controller(node_id))
        yield f"{'DRY RUN of unregistering' if found.dry_run else 'Unregistered'} KRaft controller {node_id}"


def status(cluster_id: str, quorum: QuorumDescription) -> list[str]:
    """A line for each fact."""
    leader = _leader(quorum)
    last = min(quorum.voters, key=lambda voter: voter.log_end_offset)
    late_ms = leader.last_caught_up_ms - last.last_caught_up_ms if last.last_caught_up_ms >= 0 else -1
    facts = {
        "ClusterId": cluster_id,
        "LeaderId": quorum.leader_id,
        "LeaderEpoch": quorum.leader_epoch,
        "HighWatermark": quorum.high_watermark,
        "MaxFollowerLag": leader.log_end_offset - last.log_end_offset,
        "MaxFollowerLagTimeMs": 0 if last is leader else late_ms,
        "CurrentVoters": json.dumps([_node(quorum, voter) for voter in quorum.voters]),
        "CurrentObservers": json.dumps([_node(quorum, observer) for observer in quorum.observers]),
    }
    return [f"{name + ':':<24}{value}" for name, value in facts.items()]


def replication(quorum: QuorumDescription, time_text: Callable[[int], str] = str) -> list[str]:
    """A table of the nodes, the leader first."""
    leader = _leader(quorum)
    followers = [(voter, "Follower") for voter in quorum.voters if voter is not leader]
    rows = [
        (
            *(node.id, node.directory_id, node.log_end_offset, leader.log_end_offset - node.log_end_offset),
            *(time_text(node.last_fetch_ms), time_text(node.last_caught_up_ms), role),
        )
        for node, role in [(leader, "Leader"), *followers, *((each, "Observer") for each in quorum.observers)]
    ]
    cells = [[str(cell) for cell in row] for row in (_COLUMNS, *rows)]
    widths = [max(map(len, column)) for column in zip(*cells, strict=True)]
    return ["\t".join(map(str.ljust, row, widths)) for row in cells]


def _ago(ms: int) -> str:
    return str(ms) if ms < 0 else f"{max(time.time_ns() // 1_000_000 - ms, 0)} ms ago"


def _leader(quorum: QuorumDescription) -> QuorumReplica:
    return next(voter for voter in quorum.voters if voter.id == quorum.leader_id)


def _node(quorum: QuorumDescription, replica: QuorumReplica) -> dict[str, object]:
    endpoints = [f"{quorum.listener_name}://{each}" for each in quorum.listeners.get(replica.id, ())]
    return {"id": replica.id, "directoryId": replica.directory_id, **({"endpoints": endpoints} if endpoints else {})}
