"""Each setting of a server takes effect or is refused."""

from __future__ import annotations

import pytest

from barnabas.runtime.settings.settings import SettingsError
from barnabas.sql.properties import read_settings

SASL = {
    "security.protocol": "SASL_PLAINTEXT",
    "sasl.mechanism": "PLAIN",
    "sasl.jaas.config": 'org.apache.kafka.common.security.plain.PlainLoginModule required username="u" password="p";',
}


def test_a_server_is_on_loopback_unless_it_has_a_login_or_is_told():
    assert (read_settings({}).rest.listener.host, read_settings({}).rest.listener.port) == ("127.0.0.1", 8088)
    for more in ({"barnabas.http.allow.anonymous": "true"}, {"authentication.method": "BASIC", **SASL}):
        assert read_settings({"listeners": "http://0.0.0.0:8088", **more}).rest.listener.host == "0.0.0.0"


def test_each_part_gets_its_settings():
    settings = read_settings(
        {
            **SASL,
            "ksql.streams.bootstrap.servers": "127.0.0.1:1",
            "ksql.schema.registry.url": "http://127.0.0.1:2",
            "ksql.schema.registry.basic.auth.credentials.source": "SASL_INHERIT",
            "ksql.connect.url": "http://127.0.0.1:3",
            "ksql.heartbeat.enable": "true",
            "ksql.idle.connection.timeout.seconds": "7",
            "compression.type": "snappy",
        }
    )
    connections = settings.engine.connections
    assert (connections.bootstrap, connections.connect["url"]) == ("127.0.0.1:1", "http://127.0.0.1:3")
    assert connections.registry == {"url": "http://127.0.0.1:2", "basic_auth_user_info": "u:p"}
    assert settings.engine.properties["ksql.streams.producer.compression.type"] == "snappy"
    assert settings.rest.listener.idle_seconds == 7


@pytest.mark.parametrize(
    ("name", "value", "words"),
    [
        ("listeners", "http://0.0.0.0:8088", "without authentication"),
        ("listeners", "http://a:1,http://b:2", "is not one address"),
        ("authentication.method", "BASIC", "needs security.protocol=SASL_SSL"),
        ("authentication.method", "BEARER", "none of NONE, BASIC"),
        ("authentication.realm", 'a"b', "no quotes"),
        ("authentication.roles", "admin", "Kafka's ACLs"),
        ("barnabas.http.users.file", "/nothing/here", "No such file"),
        ("ksql.servce.id", "x", "did you mean ksql.service.id?"),
        ("ksql.max.concurrent.push.queries", "many", "must be a whole number"),
        ("ksql.heartbeat.enable", "false", "can only be true"),
        ("ksql.schema.registry.basic.auth.user.info", "a:b", "needs ksql.schema.registry.url"),
        ("ksql.connect.url", "nowhere", "looks like http://"),
        ("listeners.https.ssl.keystore.type", "PEM", "must then begin with https://"),
        ("ssl.nonsense", "1", "ssl.nonsense"),
        ("barnabas.log.nonsense", "1", "barnabas.log.nonsense"),
    ],
)
def test_a_wrong_setting_is_refused(name, value, words):
    with pytest.raises(SettingsError) as raised:
        read_settings({name: value})
    assert words in str(raised.value)
