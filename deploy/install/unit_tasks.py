"""The checks that an installation runs as a systemd unit's user, in its sandbox. `sandbox` starts them."""

from __future__ import annotations

import os
import socket
from collections.abc import Callable, Collection
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

import msgspec
import trio

from barnabas.client.admin import Admin
from barnabas.client.cluster import Cluster
from barnabas.client.errors import BrokerError, TimedOut
from barnabas.delays import program as forwarder
from barnabas.deploy.install.units import NODE, TIMERS, user_of
from barnabas.deploy.secure.plan import FORWARDER, ROLES
from barnabas.deploy.secure.texts import settings_in
from barnabas.local.cores.plan import brokers_of
from barnabas.net.addresses import host_port_text
from barnabas.net.transport import TcpNetwork
from barnabas.operations.errors import OperationError
from barnabas.operations.restarts import objection_to_restart
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.types import random_uuid
from barnabas.raft.voters import VoterEndpoint
from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.settings.endpoints import advertised_listeners, inter_broker_listener, listeners
from barnabas.runtime.settings.paths import Use, paths_in
from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.runtime.tls import TlsListener
from barnabas.server.authentication.login import Logins
from barnabas.server.listeners.node_connections import network_to
from barnabas.server.quorum.config import bootstrap_servers
from barnabas.server.settings.roles import Role, parts_of
from barnabas.server.startup.format import controller_listener, disks_of, format_directory, owner_of
from barnabas.server.startup.node_checks import check_node
from barnabas.server.startup.running_quorum import lives_without_this_node, refuse_to_revive_a_voter
from barnabas.storage.disk.real_disk import RealDisk

_CONNECT_SECONDS: Final = 2.0
_QUORUM_SECONDS: Final = 20.0
"""Far longer than an election."""


class Outcome(msgspec.Struct):
    error: str | None = None
    is_invalid_input: bool = False
    is_cluster_down: bool = False
    objection: str | None = None
    """Why the node should not stop now."""
    warning: str | None = None


def _check(part: str, file: Path) -> Outcome:
    """Of a timer, only the paths: its settings are a command's, so the caller checks them."""
    _check_paths(part, file)
    if part == NODE:
        _check_node(_load(file))
    elif part not in TIMERS and not any(name.startswith(f"BARNABAS_{part.upper()}_") for name in os.environ):
        (forwarder.check if part == FORWARDER else ROLES[part].check)(file)  # this would overlook those variables
    return Outcome()


def _check_paths(part: str, file: Path) -> None:
    user, mistakes = user_of(part), []
    for each in paths_in(settings_in(file.read_text(encoding="utf-8", errors="replace"), file)):
        if each.use is Use.READ and not os.access(each.path, os.R_OK):
            advice = f"put the file into the host's folder, and name it as {file.parent / each.path.name}"
            mistakes.append(f"{file}: {each.setting}: {user} cannot read {each.path}: {advice}")
        elif each.written_folder is not None and not each.path.is_relative_to("/dev"):
            nearest = next(path for path in (each.path, *each.path.parents) if os.path.exists(path))
            if not os.access(nearest, os.W_OK):
                advice = f"give {nearest} to {user}, or name a new folder outside the home directories"
                mistakes.append(f"{file}: {each.setting}: {user} cannot write {each.path}: {advice}")
    if mistakes:
        raise SettingsError(mistakes)


def _check_node(node: Settings) -> None:
    roles = _roles(node)
    for role, settings in roles.items():
        check_node(settings, role)
        for listener in listeners(settings):
            if listener.protocol.endswith("SSL"):
                TlsListener(settings, listener.name)
            if listener.protocol.startswith("SASL"):
                Logins(settings, listener.name)
        network_to(controller_listener(settings), settings, TcpNetwork())
    brokers_of(node, may_be_several="broker" in roles)


