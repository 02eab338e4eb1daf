"""Values and bytes in JSON, checked against a JSON Schema by jsonschema."""

from __future__ import annotations

import base64
import json
import re
from collections.abc import Callable
from datetime import date, datetime, time
from decimal import Decimal
from typing import Any, Final
from uuid import UUID

from jsonschema.exceptions import best_match
from referencing.exceptions import Unresolvable

from barnabas.client.schemas.json_derived import json_schema
from barnabas.client.schemas.json_validator import validator_of
from barnabas.client.schemas.schema import Schema, WithReferences
from barnabas.client.schemas.typed import Shape, Shapes
from barnabas.protocol.schema_languages.json_documents import read_schema


def _bytes_as_text(value: bytes) -> str:
    return base64.b64encode(value).decode()


_ISO: Final[Callable[[Any], str]] = lambda value: value.isoformat()  # noqa: E731
_SHAPES: Final = Shapes(
    {
        bytes: Shape(_bytes_as_text, base64.b64decode),
        datetime: Shape(_ISO, datetime.fromisoformat),
        date: Shape(_ISO, date.fromisoformat),
        time: Shape(_ISO, time.fromisoformat),
        Decimal: Shape(str, Decimal),
        UUID: Shape(str, UUID),
    },
    names_records=False,
)


def schema_of(hint: Any) -> Schema:
    """The schema of a dataclass or TypedDict."""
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
        self._shape: Final = Shape() if hint is None else _SHAPES.of(hint)

    def encode(self, value: Any) -> bytes:
        plain = value if self._shape.out is None else self._shape.out(value)
        self._check(plain)
        return json.dumps(plain, ensure_ascii=False, allow_nan=False, separators=(",", ":")).encode()

    def decode(self, data: bytes) -> Any:
        plain = json.loads(data)
        self._check(plain)
        return plain if self._shape.back is None else self._shape.back(plain)

    encode_json, decode_json = encode, decode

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
