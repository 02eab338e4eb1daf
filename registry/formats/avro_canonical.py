"""Writes Avro schemas as Java's library does, so that one schema has one text in all registries.

    {"name": "Order", "type": "record", "fields": [{"type": {"type": "int"}, "name": "n"}]}
    {"type": "record", "name": "Order", "fields": [{"name": "n", "type": "int"}]}

The order of attributes is fixed, and a type that is already known is only named.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import Any, Final

from barnabas.registry.formats.avro_names import NAMED, PRIMITIVES, full_name, name_of, namespace_of

_OWN: Final = frozenset({"type", "name", "namespace", "doc", "fields", "items", "values", "size", "symbols", "aliases"})
_OF_FIELDS: Final = frozenset({"name", "type", "doc", "default", "order", "aliases"})
_LOGICAL: Final = ("logicalType", "precision", "scale")


def canonical(raw: Any, *, known: Collection[str] = (), sorts: bool = False) -> Any:
    """The canonical form of a schema that was parsed as JSON and validated.

    `known`: the full names of types that other schemas define. `sorts`: also sort the other attributes.
    """
    return _Writer(set(known), sorts).write(raw, "")


class _Writer:
    def __init__(self, known: set[str], sorts: bool) -> None:
        self._known = known
        self._sorts = sorts

    def write(self, raw: Any, namespace: str) -> Any:
        if isinstance(raw, str):
            return raw if raw in PRIMITIVES else _named(full_name(raw, namespace), namespace)
        if isinstance(raw, list):
            return [self.write(branch, namespace) for branch in raw]
        kind = raw["type"]
        if not isinstance(kind, str):
            return self.write(kind, namespace)
        if kind in NAMED:
            return self._write_named(raw, kind, namespace)
        others = self._others(raw, _OWN)
        if kind == "array":
            return {"type": kind, "items": self.write(raw["items"], namespace), **others}
        if kind == "map":
            return {"type": kind, "values": self.write(raw["values"], namespace), **others}
        return {"type": kind, **others} if others and kind in PRIMITIVES else self.write(kind, namespace)

    def _write_named(self, raw: dict[str, Any], kind: str, namespace: str) -> Any:
        name = name_of(raw, namespace)
        if name in self._known:
            return _named(name, namespace)
        self._known.add(name)
        own = namespace_of(name)
        found: dict[str, Any] = {"type": kind, "name": name.rpartition(".")[2]}
        if own != namespace:
            found["namespace"] = own
        if raw.get("doc") is not None:
            found["doc"] = raw["doc"]
        if kind == "enum":
            found["symbols"] = raw["symbols"]
            if raw.get("default") is not None:
                found["default"] = raw["default"]
        elif kind == "fixed":
            found["size"] = raw["size"]
        else:
            found["fields"] = [self._field(field, own) for field in raw["fields"]]
        found |= self._others(raw, _OWN | {"default"} if kind == "enum" else _OWN)
        return found | _aliases(raw, lambda alias: _named(full_name(alias, own), own))

    def _field(self, raw: dict[str, Any], namespace: str) -> dict[str, Any]:
        found = {"name": raw["name"], "type": self.write(raw["type"], namespace)}
        found |= {name: raw[name] for name in ("doc", "default") if name in raw}
        if (order := str(raw.get("order", "ascending")).lower()) != "ascending":
            found["order"] = order
        return found | _aliases(raw, str) | self._others(raw, _OF_FIELDS)

    def _others(self, raw: dict[str, Any], own: Collection[str]) -> dict[str, Any]:
        """The attributes that Avro gives no meaning to, and those of logical types."""
        names = [name for name in raw if name not in own and not name.startswith("__")]
        if self._sorts:
            names.sort(key=lambda name: (name not in _LOGICAL, name))
        return {name: raw[name] for name in names}


def _named(name: str, namespace: str) -> str:
    """The name by which other types in this namespace refer to a type."""
    return name.rpartition(".")[2] if namespace and namespace_of(name) == namespace else name


def _aliases(raw: dict[str, Any], write: Callable[[str], str]) -> dict[str, Any]:
    return {"aliases": [write(alias) for alias in raw["aliases"]]} if raw.get("aliases") else {}
