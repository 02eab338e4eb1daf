"""Wrong passwords and expired tokens: each client hears why it is refused.

Java's is in test_secure_clients.py. aiokafka and kafka-python only raise that the connection closes.
"""

from __future__ import annotations

import dataclasses
import time
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from confluent_kafka import KafkaError, Producer

from barnabas.client.authentication.token_endpoint import ALLOWED
from barnabas.local.secure.access import ClientAccess
from barnabas.testing import embedded
from tests.interop.clients import builds
from tests.interop.clients.client import Refused, running
from tests.interop.clients.kinds import KINDS
from tests.support.security.token_issuer import AUDIENCE, ISSUER, Issuer, running_issuer
from tests.support.waiting import eventually

pytestmark = pytest.mark.cluster

[FRANZ] = [kind for kind in KINDS if kind.name == "franz-go"]


@pytest.fixture(scope="module")
def issuer() -> Iterator[Issuer]:
    with running_issuer() as found:
        yield found


@pytest.fixture(scope="module")
def access(issuer: Issuer) -> Iterator[ClientAccess]:
    settings = {
        "sasl.enabled.mechanisms": "SCRAM-SHA-512,OAUTHBEARER",
        "sasl.oauthbearer.jwks.endpoint.url": f"{issuer.address}/keys",
        "sasl.oauthbearer.expected.issuer": ISSUER,
        "sasl.oauthbearer.expected.audience": AUDIENCE,
    }
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("KAFKA_OPTS", f"-D{ALLOWED}={issuer.address}/keys")
        with embedded(secure=True, settings=settings) as found:
            yield found


def of_librdkafka(access: ClientAccess, token: str | None) -> str:
    errors: list[KafkaError] = []
    settings: dict[str, Any] = {**access.confluent_kafka, "error_cb": errors.append, "log_level": 0}
    if token is not None:
        del settings["sasl.username"], settings["sasl.password"]
        settings |= {"sasl.mechanism": "OAUTHBEARER", "oauth_cb": lambda _: (token, time.time() + 600)}
    producer = Producer(settings)

    def is_refused() -> bool:
        producer.poll(0.1)
        return any(error.code() == KafkaError._AUTHENTICATION for error in errors)

    eventually(is_refused)
    return str(errors)


def of_franz_go(access: ClientAccess, token: str | None) -> str:
    if (missing := builds.missing(FRANZ.language)) is not None:
        pytest.skip(missing)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("CLIENT_AUTHORITY", str(access.authority))
        patch.setenv("CLIENT_MECHANISM", "SCRAM-SHA-512" if token is None else "OAUTHBEARER")
        patch.setenv("CLIENT_USER", access.username)
        patch.setenv("CLIENT_PASSWORD", access.password if token is None else token)
        with running(FRANZ, access.bootstrap) as client, pytest.raises(Refused) as refused:
            client.create("t", replicas=1)
    return str(refused.value)


CLIENTS = [of_librdkafka, of_franz_go]
Refusal = Callable[[ClientAccess, str | None], str]


@pytest.mark.parametrize("wrong", ["password", "token"])
@pytest.mark.parametrize("refusal", CLIENTS)
def test_refusals(access: ClientAccess, issuer: Issuer, refusal: Refusal, wrong: str) -> None:
    if wrong == "password":
        said = refusal(dataclasses.replace(access, password="wrong"), None)
    else:
        said = refusal(access, issuer.token("admin", seconds=-600))
    assert "authentication" in said.lower()
