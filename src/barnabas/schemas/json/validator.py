"""Makes jsonschema's validators read a schema as the registry does: its patterns, references and decimal steps."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from fractions import Fraction
from functools import cache
from math import isfinite
from typing import Any

from jsonschema.exceptions import ValidationError
from jsonschema.validators import extend
from referencing.exceptions import Unresolvable

from barnabas.schemas.json.documents import ROOT, documents, draft_of
from barnabas.schemas.json.patterns import searching

Errors = Iterator[ValidationError]


def validator_of(raw: Any, references: Mapping[str, Any]) -> Any:
    """A validator for this schema. `references` are by name."""
    uri, registry = documents(raw, references)
    return _extended(draft_of(raw))({"$ref": uri}, registry=registry)


@cache
def _extended(draft: Any) -> Any:
    own = draft.VALIDATORS

    def additional(validator: Any, allowed: Any, value: Any, schema: Any) -> Errors:
        if "patternProperties" in schema and isinstance(value, dict):
            patterns, search = schema["patternProperties"], searching.get()
            matched = {name: True for name in value if any(search(each, name) for each in patterns)}
            schema = {"properties": {**schema.get("properties", {}), **matched}}
        yield from own["additionalProperties"](validator, allowed, value, schema)

    def reference(validator: Any, target: str, value: Any, schema: Any) -> Errors:
        """Generated schemas give every part an `$id`, but still mean the whole document by `#`."""
        for each in (target, ROOT + target if target.startswith("#") else target):
            try:
                return iter(list(own["$ref"](validator, each, value, schema)))
            except Unresolvable:
                continue
        raise ValueError(f"the schema refers to {target!r}, which it does not have")

    keywords = {"pattern": _pattern, "patternProperties": _by_pattern, "multipleOf": _multiple_of}
    found: Any = extend(draft, {**keywords, "additionalProperties": additional, "$ref": reference})  # type: ignore[no-untyped-call]
    evolve = found.evolve

    def evolve_extended(validator: Any, **changes: Any) -> Any:
        """jsonschema goes back to its own class for each document that names its draft."""
        new = evolve(validator, **changes)
        if isinstance(new, found):
            return new
        other: Any = type(new)
        return _extended(other)(**{each.alias: getattr(new, each.name) for each in new.__attrs_attrs__ if each.init})

    found.evolve = evolve_extended
    return found


def _pattern(validator: Any, pattern: str, value: Any, schema: Any) -> Errors:
    if isinstance(value, str) and not searching.get()(pattern, value):
        yield ValidationError(f"{value!r} does not match {pattern!r}")


def _by_pattern(validator: Any, schemas: Mapping[str, Any], value: Any, schema: Any) -> Errors:
    for pattern, inner in schemas.items():
        for name in value if isinstance(value, dict) else ():
            if searching.get()(pattern, name):
                yield from validator.descend(value[name], inner, path=name, schema_path=pattern)


def _multiple_of(validator: Any, step: float, value: Any, schema: Any) -> Errors:
    """As decimals, because in binary 19.99 is not a multiple of 0.01."""
    if validator.is_type(value, "number"):
        is_finite = all(isinstance(each, int) or isfinite(each) for each in (value, step))
        if not is_finite or Fraction(str(value or 0)) % Fraction(str(step)):
            yield ValidationError(f"{value!r} is not a multiple of {step}")
