"""Values as text, spelled as Java's Connect spells them, so that keys and headers keep their bytes."""

from __future__ import annotations

import re
from base64 import b64encode
from datetime import date, datetime, time
from decimal import Decimal
from typing import Any, Final

from barnabas.connect.data.errors import DataError
from barnabas.connect.data.logical import timestamp_from_millis, to_millis
from barnabas.connect.data.schema import Schema
from barnabas.java.numbers import double_text
from barnabas.schemas.floats import nearest_float32 as nearest_float32

_NUMBER: Final = re.compile(r"[+-]?(\d+(\.\d*)?|\.\d+)([eE][+-]?\d{1,9})?", re.ASCII)


def parse_number(text: str) -> Decimal | None:
    """None unless the whole text is a decimal number, such as `-12.5` or `1e3`."""
    return Decimal(text) if _NUMBER.fullmatch(text) else None


def scalar_text(value: Any, schema: Schema | None = None) -> str:
    """Anything but a list or a dict. Bytes are in base64, and dates and times in ISO 8601."""
    match value:
        case str():
            return value
        case None:
            return "null"
        case bool():
            return "true" if value else "false"
        case int() | Decimal():
            return str(value)
        case float():
            return double_text(nearest_float32(value) if schema is not None and schema.type == "float32" else value)
        case bytes() | bytearray() | memoryview():
            return b64encode(value).decode()
        case datetime():
            moment = timestamp_from_millis(to_millis(value)).replace(microsecond=value.microsecond)
            return f"{moment.date()}T{scalar_text(moment.time(), None)}"
        case date():
            return value.isoformat()
        case time():
            return value.replace(tzinfo=None).isoformat(timespec="microseconds").removesuffix("000") + "Z"
    raise DataError(f"Connect has no type for a {type(value).__name__}")


def plain_text(value: Any, schema: Schema | None = None) -> str:
    """For people to read: `Struct{id=7,name=Ada}`, `{id=7, name=Ada}` or `[1, 2]`."""
    inner = None if schema is None else schema.values
    if isinstance(value, list | tuple):
        return f"[{', '.join(plain_text(item, inner) for item in value)}]"
    if not isinstance(value, dict):
        return scalar_text(value, schema)
    if schema is not None and schema.type == "struct":
        present = ((name, field) for name, field in schema.fields.items() if value.get(name) is not None)
        return "Struct{" + ",".join(f"{name}={plain_text(value[name], field)}" for name, field in present) + "}"
    return "{" + ", ".join(f"{plain_text(key)}={plain_text(item, inner)}" for key, item in value.items()) + "}"
