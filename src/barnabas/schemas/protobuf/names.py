"""The names of the Protobuf files that every registry and client has."""

from __future__ import annotations

import re
from typing import Final

_BUILT_IN: Final = re.compile(
    r"google/(protobuf|protobuf/compiler|type)/[a-z_]+\.proto|confluent/(meta|types?/(decimal|variant))\.proto"
)


def is_built_in(name: str) -> bool:
    """Whether a schema can import this file without a reference."""
    return _BUILT_IN.fullmatch(name) is not None
