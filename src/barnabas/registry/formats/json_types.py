"""JSON Schema as types that can be compared.

A schema may say several things at once: `{"type": "string", "enum": ["a"]}` is the combination (`allOf`) of a string
and an enum. Without `type`, the keywords imply it: `{"minLength": 1}` is about strings.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final

from referencing import Registry
from referencing.exceptions import Unresolvable

from barnabas.registry.formats.json_text import json_text

Raw = Any
Resolver = Any
"""The resolver class of `referencing`, which has no public name."""
_COMBINATIONS: Final = ("allOf", "anyOf", "oneOf")
_LONGEST_CHAIN: Final = 100
"""The longest allowed chain of references that only point to another reference."""
_KEYWORDS: Final[Mapping[str, str]] = {
    "object": "properties required additionalProperties unevaluatedProperties patternProperties propertyNames"
    " dependencies dependentRequired dependentSchemas minProperties maxProperties",
    "array": "items prefixItems additionalItems unevaluatedItems contains minContains maxContains minItems maxItems"
    " uniqueItems",
    "string": "minLength maxLength pattern format",
    "number": "minimum maximum exclusiveMinimum exclusiveMaximum multipleOf",
}


class JsonType:
    """One thing that a schema says."""

    __slots__ = ("_parts", "kind", "raw", "schemas")

    def __init__(self, kind: str, raw: Raw, schemas: JsonTypes, parts: Sequence[JsonType | Raw] = ()) -> None:
        self.kind: Final = kind
        """A type, or "anything", "nothing", "enum", "const", "not", or a combination: `allOf`, `anyOf` or `oneOf`."""
        self.raw: Final = raw
        self.schemas: Final = schemas
        self._parts: Final = parts

    @property
    def parts(self) -> list[JsonType]:
        """The members of a combination."""
        return [part if isinstance(part, JsonType) else self.child(part) for part in self._parts]

    @property
    def is_combination(self) -> bool:
        return self.kind in _COMBINATIONS

    def child(self, raw: Raw) -> JsonType:
        """A schema inside this one."""
        return self.schemas.of(raw)


class JsonTypes:
    """The types in one document. Each schema maps to one type object, so recursive schemas stay finite."""

    def __init__(self, resolver: Resolver, others: dict[int, JsonTypes]) -> None:
        """`others`: the types of all related documents, by the identity of the document."""
        self._resolver: Final = resolver
        self._others: Final = others
        self._found: Final[dict[int, JsonType]] = {}
        self._kept: Final[list[Raw]] = []
        """Keeps the objects alive whose identities are keys."""

    def of(self, raw: Raw) -> JsonType:
        """Raises ValueError if a reference leads nowhere."""
        found = self._found.get(id(raw))
        if found is None:
            found = self._found[id(raw)] = self._read(raw)
            self._kept.append(raw)
        return found

    def _read(self, raw: Raw) -> JsonType:
        if not isinstance(raw, dict):
            return JsonType("anything" if raw else "nothing", {}, self)
        if "$ref" in raw:
            return self._referred(raw)
        parts = [JsonType(name, raw, self) for name in ("enum", "const", "not") if name in raw]
        parts += [self._combined(name, raw[name]) for name in _COMBINATIONS if name in raw]
        parts += self._types(raw)
        if len(parts) > 1:
            return JsonType("allOf", raw, self, parts)
        return parts[0] if parts else JsonType("anything", raw, self)

    def _types(self, raw: Raw) -> list[JsonType]:
        kinds = raw.get("type")
        if isinstance(kinds, str):
            return [self._type(kinds, raw)]
        if kinds is None:
            return [
                JsonType(kind, raw, self)
                for kind, names in _KEYWORDS.items()
                if not raw.keys().isdisjoint(names.split())
            ]
        parts = [self._type(kind, raw) for kind in kinds]
        return parts if len(parts) == 1 else [JsonType("anyOf", raw, self, parts)]

    def _type(self, kind: str, raw: Raw) -> JsonType:
        return JsonType("number", {**raw, "type": kind}, self) if kind == "integer" else JsonType(kind, raw, self)

    def _combined(self, name: str, schemas: Sequence[Raw]) -> JsonType:
        different = {json_text(schema, sorts=True): schema for schema in schemas}
        return JsonType(name, {}, self, list(different.values()))

    def _referred(self, raw: Raw) -> JsonType:
        seen = [raw]
        resolver = self._resolver
        while isinstance(raw, dict) and "$ref" in raw:
            try:
                resolved = resolver.lookup(raw["$ref"])
            except Unresolvable:
                raise ValueError(f"Unresolved $ref '{raw['$ref']}'") from None
            raw, resolver = resolved.contents, resolved.resolver
            if any(raw is each for each in seen):
                raise ValueError(f"$ref '{seen[0]['$ref']}' leads to itself")
            if len(seen) > _LONGEST_CHAIN:
                raise ValueError(f"$ref '{seen[0]['$ref']}' leads through more than {_LONGEST_CHAIN} others")
            seen.append(raw)
        return self._document_of(resolver).of(raw)

    def _document_of(self, resolver: Resolver) -> JsonTypes:
        try:
            document = resolver.lookup("").contents
        except Unresolvable as error:
            raise ValueError(f"a $ref leads into a part whose $id cannot be resolved: {error}") from None
        return self._others.setdefault(id(document), JsonTypes(resolver, self._others))


def root_type(raw: Raw, uri: str, registry: Registry[Any]) -> JsonType:
    """The type of the document that the registry knows under this URI."""
    types = JsonTypes(registry.resolver(uri), {})
    types._others[id(raw)] = types
    return types.of(raw)
