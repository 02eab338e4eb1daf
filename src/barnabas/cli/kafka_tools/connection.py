"""Finds the cluster that the options of Kafka's programs name."""

from __future__ import annotations

import re
from argparse import Namespace
from dataclasses import replace
from typing import Final

from barnabas.cli.connection.access import Access, Asked, resolve
from barnabas.cli.connection.session import with_admin
from barnabas.cli.failures import CommandError
from barnabas.client.admin import Admin
from barnabas.client.errors import BrokerError
from barnabas.net.addresses import host_port_text
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.describe_cluster import DescribeClusterRequest, DescribeClusterResponse

_LISTENER: Final = re.compile(r"^[\w%.-]*://")
_CONTROLLERS: Final = 2
"""The endpoint type of DescribeCluster."""


def addresses(text: str) -> str:
    """Addresses as Java's clients read them: `PLAINTEXT://host:9092` is `host:9092`, and `:9092` is this machine."""
    found = []
    for entry in filter(None, re.split(r"[,\s]+", text)):
        host, colon, port = _LISTENER.sub("", entry).rpartition(":")
        found.append(
            host_port_text(host.strip("[]") or "localhost", int(port)) if colon and port.isdecimal() else entry
        )
    return ",".join(found)


def access_of(found: Namespace, timeout: float | None = None, *, active: bool = True) -> Access:
    """How to reach the cluster. With --bootstrap-controller and `active`, the address is the active controller's."""
    named = found.bootstrap if found.controllers is None else found.controllers
    access = resolve(Asked(addresses(named), timeout, command_config=found.command_config))
    if found.controllers is None or not active:
        return access
    quorum = with_admin(access, describe_controllers)
    if quorum.controller_id < 0:
        raise CommandError("the controllers have no leader")
    leaders = [
        host_port_text(each.host, each.port) for each in quorum.brokers if each.broker_id == quorum.controller_id
    ]
    return replace(access, bootstrap=addresses(leaders[0])) if leaders else access


def access_words(found: Namespace) -> list[str]:
    """The options that name the cluster, for a `barnabas` command."""
    config = [] if found.command_config is None else ["--command-config", str(found.command_config)]
    return ["--bootstrap", addresses(found.bootstrap), *config]


async def describe_controllers(admin: Admin) -> DescribeClusterResponse:
    """The cluster's id and its controllers. `admin` must have a controller's address."""
    response = await admin.cluster.ask(DescribeClusterRequest(endpoint_type=_CONTROLLERS), DescribeClusterResponse)
    if response.error_code:
        raise BrokerError(ErrorCode(response.error_code), "the controllers", response.error_message)
    return response


async def cluster_id_of(found: Namespace, admin: Admin) -> str:
    """The cluster's id, from a broker or a controller."""
    return (await (admin.describe_cluster() if found.controllers is None else describe_controllers(admin))).cluster_id
