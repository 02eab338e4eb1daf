"""A sample of an Avro type."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime
from itertools import islice
from typing import Any, Final

from barnabas.schemas.avro.types import AvroType

UUID: Final = "123e4567-e89b-42d3-a456-426614174000"
DEEPEST: Final = 5
"""Below this depth, a sample leaves out all that it may."""
_PLAIN: Final = {"null": None, "boolean": True, "int": 1, "long": 1, "float": 1.5, "double": 1.5}
_LONGEST_FIXED: Final = 100_000


def avro_sample(type: AvroType, now: datetime) -> Any:
    """Raises ValueError if the type has no value."""
    for value in _samples(type, "text", now, ()):
        return value
    raise ValueError("no value fits it")


def _samples(type: AvroType, name: str, now: datetime, outer: tuple[AvroType, ...]) -> Iterator[Any]:
    """Empty for a record inside itself."""
    is_deep = len(outer) > DEEPEST
    if (text := _logical(type, now)) is not None:
        yield text
    elif type.kind == "union":
        for each in sorted(type.branches, key=lambda branch: (branch.kind == "null") != is_deep):
            for value in _samples(each, name, now, outer):
                yield value if value is None or len(type.present) == 1 else {each.label: value}
    elif type.kind == "record":
        if type not in outer:
            fields = {it.name: [*islice(_samples(it.type, it.name, now, (*outer, type)), 1)] for it in type.fields}
            if all(fields.values()):
                yield {field: values[0] for field, values in fields.items()}
    elif type.inner is not None:
        items = [*islice(_samples(type.inner, name, now, outer), 0 if is_deep else 1)]
        yield items if type.kind == "array" else dict(zip(["key"], items, strict=False))
    elif type.kind == "enum":
        yield from type.symbols
    else:
        yield "0" * min(type.size, _LONGEST_FIXED) if type.kind == "fixed" else _PLAIN.get(type.kind, name)


def _logical(type: AvroType, now: datetime) -> str | int | None:
    match type.kind, type.properties.get("logicalType"):
        case "bytes" | "fixed", "decimal":
            scale = type.properties.get("scale")
            return "0." + "0" * min(scale, 38) if isinstance(scale, int) and scale > 0 else "0"
        case "string", "uuid":
            return UUID
        case "int", "date":
            return now.date().isoformat()
        case ("int", "time-millis") | ("long", "time-micros"):
            return now.time().isoformat()
        case "long", "timestamp-millis" | "timestamp-micros":
            return now.isoformat()
        case "long", "local-timestamp-millis" | "local-timestamp-micros":
            return now.replace(tzinfo=None).isoformat()
        case "long", "timestamp-nanos" | "local-timestamp-nanos":
            return int(now.timestamp()) * 10**9
    return None
