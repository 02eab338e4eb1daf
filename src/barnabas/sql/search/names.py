"""Writes fields, values and conditions as a search reads them."""

from __future__ import annotations

import re
from typing import Any, Final

from barnabas.operations.records.json_text import Number
from barnabas.sql.language.keywords import RESERVED
from barnabas.sql.language.tokens import scan

NUMBERS: Final = ("ROWTIME", "ROWPARTITION", "ROWOFFSET")
PSEUDOCOLUMNS: Final = ("ROWKEY", "ROWVALUE", "ROWHEADERS", *NUMBERS)
ADVICE: Final = (
    "Put text in single quotes, as in city = 'Oslo'. "
    "A record also has ROWKEY, ROWVALUE, ROWHEADERS['name'], ROWTIME, ROWPARTITION and ROWOFFSET."
)
_LONGEST_LITERAL: Final = 300


def field_text(parent: str, name: str, *, exact: bool = False) -> str:
    """A field of `parent`, which is empty for the value itself. `exact` makes its case count."""
    if not name:
        return f"{parent or 'ROWVALUE'}['']"
    if not parent and name.upper() in PSEUDOCOLUMNS:
        parent = "ROWVALUE"
    if exact or not (name.isascii() and name.isidentifier()) or name.upper() in RESERVED:
        name = f"`{name.replace('`', '``')}`"
    return f"{parent}->{name}" if parent else name


def equals_text(field: str, value: Any) -> str | None:
    """The test that a field has this value, if it can be typed on a line."""
    if value is None or isinstance(value, bool):
        test = "IS NULL" if value is None else f"= {str(value).lower()}"
    elif not isinstance(value, str | bytes) or len(value) > _LONGEST_LITERAL:
        return None
    elif isinstance(value, bytes):
        test = f"= TO_BYTES('{value.hex()}', 'hex')"
    elif not isinstance(value, Number):
        test = "= '" + value.replace("'", "''") + "'"
    elif re.fullmatch(r"-?(\d{1,18}|\d+\.\d+)", value):
        test = f"= {value}"
    elif re.fullmatch(r"[-.\d]+([eE][+-]?[0-3]?\d?\d)?", value):
        test = f"= DECIMAL '{value}'"
    else:
        return None
    return text if (text := f"{field} {test}").isprintable() else None


def before_and(condition: str) -> str:
    """The condition and `AND`, so that a test which follows narrows all of it."""
    words = [" " if word.kind == "SPACE" else word.text for word in scan(condition)]
    text = "".join(words).strip()
    return text and (f"({text}) AND " if "OR" in map(str.upper, words) else f"{text} AND ")
