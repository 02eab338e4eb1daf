"""The topics in which services keep their state. They hold passwords, and copies of everybody's records. A core."""

from __future__ import annotations

import re
from typing import Final

_NAMES: Final = re.compile(
    r"_schemas|_barnabas-(?:sql|connect|registry)-.*|_confluent-ksql-.*"
    r"|(?:_|docker-)?connect-(?:cluster-)?(?:configs?|offsets|status)|mm2-(?:configs|offsets|status)\..*\.internal"
)
_CONFIG: Final = re.compile(rb'\{\s*"properties"\s*:\s*\{')


def is_service_topic(topic: str) -> bool:
    """By its name, so that each service knows those of the others."""
    return _NAMES.fullmatch(topic) is not None


def is_connector_config(key: bytes | None, value: bytes | None) -> bool:
    """Whether a record is one of Connect's config topic, which may have any name, or may have been copied."""
    if key == b"session-key":
        return b'"algorithm"' in (value or b"")
    return (key or b"").startswith((b"connector-", b"task-")) and _CONFIG.match(value or b"") is not None
