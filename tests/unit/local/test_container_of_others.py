"""Environments that were written for Bitnami's image, or for a broker with ZooKeeper."""

from __future__ import annotations

import re

import pytest

from barnabas.local.container.defaults import defaults, settings_file
from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.server.settings.roles import parts_of
from barnabas.server.startup.node_checks import check_node

BITNAMI = {
    "KAFKA_CFG_NODE_ID": "4",
    "KAFKA_CFG_PROCESS_ROLES": "controller,broker",
    "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS": "4@localhost:9093",
    "KAFKA_CFG_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
    "KAFKA_CFG_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:9092",
}
STORES = {"KAFKA_CFG_SSL_KEYSTORE_LOCATION": "/k.jks", "KAFKA_CFG_SSL_TRUSTSTORE_LOCATION": "/t.jks"}


def completed(variables, file=None):
    settings = Settings.load(file, environment=variables, with_kafka_variables=True)
    return settings.changed(dict(pair.split("=", 1) for pair in defaults(settings, variables)))


def checked(variables):
    whole = completed(variables)
    assert parts_of(whole).keys() == {"broker", "controller"}
    for role, part in parts_of(whole).items():
        check_node(part, role)
    return whole


def speaking(protocol):
    return BITNAMI | {"KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP": f"CONTROLLER:PLAINTEXT,PLAINTEXT:{protocol}"}


def test_one_node_of_bitnami_needs_no_other():
    whole = checked(BITNAMI | {"KAFKA_KRAFT_CLUSTER_ID": "Hk3dhZ0TRvW2mbqUfvXAcg", "KAFKA_CFG_NUM_PARTITIONS": ""})
    assert not whole.is_set("offsets.topic.replication.factor")
    assert whole.str("barnabas.cluster.id") == "Hk3dhZ0TRvW2mbqUfvXAcg"


def test_a_file_for_another_image_keeps_its_defaults_and_its_cluster_id():
    variables = {name.replace("_CFG", ""): text for name, text in BITNAMI.items()}
    whole = completed(variables | {"KAFKA_CFG_NUM_PARTITIONS": "5", "KAFKA_KRAFT_CLUSTER_ID": "other"})
    assert (whole.int("num.partitions"), whole.int("offsets.topic.replication.factor")) == (5, 3)
    assert whole.peek("barnabas.cluster.id") != "other"


def test_a_tls_listener_asks_for_certificates_as_bitnamis_does():
    assert completed(speaking("SSL") | STORES).str("ssl.client.auth") == "required"
    assert completed(speaking("SSL") | STORES | {"KAFKA_TLS_CLIENT_AUTH": "none"}).str("ssl.client.auth") == "none"
    own = completed(speaking("SASL_SSL") | STORES | {"KAFKA_TLS_PLAINTEXT_CLIENT_AUTH": "required"})
    assert own.of_listener("PLAINTEXT", "ssl.client.auth") == "required"


@pytest.mark.parametrize("missing", STORES)
def test_bitnamis_stores_must_be_named(missing):
    with pytest.raises(SettingsError, match=f"{missing}=/bitnami/kafka/config/certs/"):
        completed(speaking("SSL") | {name: text for name, text in STORES.items() if name != missing})


def test_bitnamis_users_stop_a_node_that_would_need_them():
    users = {"KAFKA_CLIENT_USERS": "ann", "KAFKA_CLIENT_PASSWORDS": "hunter2"}
    with pytest.raises(SettingsError, match=r"KAFKA_CLIENT_USERS.*BARNABAS_FIRST_USERS=") as caught:
        completed(speaking("SASL_PLAINTEXT") | users)
    assert "hunter2" not in str(caught.value)
    checked(BITNAMI | users)


def test_bitnamis_settings_file_is_read(tmp_path):
    (file := tmp_path / "server.properties").touch()
    assert settings_file(BITNAMI, tmp_path / "absent", of_bitnami=[file]) == file
    assert settings_file({"KAFKA_PROCESS_ROLES": "broker"}, tmp_path / "absent", of_bitnami=[file]) is None


@pytest.mark.parametrize("prefix", ["KAFKA_", "KAFKA_CFG_"])
@pytest.mark.parametrize(
    "given",
    [
        {},
        {"BROKER_ID": "7", "ADVERTISED_LISTENERS": "PLAINTEXT://localhost:29093"},
        {
            "LISTENERS": "IN://:9092,OUT://:9093",
            "LISTENER_SECURITY_PROTOCOL_MAP": "IN:PLAINTEXT,OUT:PLAINTEXT",
            "INTER_BROKER_LISTENER_NAME": "IN",
        },
    ],
)
def test_the_lines_for_a_zookeeper_file_give_a_node(prefix, given):
    variables = {prefix + name: text for name, text in given.items()}
    with pytest.raises(SettingsError, match=f"^{prefix}ZOOKEEPER_CONNECT: .*ZooKeeper") as caught:
        completed(variables | {f"{prefix}ZOOKEEPER_CONNECT": "zookeeper:2181"})
    lines = dict(re.findall(rf"^  ({prefix}\w+)=(.*)", str(caught.value), re.M))
    whole = checked(variables | lines)
    assert whole.int("node.id") == int(given.get("BROKER_ID", 1))
    assert not whole.is_set("offsets.topic.replication.factor")


def test_a_properties_file_gets_its_lines_as_properties(tmp_path):
    (file := tmp_path / "server.properties").write_text("zookeeper.connect=zookeeper:2181\n")
    with pytest.raises(SettingsError, match=r"\n  process\.roles=broker,controller\n"):
        completed({}, file)


def test_an_invalid_address_is_reported_with_its_variable():
    with pytest.raises(SettingsError, match=r"^KAFKA_CFG_ADVERTISED_LISTENERS: "):
        completed(BITNAMI | {"KAFKA_CFG_ADVERTISED_LISTENERS": "PLAINTEXT://kafka"})
