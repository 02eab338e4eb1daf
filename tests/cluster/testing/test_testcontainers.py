"""Fixtures that were written for testcontainers' Kafka and Redpanda."""

import pytest

from barnabas.client import AuthenticationFailed
from barnabas.client.blocking import Admin, Producer
from barnabas.client.schemas.rest import SchemaRegistry
from barnabas.testing.container_settings import container_settings
from barnabas.testing.containers import KafkaContainer, RedpandaContainer
from barnabas.testing.errors import ClusterError
from barnabas.testing.ports import claimed

pytestmark = pytest.mark.cluster

CLUSTER_ID = "MkU3OEVBNTcwNTJENDM2Qk"
FROM_A_COMPOSE_FILE = {
    "KAFKA_BROKER_ID": 7,
    "KAFKA_ZOOKEEPER_CONNECT": "zookeeper:2181",
    "KAFKA_PROCESS_ROLES": "broker,controller",
    "KAFKA_LISTENERS": "PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092,CONTROLLER://0.0.0.0:9094",
    "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://kafka:9093",
    "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
    "KAFKA_INTER_BROKER_LISTENER_NAME": "BROKER",
    "KAFKA_CONTROLLER_QUORUM_VOTERS": "7@kafka:9094",
    "KAFKA_LOG_DIRS": "/var/lib/kafka/data",
    "KAFKA_CONFLUENT_SUPPORT_METRICS_ENABLE": False,
    "KAFKA_JMX_PORT": 9101,
    "KAFKA_HEAP_OPTS": "-Xmx1g",
    "KAFKA_AUTO_CREATE_TOPICS_ENABLE": True,
}


def test_a_container_with_the_usual_methods_and_variables(tmp_path):
    (tmp_path / "env").write_text('# three\nexport KAFKA_CFG_NUM_PARTITIONS="3" # each\n')
    with claimed(1, 0) as port:
        container = KafkaContainer("apache/kafka", env=FROM_A_COMPOSE_FILE).with_env_file(tmp_path / "env")
        container.with_bind_ports("9093/tcp", port).with_name("kafka").with_cluster_id(CLUSTER_ID).with_kraft()
        with pytest.raises(ClusterError, match="not started"):
            container.with_kwargs(mem_limit="1g").with_network_aliases("kafka").get_bootstrap_server()
        with container, Admin(f"127.0.0.1:{port}") as admin, Producer(container.get_bootstrap_server()) as producer:
            cluster = admin.describe_cluster()
            assert (cluster.cluster_id, [broker.node.id for broker in cluster.brokers]) == (CLUSTER_ID, [7])
            assert producer.send("orders", b"", partition=2).offset == 0
            container.get_wrapped_container().restart()
            assert producer.send("orders", b"", partition=2).offset == 1
            assert container.exec("kafka-topics --list --bootstrap-server kafka:9092") == (0, b"orders\n")
            with pytest.raises(ClusterError, match="Kafka's tools"):
                container.exec("ls /")
            assert (container.status, container.get_wrapped_container().name) == ("running", "kafka")


def test_a_container_with_passwords():
    login = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="only for tests";'
    container = KafkaContainer(listener_name="OUTSIDE", security_protocol="SASL_PLAINTEXT").with_envs(
        KAFKA_SASL_ENABLED_MECHANISMS="PLAIN", KAFKA_LISTENER_NAME_OUTSIDE_PLAIN_SASL_JAAS_CONFIG=login
    )
    alice = {"security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": "PLAIN", "sasl_username": "alice"}
    with container:
        with Admin(container.get_bootstrap_server(), sasl_password="only for tests", **alice) as admin:
            assert admin.list_topics() == []
        stranger = Admin(container.get_bootstrap_server(), sasl_password="wrong", **alice)
        with stranger, pytest.raises(AuthenticationFailed):
            stranger.list_topics()


def test_settings_find_the_files_of_a_volume():
    variables = {"KAFKA_SSL_KEYSTORE_LOCATION": "/etc/secrets/a.pem", "KAFKA_SSL_TRUSTSTORE_LOCATION": "/etc/secrets2"}
    settings = container_settings(variables, {"/etc/secrets": "/here"}, "SSL", "SSL", 0)
    assert settings.of_both == {"ssl.keystore.location": "/here/a.pem", "ssl.truststore.location": "/etc/secrets2"}


def test_redpanda_has_a_schema_registry():
    with RedpandaContainer() as redpanda:
        assert SchemaRegistry(redpanda.get_schema_registry_address()).blocking.subjects() == []
        assert redpanda.get_exposed_port(8081) != redpanda.get_exposed_port(9092)


def test_a_jaas_file_and_tools_inside_a_container_with_passwords(tmp_path):
    (tmp_path / "jaas.conf").write_text(
        'KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="a\\"b\\\\"; };'
    )
    (tmp_path / "topic.properties").write_text("retention.ms=12345\n")
    container = KafkaContainer(security_protocol="SASL_PLAINTEXT").with_volume_mapping(tmp_path, "/etc/kafka/my")
    container.with_envs(
        KAFKA_SASL_ENABLED_MECHANISMS="PLAIN", KAFKA_OPTS="-Djava.security.auth.login.config=/etc/kafka/my/jaas.conf"
    )
    alice = {"security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": "PLAIN", "sasl_username": "alice"}
    with container, Admin(address := container.get_bootstrap_server(), sasl_password='a"b\\', **alice) as admin:
        admin.create_topics("orders")
        alter = "kafka-configs --bootstrap-server=localhost:9092 --alter --topic orders --add-config-file"
        assert container.exec(f"{alter} /etc/kafka/my/topic.properties").exit_code == 0
        assert container.exec("kafka-log-dirs --bootstrap-server :9092 --describe --broker-list 1").exit_code == 0
    assert container.get_bootstrap_server() == address
