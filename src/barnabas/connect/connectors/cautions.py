"""The warnings that a sink logs when its target cannot hold a value exactly."""

from __future__ import annotations

from collections.abc import Callable
from functools import cache
from typing import Final

from barnabas.runtime.logging import FieldWarning, get_logger

Warn = Callable[[str, str], None]
"""Takes a warning, and the field that it is about."""

CUT: Final = "microseconds are cut, because the target has milliseconds; fill a new one, or see round.fields"
PLACEHOLDER: Final = "a placeholder stands for an untouched large value; give the source's table REPLICA IDENTITY FULL"
NO_ZONE: Final = "a polled timestamp has no zone, and is written as an instant by the source's db.timezone"
BASE64: Final = (
    "a text field gets base64, which shows no scale, as in its older rows; a new table or index gets the digits"
)

_log: Final = get_logger(__name__)


def once_a_field(connector: str, **context: str) -> Warn:
    @cache
    def warning(event: str) -> FieldWarning:
        return FieldWarning(_log, event, connector=connector, **context)

    return lambda event, field: warning(event)(field)
