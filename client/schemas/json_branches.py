"""Finds the titled objects in the unions of a JSON Schema."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any


def branches_of(part: Any, root: Any, references: Mapping[str, Any]) -> list[dict[str, Any]]:
    """The objects with a title in this part's `anyOf` or `oneOf`."""
    listed = (part.get("anyOf") or part.get("oneOf")) if isinstance(part, dict) else None
    found = [_target(each, root, references) for each in listed] if isinstance(listed, list) else []
    return [each for each in found if isinstance(each, dict) and "title" in each and "properties" in each]


def titles_in_unions(root: Any, references: Mapping[str, Any]) -> set[str]:
    """The titles of the objects that share a union with another one, at any depth."""
    titles: set[str] = set()
    waiting = [root]
    while waiting:
        part = waiting.pop()
        if len(branches := branches_of(part, root, references)) > 1:
            titles.update(each["title"] for each in branches)
        waiting += part.values() if isinstance(part, dict) else part if isinstance(part, list) else ()
    return titles


def _target(branch: Any, root: Any, references: Mapping[str, Any]) -> Any:
    if not isinstance(branch, dict) or not isinstance(branch.get("$ref"), str):
        return branch
    document, _, pointer = branch["$ref"].partition("#")
    found = references.get(document) if document else root
    for name in pointer.split("/")[1:]:
        found = found.get(name) if isinstance(found, dict) else None
    return found
