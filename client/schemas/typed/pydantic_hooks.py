"""Finds the user's own code in the core schema of a pydantic class. Other classes have none."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

_NO_SCHEMAS: Final = ("default", "metadata", "config")


def has_validators(kind: Any) -> bool:
    """Whether functions run when the class is read."""
    return any(
        node["type"].startswith("function-") or node.get("post_init") or node.get("custom_init")
        for node in _nodes(_schema(kind), {})
    )


def serialized_fields(kind: Any) -> set[str]:
    """The attributes that a serializer or an exclusion applies to. Nested pydantic classes answer for their own."""
    nodes = list(_nodes(_schema(kind), {}))
    node = next((each for each in nodes if each.get("cls") is kind), None)
    if node is None:
        return set()
    if kind.__pydantic_decorators__.model_serializers or _is_users(getattr(kind, "model_dump", None)):
        return set(kind.__pydantic_fields__)
    while node["type"] not in ("model-fields", "dataclass-args") and "schema" in node:
        node = node["schema"]
    fields = {"root": nodes} if getattr(kind, "__pydantic_root_model__", False) else node.get("fields", {})
    named = {each["ref"]: each for each in nodes if "ref" in each}
    return {
        name
        for name, field in (fields.items() if isinstance(fields, dict) else ((each["name"], each) for each in fields))
        for each in _nodes(field, {**named}, enters_classes=False)
        if each.get("serialization_exclude")
        or each.get("serialization_exclude_if")
        or _is_users(each.get("serialization", {}).get("function"))
    }


def _is_users(function: object) -> bool:
    return function is not None and not str(getattr(function, "__module__", "")).startswith("pydantic.")


def _schema(kind: Any) -> Any:
    """Copying builds a schema that pydantic has put off."""
    return dict(getattr(kind, "__pydantic_core_schema__", {}))


def _nodes(part: Any, unvisited: dict[str, Any], *, enters_classes: bool = True) -> Iterator[dict[str, Any]]:
    waiting = [part]
    while waiting:
        match part := waiting.pop():
            case dict({"type": str()}):
                yield part
                if enters_classes or not hasattr(part.get("cls"), "__pydantic_validator__"):
                    waiting += [inner for name, inner in part.items() if name not in _NO_SCHEMAS]
                    waiting.append(unvisited.pop(part.get("schema_ref", ""), None))
            case dict():
                waiting += part.values()
            case list() | tuple():
                waiting += part
