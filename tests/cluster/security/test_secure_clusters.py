"""`embedded(secure=True)`, `cluster(secure=True)` and `barnabas dev --secure`: clients get what they need."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path

import aiokafka
import confluent_kafka
import kafka
import pytest
import trio

from barnabas.client.admin.delegation_tokens import DelegationToken
from barnabas.client.blocking import clients
from barnabas.client.errors import AuthenticationFailed, BrokerError, ClientError
from barnabas.client.security import SecuritySettings
from barnabas.local.secure.access import ClientAccess
from barnabas.net.addresses import parse_host_port
from barnabas.operations.doctor.certificates import ask_certificate_end
from barnabas.testing import cluster, embedded
from barnabas.testing.processes import free_base_port
from tests.support.security import tls
from tests.support.waiting import SECONDS, eventually


@pytest.fixture(scope="module")
def access() -> Iterator[ClientAccess]:
    with embedded(secure=True) as found:
        yield found


def test_our_client(access: ClientAccess) -> None:
    with clients.Producer(access.bootstrap, **access.barnabas) as producer:
        assert producer.send("ours", b"1").offset == 0


def test_librdkafka(access: ClientAccess) -> None:
    producer = confluent_kafka.Producer(access.confluent_kafka)
    producer.produce("t", b"1")
    assert producer.flush(SECONDS) == 0


def test_kafka_python(access: ClientAccess) -> None:
    producer = kafka.KafkaProducer(**access.kafka_python)
    assert producer.send("t", b"1").get(SECONDS).offset >= 0
    producer.close()


def test_aiokafka(access: ClientAccess) -> None:
    async def send() -> int:
        async with aiokafka.AIOKafkaProducer(**access.aiokafka) as producer:
            return int((await producer.send_and_wait("t", b"1")).offset)

    assert asyncio.run(send()) >= 0


def test_others_are_not_let_in(access: ClientAccess) -> None:
    for settings in ({}, {**access.barnabas, "sasl_password": "wrong"}):
        with (
            clients.Producer(access.bootstrap, request_timeout=2, delivery_timeout=2, **settings) as producer,
            pytest.raises(ClientError),
        ):
            producer.send("t", b"1")


def test_a_certificate_that_has_ended(tmp_path: Path) -> None:
    authority, node = tmp_path / "authority.pem", tmp_path / "node.pem"
    tls.authority().cert_pem.write_to_path(authority)
    ended = datetime.now(UTC) - timedelta(days=1)
    issued = tls.authority().issue_cert(tls.HOST, not_before=ended - timedelta(days=9), not_after=ended)
    issued.private_key_and_cert_chain_pem.write_to_path(node)
    settings = {
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:SSL",
        "ssl.keystore.location": str(node),
        "ssl.truststore.location": str(authority),
    }
    with embedded(settings=settings) as bootstrap:
        secure: SecuritySettings = {"security_protocol": "SSL", "ssl_cafile": str(authority)}
        with clients.Producer(bootstrap, **secure) as producer, pytest.raises(AuthenticationFailed, match="expired"):
            producer.send("t", b"1")
        with pytest.raises(confluent_kafka.KafkaException):
            confluent_kafka.Consumer(
                {
                    "bootstrap.servers": bootstrap,
                    "group.id": "g",
                    "security.protocol": "SSL",
                    "ssl.ca.location": str(authority),
                    "log_level": 0,
                }
            ).list_topics(timeout=3)
        end = trio.run(ask_certificate_end, *parse_host_port(bootstrap))
        assert (end.at, end.is_own) == (pytest.approx(ended.timestamp(), abs=1), False)


def test_a_program_logs_in_with_a_delegation_token() -> None:
    with embedded(secure=True, settings={"delegation.token.secret.key": "tests"}) as access:
        with clients.Admin(access.bootstrap, **access.barnabas) as admin:
            token = admin.call(lambda admin: admin.create_delegation_token(lifetime=600))

            def known() -> list[DelegationToken]:
                return admin.call(lambda admin: admin.describe_delegation_tokens())

            eventually(lambda: known() == [token], "the broker knows the token")
            settings: SecuritySettings = {
                **access.barnabas,
                "sasl_username": token.id,
                "sasl_password": token.password,
                "sasl_tokenauth": True,
            }
            with clients.Producer(access.bootstrap, **settings) as producer:
                assert producer.send("t", b"1").offset == 0
            with (
                clients.Admin(access.bootstrap, **settings) as other,
                pytest.raises(BrokerError, match="DELEGATION_TOKEN_REQUEST_NOT_ALLOWED"),
            ):
                other.call(lambda admin: admin.create_delegation_token())
            admin.call(lambda admin: admin.end_delegation_token(token.password))
            eventually(lambda: not known(), "the broker knows that the token has ended")
        with clients.Admin(access.bootstrap, **settings) as ended, pytest.raises(AuthenticationFailed):
            ended.call(lambda admin: admin.list_topics())


@pytest.mark.costly
def test_a_directory_keeps_its_user(tmp_path: Path) -> None:
    passwords, port = set(), free_base_port(2, 1)
    for start in range(2):
        with cluster(brokers=2, controllers=1, secure=True, directory=tmp_path, base_port=port) as running:
            passwords.add(running.access.password)
            with clients.Producer(running.bootstrap, **running.access.barnabas) as producer:
                producer.send("t", b"1")
            if start == 0:  # later, the logs also tell of the stop
                lines = [line for node in running.nodes for line in node.log.read_text().splitlines()]
                assert not [line for line in lines if '"level": "warning"' in line and "long turn" not in line]
    assert len(passwords) == 1
