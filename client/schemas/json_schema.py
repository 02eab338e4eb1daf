"""Values and bytes in JSON, checked against a JSON Schema by jsonschema."""

from __future__ import annotations

import json
import re
from typing import Any, Final

from jsonschema.exceptions import best_match
from referencing.exceptions import Unresolvable

from barnabas.client.schemas.json_branches import branches_of, titles_in_unions
from barnabas.client.schemas.schema import Schema, WithReferences
from barnabas.client.schemas.typed.json_derived import json_schema
from barnabas.client.schemas.typed.json_unions import TAG
from barnabas.client.schemas.typed.misfit import BAD_VALUE, check_arrival
from barnabas.client.schemas.typed.shapes import Shapes
from barnabas.client.schemas.typed.tree import class_names, tree_of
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
        self._shapes: Shapes | None = None
        self._classes: list[str] = []
        self._branches: list[dict[str, Any]] = []
        if hint is not None:
            tree = tree_of(hint)
            self._classes, self._branches = class_names(tree), branches_of(raw, raw, references)
            titles = titles_in_unions(raw, references)
            self._shapes = Shapes(tree, is_avro=False, titles=titles, has_tags=f'"{TAG}"' in chosen.schema.text)
        own = [each for each in self._branches if [each["title"]] == self._classes and TAG in each["properties"]]
        self._own_tag: Final = {TAG: own[0]["title"]} if own else None
        """For a single class that writes one branch of the schema's union."""

    def encode(self, value: Any) -> bytes:
        shapes = self._shapes
        try:
            plain = value if shapes is None else shapes.out(value)
            if type(plain) is dict and self._own_tag:
                plain = self._own_tag | plain
            self._check(plain)
            text = write_exactly(plain, _ENCODER)
        except BAD_VALUE as error:
            raise ValueError(str(error)) from error
        if shapes is not None:  # this costs little beside the validator
            check_arrival(value, self._back, json.loads(text), blames_class=shapes.may_change)
        return text.encode()

    def decode(self, data: bytes) -> Any:
        plain = json.loads(data)
        self._check(plain)
        return self._back(plain)

    def _back(self, plain: Any) -> Any:
        if self._shapes is None:
            return plain
        if type(plain) is not dict or not self._classes:
            return self._shapes.back(plain)
        title = self._title_of(plain)
        if title is None or TAG in plain:
            return self._shapes.back(plain)
        value = self._shapes.back({**plain, TAG: title})
        if type(value) is dict:
            del value[TAG]
        return value

    def _title_of(self, plain: dict[str, Any]) -> str | None:
        """The name that the schema gives this object, if that must choose among classes."""
        if len(self._branches) < 2:
            return self.name if self.name in self._classes and len(self._classes) > 1 else None
        if TAG in plain or not any(each["title"] in self._classes for each in self._branches):
            return None
        fitting = [each for each in self._branches if self._validator.evolve(schema=each).is_valid(plain)]
        dropped = {each["title"]: len(plain.keys() - each.get("properties", {}).keys()) for each in fitting}
        best = [title for title in dropped if dropped[title] == min(dropped.values())]
        return best[0] if len(best) == 1 else None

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
