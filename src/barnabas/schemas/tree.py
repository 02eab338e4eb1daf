"""The tree into which a schema of each language resolves. Connect's schemas and SQL's types are both made from it."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from barnabas.schemas.logical import Logical

DEEPEST: Final = 100
MAX_PARTS: Final = 100_000
"""A short schema can stand for billions, if each of its types uses the one before it twice."""
PROTOBUF_TAG: Final = "io.confluent.connect.protobuf.Tag"
"""On the text of an instant. It tells a sink that older records had a nameless string there."""
PRECISION: Final = "connect.decimal.precision"
"""The parameter in which a decimal may state its number of digits. Another is its `scale`."""


@dataclass(eq=False, slots=True)
class Node:
    type: str
    """One of Connect's types, or `null`, `union`, `any` (no one type), or `cycle` (a type inside itself)."""
    source: Any = None
    """What it was resolved from, in the terms of its language."""
    optional: bool = False
    logical: Logical | None = None
    name: str | None = None
    version: int | None = None
    doc: str | None = None
    parameters: Mapping[str, str] = field(default_factory=dict)
    fields: dict[str, Node] = field(default_factory=dict)
    """A struct's fields, or a union's branches by their full names."""
    keys: Node | None = None
    values: Node | None = None
    """A map's values, or an array's items."""
    entry: Node | None = None
    """The struct of `key` and `value`, if a map is written as an array of those."""

    @staticmethod
    def of_entries(entry: Node, source: Any) -> Node:
        return Node("map", source, keys=entry.fields["key"], values=entry.fields["value"], entry=entry)

    @property
    def scale(self) -> int | None:
        """None unless it is a decimal with a fixed scale."""
        if self.type != "bytes" or self.logical is None or self.logical.kind != "decimal":
            return None
        text = str(self.parameters.get("scale", 0))
        return int(text) if text.removeprefix("-").isdecimal() else None

    def annotate(self, name: object, version: object, doc: object, parameters: object) -> None:
        """Takes those of Connect's annotations that are well-formed."""
        self.name = name if isinstance(name, str) else self.name
        self.version = version if isinstance(version, int) else self.version
        self.doc = doc if isinstance(doc, str) else self.doc
        self.parameters = parameters if isinstance(parameters, dict) else self.parameters


class Budget:
    """Ends the walk through a schema that is too deep or too large."""

    def __init__(self) -> None:
        self._parts = 0

    def spend(self, depth: int) -> None:
        self._parts += 1
        if depth > DEEPEST:
            raise ValueError(f"it is nested more than {DEEPEST} levels deep")
        if self._parts > MAX_PARTS:
            raise ValueError(f"it has more than {MAX_PARTS:,} parts")
