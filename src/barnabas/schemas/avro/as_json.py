"""Converts Avro values to JSON and back.

Dates, times, decimals and UUIDs are text. Each byte of `bytes` is a character, as in the defaults of Avro's schemas. In
a union, the first type that fits is taken. Avro's own JSON encoding, which names the type, works too:
`{"string": "tea"}`.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from datetime import UTC, date, datetime, time
from decimal import Decimal, InvalidOperation
from typing import Any, Final, TypeAlias, cast
from uuid import UUID

from barnabas.schemas.avro.defaults import is_integer
from barnabas.schemas.avro.tables import to_object
from barnabas.schemas.avro.types import AvroType
from barnabas.schemas.floats import nearest_float32
from barnabas.schemas.times import time_from_iso

Named: TypeAlias = Mapping[str, Any]
_NOT_FINITE: Final = ("NaN", "Infinity", "-Infinity")


def to_json(value: Any) -> Any:
    """A value that `json.dumps` can write."""
    match value:
        case dict():
            return {name: to_json(each) for name, each in value.items()}
        case list():
            return [to_json(each) for each in value]
        case bytes():
            return value.decode("latin-1")
        case datetime() | date() | time():
            return value.isoformat()
        case Decimal() | UUID():
            return str(value)
    return value


def json_conversion(type: AvroType) -> Callable[[Any], Any] | None:
    """For a reader. A date that Python cannot hold, such as Java's `Long.MAX_VALUE` for "never", stays a number."""
    convert, is_bytes = to_object(type), type.kind in ("bytes", "fixed")
    if type.kind == "float":
        return nearest_float32
    if convert is None:
        return to_json if is_bytes else None

    def converted(value: Any) -> Any:
        try:
            return to_json(convert(value))
        except (OverflowError, ValueError):
            if is_bytes:
                raise
            return value

    return converted


def from_json(value: Any, schema: Any, named: Named) -> Any:
    """A value for fastavro. ValueError if it does not fit the schema, which fastavro has parsed."""
    if isinstance(schema, list):
        return _of_union(value, schema, named)
    definition = definition_of(schema, named)
    kind, logical = definition["type"], definition.get("logicalType", "")
    if isinstance(kind, list | dict):
        return from_json(value, kind, named)
    if not _fits(value, definition, named):
        raise ValueError(f"{value!r} is no {logical or definition.get('name') or kind}{_help(value, definition)}")
    match kind:
        case "record" | "error":
            types = {field["name"]: field["type"] for field in definition["fields"]}
            return {name: from_json(each, types[name], named) for name, each in value.items()}
        case "array":
            return [from_json(each, definition["items"], named) for each in value]
        case "map":
            return {name: from_json(each, definition["values"], named) for name, each in value.items()}
        case "bytes" | "fixed" if logical == "decimal":
            return _decimal(value)
        case "bytes" | "fixed":
            return value.encode("latin-1")
        case "string" if logical == "uuid":
            UUID(value)  # readers would fail on anything else
        case "float" | "double" if not isinstance(value, int):
            return float(value)
        case "int" | "long" if isinstance(value, str):
            return next(read for name, read in _TEXTS.items() if logical.startswith(name))(value)
    return value


def definition_of(schema: Any, named: Named) -> Mapping[str, Any]:
    """A type as a dict, also if the schema only names it."""
    found = named.get(schema, {"type": schema}) if isinstance(schema, str) else schema
    return cast("Mapping[str, Any]", found)


def _of_union(value: Any, types: list[Any], named: Named) -> Any:
    if value is None and "null" in types:
        return None
    candidates = [(value, each) for each in types if _fits(value, each, named)]
    if value in _NOT_FINITE:
        candidates.sort(key=lambda each: name_of(each[1]) in ("float", "double"))
    if isinstance(value, dict) and len(value) == 1:
        [(name, content)] = value.items()
        for each in types:
            if name in (name_of(each), name_of(each).rpartition(".")[2]):
                candidates.insert(len(candidates) if _fits(value, each, named) else 0, (content, each))
    errors: list[ValueError] = []
    for content, each in candidates:
        try:
            return _chosen(content, each, named)
        except ValueError as error:
            errors.append(error)
    if errors:
        raise errors[0]
    helps = [found for each in types if (found := _help(value, definition_of(each, named)))]
    advice = helps[0] if len(helps) == 1 else ""
    raise ValueError(f"{value!r} fits no type of {' | '.join(map(name_of, types))}{advice}")


def _chosen(value: Any, schema: Any, named: Named) -> Any:
    """Several types may fit the value, so fastavro gets the name."""
    return name_of(schema), from_json(value, schema, named)


def name_of(schema: Any) -> str:
    """What a union calls this type."""
    return schema if isinstance(schema, str) else str(schema.get("name") or schema["type"])


def _fits(value: Any, schema: Any, named: Named) -> bool:
    """Whether this JSON value fits the schema. Does not check the items of lists and dicts."""
    definition = definition_of(schema, named)
    kind, logical = definition["type"], definition.get("logicalType", "")
    match kind:
        case "null":
            return value is None
        case "boolean":
            return isinstance(value, bool)
        case "int" | "long":
            is_text = isinstance(value, str) and logical.startswith(tuple(_TEXTS))
            return is_text or is_integer(value, kind)
        case "float" | "double":
            return value in _NOT_FINITE or (isinstance(value, int | float) and not isinstance(value, bool))
        case "bytes" | "fixed" if logical == "decimal":
            return isinstance(value, str | int | float) and not isinstance(value, bool)
        case "fixed":
            return isinstance(value, str) and len(value) == definition["size"]
        case "string" | "bytes":
            return isinstance(value, str)
        case "enum":
            return value in definition["symbols"]
        case "array":
            return isinstance(value, list)
        case "map":
            return isinstance(value, dict)
        case "record" | "error":
            return isinstance(value, dict) and not _wrong_fields(value, definition)
    return True


def _wrong_fields(value: Mapping[str, Any], record: Mapping[str, Any]) -> list[str]:
    known = {field["name"]: "default" in field or _is_nullable(field["type"]) for field in record["fields"]}
    unknown = [f"has no field {name!r}" for name in value if name not in known]
    return unknown + [f"needs {name!r}" for name, may_lack in known.items() if not may_lack and name not in value]


def _is_nullable(schema: Any) -> bool:
    return "null" in schema if isinstance(schema, list) else bool(schema == "null")


def _help(value: Any, definition: Mapping[str, Any]) -> str:
    if definition["type"] not in ("record", "error") or not isinstance(value, dict):
        return ""
    return f", which {_wrong_fields(value, definition)[0]}"


def _decimal(value: str | float) -> Decimal:
    try:
        return Decimal(str(value))
    except InvalidOperation:
        raise ValueError(f"{value!r} is not a decimal") from None


def _moment(text: str) -> datetime:
    found = datetime.fromisoformat(text)
    return found.replace(tzinfo=UTC) if found.tzinfo is None else found


_TEXTS: Final[Mapping[str, Callable[[str], Any]]] = {
    "date": date.fromisoformat,
    "timestamp": _moment,
    "local-timestamp": datetime.fromisoformat,
    "time": time_from_iso,
}
"""Keyed by the prefix of the logical type's name."""
