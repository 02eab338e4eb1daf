"""Names the zone of SQL's times. They stay in UTC, because its literals, functions and windows are in UTC."""

from __future__ import annotations

import re
from collections.abc import Sequence
from functools import lru_cache
from typing import Any, Final

from barnabas.sql.client import columns_of
from barnabas.sql.language.tokens import scan

_BARE_TIME: Final = re.compile(r"'\d{4}-\d\d-\d\d(?:[T ][\d:.]{1,20})?'")
_MAP: Final = re.compile(r"MAP<(\w+(?:\(.*?\))?), (.*)>", re.DOTALL)


def zone_notes(statements: str) -> list[str]:
    bare = [word.text for word in scan(statements) if _BARE_TIME.fullmatch(word.text)]
    return [
        f"{text} names no zone. As a timestamp it is UTC, unless a function gives it a zone. "
        "You can write an offset, as in '2026-01-31T13:00:00+01:00'."
        for text in bare[:1]
    ]


def zoned_row(values: Sequence[Any], columns: Sequence[tuple[str, str]]) -> list[Any]:
    """The values, with a Z after each timestamp. The rows of PRINT have no columns."""
    return [_zoned(value, type) for value, (_, type) in zip(values, columns, strict=True)] if columns else list(values)


def _zoned(value: Any, type: str) -> Any:
    if "TIMESTAMP" not in type:
        return value
    match value:
        case str() if type == "TIMESTAMP":
            return f"{value}Z"
        case list():
            return [_zoned(each, type[len("ARRAY<") : -1]) for each in value]
        case dict() if parts := _MAP.fullmatch(type):
            return {_zoned(key, parts[1]): _zoned(each, parts[2]) for key, each in value.items()}
        case dict() if type.startswith("STRUCT<"):
            return {name: _zoned(each, _fields(type).get(name, "")) for name, each in value.items()}
    return value


@lru_cache(256)
def _fields(struct: str) -> dict[str, str]:
    return dict(columns_of(struct[len("STRUCT<") : -1]))
