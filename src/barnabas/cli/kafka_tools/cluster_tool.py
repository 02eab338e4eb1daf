"""`kafka-cluster`: shows the cluster's id and its nodes, and unregisters nodes."""

from __future__ import annotations

from argparse import Namespace
from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from barnabas.cli.connection.session import with_admin
from barnabas.cli.kafka_tools.cluster import print_api_versions, show_api_versions
from barnabas.cli.kafka_tools.connection import access_of, addresses, cluster_id_of, describe_controllers
from barnabas.cli.kafka_tools.options import Options, table
from barnabas.client.admin import Admin
from barnabas.client.metadata import Node
from barnabas.net.addresses import host_port_text


def cluster(arguments: Sequence[str]) -> None:
    """The program."""
    work = {
        "cluster-id": _cluster_id,
        "list-endpoints": _endpoints,
        "api-versions": lambda _, admin: show_api_versions(admin),
        "unregister": _unregister,
        "unregister-controller": _unregister,
    }
    options = Options("kafka-cluster", "Show the cluster's id and its nodes, and unregister nodes.")
    options.connecting(servers=["-b"], config=["--config", "-c"], controllers=["--bootstrap-controller", "-C"])
    options.add_argument("action", choices=tuple(work))
    options.add_argument("--id", "-i", type=int, metavar="NUMBER")
    options.flags("--include-fenced-brokers")
    options.only_for("unregister unregister-controller", "--id")
    options.only_for("list-endpoints", "--include-fenced-brokers")
    found = options.read(arguments)
    options.at_most_one("--include-fenced-brokers", "--bootstrap-controller")
    if found.action.startswith("unregister") and found.id is None:
        options.error(f"{found.action} needs --id")
    access = access_of(found, active=found.action.startswith("unregister"))
    if found.action == "api-versions" and found.controllers is not None:
        for each in with_admin(access, describe_controllers).brokers:
            own = replace(access, bootstrap=addresses(host_port_text(each.host, each.port)))
            node = Node(each.broker_id, each.host, each.port, each.rack)
            with_admin(own, partial(print_api_versions, node=node, broker=None))
    else:
        with_admin(access, partial(work[found.action], found))


async def _cluster_id(found: Namespace, admin: Admin) -> None:
    print(f"Cluster ID: {await cluster_id_of(found, admin)}")


async def _endpoints(found: Namespace, admin: Admin) -> None:
    rows: list[Sequence[object]]
    if found.controllers is None:
        rows = [("ID", "HOST", "PORT", "RACK", "STATE", "ENDPOINT_TYPE")]
        for each in (await admin.describe_cluster()).brokers:
            if found.include_fenced_brokers or not each.fenced:
                node, state = each.node, "fenced" if each.fenced else "unfenced"
                rows.append((node.id, node.host, node.port, node.rack or "null", state, "broker"))
    else:
        controllers = (await describe_controllers(admin)).brokers
        rows = [("ID", "HOST", "PORT", "RACK", "ENDPOINT_TYPE")]
        rows += [(each.broker_id, each.host, each.port, each.rack or "null", "controller") for each in controllers]
    print(*table(rows, (10, 0, 10, 10, 10, 0)[: len(rows[0])]), sep="\n")


async def _unregister(found: Namespace, admin: Admin) -> None:
    if found.action == "unregister":
        await admin.unregister_broker(found.id)
        print(f"Broker {found.id} is no longer registered.")
    else:
        await admin.unregister_controller(found.id)
        print(f"Controller {found.id} is no longer registered.")
