"""Requests that make no sense, or whose bytes are damaged, on every kind of listener and before a login too.

BARNABAS_MUTATED=100000 sends so many; otherwise they are few, to keep the test short.
"""

from __future__ import annotations

import gc
import os
import random
import socket
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from barnabas.client import Acl, AclOperation, AclResource, NewTopic
from barnabas.client.blocking import Admin
from barnabas.client.config_kinds import BROKER, TOPIC
from barnabas.protocol.acls import ANYTHING, CLUSTER_NAME, EVERYBODY
from barnabas.server.authorization.setup import STANDARD
from barnabas.server.requests.connection import Connection
from barnabas.server.requests.dispatch import Request
from barnabas.testing import cluster, embedded
from barnabas.testing.processes import ClusterNode
from tests.support.security.tls import client_context
from tests.support.security.tls_cluster import encrypted
from tests.support.waiting import eventually
from tests.support.workloads.mutated_requests import BY_BROKERS, BY_CONTROLLERS, logs_in, send_mutated

pytestmark = pytest.mark.cluster

COUNT = int(os.environ.get("BARNABAS_MUTATED", "800"))
MAY_GROW_BYTES = 40_000_000
"""From the first half of the requests to the second."""
JAAS = 'PlainLoginModule required username="node" password="n" user_node="n" user_alice="secret";'
ADMINISTRATOR, STRANGER = "127.0.0.1", "127.0.0.2"
"""Everybody may do everything from the first address, and nothing from the second."""


def settings(directory: Path, protocol: str) -> dict[str, str]:
    found = encrypted(directory) if protocol.endswith("SSL") else {}
    found |= {
        "listener.security.protocol.map": f"CONTROLLER:PLAINTEXT,PLAINTEXT:{protocol}",
        "ssl.client.auth": "none",
        "authorizer.class.name": STANDARD,
        "allow.everyone.if.no.acl.found": "true",
    }
    if protocol.startswith("SASL"):
        found |= {
            "sasl.enabled.mechanisms": "PLAIN",
            "sasl.mechanism.inter.broker.protocol": "PLAIN",
            "listener.name.plaintext.plain.sasl.jaas.config": JAAS,
            "connection.failed.authentication.delay.ms": "0",
        }
    return found


def memory(node: ClusterNode) -> int:
    """Bytes that the process has in memory."""
    pages = int(Path(f"/proc/{node.pid}/statm").read_text().split()[1])
    return pages * os.sysconf("SC_PAGE_SIZE")


def connected(address: str, protocol: str, source: str) -> socket.socket:
    host, _, port = address.rpartition(":")
    plain = socket.create_connection((host, int(port)), 60, (source, 0))
    return client_context().wrap_socket(plain, server_hostname=host) if protocol.endswith("SSL") else plain


def administrator(bootstrap: str, protocol: str) -> Admin:
    more: dict[str, Any] = {"ssl_context": client_context()} if protocol.endswith("SSL") else {}
    if protocol.startswith("SASL"):
        more |= {"sasl_mechanism": "PLAIN", "sasl_username": "node", "sasl_password": "n"}
    return Admin(bootstrap, security_protocol=protocol, **more)


def guard(admin: Admin) -> None:
    """Only the administrator's address may do anything from now on. There is one topic."""
    admin.call(lambda admin: admin.create_topics([NewTopic("t", 1, 1)]))
    kinds = (AclResource.TOPIC, AclResource.GROUP, AclResource.TRANSACTIONAL_ID, AclResource.USER, AclResource.CLUSTER)
    acls = [
        Acl(
            kind,
            CLUSTER_NAME if kind == AclResource.CLUSTER else ANYTHING,
            EVERYBODY,
            AclOperation.ALL,
            host=ADMINISTRATOR,
        )
        for kind in kinds
    ]
    assert not any(admin.call(lambda admin: admin.create_acls(acls)).values())
    eventually(lambda: len(admin.call(lambda admin: admin.describe_acls())) == len(acls))


def state(admin: Admin) -> list[object]:
    """All that requests can change."""
    asked: list[Callable[[Any], Any]] = [
        lambda admin: admin.list_topics(),
        lambda admin: admin.list_offsets({("t", 0): "earliest"}),
        lambda admin: admin.list_offsets({("t", 0): "latest"}),
        lambda admin: admin.describe_configs(TOPIC, ["t"]),
        lambda admin: admin.describe_configs(BROKER, ["1", ""]),
        lambda admin: admin.describe_acls(),
        lambda admin: admin.describe_quotas(),
        lambda admin: admin.describe_users(),
        lambda admin: admin.list_groups(),
        lambda admin: admin.list_transactions(),
        lambda admin: admin.describe_features(),
    ]
    return [admin.call(each) for each in asked]


@pytest.mark.costly
@pytest.mark.turns("protocol")
@pytest.mark.parametrize("protocol", ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"])
def test_a_node_goes_on(tmp_path: Path, protocol: str) -> None:
    rng = random.Random(f"{protocol} {COUNT}")
    beginnings = [[], [*logs_in("alice", "secret")]] if protocol.startswith("SASL") else [[]]
    count = COUNT // 8 // len(beginnings)
    with cluster(brokers=1, controllers=1, settings=settings(tmp_path, protocol)) as running:
        [broker], [controller] = running.brokers, running.controllers
        pids, sizes = [broker.pid, controller.pid], []

        def send(source: str) -> None:
            for first in beginnings:
                send_mutated(partial(connected, broker.listener, protocol, source), first, count, rng, BY_BROKERS)

        with administrator(running.bootstrap, protocol) as admin:
            guard(admin)
            before = state(admin)
            send(STRANGER)
            send_mutated(partial(connected, controller.listener, "PLAINTEXT", STRANGER), [], count, rng, BY_CONTROLLERS)
            assert state(admin) == before
        for _ in range(2):
            send(ADMINISTRATOR)
            sizes.append(memory(broker))
        assert [broker.pid, controller.pid] == pids
        assert sizes[1] - sizes[0] < MAY_GROW_BYTES
        for node in running.nodes:
            assert [line for line in node.log.read_text().splitlines() if "Traceback" in line] == []
        print(f"{protocol}: {sizes[0] / 1e6:.0f} MB, then {sizes[1] / 1e6:.0f} MB")


def test_closed_connections_need_no_garbage_collector() -> None:
    """Nodes run it seldom. With TLS each connection has 100 kB, so a cycle of objects around it costs much memory."""
    with embedded() as bootstrap:
        gc.collect()
        gc.disable()
        try:
            send_mutated(partial(connected, bootstrap, "PLAINTEXT", ADMINISTRATOR), [], 300, random.Random(1))
            gc.set_debug(gc.DEBUG_SAVEALL)
            gc.collect()
            found = {type(each) for each in gc.garbage}
        finally:
            gc.set_debug(0)
            gc.garbage.clear()
            gc.enable()
    assert not found & {Connection, Request}
