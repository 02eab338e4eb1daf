"""`barnabas apply` and `export` with Apache Kafka and its own Connect worker."""

import pytest

from tests.support.cli.apply_commands import Commands, life_of_a_file
from tests.support.connect.java_worker import java_worker
from tests.support.kafka.apache_kafka import apache_kafka, missing
from tests.support.registry.registry_server import registry_in_thread

PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="pw"'
SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule required"
SASL = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN"}
LOGIN = {**SASL, "sasl.jaas.config": f"{PLAIN};"}
SETTINGS = (
    "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT",
    "inter.broker.listener.name=PLAINTEXT",
    "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512",
    "sasl.mechanism.inter.broker.protocol=PLAIN",
    f'listener.name.plaintext.plain.sasl.jaas.config={PLAIN} user_admin="pw";',
    f"listener.name.plaintext.scram-sha-512.sasl.jaas.config={SCRAM};",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users=User:admin;User:ANONYMOUS",
    "offsets.topic.replication.factor=1",
    "offsets.topic.num.partitions=1",
)


def librdkafka(bootstrap):
    return {"bootstrap.servers": bootstrap, **SASL, "sasl.username": "admin", "sasl.password": "pw"}


@pytest.mark.proof
def test_the_life_of_a_file(tmp_path, monkeypatch):
    if (lacking := missing()) is not None:
        pytest.skip(lacking)
    file = tmp_path / "client.properties"
    file.write_text("".join(f"{name}={value}\n" for name, value in LOGIN.items()))
    with (
        apache_kafka(brokers=1, controllers=1, overrides=SETTINGS, client=librdkafka) as kafka,
        java_worker(kafka.bootstrap, tmp_path, plugins=["file"], settings=LOGIN) as worker,
        registry_in_thread() as registry,
    ):
        options = ("--bootstrap", kafka.bootstrap, "--command-config", str(file), "--timeout", "120")
        life_of_a_file(Commands(tmp_path, *options, "--registry", registry, "--connect", worker.url), monkeypatch)
