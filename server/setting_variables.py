"""Reads settings from environment variables: `BARNABAS_NODE_ID`, and `KAFKA_NODE_ID` as in Apache Kafka's image."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Final, NamedTuple

from barnabas.server.definitions import node_definitions
from barnabas.server.properties import parse_properties

OWN_PREFIX: Final = "BARNABAS_"
KAFKA_PREFIX: Final = "KAFKA_"
_CLUSTER_ID: Final = "CLUSTER_ID"
# The clients of the command line read these, and they may be set where a node is started.
_CLIENT_VARIABLES: Final = frozenset({"BARNABAS_BOOTSTRAP", "BARNABAS_PROFILE"})
_FOR_SCRIPTS: Final = frozenset(
    {
        "KAFKA_GC_LOG_OPTS",
        "KAFKA_HEAP_OPTS",
        "KAFKA_JMX_HOSTNAME",
        "KAFKA_JMX_OPTS",
        "KAFKA_JVM_PERFORMANCE_OPTS",
        "KAFKA_LOG4J_LOGGERS",
        "KAFKA_LOG4J_OPTS",
        "KAFKA_LOG4J_ROOT_LOGLEVEL",
        "KAFKA_OPTS",
        "KAFKA_TOOLS_LOG4J_LOGLEVEL",
        "KAFKA_VERSION",
    }
)
"""Apache Kafka's start scripts read these. They are not node settings."""


class Variable(NamedTuple):
    """A setting's name and text, and the variable that has it."""

    name: str
    text: str
    variable: str


def own_variables(environment: Mapping[str, str]) -> Iterator[Variable]:
    """BARNABAS_NODE_ID is node.id, BARNABAS_LOG_LEVEL is barnabas.log.level. No setting's name has an underscore."""
    definitions = node_definitions()
    for variable, text in sorted(environment.items()):
        if variable.startswith(OWN_PREFIX) and variable not in _CLIENT_VARIABLES:
            name = variable.removeprefix(OWN_PREFIX).lower().replace("_", ".")
            own = f"barnabas.{name}"
            yield Variable(own if name not in definitions and own in definitions else name, text, variable)


def kafka_variables(environment: Mapping[str, str]) -> Iterator[Variable]:
    """KAFKA_NODE_ID is node.id. Two underscores stand for one, and three for a dash.

    Apache Kafka's image writes these into a properties file, so backslashes and line ends mean the same as there.
    """
    if _CLUSTER_ID in environment:
        yield Variable("barnabas.cluster.id", environment[_CLUSTER_ID].strip(), _CLUSTER_ID)
    for variable, text in sorted(environment.items()):
        if variable.startswith(KAFKA_PREFIX) and variable not in _FOR_SCRIPTS:
            name = variable.removeprefix(KAFKA_PREFIX).lower().replace("_", ".")
            name = name.replace("...", "-").replace("..", "_")
            for entry in parse_properties(f"{name}={text}")[0]:
                yield Variable(entry.name, entry.value, variable)
