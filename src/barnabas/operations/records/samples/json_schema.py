"""A sample of a JSON Schema. It proposes values, and the validator chooses. If none fits, the first is taken."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from datetime import date, datetime, time
from fractions import Fraction
from itertools import islice
from random import Random
from typing import Any, Final

from referencing.exceptions import Unresolvable

from barnabas.operations.records.samples.avro import DEEPEST, UUID
from barnabas.schemas.json.documents import ROOT, documents
from barnabas.schemas.json.validator import validator_of
from barnabas.schemas.matching_texts import matching

_Part = tuple[Any, Any]
"""A schema, and the resolver of its references. A value must fit all parts of a list."""
_Outer = tuple[frozenset[int], ...]
"""The identities of the parts at each level around a value."""

_TRIES: Final = 60
_LONGEST: Final = 1000
_TYPES: Final = ("string", "number", "object", "array", "boolean", "null")
_HINTS: Final = {"properties": "object", "required": "object", "items": "array", "minimum": "number"}
_FORMATS: Final = {
    "uuid": UUID,
    "email": "name@example.com",
    "hostname": "example.com",
    "uri": "https://example.com/",
    "ipv4": "192.0.2.1",
    "ipv6": "2001:db8::1",
    "duration": "PT1S",
}


class JsonSampler:
    """Validation runs the schema's patterns, so use it only in a process that can be ended."""

    def __init__(self, raw: Any, references: Mapping[str, Any], now: datetime) -> None:
        uri, registry = documents(raw, references)
        self._root: Final = ({"$ref": uri}, registry.resolver())
        self._validator: Final = validator_of(raw, references)
        times: dict[str, date | time] = {"date-time": now, "date": now.date(), "time": now.timetz()}
        self._formats: Final = _FORMATS | {name: each.isoformat() for name, each in times.items()}

    def sample(self) -> Any:
        return next(self._best([self._root], "text", ()), None)

    def _best(self, parts: list[_Part], name: str, outer: _Outer) -> Iterator[Any]:
        """The values that fit, and then the others."""
        others = []
        for value in islice((it for way in _ways(parts, []) for it in self._proposals(way, name, outer)), _TRIES):
            if self._fits(value, parts):
                yield value
            else:
                others.append(value)
        yield from others

    def _fits(self, value: Any, parts: list[_Part]) -> bool:
        return not any(any(self._validator.descend(value, schema, resolver=resolver)) for schema, resolver in parts)

    def _proposals(self, parts: list[_Part], name: str, outer: _Outer) -> Iterator[Any]:
        merged = {key: each for schema, _ in parts for key, each in schema.items()}
        for key in ("examples", "enum"):
            yield from merged[key][:10] if isinstance(merged.get(key), list) else ()
        yield from (merged[key] for key in ("const", "default") if merged.get(key) is not None)
        types = merged.get("type") or [*(kind for key, kind in _HINTS.items() if key in merged), *_TYPES]
        own = frozenset(id(schema) for schema, _ in parts if "properties" in schema or "items" in schema)
        for kind in [types] if isinstance(types, str) else sorted(types, key=lambda each: each == "null"):
            if kind == "string":
                yield from self._texts(merged, name)
            elif kind in ("integer", "number"):
                yield from _numbers(merged)
            elif kind not in ("object", "array"):
                yield from (True, False) if kind == "boolean" else (None,)
            elif own and own in outer:
                continue
            elif kind == "object":
                yield from self._objects(parts, merged, (*outer, own))
            else:
                yield from self._arrays(parts, merged, name, (*outer, own))

    def _texts(self, schema: Any, name: str) -> Iterator[str]:
        least = min(int(schema.get("minLength", 0)), _LONGEST)
        for text in (self._formats.get(schema.get("format"), name), "a", "b"):
            yield text.ljust(least, "x")[: int(schema.get("maxLength", _LONGEST))]
        try:
            texts = [matching(schema.get("pattern", ""), repeats) for repeats in (2, 2 * least)]
        except ValueError:  # Java has more kinds of patterns
            return
        yield from (each.draw(Random(seed)) for seed in range(20) for each in texts if each.cost <= 10 * _LONGEST)

    def _objects(self, parts: list[_Part], merged: Any, outer: _Outer) -> Iterator[Any]:
        required = [name for schema, _ in parts for name in schema.get("required", ())]
        known = [name for schema, _ in parts for name in schema.get("properties", ()) if len(outer) <= DEEPEST]
        names = dict.fromkeys([*known, *required])
        more = range(len(names), min(int(merged.get("minProperties", 0)), _LONGEST))
        found = {}
        for name in [*names, *(f"key{number}" for number in more)]:
            inner = [(it.get("properties", {}).get(name, it.get("additionalProperties", {})), by) for it, by in parts]
            for value in islice(self._best(inner, name, outer), 1):
                if name in required or self._fits(value, inner):
                    found[name] = value
        yield found
        yield {name: value for name, value in found.items() if name in required}

    def _arrays(self, parts: list[_Part], merged: Any, name: str, outer: _Outer) -> Iterator[Any]:
        least, items = min(int(merged.get("minItems", 0)), _LONGEST), list[Any]()
        for index in range(max(least, len(_row(merged)) - 1, len(outer) <= DEEPEST)):
            inner = [(_row(schema)[: index + 1][-1], by) for schema, by in parts]
            inner += [(schema["contains"], by) for schema, by in parts if "contains" in schema]
            used = items if merged.get("uniqueItems") else []
            items += islice((each for each in self._best(inner, name, outer) if each not in used), 1)
        yield from (items, items[:least], items * min(int(merged.get("minContains", 1)), _LONGEST))


def _ways(waiting: list[_Part], done: list[_Part]) -> Iterator[list[_Part]]:
    """The parts with all that they refer to, for each choice in `oneOf` and `anyOf`."""
    if not waiting:
        yield done
        return
    (schema, resolver), *rest = waiting
    if not isinstance(schema, dict) or any(schema is each for each, _ in done):
        yield from _ways(rest, done)
        return
    if "$ref" in schema:
        try:
            target = resolver.lookup(schema["$ref"])
        except Unresolvable:  # as in the validator
            target = resolver.lookup(ROOT + schema["$ref"])
        rest.append((target.contents, target.resolver))
    rest += [(each, resolver) for each in schema.get("allOf", ())]
    conditional = [schema[key] for key in ("then", "else") if key in schema]
    choices = schema.get("oneOf") or schema.get("anyOf") or [True, *conditional]
    for choice in sorted(choices, key=lambda each: isinstance(each, dict) and each.get("type") == "null"):
        yield from _ways([*rest, (choice, resolver)], [*done, (schema, resolver)])


def _row(schema: Any) -> list[Any]:
    """The schemas of an array's first items, and then that of the rest."""
    items = schema.get("items", {})
    if isinstance(items, list):
        return [*items, schema.get("additionalItems", {})]
    return [*schema.get("prefixItems", ()), items]


def _numbers(schema: Any) -> Iterator[float]:
    given = map(schema.get, ("minimum", "exclusiveMinimum", "maximum", "exclusiveMaximum"))
    ends = [Fraction(str(each)) for each in given if type(each) in (int, float)] or [Fraction(3, 2)]
    step = Fraction(str(schema.get("multipleOf", 1)))
    near = [(end // step + shift) * step for end in ends for shift in (0, 1, -1)]
    for number in (step, *near, (ends[0] + ends[-1]) / 2):
        yield int(number) if number.denominator == 1 else float(number)
