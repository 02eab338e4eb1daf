"""Logins with Kerberos (GSSAPI), with Debian's Kerberos server on this machine."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from pathlib import Path

import aiokafka
import kafka
import pytest

from barnabas.client import blocking
from barnabas.client.errors import AuthenticationFailed
from barnabas.client.security import SecuritySettings
from barnabas.testing import embedded
from kerberos import REALM, Kerberos, broker_settings, missing, running_kerberos
from waiting import SECONDS

pytestmark = pytest.mark.cluster


@pytest.fixture(scope="module")
def realm(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Kerberos]:
    if (lacking := missing()) is not None:
        pytest.skip(lacking)
    with running_kerberos(tmp_path_factory.mktemp("kerberos")) as found:
        yield found


@pytest.fixture(scope="module")
def bootstrap(realm: Kerberos) -> Iterator[str]:
    settings = {
        **broker_settings(realm),
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS;User:kafka;User:alice",
    }
    with embedded(overrides=settings) as found:
        yield found


@pytest.fixture(scope="module")
def alice(realm: Kerberos) -> Path:
    """Her key. She also has tickets, as after `kinit`."""
    keytab = realm.keytab("alice")
    realm.run("kinit", "-k", "-t", str(keytab), "alice")
    return keytab


def send(bootstrap: str, **more: str) -> int:
    settings: SecuritySettings = {"security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": "GSSAPI", **more}  # type: ignore[typeddict-item]
    with blocking.Producer(bootstrap, **settings) as producer:
        return producer.send("t", b"1").offset


def test_our_client(bootstrap: str, alice: Path) -> None:
    assert send(bootstrap) >= 0
    assert send(bootstrap, sasl_kerberos_keytab=str(alice), sasl_kerberos_principal=f"alice@{REALM}") >= 0


def test_a_service_that_does_not_exist(bootstrap: str, alice: Path) -> None:
    with pytest.raises(AuthenticationFailed, match="Could not get a Kerberos ticket"):
        send(bootstrap, sasl_kerberos_service_name="other")


def test_kafka_python(bootstrap: str, alice: Path) -> None:
    producer = kafka.KafkaProducer(
        bootstrap_servers=bootstrap,
        security_protocol="SASL_PLAINTEXT",
        sasl_mechanism="GSSAPI",
        sasl_kerberos_service_name="kafka",
    )
    assert producer.send("t", b"1").get(SECONDS).offset >= 0
    producer.close()


def test_aiokafka(bootstrap: str, alice: Path) -> None:
    async def run() -> int:
        producer = aiokafka.AIOKafkaProducer(
            bootstrap_servers=bootstrap,
            security_protocol="SASL_PLAINTEXT",
            sasl_mechanism="GSSAPI",
            sasl_kerberos_service_name="kafka",
        )
        async with producer:
            return int((await producer.send_and_wait("t", b"1")).offset)

    assert asyncio.run(run()) >= 0
