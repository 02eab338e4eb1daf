"""A cluster whose nodes and clients log in with SASL/PLAIN over TLS."""

from __future__ import annotations

import socket
import ssl
from collections.abc import Iterator
from pathlib import Path

import aiokafka
import aiokafka.helpers
import kafka
import pytest
import trio
from confluent_kafka import Producer as Librdkafka

from barnabas.client import Admin, Producer, blocking
from barnabas.client.errors import AuthenticationFailed
from barnabas.client.security import SecuritySettings
from barnabas.testing import cluster, embedded
from barnabas.testing.processes import Cluster
from tests.support.security.tls_cluster import encrypted
from tests.support.waiting import SECONDS

JAAS = 'PlainLoginModule required username="node" password="n" user_node="n" user_alice="secret";'
REAUTH_MS = 2000
PAUSE_SECONDS = 0.02


@pytest.fixture(scope="module")
def directory(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("certificates")


@pytest.fixture(scope="module")
def running(directory: Path) -> Iterator[Cluster]:
    settings = encrypted(directory) | {
        "listener.security.protocol.map": "CONTROLLER:SASL_SSL,PLAINTEXT:SASL_SSL",
        "ssl.client.auth": "none",
        "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
        "sasl.mechanism.controller.protocol": "PLAIN",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "listener.name.controller.plain.sasl.jaas.config": JAAS,
        "listener.name.plaintext.plain.sasl.jaas.config": JAAS,
        "listener.name.plaintext.connections.max.reauth.ms": str(REAUTH_MS),
    }
    with cluster(brokers=2, controllers=1, settings=settings) as found:
        yield found


def of(directory: Path, password: str) -> SecuritySettings:
    return {
        "security_protocol": "SASL_SSL",
        "ssl_cafile": str(directory / "authority.pem"),
        "sasl_mechanism": "PLAIN",
        "sasl_username": "alice",
        "sasl_password": password,
    }


async def send(running: Cluster, directory: Path, password: str, seconds: float = 0.0) -> int:
    async with Producer(running.bootstrap, **of(directory, password)) as producer:
        sent, end = 0, trio.current_time() + seconds
        while not sent or trio.current_time() < end:
            await producer.send("t", b"%d" % sent)
            sent += 1
            await trio.sleep(PAUSE_SECONDS)
        return sent


def test_our_client_goes_on_when_its_login_ends(running: Cluster, directory: Path) -> None:
    assert trio.run(send, running, directory, "secret", 2 * REAUTH_MS / 1000)
    for node in running.brokers:
        assert "after the login expired" not in node.log.read_text()  # nodes have logged in again, too


def test_a_wrong_password_is_told(running: Cluster, directory: Path) -> None:
    with pytest.raises(AuthenticationFailed, match="Invalid username or password"):
        trio.run(send, running, directory, "wrong")


def test_librdkafka(running: Cluster, directory: Path) -> None:
    settings = {
        "bootstrap.servers": running.bootstrap,
        "security.protocol": "SASL_SSL",
        "ssl.ca.location": str(directory / "authority.pem"),
        "sasl.mechanism": "PLAIN",
        "sasl.username": "alice",
        "sasl.password": "secret",
    }
    producer = Librdkafka(settings)
    producer.produce("t", b"1")
    assert producer.flush(SECONDS) == 0


@pytest.mark.parametrize("mechanism", ["SCRAM-SHA-256", "SCRAM-SHA-512"])
def test_a_new_user_logs_in_with_scram(running: Cluster, directory: Path, mechanism: str) -> None:
    async def create() -> None:
        async with Admin(running.bootstrap, **of(directory, "secret")) as admin:
            await admin.set_password("bob", "b", mechanism=mechanism)

    trio.run(create)
    settings = {
        "bootstrap.servers": running.bootstrap,
        "security.protocol": "SASL_SSL",
        "ssl.ca.location": str(directory / "authority.pem"),
        "sasl.mechanism": mechanism,
        "sasl.username": "bob",
        "sasl.password": "b",
    }
    producer = Librdkafka(settings)
    producer.produce("t", b"1")
    assert producer.flush(SECONDS) == 0


def test_kafka_python(running: Cluster, directory: Path) -> None:
    producer = kafka.KafkaProducer(
        bootstrap_servers=running.bootstrap.split(","),
        security_protocol="SASL_SSL",
        ssl_cafile=str(directory / "authority.pem"),
        sasl_mechanism="PLAIN",
        sasl_plain_username="alice",
        sasl_plain_password="secret",
    )
    assert producer.send("t", b"1").get(SECONDS).offset >= 0
    producer.close()


def test_aiokafka(running: Cluster, directory: Path) -> None:
    import asyncio

    async def run() -> int:
        producer = aiokafka.AIOKafkaProducer(
            bootstrap_servers=running.bootstrap,
            security_protocol="SASL_SSL",
            ssl_context=aiokafka.helpers.create_ssl_context(cafile=str(directory / "authority.pem")),
            sasl_mechanism="PLAIN",
            sasl_plain_username="alice",
            sasl_plain_password="secret",
        )
        async with producer:
            return int((await producer.send_and_wait("t", b"1")).offset)

    assert asyncio.run(run()) >= 0


def test_nobody_sends_large_requests_before_the_login(running: Cluster, directory: Path) -> None:
    context = ssl.create_default_context(cafile=str(directory / "authority.pem"))
    host, _, port = running.brokers[0].listener.rpartition(":")
    with (
        socket.create_connection((host, int(port)), SECONDS) as plain,
        context.wrap_socket(plain, server_hostname=host) as encrypted_socket,
    ):
        encrypted_socket.sendall((1 << 20).to_bytes(4, "big"))
        assert encrypted_socket.recv(1) == b""


def test_the_longest_session_lets_clients_in():
    settings = {"connections.max.reauth.ms": 2**63 - 1}
    with (
        embedded(secure=True, settings=settings) as access,
        blocking.Admin(access.bootstrap, **access.barnabas) as admin,
    ):
        assert admin.list_topics() == []
