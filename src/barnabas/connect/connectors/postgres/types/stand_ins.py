"""The values that no row holds: a column's default, and the placeholder for a value that the log lacks."""

from __future__ import annotations

import hashlib
import json
import re
import uuid
from decimal import ROUND_HALF_UP, Context, Decimal
from typing import Any, Final

from barnabas.connect.connectors.capture.codec import Codec, ColumnType
from barnabas.connect.data import Schema

_LITERAL: Final = re.compile(r"'((?:[^']|'')*)'::[^']+|([0-9.]+)|(t)rue|(f)alse")
_COMPUTED: Final = re.compile(r"\(?[\w.]+\(.*\)|(CURRENT_|LOCAL)(DATE|TIME|TIMESTAMP)$")
_COMPUTED_AS: Final = {
    **dict.fromkeys(("int2", "int4", "int8", "float4", "float8", "numeric", "bit", "varbit"), "0"),
    **dict.fromkeys(("text", "varchar", "bpchar", "xml"), ""),
    **dict.fromkeys(("json", "jsonb"), "{}"),
    "bool": "f",
    "uuid": str(uuid.UUID(int=0)),
    "date": "1970-01-01",
    "time": "00:00:00",
    "timestamp": "1970-01-01 00:00:00",
    "timestamptz": "1970-01-01 00:00:00+00",
    "interval": "PT0S",
    "enum": None,
}
"""The types whose schemas have defaults, and what Debezium takes for a default such as `now()`."""


def default_value(expression: str | None, kind: ColumnType, codec: Codec) -> Any:
    """The default for a column's schema, or None. `expression` is as the catalog prints it."""
    if expression is None or kind.name not in _COMPUTED_AS or codec.schema.type == "struct":
        return None
    text = None
    if literal := _LITERAL.fullmatch(expression):
        text = literal[literal.lastindex or 0].replace("''", "'")
    elif _COMPUTED.match(expression):
        text = _COMPUTED_AS[kind.name]
    try:
        return None if text is None else codec.parse(_rounded(text, kind))
    except (ValueError, TypeError, ArithmeticError, IndexError):
        return None  # the literal has another type, which the server casts for each row


def _rounded(text: str, kind: ColumnType) -> str:
    if kind.name != "numeric" or kind.modifier < 0:
        return text
    return f"{Decimal(text).quantize(Decimal(1).scaleb(-kind.scale), ROUND_HALF_UP, Context(kind.precision)):f}"


def unavailable_value(placeholder: bytes, kind: ColumnType, schema: Schema) -> Any:
    """The placeholder in a form that fits the schema. None if there is no such form."""
    text = placeholder.decode(errors="replace")
    if kind.name == "hstore":
        return {text: text} if schema.type == "map" else json.dumps({text: text}, separators=(",", ":"))
    if kind.name == "uuid":
        return str(uuid.UUID(bytes=hashlib.md5(placeholder, usedforsecurity=False).digest(), version=3))
    if schema.logical:
        return None
    if kind.item is None or schema.values is None:
        return {"string": text, "bytes": placeholder}.get(schema.type)
    if schema.values.type.startswith(("int", "float")) and not schema.values.logical:
        return memoryview(placeholder).cast("b").tolist()
    item = unavailable_value(placeholder, kind.item, schema.values)
    return item and [item]
