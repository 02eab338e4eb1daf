"""Tells change events from other records, and gives their rows the types that the headers name."""

from __future__ import annotations

from base64 import b64decode
from collections.abc import Mapping
from decimal import Decimal
from typing import Any, Final

from barnabas.connect.changes.headers import SourceColumn, schema_of
from barnabas.connect.data import DECIMAL, DataError, Schema
from barnabas.connect.data.logical import from_base, to_base

_OPERATIONS: Final = ("c", "r", "u", "d", "t")
_ENVELOPE: Final = frozenset(("op", "source", "before", "after"))
_DIGITS_OF_A_FLOAT: Final = 15
_JSON_TYPES: Final[Mapping[str, type]] = {"boolean": bool, "string": str, "array": list, "map": dict, "struct": dict}


def is_envelope(schema: Schema) -> bool:
    return (schema.name or "").endswith(".Envelope") and {"before", "after"} <= schema.fields.keys()


def is_change_event(schema: Schema | None, value: Any) -> bool:
    """Converters and transforms may lose the schema's name. Then `source` must name a connector, as Debezium's does."""
    if not isinstance(value, dict) or value.get("op") not in _OPERATIONS:
        return False
    if schema is not None and is_envelope(schema):
        return True
    if not value.keys() >= _ENVELOPE or not isinstance(source := value["source"], dict):
        return False
    if source.get("connector") == "mongodb":
        return True
    has_rows = isinstance(value["before"], dict | None) and isinstance(value["after"], dict | None)
    return has_rows and (not source or "connector" in source or "table" in source)


def typed_fields(
    schema: Schema | None, row: Mapping[Any, Any], columns: Mapping[str, SourceColumn] | None
) -> dict[str, tuple[Schema | None, Any]]:
    """The schema and the value of each field of a row or a key. `columns` fill in for a schema. Raises DataError."""
    fields: dict[str, tuple[Schema | None, Any]]
    if schema is not None and schema.type == "struct":
        fields = {name: (each, row.get(name)) for name, each in schema.fields.items()}
    else:
        fields = {str(name): (None, value) for name, value in row.items()}
    for name, column in (columns or {}).items():
        if (form := column.form) is None or name not in fields:
            continue
        own, value = fields[name]
        if own is None or (own.name is None and form.name is not None and own.type == form.type):
            fields[name] = (said := schema_of(form)), from_plain(name, said, value)
    return fields


def to_plain(schema: Schema, value: Any) -> Any:
    """A value as JSON can hold it, and as `from_plain` reads it."""
    if isinstance(value, list) and schema.values is not None:
        return [to_plain(schema.values, item) for item in value]
    if value is not None and (base := to_base(schema)) is not None:
        return base(value)
    return repr(value) if isinstance(value, float) else value


def from_plain(name: str, schema: Schema, value: Any) -> Any:
    """A field's value, from what JSON without a schema has for it. Raises DataError."""
    try:
        return _restored(schema, value)
    except (ValueError, TypeError, OverflowError, DataError) as error:
        raise DataError(f"the field {name} lost its type ({error}): use a converter that keeps schemas") from None


def _restored(schema: Schema, value: Any) -> Any:
    if value is None:
        return None
    if schema.logical == DECIMAL and isinstance(value, int | float | Decimal):
        number = Decimal(str(value))
        if isinstance(value, float) and value and number.adjusted() + schema.scale >= _DIGITS_OF_A_FLOAT:
            raise ValueError("it has too many digits for a JSON number")
        return number
    if schema.type.startswith("float"):
        return float(value)
    if schema.type == "bytes":
        value = value if isinstance(value, bytes) else b64decode(value, validate=True)
    elif type(value) is not _JSON_TYPES.get(schema.type, int):
        raise TypeError(f"it is no {schema.type}")
    elif schema.type == "struct" and isinstance(value, dict):
        return {name: _restored(each, value.get(name)) for name, each in schema.fields.items()}
    elif isinstance(value, list) and schema.values is not None:
        return [_restored(schema.values, item) for item in value]
    finish = from_base(schema)
    return value if finish is None else finish(value)
