"""franz-go logs in with every mechanism that it has. Java's clients do so in test_secure_clients.py, Python's in
tests/cluster.
"""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from barnabas.client.authentication.token_endpoint import ALLOWED
from barnabas.local.secure.access import ClientAccess
from barnabas.testing import embedded
from tests.interop.clients import builds
from tests.interop.clients.client import Record, Refused, running
from tests.interop.clients.kinds import KINDS
from tests.support.security.token_issuer import AUDIENCE, ISSUER, Issuer, running_issuer

pytestmark = pytest.mark.cluster

[FRANZ] = [kind for kind in KINDS if kind.name == "franz-go"]
JAAS = 'PlainLoginModule required user_admin="plain";'


@pytest.fixture(scope="module")
def issuer() -> Iterator[Issuer]:
    with running_issuer() as found:
        yield found


@pytest.fixture(scope="module")
def access(issuer: Issuer) -> Iterator[ClientAccess]:
    if (missing := builds.missing(FRANZ.language)) is not None:
        pytest.skip(missing)
    settings = {
        "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
        "listener.name.sasl_ssl.plain.sasl.jaas.config": JAAS,
        "sasl.oauthbearer.jwks.endpoint.url": f"{issuer.address}/keys",
        "sasl.oauthbearer.expected.issuer": ISSUER,
        "sasl.oauthbearer.expected.audience": AUDIENCE,
    }
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("KAFKA_OPTS", f"-D{ALLOWED}={issuer.address}/keys")
        with embedded(secure=True, settings=settings) as found:
            yield found


@pytest.mark.parametrize("mechanism", ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"])
def test_franz_go(access: ClientAccess, issuer: Issuer, monkeypatch: pytest.MonkeyPatch, mechanism: str) -> None:
    passwords = {"PLAIN": "plain", "OAUTHBEARER": issuer.token("admin")}
    monkeypatch.setenv("CLIENT_AUTHORITY", str(access.authority))
    monkeypatch.setenv("CLIENT_MECHANISM", mechanism)
    monkeypatch.setenv("CLIENT_USER", access.username)
    monkeypatch.setenv("CLIENT_PASSWORD", passwords.get(mechanism, access.password))
    topic = f"by-{mechanism}"
    with running(FRANZ, access.bootstrap) as client:
        client.create(topic, replicas=1)
        sent = client.produce(topic, [Record("k", "v", "h")], codec="none", acks="all", idempotent=True)
        assert sent == [0]
        assert [record.value for record in client.fetch(topic, 1)] == ["v"]


def test_franz_go_with_a_wrong_password(access: ClientAccess, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("CLIENT_AUTHORITY", str(access.authority))
    monkeypatch.setenv("CLIENT_MECHANISM", "SCRAM-SHA-512")
    monkeypatch.setenv("CLIENT_USER", access.username)
    monkeypatch.setenv("CLIENT_PASSWORD", "wrong")
    with running(FRANZ, access.bootstrap) as client, pytest.raises(Refused, match="SASL_AUTHENTICATION_FAILED"):
        client.create("t", replicas=1)
