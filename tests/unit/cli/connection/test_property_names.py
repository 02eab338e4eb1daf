"""A misspelt name in a client's properties file never goes unnoticed, and real files stay quiet."""

import pytest

from barnabas.cli.connection.access import read_client_properties
from barnabas.cli.failures import UsageError


def read(tmp_path, text):
    (tmp_path / "p").write_text(text, "utf-8")
    return read_client_properties(tmp_path / "p")


@pytest.mark.parametrize(
    ("line", "meant"),
    [
        *(
            (f"{name}=SASL_SSL", "security.protocol")
            for name in (
                *("security_protocol", "Security.Protocol", "SECURITY_PROTOCOL", "securityProtocol", "protocol"),
                *("secuirty.protocol", "security-protocol", "security.protocl", "\u200bsecurity.protocol", "sec.proto"),
                *("KAFKA_SECURITY_PROTOCOL", "spring.kafka.security.protocol", '"security.protocol"'),
            )
        ),
        *(
            (f"{name}=a:1", "bootstrap.servers")
            for name in (
                *("bootstrap.server", "bootstrap-server", "boostrap.servers", "bootstrap_servers", "bootstrap"),
                *("broker-list", "kafka.bootstrap.servers", "bootstrap.controllers", "zookeeper.connect"),
            )
        ),
        ("bootstrap.servers=SASL_SSL://a:1", "security.protocol"),
        ("security.protocol=PLAINTEXT\nsecurity_protocol=SSL", "security.protocol"),
        ("sasl_mechanism=PLAIN", "sasl.mechanism"),
        ("ssl_truststore_location=a", "ssl.truststore.location"),
        ("schema.registry.uri=https://a", "schema.registry.url"),
    ],
)
def test_a_typo_is_refused(tmp_path, line, meant):
    with pytest.raises(UsageError, match=meant):
        read(tmp_path, line)


@pytest.mark.parametrize("name", ["kafka.hosts", "spring.kafka.consumer.bootstrap-servers", "use_tls"])
def test_other_names_get_a_warning_if_the_file_leaves_the_connection_open(tmp_path, capsys, name):
    read(tmp_path, f"{name}=a")
    assert name in capsys.readouterr().err
    read(tmp_path, f"{name}=a\nbootstrap.servers=a:1\nsecurity.protocol=SSL")
    assert not capsys.readouterr().err


def test_a_file_for_java(tmp_path, capsys):
    names = (
        "acks group.protocol group.id client.dns.lookup key.serializer session.timeout.ms metadata.max.age.ms "
        "basic.auth.credentials.source schema.registry.basic.auth.user.info schema.registry.ssl.truststore.location "
        "bootstrap.resolve.timeout.ms broker.address.ttl group.protocol.type sasl.login.refresh.window.factor"
    )
    assert read(tmp_path, "".join(f"{name}=a\n" for name in names.split())).bootstrap is None
    assert not capsys.readouterr().err


def test_a_file_for_librdkafka(tmp_path, capsys):
    found = read(
        tmp_path,
        "metadata.broker.list=a:1\nsecurity.protocol=sasl_ssl\nsasl.mechanisms=PLAIN\nsasl.username=u\nsasl.password=p\n"
        "ssl.ca.location=ca\nssl.certificate.location=me\nssl.key.location=key\n"
        "ssl.endpoint.identification.algorithm=none\nqueue.buffering.max.ms=5\n",
    )
    assert (found.bootstrap, capsys.readouterr().err) == ("a:1", "")
    assert found.security == {
        "security_protocol": "SASL_SSL",
        "sasl_mechanism": "PLAIN",
        "sasl_username": "u",
        "sasl_password": "p",
        "ssl_cafile": "ca",
        "ssl_certfile": "me",
        "ssl_keyfile": "key",
        "ssl_check_hostname": False,
    }
