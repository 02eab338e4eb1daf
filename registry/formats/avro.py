"""Schemas of type AVRO. fastavro checks them. The registry stores the text that Java's library would write."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import replace
from typing import Any, Final

from fastavro.schema import SchemaParseException, UnknownType, parse_schema

from barnabas.registry.formats.avro_canonical import canonical
from barnabas.registry.formats.avro_reading import differences
from barnabas.registry.formats.avro_types import AvroType, read_type
from barnabas.registry.records import Schema


class AvroSchema:
    """See `barnabas.registry.compatibility.Parsed`."""

    def __init__(self, schema: Schema, type: AvroType) -> None:
        self.schema: Final = schema
        self._type: Final = type

    @property
    def serialized(self) -> str:
        return self.schema.text

    def cannot_read(self, written: AvroSchema, names: tuple[str, str]) -> list[str]:
        return differences(self._type, written._type, names)


def parse(schema: Schema, references: Mapping[str, str], normalize: bool) -> AvroSchema:
    """See `barnabas.registry.formats.library.Parse`."""
    checked: dict[str, Any] = {}
    names: dict[str, AvroType] = {}
    for text in references.values():
        _read(text, checked, names)
    known = set(names)
    raw, type = _read(schema.text, checked, names)
    found = replace(schema, text=_compact(canonical(raw, known=known, sorts=normalize)))
    if normalize:
        used = sorted(set(schema.references), key=lambda each: (each.name, each.subject, each.version))
        found = replace(found, references=tuple(used))
    return AvroSchema(found, type)


def _read(text: str, checked: dict[str, Any], names: dict[str, AvroType]) -> tuple[Any, AvroType]:
    try:
        raw = json.loads(text.removeprefix("\ufeff"))
    except json.JSONDecodeError as error:
        raise ValueError(f"line {error.lineno}, column {error.colno}: {error.msg}") from None
    try:
        # Accept invalid defaults, as Confluent's registry does, because many schemas in use have them.
        parse_schema(raw, checked, _write_hint=False, _ignore_default_error=True)
    except UnknownType as error:
        raise ValueError(f"Undefined name: {error.name}") from None
    except SchemaParseException as error:
        raise ValueError(str(error)) from None
    except (KeyError, TypeError, AttributeError) as error:
        reason = f"{error} is missing" if isinstance(error, KeyError) else "it is not an Avro schema"
        raise ValueError(reason) from None
    return raw, read_type(raw, names)


def _compact(raw: object) -> str:
    return json.dumps(raw, ensure_ascii=False, separators=(",", ":"))
