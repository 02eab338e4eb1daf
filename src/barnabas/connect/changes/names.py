"""The names of topics, schemas and fields."""

from __future__ import annotations

import re
from typing import Final

_LONGEST_TOPIC: Final = 249


def topic_name(delimiter: str, *parts: str) -> str:
    return re.sub(r"[^A-Za-z0-9._-]", "_", delimiter.join(parts))[:_LONGEST_TOPIC]


def schema_name(name: str, mode: str) -> str:
    return _adjusted(name, mode, also_allowed=".")


def field_name(name: str, mode: str) -> str:
    return _adjusted(name, mode, also_allowed="")


def _adjusted(name: str, mode: str, *, also_allowed: str) -> str:
    """Avro allows only letters, digits and underscores, and no digit at the start."""
    if mode == "avro":
        return re.sub(rf"^(?=[0-9])|^\.|[^A-Za-z0-9_{also_allowed}]", "_", name)
    if mode == "avro_unicode":
        return re.sub(rf"^[^A-Za-z]|[^A-Za-z0-9{also_allowed}]", lambda found: f"_u{ord(found[0]):04x}", name)
    return name
