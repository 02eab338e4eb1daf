"""Lists the fields of a declared type, so that a start can tell whether stored values still fit it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

import msgspec
from msgspec import inspect

_DEEPEST: Final = 4
"""Classes that refer to each other have endless paths."""


def fields_of(kind: object) -> dict[str, bool]:
    """Each field's path, with whether JSON must have it."""
    return dict(_walk(inspect.type_info(kind), "", _DEEPEST))


def newly_required(last: Mapping[str, bool], new: Mapping[str, bool]) -> list[str]:
    """The fields that `new` requires of objects which were written without them."""
    objects = {path.rpartition(".")[0] for path in last}
    added = [path for path, is_required in new.items() if is_required and path not in last]
    return [path.removeprefix(".") for path in added if path.rpartition(".")[0] in objects]


def _walk(part: Any, path: str, depth: int) -> Iterator[tuple[str, bool]]:
    if not depth:
        return
    if isinstance(part, inspect.CustomType):
        yield from ((f"{path}.{name}", False) for name in getattr(part.cls, "model_fields", ()))
    elif hasattr(part, "fields"):
        is_array = isinstance(part, inspect.NamedTupleType) or getattr(part, "array_like", False)
        tag = "" if (name := getattr(part, "tag", None)) is None else f"[{name}]"
        for position, field in enumerate(part.fields):
            inner = f"{path}{tag}.{position if is_array else field.encode_name}"
            yield inner, field.required
            yield from _walk(field.type, inner, depth - 1)
    elif isinstance(part, tuple | inspect.Type):
        for item in part if isinstance(part, tuple) else msgspec.structs.astuple(part):
            yield from _walk(item, path, depth)
