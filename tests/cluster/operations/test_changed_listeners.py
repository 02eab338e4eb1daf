"""A running broker gets listeners and certificates by requests (KIP-226), and clients and brokers follow."""

from __future__ import annotations

import os
import ssl
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import trio
import trustme

from barnabas.client.network.connection import ConnectionLost, connect
from barnabas.metadata.configs import AlterOperation
from barnabas.net.tls import TlsNetwork
from barnabas.net.transport import Network
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.incremental_alter_configs import IncrementalAlterConfigsRequest
from barnabas.protocol.messages.metadata import MetadataRequest
from barnabas.testing.processes import free_base_port
from tests.support.clusters.in_process import HOST, READY_SECONDS, InProcessCluster, in_process_cluster

PROTOCOLS = "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SECURE:SSL"


async def alter(cluster: InProcessCluster, **changes: str | None) -> tuple[ErrorCode, str | None]:
    """Change settings of broker 1. None removes one."""
    configs = [
        IncrementalAlterConfigsRequest.AlterableConfig(
            name=name.replace("_", "."), value=value, config_operation=int(value is None)
        )
        for name, value in changes.items()
    ]
    resource = IncrementalAlterConfigsRequest.AlterConfigsResource(resource_type=4, resource_name="1", configs=configs)
    answer = (await cluster.ask(1, IncrementalAlterConfigsRequest(resources=[resource]))).responses[0]
    return ErrorCode.of(answer.error_code), answer.error_message


async def brokers_at(network: Network, port: int) -> dict[int, int] | None:
    """The ports of the brokers that clients of this port learn. None if it cannot be used."""
    found: dict[int, int] | None = None
    try:
        async with trio.open_nursery() as nursery:
            connection = await connect(network, HOST, port, "test", nursery=nursery)
            answer: Any = await connection.request(MetadataRequest(topics=[]))
            found = {broker.node_id: broker.port for broker in answer.brokers}
            nursery.cancel_scope.cancel()
    except* ConnectionLost:
        pass
    return found


async def sees(network: Network, port: int, expected: dict[int, int] | None) -> None:
    with trio.fail_after(READY_SECONDS):
        while await brokers_at(network, port) != expected:  # noqa: ASYNC110 - the cluster tells nobody
            await trio.sleep(0.02)


def certificate(directory: Path, network: Network, end: datetime | None = None) -> tuple[str, Network]:
    """A file for the broker, and the network of clients that trust its authority alone."""
    authority, file = trustme.CA(), directory / f"{len([*directory.iterdir()])}.pem"
    authority.issue_cert(HOST, not_after=end).private_key_and_cert_chain_pem.write_to_path(file)
    trusted = authority.cert_pem.bytes().decode()
    return str(file), TlsNetwork(network, ssl.create_default_context(cadata=trusted))


