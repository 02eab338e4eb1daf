"""Java's clients at listeners with TLS and logins, with the files that users of Apache Kafka have."""

from __future__ import annotations

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from barnabas.client.authentication.token_endpoint import ALLOWED
from barnabas.client.blocking import clients
from barnabas.local.secure.access import ClientAccess
from barnabas.server.authentication.login import Login
from barnabas.testing import embedded
from tests.support.kafka import apache_kafka
from tests.support.security import kerberos
from tests.support.security.token_issuer import AUDIENCE, ISSUER, Issuer, running_issuer

pytestmark = pytest.mark.cluster

SECONDS = 180.0
JAAS = 'PlainLoginModule required username="node" password="n" user_node="n";'
BEARER = """
security.protocol=SASL_PLAINTEXT
sasl.mechanism=OAUTHBEARER
sasl.login.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler
sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;
sasl.oauthbearer.token.endpoint.url={address}/token
sasl.oauthbearer.client.credentials.client.id=billing
sasl.oauthbearer.client.credentials.client.secret={secret}
"""


@pytest.fixture(scope="module", autouse=True)
def java() -> None:
    if (lacking := apache_kafka.missing()) is not None:
        pytest.skip(lacking)


def create_topic(bootstrap: str, file: Path, name: str, *jvm: str) -> subprocess.CompletedProcess[str]:
    arguments = ["--bootstrap-server", bootstrap, "--command-config", str(file), "--create", "--topic", name]
    command = apache_kafka.java("org.apache.kafka.tools.TopicCommand", *arguments, jvm=(*apache_kafka.BRIEF_JVM, *jvm))
    return subprocess.run(command, capture_output=True, text=True, timeout=SECONDS, check=False)


@pytest.fixture(scope="module")
def secure() -> Iterator[ClientAccess]:
    settings = {"delegation.token.secret.key": "tests", "listener.name.sasl_ssl.connections.max.reauth.ms": "3000"}
    with embedded(secure=True, settings=settings) as access:
        yield access


def test_the_file_that_secure_clusters_write(secure: ClientAccess, tmp_path: Path) -> None:
    file = tmp_path / "client.properties"
    file.write_text(secure.properties)
    ended = create_topic(secure.bootstrap, file, "t")
    assert (ended.returncode, "Created topic t." in ended.stdout) == (0, True), ended.stderr


