"""Schemas of type JSON. jsonschema checks them; referencing finds the schemas that they refer to, without a network."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import replace
from typing import Any, Final

from jsonschema.exceptions import SchemaError
from jsonschema.validators import Draft7Validator, validator_for
from referencing import Registry, Resource
from referencing.jsonschema import DRAFT7

from barnabas.registry.formats.json_reading import Reason, differences
from barnabas.registry.formats.json_types import JsonType, root_type
from barnabas.registry.records import Schema

_ROOT: Final = "barnabas:root"


class JsonSchema:
    """See `barnabas.registry.compatibility.Parsed`."""

    def __init__(self, schema: Schema, type: JsonType) -> None:
        self.schema: Final = schema
        self._type: Final = type

    @property
    def serialized(self) -> str:
        return self.schema.text

    def cannot_read(self, written: JsonSchema, names: tuple[str, str]) -> list[str]:
        return [_told(reason, names) for reason in differences(self._type, written._type)]


def parse(schema: Schema, references: Mapping[str, str], normalize: bool) -> JsonSchema:
    """See `barnabas.registry.formats.library.Parse`."""
    raw = _read(schema.text)
    resources = [(name, Resource.from_contents(_read(text), DRAFT7)) for name, text in references.items()]
    resources.append((_ROOT, Resource.from_contents(raw, DRAFT7)))
    registry: Registry[Any] = Registry().with_resources(resources)
    type = root_type(raw, _ROOT, registry)
    differences(type, type)  # follows every reference, to find broken ones now
    text = json.dumps(raw, ensure_ascii=False, separators=(",", ":"), sort_keys=normalize)
    found = replace(schema, text=text)
    if normalize:
        used = sorted(set(schema.references), key=lambda each: (each.name, each.subject, each.version))
        found = replace(found, references=tuple(used))
    return JsonSchema(found, type)


def _read(text: str) -> Any:
    try:
        raw = json.loads(text.removeprefix("\ufeff"))
    except json.JSONDecodeError as error:
        raise ValueError(f"line {error.lineno}, column {error.colno}: {error.msg}") from None
    if not isinstance(raw, dict | bool):
        raise ValueError("a JSON Schema is an object, true or false")
    try:
        if isinstance(raw, dict):
            validator_for(raw, default=Draft7Validator).check_schema(raw)
    except SchemaError as error:
        raise ValueError(f"{error.json_path}: {error.message}") from None
    return raw


def _told(reason: Reason, names: tuple[str, str]) -> str:
    new, old = names
    place = f"at path '#/{'/'.join(reason.path)}'"
    kind = reason.kind
    if kind.endswith(("ADDED_TO_OPEN_CONTENT_MODEL", "ADDED_TO_UNOPEN_CONTENT_MODEL")):
        model = "open" if kind.endswith("_TO_OPEN_CONTENT_MODEL") else "unopen"
        text = f"The {new} schema has an {model} content model and has a property or item {place} which is missing in"
        text = f"{text} the {old} schema"
    elif "REMOVED_" in kind:
        text = f"A property or item {place} of the {old} schema is missing in the {new} schema, which does not allow it"
    elif kind.endswith(("_ADDED", "_REMOVED")):
        text = f"The keyword {place} in the {new} schema is not present in the {old} schema"
    elif kind.endswith(("_INCREASED", "_DECREASED")):
        change = "more" if kind.endswith("_INCREASED") else "less"
        text = f"The value {place} in the {new} schema is {change} than its value in the {old} schema"
    elif kind.endswith(("_NARROWED", "_EXTENDED")) and kind != "TYPE_NARROWED":
        change = "fewer" if kind.endswith("_NARROWED") else "more"
        text = f"An array or combined type {place} has {change} elements in the {new} schema than the {old} schema"
    else:
        text = f"A type or value {place} is different between the {new} schema and the {old} schema"
    return f'{{errorType:"{kind}", description:"{text}"}}'