async def test_a_listener_with_tls_comes_changes_its_certificate_and_goes(tmp_path: Path) -> None:
    port = free_base_port(1, 0)
    async with in_process_cluster(tmp_path, controllers=1, brokers=2) as cluster:
        plain = {each: cluster._broker_ports[each] for each in (1, 2)}
        both = f"PLAINTEXT://{HOST}:{plain[1]},SECURE://{HOST}:{port}"
        network = cluster.network
        (before, trusting_before), (after, trusting_after) = [certificate(tmp_path, network) for _ in range(2)]
        expired, _ = certificate(tmp_path, network, datetime.now(UTC) - timedelta(days=1))

        error, reason = await alter(cluster, listeners=both, listener_security_protocol_map=PROTOCOLS)
        assert error is ErrorCode.INVALID_REQUEST
        assert "SECURE is a listener with TLS" in str(reason)
        error, reason = await alter(cluster, listeners=f"PLAINTEXT://{HOST}:{plain[2]}")
        assert error is ErrorCode.INVALID_REQUEST
        assert "Address already in use" in str(reason)

        wanted = {"listeners": both, "listener_security_protocol_map": PROTOCOLS}
        key = "listener_name_secure_ssl_keystore_location"
        assert await alter(cluster, **wanted, **{key: before}) == (ErrorCode.NONE, None)
        await sees(trusting_before, port, {1: port})
        assert await brokers_at(network, plain[2]) == plain

        error, reason = await alter(cluster, **{key: after})
        assert error is ErrorCode.INVALID_REQUEST
        assert "ssl.allow.dn.changes=true allows that" in str(reason)
        allowed = {"listener_name_secure_ssl_allow_dn_changes": "true"}
        error, reason = await alter(cluster, **allowed, **{key: expired})
        assert error is ErrorCode.INVALID_REQUEST
        assert "the certificate expired on" in str(reason)
        await sees(trusting_before, port, {1: port})
        assert await alter(cluster, **allowed, **{key: after}) == (ErrorCode.NONE, None)
        await sees(trusting_after, port, {1: port})

        await cluster.stop(cluster.brokers[1])
        await cluster.start(cluster.brokers[1])
        await cluster.wait_ready([cluster.brokers[1]])
        assert await brokers_at(trusting_after, port) == {1: port}

        error, reason = await alter(cluster, listeners=f"SECURE://{HOST}:{port}")
        assert error is ErrorCode.INVALID_REQUEST
        assert "none is called PLAINTEXT" in str(reason)
        gone = dict.fromkeys([*wanted, *allowed, key])
        assert await alter(cluster, **gone) == (ErrorCode.NONE, None)
        await sees(trusting_after, port, None)
        assert await brokers_at(network, plain[1]) == plain


async def test_the_brokers_own_listener_moves(tmp_path: Path) -> None:
    async with in_process_cluster(tmp_path, controllers=1, brokers=2) as cluster:
        await cluster.create_topic("t", replicas=2)
        port, others = free_base_port(1, 0), cluster._broker_ports[2]
        assert await alter(cluster, listeners=f"PLAINTEXT://{HOST}:{port}") == (ErrorCode.NONE, None)
        await sees(cluster.network, others, {1: port, 2: others})
        await sees(cluster.network, port, {1: port, 2: others})


async def test_a_request_does_not_learn_which_files_exist(tmp_path: Path) -> None:
    (tmp_path / "text").write_text("hello")
    os.mkfifo(tmp_path / "pipe")
    async with in_process_cluster(tmp_path, controllers=1, brokers=1) as cluster:
        both = f"PLAINTEXT://{HOST}:{cluster._broker_ports[1]},SECURE://{HOST}:{free_base_port(1, 0)}"
        for store in ("keystore", "truststore"):
            for name in ("missing", "text", "text/below", "1", "pipe"):
                changes = {f"listener_name_secure_ssl_{store}_location": str(tmp_path / name)}
                _, reason = await alter(cluster, listeners=both, listener_security_protocol_map=PROTOCOLS, **changes)
                assert str(reason).endswith(f"{name} is not a PEM file or a store that this broker can read")


async def test_a_list_is_tried_when_items_are_added_or_removed(tmp_path: Path) -> None:
    async with in_process_cluster(tmp_path, controllers=1, brokers=1) as cluster:
        both = f"PLAINTEXT://{HOST}:{cluster._broker_ports[1]},SECURE://{HOST}:{(port := free_base_port(1, 0))}"
        (tmp_path / "keys").mkdir()
        file, trusting = certificate(tmp_path / "keys", cluster.network)
        wanted = {"listener_security_protocol_map": PROTOCOLS, "listener_name_secure_ssl_keystore_location": file}
        assert await alter(cluster, listeners=both, **wanted) == (ErrorCode.NONE, None)
        await sees(trusting, port, {1: port})
        new = IncrementalAlterConfigsRequest
        for name, operation, value, reason in (
            ("ssl.cipher.suites", AlterOperation.APPEND, "NONSENSE", "is not a known cipher suite"),
            ("ssl.enabled.protocols", AlterOperation.SUBTRACT, "TLSv1.2", ""),
        ):
            config = new.AlterableConfig(name=name, value=value, config_operation=operation)
            resource = new.AlterConfigsResource(resource_type=4, resource_name="1", configs=[config])
            [answer] = (await cluster.ask(1, new(resources=[resource]))).responses
            assert bool(answer.error_code) == bool(reason)
            assert reason in (answer.error_message or "")
