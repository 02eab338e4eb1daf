"""Tells the classes of a union apart in JSON, where an object has no name.

Classes that have a `Literal` field with different values need nothing else. Others get their name as a property.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from barnabas.client.schemas.typed.misfit import Misfit
from barnabas.client.schemas.typed.tree import Node, Record, Symbols

TAG: Final = "@type"


def tagged(members: list[Node]) -> list[Record]:
    """The members of a union that are written with `TAG`. A TypedDict's value does not say which one it is."""
    records = [each for each in members if type(each) is Record]
    if len(records) < 2:
        return []
    literals = [_literals(each) for each in records]
    for name in literals[0]:
        values = [value for each in literals for value in each.get(name, ())]
        if all(name in each for each in literals) and len(set(values)) == len(values):
            return []
    return [each for each in records if each.layout.make]


def contradicts(record: Record, found: Mapping[str, Any]) -> str | None:
    """What the object says that it is, if that is another class."""
    if (name := found.get(TAG, record.name)) != record.name and all(each.name != TAG for each, _ in record.fields):
        return str(name)
    values = _literals(record).items()
    return next((f"{name}={found[name]!r}" for name, each in values if found.get(name, each[0]) not in each), None)


def class_of(records: list[Record], found: Mapping[str, Any]) -> Record:
    """The class that the tags name. Without tags, it is the one whose fields fit best. Raises Misfit."""
    distances = {each: _distance(each, found) for each in records if not contradicts(each, found)}
    best = [each for each in distances if distances[each] == min(distances.values())]
    if len(best) != 1:
        what = found.get(TAG) or f"an object with {', '.join(found) or 'no keys'}"
        raise Misfit(f"{what} is not exactly one of {' | '.join(each.name for each in records)}")
    return best[0]


def _distance(record: Record, found: Mapping[str, Any]) -> tuple[int, int]:
    """How many required fields the object lacks, and how many of its keys the class would drop."""
    missing = sum(each.is_required and each.name not in found for each, _ in record.fields)
    return missing, len(found.keys() - {each.name for each, _ in record.fields})


def _literals(record: Record) -> dict[str, list[Any]]:
    """The values that JSON has for each `Literal` field."""
    return {
        field.name: [node.texts[each] if isinstance(node, Symbols) else each for each in node.choices]
        for field, node in record.fields
        if node.choices and node.kind is not bytes
    }
