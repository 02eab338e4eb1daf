"""Names of Avro's types, with the namespaces that they take from the types around them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

PRIMITIVES: Final = frozenset({"null", "boolean", "int", "long", "float", "double", "bytes", "string"})
NAMED: Final = frozenset({"record", "error", "enum", "fixed"})


def full_name(name: str, namespace: str) -> str:
    """The name qualified with its namespace. An empty namespace means no namespace."""
    return name if "." in name or not namespace else f"{namespace}.{name}"


def name_of(definition: Mapping[str, Any], namespace: str) -> str:
    """The full name of a type that is defined inside this namespace."""
    own = definition.get("namespace")
    return full_name(definition["name"], namespace if own is None else own)


def namespace_of(name: str) -> str:
    """The namespace that types defined inside this type inherit."""
    return name.rpartition(".")[0]
