"""Values in columns of text, as each database and its driver spell them. Another spelling of a key doubles its row."""

from __future__ import annotations

import json
import math
import re
from contextlib import suppress
from datetime import tzinfo
from decimal import Decimal
from typing import Any

import msgspec

from barnabas.connect.connectors.sql.address import Dialect
from barnabas.connect.connectors.sql.values import clocks
from barnabas.connect.connectors.sql.values.fields import Field
from barnabas.connect.data.logical import to_base
from barnabas.schemas.times import SECOND, Temporal


def float_text(value: float, dialect: Dialect) -> str:
    if not math.isfinite(value):
        return json.dumps(value)
    number = Decimal(repr(value)).normalize()
    if (-15 if dialect == "mariadb" else -4) <= number.adjusted() < 15:
        return repr(value) if dialect == "sqlite" else f"{number:f}"
    digits = f"{number:e}".partition("e")[0]
    digits += ".0" if dialect == "sqlite" and "." not in digits else ""
    return f"{digits}e{number.adjusted():{'' if dialect == 'mariadb' else '+03'}}"


def time_text(value: Temporal, dialect: Dialect, zone: tzinfo) -> str:
    if value.kind in ("duration", "zoned_time"):
        return value.text()
    shown = clocks.local(value, zone) if value.kind == "instant" else value
    if dialect != "postgresql":
        with suppress(ValueError):  # Python lacks the value
            return str(shown.python())
        return shown.text()
    text = shown.text().replace("T", " ")
    if value.kind != "instant":
        return text
    midnight = Temporal("zoned_time", 0, (shown.nanos - value.nanos) // SECOND).text()
    return text + midnight.removeprefix("00:00:00").removesuffix(":00").replace("Z", "+00")


def quoted(text: str | None) -> str:
    return "NULL" if text is None else '"' + str.replace(text, "\\", "\\\\").replace('"', '\\"') + '"'


def item_text(text: str | None) -> str:
    """In an array of PostgreSQL."""
    return text if text and text.upper() != "NULL" and not re.search(r'[\s{},"\\]', text, re.ASCII) else quoted(text)


def record_text(field: Field) -> str:
    """The value as its record has it, whatever it means."""
    value = msgspec.to_builtins(_as_sent(field))
    return value if isinstance(value, str) else msgspec.json.encode(value).decode()


def _as_sent(field: Field) -> Any:
    if isinstance(field.value, list):
        return [_as_sent(field.item(each)) for each in field.value]
    if isinstance(field.value, float) and not math.isfinite(field.value):
        return json.dumps(field.value)
    base = to_base(field.schema) if field.is_plain and field.schema and field.value is not None else None
    return field.value if base is None else base(field.value)
