"""JAAS text and files. tests/interop/test_jaas_as_in_java.py compares many more forms with Java."""

from pathlib import Path

import pytest

from barnabas.client.authentication.jaas import parse_jaas
from barnabas.client.authentication.jaas_file import JAAS_FILE
from barnabas.client.authentication.kafka_opts import system_property
from barnabas.client.errors import ConfigurationError
from barnabas.client.properties.security import security_settings
from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.server.authentication.jaas_settings import find_jaas
from barnabas.server.listeners.node_connections import network_to

FILE = """
// from Kafka's guide
KafkaServer {
    org.apache.kafka.common.security.plain.PlainLoginModule required
    username="admin" password="${secret}" /* the users */ user_alice="a";
    org.apache.kafka.common.security.scram.ScramLoginModule required username="scram" password="s";
};
inner.KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required user_bob="b"; };
KafkaClient { org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="a"; };
Client { org.apache.zookeeper.server.auth.DigestLoginModule required username="zk" password="z"; };
"""


@pytest.mark.parametrize(
    ("text", "options"),
    [
        ('REQUIRED a="1"b="2";', {"a": "1", "b": "2"}),
        ('"Required" "user_a b@c"=\'x\' ;', {"user_a b@c": "x"}),
        ('required // a="1"\n /* b="2" */ c = "//;" ; / d', {"c": "//;"}),
        (r'required a="\t\101\477\q\\\"" a$=größe-1.x;', {"a": "\tA'7q\\\"", "a$": "größe-1.x"}),
        ("required a=1 user_a@b=/etc/x c=a=b;", {"a": "1", "user_a@b": "/etc/x", "c": "a=b"}),
        ("required a = 1 b= /x;", {"a": "1", "b": "/x"}),
    ],
)
def test_forms(text, options):
    assert parse_jaas(f"x.PlainLoginModule {text}") == ("PlainLoginModule", options)


@pytest.mark.parametrize(
    "text", ['required a="hunter2"', "hunter2;", "required hunter2;", "required; PlainLoginModule required a=hunter2;"]
)
def test_mistakes_do_not_quote_the_text(text):
    with pytest.raises(ValueError, match="expected") as refused:
        parse_jaas(f"PlainLoginModule {text}")
    assert "hunter2" not in str(refused.value)


def test_modules_that_java_is_told_to_refuse(monkeypatch):
    monkeypatch.setenv("KAFKA_OPTS", "-Dorg.apache.kafka.disallowed.login.modules=x.PlainLoginModule")
    assert parse_jaas("x.ScramLoginModule required;")
    with pytest.raises(ValueError, match="does not allow the PlainLoginModule"):
        parse_jaas("x.PlainLoginModule required;")


def test_variables_with_system_properties():
    environment = {"JAVA_TOOL_OPTIONS": '-Da="x y" -Db=1', "KAFKA_OPTS": "-Db=2 -Dc=2", "EXTRA_ARGS": "-Dc=3"}
    assert [system_property(name, environment) for name in "abcd"] == ["x y", "2", "3", None]


@pytest.fixture(params=["", "=", "file:", "file://"])
def file(request, tmp_path, monkeypatch):
    (tmp_path / "jaas.conf").write_text(FILE)
    monkeypatch.setenv("KAFKA_OPTS", f"-D{JAAS_FILE}={request.param}{tmp_path}/jaas.conf -Dsecret=s3")
    return tmp_path / "jaas.conf"


def test_a_node_takes_the_nearest_options(file):
    settings = Settings.of(
        {
            "listener.name.own.plain.sasl.jaas.config": 'PlainLoginModule required user_carol="c";',
            "sasl.jaas.config": 'PlainLoginModule required user_dave="d";',
            "listener.security.protocol.map": "OUTER:SASL_PLAINTEXT",
            "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-256",
        }
    )
    found = [find_jaas(settings, listener, "PLAIN").options for listener in ("OWN", "INNER", "OUTER")]
    assert found == [{"user_carol": "c"}, {"user_bob": "b"}, {"username": "admin", "password": "s3", "user_alice": "a"}]
    assert network_to("OUTER", settings, None).credentials.username == "scram"
    assert find_jaas(settings, "OUTER", "GSSAPI") is None


def test_a_client_takes_its_section_unless_it_has_a_login(file):
    properties = {"security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-256"}
    assert security_settings(Path("p"), properties)["sasl_username"] == "alice"
    own = {"sasl.jaas.config": "ScramLoginModule required username=b password=c;"}
    assert security_settings(Path("p"), properties | own)["sasl_username"] == "b"
    assert security_settings(Path("p"), {"security.protocol": "SSL"}) == {"security_protocol": "SSL"}
    with pytest.raises(ConfigurationError, match="section KafkaClient: it has no Krb5LoginModule"):
        security_settings(Path("p"), {"security.protocol": "SASL_SSL"})


@pytest.mark.parametrize(
    ("text", "complaint"),
    [
        (None, "No such file"),
        ("KafkaServer {\n PlainLoginModule required a=1; };", "a value in double quotes in line 2"),
        ("KafkaServer { PlainLoginModule required; }", "expected ; at the end"),
        ("KafkaServer { a.LdapLoginModule required; PlainLoginModule required; };", "LdapLoginModule"),
        ('KafkaServer { PlainLoginModule required a="${unset}"; };', "system property that is not set"),
    ],
)
def test_a_file_that_cannot_be_followed(tmp_path, monkeypatch, text, complaint):
    if text is not None:
        (tmp_path / "jaas.conf").write_text(text)
    monkeypatch.setenv("KAFKA_OPTS", f"-D{JAAS_FILE}={tmp_path}/jaas.conf")
    with pytest.raises(SettingsError, match=f"jaas.conf.*{complaint}"):
        find_jaas(Settings.of({}), "OUTER", "PLAIN")
