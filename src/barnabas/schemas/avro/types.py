"""Avro's types as objects. Names are resolved, so a type may contain itself."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any, Final

PRIMITIVES: Final = frozenset({"null", "boolean", "int", "long", "float", "double", "bytes", "string"})
KINDS: Final = PRIMITIVES | {"record", "enum", "fixed", "array", "map", "union"}
UNDEFINED: Final = "undefined"
"""The kind of a type whose name has been used, but not yet defined."""


@dataclass(eq=False, slots=True, repr=False)
class AvroType:
    """A type. Attributes that its kind does not have are empty."""

    kind: str
    name: str = ""
    """The full name of a record, an enum or a fixed."""
    is_error: bool = False
    doc: str | None = None
    aliases: tuple[str, ...] = ()
    fields: list[AvroField] = field(default_factory=list)
    symbols: list[str] = field(default_factory=list)
    default: str | None = None
    """The symbol that an enum uses in place of unknown symbols."""
    size: int = 0
    inner: AvroType | None = None
    """The type of an array's items or of a map's values."""
    branches: list[AvroType] = field(default_factory=list)
    properties: dict[str, Any] = field(default_factory=dict)
    """The attributes of its logical type, and those that Avro gives no meaning to."""

    @property
    def label(self) -> str:
        """What a union calls it."""
        return self.name or self.kind

    @property
    def present(self) -> list[AvroType]:
        """The types that a value may have if it is not null."""
        return [each for each in (self.branches if self.kind == "union" else [self]) if each.kind != "null"]

    @property
    def inner_key(self) -> str:
        """The attribute that holds `inner` in a schema."""
        return "items" if self.kind == "array" else "values"


@dataclass(eq=False, slots=True, repr=False)
class AvroField:
    """A field of a record."""

    name: str
    type: AvroType
    doc: str | None
    has_default: bool
    default: Any
    order: str
    aliases: tuple[str, ...]
    properties: dict[str, Any]


def full_name(name: str, namespace: str) -> str:
    """The name qualified with its namespace. An empty namespace means no namespace."""
    if name.rfind(".") == 0:
        return name[1:]
    return name if "." in name or not namespace else f"{namespace}.{name}"


def namespace_of(name: str) -> str:
    """The namespace that types defined inside this type inherit."""
    return name.rpartition(".")[0]


def simple_name(name: str) -> str:
    return name.rpartition(".")[2]


def named_types(root: AvroType) -> Iterator[AvroType]:
    """Each record, enum and fixed that this type is or contains."""
    waiting, seen = [root], {root}
    while waiting:
        type = waiting.pop()
        if type.name:
            yield type
        for part in (*type.branches, *(each.type for each in type.fields), type.inner):
            if part is not None and part not in seen:
                seen.add(part)
                waiting.append(part)
