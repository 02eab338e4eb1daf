"""Certificates that have ended, those of brokers and those of clients, with clients of other languages.

librdkafka, aiokafka, kafka-python and our own client meet them in tests/cluster.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from barnabas.testing import embedded
from tests.interop.clients import builds
from tests.interop.clients.client import Refused, running
from tests.interop.clients.kinds import KINDS
from tests.support.security.tls_cluster import certificate, encrypted

pytestmark = pytest.mark.cluster

PROGRAMS = [kind for kind in KINDS if kind.name in ("java", "franz-go")]
ENDED = datetime.now(UTC) - timedelta(days=1)
REFUSAL = r"SslAuthenticationException|certificate"
PROPERTIES = """
security.protocol=SSL
ssl.truststore.type=PEM
ssl.truststore.location={authority}
ssl.keystore.type=PEM
ssl.keystore.location={own}
"""


@contextmanager
def broker(directory: Path, *, not_after: datetime | None = None) -> Iterator[str]:
    """Wants certificates of clients. Its own one ends at this time."""
    settings = encrypted(directory) | {"listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:SSL"}
    certificate(directory, "node", "node", not_after=not_after)
    with embedded(settings=settings) as bootstrap:
        yield bootstrap


@pytest.fixture
def program(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Callable[..., None]:
    """Lets a client create a topic with the certificate in `client.pem`."""
    kind = request.param
    if (missing := builds.missing(kind.language)) is not None:
        pytest.skip(missing)
    authority, own, file = (tmp_path / name for name in ("authority.pem", "client.pem", "client.properties"))
    file.write_text(PROPERTIES.format(authority=authority, own=own))
    monkeypatch.setenv("CLIENT_PROPERTIES", str(file))
    monkeypatch.setenv("CLIENT_AUTHORITY", str(authority))
    monkeypatch.setenv("CLIENT_CERTIFICATE", str(own))

    def create(bootstrap: str, topic: str) -> None:
        with running(kind, bootstrap) as client:
            client.create(topic, replicas=1)

    return create


@pytest.mark.turns("program")
@pytest.mark.parametrize("program", PROGRAMS, indirect=True, ids=str)
def test_a_client_whose_certificate_has_ended(program: Callable[..., None], tmp_path: Path) -> None:
    with broker(tmp_path) as bootstrap:
        certificate(tmp_path, "client")
        program(bootstrap, "before")
        certificate(tmp_path, "client", not_after=ENDED)
        with pytest.raises(Refused, match=REFUSAL):
            program(bootstrap, "after")


@pytest.mark.parametrize("program", PROGRAMS, indirect=True, ids=str)
def test_a_broker_whose_certificate_has_ended(program: Callable[..., None], tmp_path: Path) -> None:
    certificate(tmp_path, "client")
    with broker(tmp_path, not_after=ENDED) as bootstrap, pytest.raises(Refused, match=REFUSAL):
        program(bootstrap, "t")
