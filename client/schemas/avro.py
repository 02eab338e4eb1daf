"""Values and bytes in Avro, with fastavro."""

from __future__ import annotations

import json
from io import BytesIO
from typing import Any, Final

from fastavro import parse_schema, schemaless_reader, schemaless_writer
from fastavro.schema import SchemaParseException, UnknownType

from barnabas.client.schemas.avro_derived import avro_schema
from barnabas.client.schemas.avro_json import from_json, to_json
from barnabas.client.schemas.schema import Schema, WithReferences
from barnabas.client.schemas.typed import Shape, Shapes

_FIELD: Final = "_"
_BYTES: Final = ("bytes", {"type": "bytes"})


def schema_of(hint: Any) -> Schema:
    """The schema of a dataclass or TypedDict."""
    return Schema(avro_schema(hint))


class AvroFormat:
    """See `barnabas.client.schemas.formats.Format`."""

    def __init__(self, written: WithReferences, hint: Any = None, reader: WithReferences | None = None) -> None:
        raw = _read(written.schema.text)
        name, namespace = (raw.get("name"), raw.get("namespace")) if isinstance(raw, dict) else (None, None)
        self.name: Final = f"{namespace}.{name}" if name and namespace and "." not in name else name
        self._is_bytes: Final = raw in _BYTES
        # fastavro resolves the names of other schemas only inside a record. A record with one field encodes to the same
        # bytes as that field.
        self._is_inside: Final = reader is not None or self.name is None
        self._schema: Final = _parse(written, inside=self._is_inside)
        self._reader: Final = None if reader is None else _parse(reader, inside=True)
        shapes = Shapes({}, names_records=True)
        self._shape: Final = Shape() if hint is None else shapes.of(hint)
        self._has_names: Final = shapes.has_names

    def encode(self, value: Any) -> bytes:
        if self._shape.out is not None:
            value = self._shape.out(value)
        if self._is_bytes:
            return bytes(value)  # without a length, as other clients do it
        data = BytesIO()
        try:
            schemaless_writer(data, self._schema, {_FIELD: value} if self._is_inside else value)
        except (TypeError, ValueError, KeyError, AttributeError, OverflowError) as error:
            raise ValueError(str(error).removesuffix(f" on field {_FIELD}")) from error
        return data.getvalue()

    def encode_json(self, value: Any) -> bytes:
        schema = self._schema["fields"][0]["type"] if self._is_inside else self._schema
        return self.encode(from_json(value, schema, self._schema["__named_schemas"]))

    def decode_json(self, data: bytes) -> Any:
        return to_json(self.decode(data))

    def decode(self, data: bytes) -> Any:
        if self._is_bytes and self._reader is None:
            value: Any = data
        else:
            value = schemaless_reader(BytesIO(data), self._schema, self._reader, self._has_names, self._has_names)
            if self._is_inside:
                value = value[_FIELD]
        return value if self._shape.back is None else self._shape.back(value)


def _read(text: str) -> Any:
    try:
        return json.loads(text)
    except (ValueError, RecursionError) as error:
        raise ValueError(f"the schema is not valid JSON: {error}") from None


def _parse(found: WithReferences, *, inside: bool) -> Any:
    """Raises ValueError if fastavro rejects the schema. `inside`: parse it as the only field of a record."""
    named: dict[str, Any] = {}
    raw = _read(found.schema.text)
    try:
        for each in found.references.values():
            parse_schema(_read(each.text), named, _ignore_default_error=True)
        whole = {"type": "record", "name": _FIELD, "fields": [{"name": _FIELD, "type": raw}]} if inside else raw
        return parse_schema(whole, named, _ignore_default_error=True)
    except UnknownType as error:
        raise ValueError(f"the schema has an undefined name: {error.name}") from None
    except (SchemaParseException, KeyError, TypeError, AttributeError, RecursionError) as error:
        raise ValueError(f"this is not a valid Avro schema: {error!r}") from None
