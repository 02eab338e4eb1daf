"""Logins with Kerberos (GSSAPI), with Debian's Kerberos server on this machine."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from pathlib import Path

import aiokafka
import kafka
import pytest

from barnabas.client.authentication.sasl import SaslError
from barnabas.client.blocking import clients
from barnabas.client.errors import AuthenticationFailed
from barnabas.client.properties.security import security_settings
from barnabas.client.security import SecuritySettings, security_of
from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.server.authentication.login import Logins
from barnabas.server.authentication.sasl import LoginRefused
from barnabas.testing import embedded
from tests.support.security.kerberos import REALM, Kerberos, broker_settings, missing, running_kerberos
from tests.support.waiting import SECONDS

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
    with embedded(settings=settings) as found:
        yield found


@pytest.fixture(scope="module")
def alice(realm: Kerberos) -> Path:
    """Her key. She also has tickets, as after `kinit`."""
    keytab = realm.keytab("alice")
    realm.run("kinit", "-k", "-t", str(keytab), "alice")
    return keytab


def send(bootstrap: str, **more: str) -> int:
    settings: SecuritySettings = {"security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": "GSSAPI", **more}  # type: ignore[typeddict-item]
    with clients.Producer(bootstrap, **settings) as producer:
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


@pytest.fixture(scope="module")
def host_keytab(realm: Kerberos) -> Path:
    return realm.keytab("kafka/one", "kafka/other", "HTTP/one")


def listener(options: str) -> Logins:
    jaas = f"Krb5LoginModule required useKeyTab=true {options};"
    return Logins(Settings.of({"sasl.enabled.mechanisms": "GSSAPI", "sasl.jaas.config": jaas}), "A")


def user_at(logins: Logins, options: str = "", host: str = "one") -> str:
    """The user that a command becomes with these options of its Krb5LoginModule."""
    properties = {"security.protocol": "SASL_PLAINTEXT", "sasl.jaas.config": f"Krb5LoginModule required {options};"}
    credentials = security_of(security_settings(Path("client.properties"), properties)).credentials
    client, exchange = credentials.conversation("", host=host), logins.exchange("GSSAPI")
    reply, user = exchange.respond(client.first(), 0.0)
    while user is None:
        reply, user = exchange.respond(client.respond(reply), 0.0)
    return user.name


def test_a_listener_takes_only_tickets_for_its_service(host_keytab: Path, alice: Path) -> None:
    logins = listener(f'keyTab="file:{host_keytab}" principal="kafka/one@{REALM}"')
    assert user_at(logins) == user_at(logins, host="other") == "alice"
    with pytest.raises(LoginRefused):
        user_at(logins, "serviceName=HTTP")
    assert user_at(listener(f'keyTab="{host_keytab}" principal="*"'), "serviceName=HTTP") == "alice"


def test_a_keytab_without_the_key_looks_like_a_missing_one(alice: Path, tmp_path: Path) -> None:
    for path in (alice, tmp_path, tmp_path / "missing", Path(__file__)):
        with pytest.raises(SettingsError, match=r"cannot be read, or has no key for kafka/HOST$"):
            listener(f'keyTab="{path}" principal="kafka/one"')


def test_the_options_of_a_client_choose_the_user(realm: Kerberos, host_keytab: Path, alice: Path) -> None:
    logins = listener(f'keyTab="{host_keytab}" principal="kafka/one"')
    bob, carol, cache = realm.keytab("bob"), realm.keytab("carol"), realm.directory / "bobs-tickets"
    realm.run("kinit", "-c", str(cache), "-k", "-t", str(bob), "bob")
    for options, user in {
        f'useTicketCache=true ticketCache="{cache}"': "bob",
        f'useTicketCache=true ticketCache="{cache}.no" useKeyTab=true keyTab="{carol}" principal=carol': "carol",
        f'useTicketCache=true useKeyTab=false keyTab="{bob}"': "alice",
        f'useKeyTab=true keyTab="{bob}"': "bob",
        f'useKeyTab=true keyTab="{carol}"': "carol",
    }.items():
        assert user_at(logins, options) == user, options
    for options in (f'useTicketCache=true ticketCache="{cache}.no"', "useTicketCache=true principal=bob"):
        with pytest.raises(SaslError, match="Could not get a Kerberos ticket"):
            user_at(logins, options)
