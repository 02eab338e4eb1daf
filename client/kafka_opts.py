"""Reads Java's system properties that the user has given in `KAFKA_OPTS`, as Apache Kafka's start scripts take them:

KAFKA_OPTS="-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=https://id.example/keys"
"""

from __future__ import annotations

import os
from collections.abc import Mapping


def system_property(name: str, environment: Mapping[str, str] = os.environ) -> str | None:
    """The value, or None if it is not set. If it is set several times, the last value wins."""
    option = f"-D{name}="
    given = [word for word in environment.get("KAFKA_OPTS", "").split() if word.startswith(option)]
    return given[-1].removeprefix(option) if given else None


def as_option(name: str, value: str) -> str:
    """The start of a program's command line, for messages."""
    return f'KAFKA_OPTS="-D{name}={value}"'