def _format(part: str, file: Path) -> Outcome:
    """A controller whose cluster runs without it gets a new directory id, and then asks for its vote again.

    A controller whose settings name no first voters can only join a cluster.
    """
    node = _load(file)
    cluster_id, quorum_runs = node.str("barnabas.cluster.id"), False
    joins = not node.list("controller.quorum.voters")
    if "controller" in _roles(node) and not joins and owner_of(disks_of(node, RealDisk)[0]) is None:
        try:
            quorum_runs = trio.run(refuse_to_revive_a_voter, TcpNetwork(), node)
        except NodeFailure:
            servers = bootstrap_servers(node, listener="")
            joins = node.bool("barnabas.auto.rejoin")
            if not (joins and trio.run(lives_without_this_node, TcpNetwork(), node, cluster_id, servers)):
                raise
    format_directory(
        node,
        cluster_id=cluster_id,
        new_uuid=partial(random_uuid, os.urandom),
        no_initial_controllers=joins,
        ignore_formatted=True,
        quorum_runs=quorum_runs,
    )
    return Outcome()


async def _ask(file: Path) -> Outcome:
    """Asks the running brokers, as another broker would.

    Any of them may respond, because a node whose program was upgraded under it can fail at a request that is new to it.
    For the same reason, their silence does not show that the cluster is down.
    """
    node = _load(file)
    if (broker := _roles(node).get("broker")) is None:
        raise OperationError("the node has no broker to ask")
    name, servers = inter_broker_listener(broker), bootstrap_servers(node, listener="")
    own = next(each for each in advertised_listeners(broker, {}, socket.getfqdn()) if each.name == name)
    network = network_to(name, broker, TcpNetwork())
    addresses = [(own.host, own.port), *((each.host, each.port + 1) for each in servers)]  # as `secure init` sets them
    bootstrap = ",".join(host_port_text(*each) for each in dict.fromkeys(addresses))
    ids = [each.int("node.id") for each in brokers_of(node, may_be_several=True)]
    try:
        async with (
            Cluster(bootstrap, client_id="secure-install", request_timeout=_QUORUM_SECONDS, network=network) as cluster,
            Admin(cluster, timeout=_QUORUM_SECONDS) as admin,
        ):
            return Outcome(objection=await objection_to_restart(admin, await admin.describe_quorum(), ids))
    except (TimedOut, BrokerError) as error:
        if isinstance(error, BrokerError) and error.code == ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
            raise
        if await _most_listen(servers):
            return Outcome(objection=f"the cluster may stop, because its state is unknown: {error}")
        return Outcome(is_cluster_down=True)


async def _find_quorum(file: Path) -> Outcome:
    """For a node that does not run. It spends no time on a cluster whose hosts are not installed yet."""
    node = _load(file)
    servers, cluster_id = bootstrap_servers(node, listener=""), node.optional_str("barnabas.cluster.id") or ""
    is_up = await _most_listen(servers) and await lives_without_this_node(TcpNetwork(), node, cluster_id, servers)
    return Outcome(is_cluster_down=not is_up)


async def _most_listen(servers: Collection[VoterEndpoint]) -> bool:
    network, reached = TcpNetwork(), 0
    for server in servers:
        with trio.move_on_after(_CONNECT_SECONDS), suppress(OSError):
            (await network.connect(server.host, server.port)).close()
            reached += 1
    return reached > len(servers) // 2


def _load(file: Path) -> Settings:
    return Settings.load(file, environment=os.environ, with_kafka_variables=True)


def _roles(node: Settings) -> dict[Role, Settings]:
    only: Role = "controller" if node.list("process.roles") == ["controller"] else "broker"
    return {**parts_of(node)} or {only: node}


TASKS: Final[dict[str, Callable[[str, Path], Outcome]]] = {
    "check": _check,
    "format": _format,
    "find-quorum": lambda part, file: trio.run(_find_quorum, file),
    "ask": lambda part, file: trio.run(_ask, file),
}
"""Each takes a part and its file."""
