"""Turns the variables of a Kafka container into the settings of a broker in this process."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, NamedTuple

from barnabas.client.arguments.nouns import setting_text
from barnabas.server.setting_variables import kafka_variables
from barnabas.testing.errors import ClusterError

HOST: Final = "127.0.0.1"
_INSIDE: Final = (
    "advertised.",
    "broker.id",
    "confluent.",
    "controller.listener.names",
    "controller.quorum.",
    "enable.kraft",
    "host.name",
    "inter.broker.",
    "jmx.",
    "kraft.",
    "listener.security.protocol.map",
    "listeners",
    "log4j.",
    "node.id",
    "port",
    "process.roles",
    "rest.",
    "sasl.mechanism.controller.protocol",
    "sasl.mechanism.inter.broker.protocol",
    "security.inter.broker.protocol",
    "zookeeper.",
    "barnabas.cluster.id",
    "barnabas.auto.format",
)
"""The beginnings of settings that wire up the inside of a container, or its JVM. The nodes here have their own."""
_PATHS: Final = ("log.dir", "log.dirs", "metadata.log.dir")
_OWN: Final = "BROKER"


class ContainerSettings(NamedTuple):
    """What the variables ask for."""

    of_both: dict[str, str]
    """For the broker and its controller."""
    of_broker: dict[str, str]
    cluster_id: str | None


def container_settings(
    variables: Mapping[str, object], volumes: Mapping[str, str], listener: str, protocol: str, port: int
) -> ContainerSettings:
    """`volumes` has the path on this machine for each path in the container. The clients' `listener` gets `port`."""
    texts = {name.replace("KAFKA_CFG_", "KAFKA_"): setting_text(value, name) for name, value in variables.items()}
    if "java.security.auth.login.config" in texts.get("KAFKA_OPTS", ""):
        raise ClusterError("a JAAS file in KAFKA_OPTS is not read: set KAFKA_LISTENER_NAME_..._SASL_JAAS_CONFIG")
    given = {variable.name: _on_this_machine(variable.text, volumes) for variable in kafka_variables(texts)}
    pairs = given.get("listener.security.protocol.map", "").split(",")
    protocols = dict(pair.strip().partition(":")[::2] for pair in pairs)
    of_both = {name: value for name, value in given.items() if not name.startswith(_INSIDE) and name not in _PATHS}
    of_broker = {
        "node.id": given.get("node.id", given.get("broker.id", "1")),
        "listeners": f"{listener}://{HOST}:{port},{_OWN}://{HOST}:0",
        "listener.security.protocol.map": (
            f"{listener}:{protocols.get(listener, protocol)},{_OWN}:PLAINTEXT,CONTROLLER:PLAINTEXT"
        ),
        "inter.broker.listener.name": _OWN,
    }
    return ContainerSettings(of_both, of_broker, given.get("barnabas.cluster.id", given.get("kraft.cluster.id")))


def _on_this_machine(value: str, volumes: Mapping[str, str]) -> str:
    for inside, outside in volumes.items():
        if value == inside or value.startswith(f"{inside.rstrip('/')}/"):
            return outside + value.removeprefix(inside.rstrip("/"))
    return value
