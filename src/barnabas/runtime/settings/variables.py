"""Reads settings from environment variables: `BARNABAS_NODE_ID`, and `KAFKA_NODE_ID` as in Apache Kafka's image."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Final, NamedTuple

from barnabas.runtime.settings.bitnami_variables import apache_name
from barnabas.runtime.settings.definitions import node_definitions
from barnabas.runtime.settings.properties import parse_properties

OWN_PREFIX: Final = "BARNABAS_"
KAFKA_PREFIX: Final = "KAFKA_"
_CLUSTER_ID: Final = "CLUSTER_ID"
# The command line and the codec read these, and they may be set where a node is started.
_NOT_SETTINGS: Final = frozenset(
    {"BARNABAS_BOOTSTRAP", "BARNABAS_PLAIN_TRIO", "BARNABAS_PROFILE", "BARNABAS_PURE_PYTHON"}
)
_OF_SERVICES: Final = tuple(f"BARNABAS_{role}_" for role in ("REGISTRY", "CONNECT", "SQL", "CONSOLE", "BRIDGE"))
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
SECRETS: Final = "/etc/kafka/secrets"
"""The directory in which Apache Kafka's image looks for the files that the next variables name."""
_STORES: Final = {
    "KAFKA_SSL_KEYSTORE_FILENAME": "ssl.keystore.location",
    "KAFKA_SSL_TRUSTSTORE_FILENAME": "ssl.truststore.location",
}
_PASSWORDS: Final = {
    "KAFKA_SSL_KEY_CREDENTIALS": "ssl.key.password",
    "KAFKA_SSL_KEYSTORE_CREDENTIALS": "ssl.keystore.password",
    "KAFKA_SSL_TRUSTSTORE_CREDENTIALS": "ssl.truststore.password",
}
_OF_SECURITY: Final = frozenset({"ssl", "sasl", "authorizer", "acl", "super"})
_PROTECTIONS: Final = (
    ("authorizer.class.name", r".*auth.*", r"[\w.]+Authorizer"),
    ("ssl.client.auth", r".*client\.?auth.*", r"(?i)required|requested|true"),
    ("listener.security.protocol.map", r".*protocol\.map", r".*:(SSL|SASL).*"),
)
"""Settings without which a node is open, with patterns for a wrong name and for a value that asks for protection."""


class Variable(NamedTuple):
    """A setting's name and text, and the variable that has it."""

    name: str
    text: str
    variable: str


def own_variables(environment: Mapping[str, str]) -> Iterator[Variable]:
    """BARNABAS_NODE_ID is node.id, BARNABAS_LOG_LEVEL is barnabas.log.level. No setting's name has an underscore."""
    definitions = node_definitions()
    for variable, text in sorted(environment.items()):
        if variable.startswith(OWN_PREFIX) and variable not in _NOT_SETTINGS and not variable.startswith(_OF_SERVICES):
            name = variable.removeprefix(OWN_PREFIX).lower().replace("_", ".")
            own = f"barnabas.{name}"
            yield Variable(own if name not in definitions and own in definitions else name, text, variable)


def setting_name(words: str) -> str:
    """NODE_ID is node.id. Two underscores stand for one, and three for a dash."""
    return words.lower().replace("_", ".").replace("...", "-").replace("..", "_")


def kafka_variables(environment: Mapping[str, str]) -> Iterator[Variable]:
    """KAFKA_NODE_ID is node.id.

    Apache Kafka's image writes these into a properties file, so backslashes and line ends mean the same as there.
    """
    for variable, name in _in_effect(environment).items():
        if name == _CLUSTER_ID:
            yield Variable("barnabas.cluster.id", environment[variable].strip(), variable)
        elif name.startswith(KAFKA_PREFIX) and name not in (*_FOR_SCRIPTS, *_STORES, *_PASSWORDS):
            line = f"{setting_name(name.removeprefix(KAFKA_PREFIX))}={environment[variable]}"
            for entry in parse_properties(line)[0]:
                yield Variable(entry.name, entry.value, variable)
    yield from _files(_STORES, environment)


def _in_effect(environment: Mapping[str, str]) -> dict[str, str]:
    """Each variable with its name in Apache Kafka's image. Those of Bitnami come first, so that the others override
    them. Bitnami's image skips empty ones.
    """
    renamed = {variable: apache_name(variable, environment) for variable in sorted(environment)}
    of_bitnami = {variable: name for variable, name in renamed.items() if name and environment[variable].strip()}
    return of_bitnami | {variable: variable for variable, name in renamed.items() if name is None}


def password_files(environment: Mapping[str, str]) -> Iterator[Variable]:
    """The variables such as KAFKA_SSL_KEY_CREDENTIALS. The text of each is the path of a file that holds the value."""
    return _files(_PASSWORDS, environment)


def read_password(path: str) -> str:
    """ValueError does not quote the path, because the variable may hold the password itself by mistake."""
    try:
        found, malformed = parse_properties("password=" + Path(path).read_text("utf-8-sig"))
    except OSError as error:
        raise ValueError(f"must name a file in {SECRETS} that holds the password: {error.strerror}") from None
    except UnicodeDecodeError:
        raise ValueError("names a file that is not UTF-8 text; save it as UTF-8") from None
    if malformed:
        raise ValueError(f"names a file that cannot be read: {malformed[0].reason}")
    return found[0].value


def _files(names: Mapping[str, str], environment: Mapping[str, str]) -> Iterator[Variable]:
    """A setting's own variable, such as KAFKA_SSL_KEY_PASSWORD, comes first."""
    given = _in_effect(environment).values()
    for variable, name in names.items():
        if environment.get(variable) and KAFKA_PREFIX + name.upper().replace(".", "_") not in given:
            yield Variable(name, f"{SECRETS}/{environment[variable].strip()}", variable)


def may_protect(name: str, text: str) -> bool:
    """Whether a variable of Bitnami's image may ask for encryption, authentication or authorization. That image reads
    the value from a file if the variable's name ends in _FILE.
    """
    words = {*name.split(".")}
    if name.endswith(".file") and words & {"listeners", "security"}:
        return True
    return bool(words & _OF_SECURITY) or "SSL" in text or "SASL" in text


def lost_protection(name: str, text: str) -> str | None:
    """The security setting that a variable with this unknown name is meant for. None if it can safely be ignored.

    Applications in the same environment have variables such as KAFKA_SASL_PASSWORD, so the name alone does not tell.
    """
    for setting, names, values in _PROTECTIONS:
        if re.fullmatch(names, name) and re.fullmatch(values, text.strip()):
            return setting
    return None
