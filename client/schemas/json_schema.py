"""Values and bytes in JSON, checked against a JSON Schema by jsonschema."""

from __future__ import annotations

import json
import re
from typing import Any, Final

from jsonschema.exceptions import best_match
from referencing.exceptions import Unresolvable

from barnabas.client.schemas.schema import Schema, WithReferences
from barnabas.client.schemas.typed.json_derived import json_schema
from barnabas.client.schemas.typed.misfit import BAD_VALUE, check_arrival
from barnabas.client.schemas.typed.shapes import Shapes
from barnabas.client.schemas.typed.tree import tree_of
from barnabas.schemas.json.documents import read_schema
from barnabas.schemas.json.numbers import read_exactly, write_exactly
from barnabas.schemas.json.validator import validator_of

_ENCODER: Final = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"))


def schema_of(hint: Any) -> Schema:
    """The schema of a class."""
    return Schema(json_schema(hint), "JSON")


class JsonFormat:
    """See `barnabas.client.schemas.formats.Format`."""

    def __init__(self, written: WithReferences, hint: Any = None, reader: WithReferences | None = None) -> None:
        """If `reader` is given, its schema is used instead."""
        chosen = written if reader is None else reader
        raw = _read(chosen.schema.text)
        references = {name: _read(each.text) for name, each in chosen.references.items()}
        self.name: Final = raw.get("title") if isinstance(raw, dict) else None
        self._validator: Final = validator_of(raw, references)
        self._shapes: Final = None if hint is None else Shapes(tree_of(hint), is_avro=False)

    def encode(self, value: Any) -> bytes:
        shapes = self._shapes
        try:
            plain = value if shapes is None else shapes.out(value)
            self._check(plain)
            text = write_exactly(plain, _ENCODER)
        except BAD_VALUE as error:
            raise ValueError(str(error)) from error
        if shapes is not None:  # this costs little beside the validator
            check_arrival(value, shapes.back, json.loads(text), blames_class=shapes.may_change)
        return text.encode()

    def decode(self, data: bytes) -> Any:
        plain = json.loads(data)
        self._check(plain)
        return plain if self._shapes is None else self._shapes.back(plain)

    encode_json = encode

    def decode_json(self, data: bytes) -> Any:
        if self._shapes is not None:
            return self.decode(data)
        self._check(plain := read_exactly(data))
        return plain

    def _check(self, value: Any) -> None:
        try:
            error = best_match(self._validator.iter_errors(value))
        except Unresolvable as unknown:
            raise ValueError(f"the schema refers to {unknown.ref!r}, which it does not have") from None
        except re.error as unknown:
            raise ValueError(f"unevaluatedProperties cannot be used with the pattern {unknown.pattern!r}") from None
        if error is not None:
            raise ValueError(f"{error.json_path}: {error.message}")


def _read(text: str) -> Any:
    try:
        return read_schema(text)
    except (ValueError, RecursionError) as error:
        raise ValueError(f"this is not a valid JSON Schema: {error}") from None
