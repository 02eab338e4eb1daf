"""Security in Kafka's properties files, as the clients' settings."""

from __future__ import annotations

from pathlib import Path

import pytest

from barnabas.cli.connection.access import Asked, resolve
from barnabas.cli.failures import UsageError
from barnabas.client.errors import ConfigurationError
from barnabas.client.properties.security import security_settings
from barnabas.client.security import security_of
from tests.support.cli.command_harness import FakeAdmin, Run

PROPERTIES = r"""
bootstrap.servers=secure:9093
security.protocol=SASL_SSL
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
  username="alice" \
  password="a \\"secret\\" word;";
ssl.truststore.type=PEM
ssl.truststore.location=/etc/ca.pem
ssl.keystore.type=PEM
ssl.keystore.location=/etc/me.pem
ssl.key.password=key
ssl.endpoint.identification.algorithm=
ssl.enabled.protocols=TLSv1.3
acks=all
"""
SETTINGS = {
    "security_protocol": "SASL_SSL",
    "sasl_mechanism": "SCRAM-SHA-512",
    "sasl_username": "alice",
    "sasl_password": 'a "secret" word;',
    "ssl_cafile": "/etc/ca.pem",
    "ssl_certfile": "/etc/me.pem",
    "ssl_key_password": "key",
    "ssl_check_hostname": False,
    "ssl_enabled_protocols": "TLSv1.3",
}


@pytest.fixture
def file(tmp_path: Path) -> Path:
    file = tmp_path / "client.properties"
    file.write_text(PROPERTIES)
    return file


def test_each_property_becomes_a_setting(file: Path) -> None:
    assert resolve(Asked(command_config=file), {"HOME": str(file.parent)}).security == SETTINGS


def test_stores_and_text(tmp_path: Path) -> None:
    file = tmp_path / "p"
    file.write_text(
        "ssl.truststore.location=t.p12\nssl.truststore.password=one\nssl.keystore.certificate.chain=-----BEGIN a\n"
        "ssl.keystore.key=-----BEGIN b\nssl.keystore.password=two\n"
    )
    assert resolve(Asked(command_config=file), {"HOME": str(tmp_path)}).security == {
        "ssl_cafile": "t.p12",
        "ssl_ca_password": "one",
        "ssl_certfile": "-----BEGIN a",
        "ssl_keyfile": "-----BEGIN b",
        "ssl_key_password": "two",
    }


def test_commands_open_their_clients_with_them(run: Run, admin: FakeAdmin, file: Path) -> None:
    run("topic", "list", "--command-config", str(file))
    assert admin.opened_with[0] == "secure:9093"
    assert SETTINGS.items() <= admin.opened_with[1].items()


@pytest.mark.parametrize(
    ("value", "username", "password"),
    [
        ('PlainLoginModule required username="a" password="b";', "a", "b"),
        ("x.y.PlainLoginModule required username=a password='b c' ;", "a", "b c"),
        ('ScramLoginModule required password="" username="a" tokenauth="false";', "a", ""),
    ],
)
def test_the_login_line_in_its_forms(tmp_path: Path, value: str, username: str, password: str) -> None:
    file = tmp_path / "p"
    file.write_text(f"sasl.jaas.config={value}")
    found = resolve(Asked(command_config=file), {"HOME": str(tmp_path)}).security
    assert (found["sasl_username"], found["sasl_password"]) == (username, password)


@pytest.mark.parametrize(
    ("line", "complaint"),
    [
        ("sasl.jaas.config=KerberosLoginModule required;", "no others"),
        ('sasl.jaas.config=PlainLoginModule required username="a";', "it has no username or no password"),
        ("ssl.endpoint.identification.algorithm=ldap", "neither https nor empty"),
        ("ssl.keystore.fingerprint=x", "is not a setting that this client supports"),
    ],
)
def test_what_cannot_be_followed_is_refused(tmp_path: Path, line: str, complaint: str) -> None:
    file = tmp_path / "p"
    file.write_text(line)
    with pytest.raises(UsageError, match=complaint):
        resolve(Asked(command_config=file), {"HOME": str(tmp_path)})


def bearer_message(more):
    settings = security_settings(
        Path("f"), {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER", **more}
    )
    return security_of({**settings, "sasl_oauthbearer_token": str}).credentials.conversation("", "abc").first()


@pytest.mark.parametrize(
    "more",
    [
        {"sasl.jaas.config": "OAuthBearerLoginModule required extension_cluster='lkc-1' extension_pool='a=b';"},
        {"sasl.oauthbearer.extensions": "cluster=lkc-1, pool=a=b"},
    ],
)
def test_extensions_are_sent_with_the_token(more):
    assert bearer_message(more) == b"n,,\x01auth=Bearer abc\x01cluster=lkc-1\x01pool=a=b\x01\x01"


@pytest.mark.parametrize("text", ["auth=x", "a_b=x", "a", "a=\x01b=c"])
def test_extensions_that_cannot_be_sent(text):
    with pytest.raises(ConfigurationError, match="sasl_oauthbearer_extensions"):
        bearer_message({"sasl.oauthbearer.extensions": text})
