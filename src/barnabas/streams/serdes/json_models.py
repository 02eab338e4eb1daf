"""What the checks of JSON need to know about pydantic's models, which msgspec cannot describe."""

from __future__ import annotations

from functools import cache
from typing import Any

from msgspec import inspect

from barnabas.client.schemas.typed.pydantic_hooks import serialized_fields


@cache
def field_types(model: Any) -> dict[str, inspect.Type]:
    """A type that msgspec rejects, such as a union of models, counts as `Any`."""
    return {name: described(field.annotation) for name, field in getattr(model, "__pydantic_fields__", {}).items()}


def described(hint: Any) -> inspect.Type:
    """`Any` if msgspec cannot describe it."""
    try:
        return inspect.type_info(hint)
    except (TypeError, NameError, RecursionError):
        return inspect.AnyType()


@cache
def one_way_fields(kind: Any) -> set[str]:
    """The attributes that a model was told to leave out, or to write with a function."""
    return serialized_fields(kind) | {*kind.model_computed_fields} if hasattr(kind, "model_computed_fields") else set()


@cache
def renamed_fields(kind: Any) -> set[str]:
    """The attributes that a model writes under another name than it reads."""
    fields = getattr(kind, "model_fields", {})
    return {name for name, each in fields.items() if each.serialization_alias != each.validation_alias}
