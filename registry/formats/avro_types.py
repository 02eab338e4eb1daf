"""Avro's types as objects that can be compared: names are resolved, so a type may contain itself."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, Final

from barnabas.registry.formats.avro_names import NAMED, PRIMITIVES, full_name, name_of, namespace_of


class AvroType:
    """A type. Attributes that its kind does not have are empty."""

    __slots__ = ("aliases", "branches", "default", "fields", "inner", "kind", "name", "size", "symbols")

    def __init__(self, kind: str, name: str = "", aliases: Iterable[str] = ()) -> None:
        self.kind: Final = kind
        self.name: Final = name
        """The full name of a record, an enum or a fixed."""
        self.aliases: Final = frozenset(aliases)
        self.fields: dict[str, AvroField] = {}
        self.symbols: list[str] = []
        self.default: str | None = None
        """The symbol that an enum uses in place of unknown symbols."""
        self.size = 0
        self.inner: AvroType | None = None
        """The type of an array's items or of a map's values."""
        self.branches: list[AvroType] = []


class AvroField:
    """A field of a record."""

    __slots__ = ("aliases", "has_default", "name", "type")

    def __init__(self, name: str, type: AvroType, aliases: Iterable[str], has_default: bool) -> None:
        self.name: Final = name
        self.type: Final = type
        self.aliases: Final = tuple(aliases)
        self.has_default: Final = has_default


def read_type(raw: Any, names: dict[str, AvroType], namespace: str = "") -> AvroType:
    """The type of a schema that was parsed as JSON and checked.

    `names` holds the types that other schemas define. This schema's types are added to it.
    """
    if isinstance(raw, str):
        return AvroType(raw) if raw in PRIMITIVES else _known(full_name(raw, namespace), raw, names)
    if isinstance(raw, list):
        union = AvroType("union")
        union.branches = [read_type(branch, names, namespace) for branch in raw]
        return union
    kind = raw["type"]
    if kind in ("array", "map"):
        outer = AvroType(kind)
        outer.inner = read_type(raw["items" if kind == "array" else "values"], names, namespace)
        return outer
    if not isinstance(kind, str) or kind not in NAMED:
        return read_type(kind, names, namespace)
    name = name_of(raw, namespace)
    own = namespace_of(name)
    found = AvroType("record" if kind == "error" else kind, name, (full_name(a, own) for a in raw.get("aliases") or ()))
    names[name] = found
    if kind == "enum":
        found.symbols, found.default = list(raw["symbols"]), raw.get("default")
    elif kind == "fixed":
        found.size = raw["size"]
    else:
        for field in raw["fields"]:
            type = read_type(field["type"], names, own)
            found.fields[field["name"]] = AvroField(field["name"], type, field.get("aliases") or (), "default" in field)
    return found


def _known(name: str, written: str, names: dict[str, AvroType]) -> AvroType:
    found = names.get(name) or names.get(written)
    if found is None:
        raise ValueError(f"Undefined name: {name}")
    return found
