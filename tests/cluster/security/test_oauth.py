"""Logins with OAUTHBEARER: all clients, with tokens that are good, that have ended, and that others have signed."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator
from typing import Any

import aiokafka
import aiokafka.abc
import confluent_kafka
import kafka
import kafka.net.sasl.oauth
import pytest
import trio
import trio.lowlevel

from barnabas.client import Consumer, Producer, aio
from barnabas.client.authentication.token_endpoint import ALLOWED
from barnabas.client.blocking import clients
from barnabas.client.errors import AuthenticationFailed, ClientError, ConfigurationError
from barnabas.client.security import SecuritySettings
from barnabas.testing import embedded
from tests.support.security.token_issuer import AUDIENCE, ISSUER, Issuer, running_issuer
from tests.support.waiting import SECONDS

pytestmark = pytest.mark.cluster


@pytest.fixture(scope="module")
def issuer() -> Iterator[Issuer]:
    with running_issuer() as found, pytest.MonkeyPatch.context() as patch:
        patch.setenv("KAFKA_OPTS", f"-D{ALLOWED}={found.address}/keys,{found.address}/token")
        yield found


@pytest.fixture(scope="module")
def bootstrap(issuer: Issuer) -> Iterator[str]:
    issuer.secrets["node"] = "n"
    settings = {
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms": "OAUTHBEARER",
        "sasl.mechanism.inter.broker.protocol": "OAUTHBEARER",
        "sasl.oauthbearer.jwks.endpoint.url": f"{issuer.address}/keys",
        "sasl.oauthbearer.expected.issuer": ISSUER,
        "sasl.oauthbearer.expected.audience": AUDIENCE,
        "sasl.oauthbearer.token.endpoint.url": f"{issuer.address}/token",
        "sasl.oauthbearer.client.credentials.client.id": "node",
        "sasl.oauthbearer.client.credentials.client.secret": "n",
    }
    with embedded(settings=settings) as found:
        yield found


def with_token(token: Callable[[], Any]) -> SecuritySettings:
    return {
        "security_protocol": "SASL_PLAINTEXT",
        "sasl_mechanism": "OAUTHBEARER",
        "sasl_oauthbearer_token": token,
    }


def send(bootstrap: str, security: SecuritySettings) -> int:
    with clients.Producer(bootstrap, request_timeout=10, **security) as producer:
        return producer.send("t", b"1").offset


def test_our_clients(bootstrap: str, issuer: Issuer) -> None:
    async def later() -> str:
        await trio.lowlevel.checkpoint()
        return issuer.token()

    for token in (issuer.token, later):
        assert send(bootstrap, with_token(token)) >= 0


def test_our_asyncio_client(bootstrap: str, issuer: Issuer) -> None:
    async def later() -> str:
        await asyncio.sleep(0.001)
        return issuer.token()

    async def run(token: Callable[[], Any]) -> int:
        async with aio.Producer(bootstrap, request_timeout=10, **with_token(token)) as producer:
            return (await producer.send("t", b"1")).offset

    for token in (issuer.token, later, lambda: later()):
        assert asyncio.run(run(token)) >= 0


def test_a_function_that_fails(bootstrap: str) -> None:
    def fail() -> str:
        raise KeyError("no such secret")

    with pytest.raises(AuthenticationFailed, match="sasl_oauthbearer_token has raised KeyError"):
        send(bootstrap, with_token(fail))


def test_tokens_for_an_id_and_a_secret(bootstrap: str, issuer: Issuer) -> None:
    settings: SecuritySettings = {
        "security_protocol": "SASL_PLAINTEXT",
        "sasl_mechanism": "OAUTHBEARER",
        "sasl_oauthbearer_token_endpoint_url": f"{issuer.address}/token",
        "sasl_oauthbearer_client_credentials_client_id": "billing",
        "sasl_oauthbearer_client_credentials_client_secret": "s3cret",
        "sasl_oauthbearer_scope": "produce",
    }
    issuer.grants.clear()
    assert send(bootstrap, settings) >= 0
    assert issuer.grants == [{"grant_type": ["client_credentials"], "scope": ["produce"]}]  # one for all connections
    with pytest.raises(ClientError, match=r"there is no token to log in with: .*answers 401"):
        send(bootstrap, {**settings, "sasl_oauthbearer_client_credentials_client_secret": "wrong"})


def test_no_other_address_is_asked(bootstrap: str, issuer: Issuer) -> None:
    issuer.asked.clear()
    settings: SecuritySettings = {
        "security_protocol": "SASL_PLAINTEXT",
        "sasl_mechanism": "OAUTHBEARER",
        "sasl_oauthbearer_token_endpoint_url": f"{issuer.address}/other",
        "sasl_oauthbearer_client_credentials_client_id": "billing",
        "sasl_oauthbearer_client_credentials_client_secret": "s3cret",
    }
    with pytest.raises(ConfigurationError, match="/other is not allowed: start the program with KAFKA_OPTS"):
        send(bootstrap, settings)
    assert issuer.asked == []


def test_bad_tokens(bootstrap: str, issuer: Issuer) -> None:
    stranger = Issuer()
    for token in (issuer.token(seconds=-60), issuer.token(aud="billing"), issuer.token(iss="other"), stranger.token()):
        with pytest.raises(AuthenticationFailed, match=r"invalid_token.*OAUTHBEARER"):
            send(bootstrap, with_token(lambda token=token: token))


def test_a_client_goes_on_when_its_token_ends(bootstrap: str, issuer: Issuer) -> None:
    """Each token counts for two seconds. Nobody is sent away while the client has a new one in time."""

    async def run() -> int:
        settings = with_token(lambda: issuer.token(seconds=2))
        async with Producer(bootstrap, **settings) as producer, Consumer(bootstrap, **settings) as consumer:
            await producer.send("long", b"0")
            await consumer.assign({("long", 0): "earliest"})
            end, read = trio.current_time() + 5, 0
            while trio.current_time() < end:
                await producer.send("long", b"1")
                await anext(consumer)
                read += 1
                await trio.sleep(0.02)
            return read

    assert trio.run(run) > 0


def test_librdkafka(bootstrap: str, issuer: Issuer) -> None:
    common = {"bootstrap.servers": bootstrap, "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER"}
    own = {"oauth_cb": lambda _: (issuer.token(), 2e9)}
    asking = {
        "sasl.oauthbearer.method": "oidc",
        "sasl.oauthbearer.token.endpoint.url": f"{issuer.address}/token",
        "sasl.oauthbearer.client.id": "billing",
        "sasl.oauthbearer.client.secret": "s3cret",
    }
    for more in (own, asking):
        producer = confluent_kafka.Producer({**common, **more})
        producer.produce("t", b"1")
        assert producer.flush(SECONDS) == 0


def test_kafka_python(bootstrap: str, issuer: Issuer) -> None:
    class Provider(kafka.net.sasl.oauth.AbstractTokenProvider):  # type: ignore[misc]  # it has no types
        def token(self) -> str:
            return issuer.token()

    producer = kafka.KafkaProducer(
        bootstrap_servers=bootstrap,
        security_protocol="SASL_PLAINTEXT",
        sasl_mechanism="OAUTHBEARER",
        sasl_oauth_token_provider=Provider(),
    )
    assert producer.send("t", b"1").get(SECONDS).offset >= 0
    producer.close()


def test_aiokafka(bootstrap: str, issuer: Issuer) -> None:
    class Provider(aiokafka.abc.AbstractTokenProvider):  # type: ignore[misc]  # it has no types
        async def token(self) -> str:
            return issuer.token()

    async def run() -> int:
        producer = aiokafka.AIOKafkaProducer(
            bootstrap_servers=bootstrap,
            security_protocol="SASL_PLAINTEXT",
            sasl_mechanism="OAUTHBEARER",
            sasl_oauth_token_provider=Provider(),
        )
        async with producer:
            return int((await producer.send_and_wait("t", b"1")).offset)

    assert asyncio.run(run()) >= 0
