"""Reads Java's system properties from `KAFKA_OPTS`, and from the other variables that Kafka's scripts and Java read:

KAFKA_OPTS="-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=https://id.example/keys"
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Mapping
from typing import Final

_VARIABLES: Final = (
    "JAVA_TOOL_OPTIONS",
    "JDK_JAVA_OPTIONS",
    "KAFKA_HEAP_OPTS",
    "KAFKA_JVM_PERFORMANCE_OPTS",
    "KAFKA_GC_LOG_OPTS",
    "KAFKA_JMX_OPTS",
    "KAFKA_LOG4J_OPTS",
    "KAFKA_OPTS",
    "EXTRA_ARGS",
    "_JAVA_OPTIONS",
)
"""In the order in which Java sees their options."""
_QUOTED: Final = re.compile(r""""([^"]*)"|'([^']*)'""")
_WORD: Final = re.compile(r"""(?:"[^"]*"|'[^']*'|\S)+""")


def system_property(name: str, environment: Mapping[str, str] = os.environ) -> str | None:
    """The value, or None if it is not set. If it is set several times, the last value wins."""
    option = f"-D{name}="
    given = [word for word in _words(environment) if word.startswith(option)]
    return given[-1].removeprefix(option) if given else None


def _words(environment: Mapping[str, str]) -> Iterator[str]:
    """Java understands quotes in its own variables. Kafka's scripts split theirs at every space."""
    for variable in _VARIABLES:
        text = environment.get(variable, "")
        if "JAVA" in variable:
            yield from (_QUOTED.sub(r"\1\2", word) for word in _WORD.findall(text))
        else:
            yield from text.split()


def as_option(name: str, value: str) -> str:
    """The start of a program's command line, for messages."""
    return f'KAFKA_OPTS="-D{name}={value}"'


def use_kerberos_file() -> None:
    """Make the Kerberos libraries read the `krb5.conf` that is named for Java, unless they have one of their own."""
    if path := system_property("java.security.krb5.conf"):
        os.environ.setdefault("KRB5_CONFIG", path)
