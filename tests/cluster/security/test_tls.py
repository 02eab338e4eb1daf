"""A cluster whose nodes and clients speak TLS alone."""

from __future__ import annotations

import asyncio
import ssl
import subprocess
import sys
from collections.abc import Callable, Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
import trio
from aiokafka import AIOKafkaProducer
from aiokafka.errors import KafkaError
from confluent_kafka import Producer as ConfluentProducer

from barnabas.client import Consumer, Producer
from barnabas.client.errors import ClientError
from barnabas.testing import cluster
from barnabas.testing.processes import Cluster
from tests.support.cli.dev_harness import eventually
from tests.support.security.tls import authority
from tests.support.security.tls_cluster import certificate, encrypted


@pytest.fixture(scope="module")
def directory(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("certificates")


@pytest.fixture(scope="module")
def running(directory: Path) -> Iterator[Cluster]:
    with cluster(brokers=2, controllers=1, settings=encrypted(directory)) as found:
        yield found


def secure(directory: Path, client: str = "client") -> dict[str, str]:
    return {
        "security_protocol": "SSL",
        "ssl_cafile": str(directory / "authority.pem"),
        "ssl_certfile": str(certificate(directory, client)),
    }


async def send(bootstrap: str, value: str, **settings: object) -> None:
    async with Producer(bootstrap, **settings) as producer:  # type: ignore[arg-type]
        await producer.send("encrypted", value.encode())


def test_records_go_through_encrypted_replicas(running: Cluster, directory: Path) -> None:
    async def run() -> list[bytes | None]:
        settings = secure(directory)
        for number in range(3):
            await send(running.bootstrap, str(number), **settings)
        async with Consumer(
            running.bootstrap, group="readers", auto_offset_reset="earliest", topics="encrypted", **settings
        ) as consumer:  # type: ignore[arg-type]
            return [(await anext(consumer)).value for _ in range(3)]

    assert trio.run(run) == [b"0", b"1", b"2"]


@pytest.mark.parametrize(
    ("settings", "logged"),
    [
        ({}, "the client does not speak TLS, which this port speaks"),
        ({"security_protocol": "SSL", "ssl_cafile": "authority.pem"}, "the client shows no certificate"),
        ({"security_protocol": "SSL"}, "the client refuses the certificate of this port"),
    ],
)
def test_a_client_that_is_refused_is_told_and_logged(
    running: Cluster, directory: Path, settings: dict[str, str], logged: str
) -> None:
    if "ssl_cafile" in settings:
        settings = {**settings, "ssl_cafile": str(directory / settings["ssl_cafile"])}
    with pytest.raises(ClientError, match=r"TLS|certificate|SSL"):
        trio.run(lambda: send(running.bootstrap, "refused", request_timeout=3, **settings))
    eventually(lambda: any(logged in node.log.read_text() for node in running.brokers))


def send_with_librdkafka(bootstrap: str, authority_file: str, own: str) -> None:
    settings = {"security.protocol": "SSL", "ssl.ca.location": authority_file}
    settings |= {"ssl.certificate.location": own, "ssl.key.location": own}
    heard: list[object] = []
    producer = ConfluentProducer({"bootstrap.servers": bootstrap, **settings, "error_cb": heard.append})
    while not heard:
        producer.poll(0.1)
    raise heard[0].args[0] if isinstance(heard[0], Exception) else OSError(str(heard[0]))


def send_with_aiokafka(bootstrap: str, authority_file: str, own: str) -> None:
    async def connect() -> None:
        context = ssl.create_default_context(cafile=authority_file)
        context.load_cert_chain(own)
        producer = AIOKafkaProducer(bootstrap_servers=bootstrap, security_protocol="SSL", ssl_context=context)
        try:
            await producer.start()
        finally:
            await producer.stop()

    asyncio.run(connect())


def send_with_kafka_python(bootstrap: str, authority_file: str, own: str) -> None:
    """In a process of its own, because kafka-python leaves such connections open."""
    settings = {"bootstrap_servers": bootstrap, "security_protocol": "SSL", "ssl_cafile": authority_file}
    settings |= {"ssl_certfile": own, "ssl_keyfile": own}
    waits = {"bootstrap_timeout_ms": 2000, "max_block_ms": 2000}
    program = f"import kafka; kafka.KafkaProducer(**{settings | waits!r}).send('refused', b'1').get(2)"
    ended = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=False)
    if ended.returncode:
        raise OSError(ended.stderr.splitlines()[-1])


def send_with_ours(bootstrap: str, authority_file: str, own: str) -> None:
    settings = {"security_protocol": "SSL", "ssl_cafile": authority_file, "ssl_certfile": own}
    trio.run(lambda: send(bootstrap, "refused", request_timeout=2, **settings))


CLIENTS = [send_with_ours, send_with_librdkafka, send_with_aiokafka, send_with_kafka_python]


@pytest.mark.parametrize("client", CLIENTS)
def test_a_client_whose_certificate_has_ended_is_refused(
    running: Cluster, directory: Path, client: Callable[[str, str, str], None]
) -> None:
    ended = certificate(directory, "ended", not_after=datetime.now(UTC) - timedelta(days=1))
    with pytest.raises((ClientError, KafkaError, OSError)):
        client(running.bootstrap, str(directory / "authority.pem"), str(ended))
    eventually(lambda: any("certificate has expired" in node.log.read_text() for node in running.brokers))


def test_a_renewed_certificate_counts_without_a_restart(running: Cluster, directory: Path) -> None:
    """One that cannot be used does not: the certificate before stays."""
    file = directory / "node.pem"
    before = file.read_bytes()

    def new_events(event: str) -> int:
        return sum(node.log.read_text().count(event) for node in running.brokers)

    async def connect_until(event: str) -> None:
        with trio.fail_after(120):
            while not new_events(event):
                await send(running.bootstrap, "again", **secure(directory))
                await trio.sleep(0.1)

    file.write_text("-----BEGIN nothing")
    trio.run(connect_until, "new certificate cannot be used")
    issued = authority().issue_cert("127.0.0.1", common_name="renewed")
    file.write_bytes(issued.private_key_and_cert_chain_pem.bytes())
    trio.run(connect_until, '"new certificate"')
    assert file.read_bytes() != before


def test_nodes_wait_until_a_certificate_is_mended(running: Cluster, directory: Path) -> None:
    """One that has ended keeps nodes apart, and ends none of them."""
    broker, file = running.brokers[1], directory / "node.pem"
    before = file.read_bytes()
    broker.stop()
    certificate(directory, "node", "node", not_after=datetime.now(UTC) - timedelta(days=1))
    broker.start(wait=False)
    eventually(lambda: "alert certificate expired" in broker.log.read_text())
    assert "clients will refuse the certificate" in broker.log.read_text()
    file.write_bytes(before)
    eventually(broker.ready)
    assert all(node.pid is not None for node in running.nodes)
