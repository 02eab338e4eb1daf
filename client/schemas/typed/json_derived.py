"""JSON Schemas of the user's classes."""

from __future__ import annotations

import json
from math import isfinite
from typing import Any, Final

from barnabas.client.errors import ConfigurationError
from barnabas.client.schemas.typed.classes import MISSING
from barnabas.client.schemas.typed.json_unions import TAG, tagged
from barnabas.client.schemas.typed.tree import (
    Array,
    Either,
    Leaf,
    Map,
    Node,
    Record,
    Row,
    Symbols,
    Url,
    simple_default,
    tree_of,
)

_DRAFT: Final = "http://json-schema.org/draft-07/schema#"


def json_schema(hint: Any) -> str:
    """The text of a type's schema. ConfigurationError if the type cannot be described."""
    return json.dumps({"$schema": _DRAFT, **_schema(tree_of(hint), ())})


def _schema(node: Node, outer: tuple[Record, ...]) -> dict[str, Any]:
    """`outer`: the records that this is part of."""
    match node:
        case Symbols() if node.choices:
            return {"enum": [node.texts[each] for each in node.choices]}
        case Leaf(row=row) if node.choices and row.to_text:
            return {"enum": list(map(row.to_text, node.choices))}
        case _ if node.choices:
            return {"enum": list(node.choices)}
        case Leaf():
            return dict(node.row.json)
        case Url():
            return {"type": "string", "format": "uri"}
        case Row():
            items = [_schema(each, outer) for _, each in node.fields]
            return {"type": "array", "items": items, "minItems": len(items), "additionalItems": False}
        case Record():
            return _record(node, outer)
        case Symbols():
            return {"title": node.name, "enum": list(node.texts.values())}
        case Array():
            return {"type": "array", "items": _schema(node.inner, outer)}
        case Map():
            return {"type": "object", "additionalProperties": _schema(node.inner, outer)}
        case Either():
            branches = {each: _schema(each, outer) for each in node.members}
            for each in tagged(node.members):  # not required, so that a field of one class can become a union
                branches[each]["properties"][TAG] = {"enum": [each.name]}
            return {"anyOf": list(branches.values())}
    return {}


def _record(record: Record, outer: tuple[Record, ...]) -> dict[str, Any]:
    if record in outer:
        raise ConfigurationError(f"{record.name} contains itself: write its JSON Schema, and give it as `schema`")
    properties: dict[str, Any] = {}
    required: list[str] = []
    for field, node in record.fields:
        properties[field.name] = _schema(node, (*outer, record))
        default = simple_default(field.sample())  # only a remark: `required` decides what is compatible
        is_constant = default is not MISSING and default == simple_default(field.sample())
        if is_constant and (not isinstance(default, float) or isfinite(default)):
            properties[field.name]["default"] = default
        if field.is_required:
            required.append(field.name)
    # The object is closed. Otherwise no property could ever be added, because older records might already use its name
    # for any value.
    return {
        "title": record.name,
        "type": "object",
        "properties": properties,
        "additionalProperties": False,
        **({"required": required} if required else {}),
    }