def test_a_login_is_renewed_on_the_same_connection(
    secure: ClientAccess, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Each login counts for three seconds (KIP-368), and the producer works for fifteen."""
    logins: list[str] = []
    choose = Login.choose
    monkeypatch.setattr(Login, "choose", lambda *given, bare: logins.append("") or choose(*given, bare=bare))
    file = tmp_path / "client.properties"
    file.write_text(secure.properties)
    load = [
        "--topic",
        "long",
        "--num-records",
        "150",
        "--record-size",
        "10",
        "--throughput",
        "10",
        "--bootstrap-server",
    ]
    arguments = [*load, secure.bootstrap, "--command-config", str(file)]
    command = apache_kafka.java("org.apache.kafka.tools.ProducerPerformance", *arguments)
    ended = subprocess.run(command, capture_output=True, text=True, timeout=SECONDS, check=False)
    assert (ended.returncode, "150 records sent" in ended.stdout) == (0, True), ended.stderr
    assert "disconnected" not in ended.stderr
    assert len(logins) >= 3


def test_a_wrong_password(secure: ClientAccess, tmp_path: Path) -> None:
    file = tmp_path / "client.properties"
    file.write_text(secure.properties.replace(secure.password, "wrong"))
    ended = create_topic(secure.bootstrap, file, "u")
    assert ended.returncode == 1
    assert "invalid credentials with SASL mechanism SCRAM-SHA-512" in ended.stdout + ended.stderr


def test_a_delegation_token(secure: ClientAccess, tmp_path: Path) -> None:
    file = tmp_path / "client.properties"
    file.write_text(secure.properties)
    arguments = [
        "--bootstrap-server",
        secure.bootstrap,
        "--command-config",
        str(file),
        "--create",
        "--max-life-time-period",
    ]
    command = apache_kafka.java("org.apache.kafka.tools.DelegationTokenCommand", *arguments, "-1")
    made = subprocess.run(command, capture_output=True, text=True, timeout=SECONDS, check=False)
    assert made.returncode == 0, made.stderr
    with clients.Admin(secure.bootstrap, **secure.barnabas) as admin:
        [token] = admin.call(lambda admin: admin.describe_delegation_tokens())
    assert token.password in made.stdout
    text = secure.properties.replace('username="admin"', f'tokenauth="true" username="{token.id}"')
    file.write_text(text.replace(secure.password, token.password))
    ended = create_topic(secure.bootstrap, file, "by-token")
    assert (ended.returncode, "Created topic by-token." in ended.stdout) == (0, True), ended.stderr


def test_a_ticket(tmp_path: Path) -> None:
    if (lacking := kerberos.missing()) is not None:
        pytest.skip(lacking)
    with kerberos.running_kerberos(tmp_path) as realm:
        node, alice = realm.keytab("kafka/127.0.0.1", "kafka/localhost"), realm.keytab("alice")
        module = "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true"
        settings = {
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT",
            "sasl.enabled.mechanisms": "GSSAPI",
            "sasl.mechanism.inter.broker.protocol": "GSSAPI",
            "listener.name.plaintext.gssapi.sasl.jaas.config": f'{module} keyTab="{node}" principal="kafka/localhost";',
        }
        file = tmp_path / "client.properties"
        file.write_text(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=GSSAPI\nsasl.kerberos.service.name=kafka\n"
            f'sasl.jaas.config={module} keyTab="{alice}" principal="alice@{kerberos.REALM}";\n'
        )
        with embedded(settings=settings) as bootstrap:
            ended = create_topic(bootstrap, file, "t", f"-Djava.security.krb5.conf={tmp_path}/krb5.conf")
    assert (ended.returncode, "Created topic t." in ended.stdout) == (0, True), ended.stderr


@pytest.fixture(scope="module")
def issuer() -> Iterator[Issuer]:
    with running_issuer() as found:
        yield found


@pytest.fixture(scope="module")
def with_tokens(issuer: Issuer) -> Iterator[str]:
    settings = {
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms": "OAUTHBEARER,PLAIN",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "listener.name.plaintext.plain.sasl.jaas.config": JAAS,
        "sasl.oauthbearer.jwks.endpoint.url": f"{issuer.address}/keys",
        "sasl.oauthbearer.expected.issuer": ISSUER,
        "sasl.oauthbearer.expected.audience": AUDIENCE,
    }
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("KAFKA_OPTS", f"-D{ALLOWED}={issuer.address}/keys")
        with embedded(settings=settings) as bootstrap:
            yield bootstrap


def test_a_token(with_tokens: str, issuer: Issuer, tmp_path: Path) -> None:
    file = tmp_path / "client.properties"
    file.write_text(BEARER.format(address=issuer.address, secret=issuer.secrets["billing"]))
    ended = create_topic(with_tokens, file, "t", f"-D{ALLOWED}={issuer.address}/token")
    assert (ended.returncode, "Created topic t." in ended.stdout) == (0, True), ended.stderr


def test_a_token_that_has_ended(
    with_tokens: str, issuer: Issuer, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(issuer, "seconds", -60.0)
    file = tmp_path / "client.properties"
    file.write_text(BEARER.format(address=issuer.address, secret=issuer.secrets["billing"]))
    ended = create_topic(with_tokens, file, "u", f"-D{ALLOWED}={issuer.address}/token")
    assert (ended.returncode, "invalid_token" in ended.stdout + ended.stderr) == (1, True), ended.stderr
