"""The key of a SQL table's group NULL. A compacted topic refuses a record without a key. Never change it."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

ZERO_BYTE: Final = b"\0"
"""No number and no record with a schema is so short. As text it is valid UTF-8, which PostgreSQL cannot hold either."""


def zero_is_null(keys: Iterable[bytes | None]) -> bool:
    """For a reader that guesses. Among booleans or numbers of one byte, it is a value."""
    return not any(key and len(key) == 1 and ZERO_BYTE < key < b"\t" for key in keys)
